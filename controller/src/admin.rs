//! The controller's admin API. The routes are documented in `protocol::bodies::controller_status`.

use std::sync::Arc;

use daemon::admin::{AdminApi, CommandApi, CommandError, RESPONSE_TIMEOUT};

use crate::controller::Controller;
use crate::{admin_commands, status};

impl AdminApi for Controller {
    fn status(&self) -> String {
        serde_json::to_string(&status::of(self)).expect("the status serializes to JSON")
    }

    fn put_config(&self, text: &str) -> Result<String, String> {
        Ok(format!("{{\"revision\":{}}}", self.settings.apply(text)?))
    }
}

impl CommandApi for Controller {
    async fn changed(&self, after: u64) {
        self.wait_for(RESPONSE_TIMEOUT, || (*self.revision.borrow() != after).then_some(())).await;
    }

    async fn execute(self: Arc<Self>, body: &[u8]) -> Result<(), CommandError> {
        let command = serde_json::from_slice(body).map_err(|e| CommandError::Malformed(e.to_string()))?;
        admin_commands::execute(self, command)
            .await
            .map_err(|error| CommandError::Rejected(error.to_string()))
    }
}
