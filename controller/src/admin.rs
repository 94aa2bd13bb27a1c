//! The controller's admin API. The routes are documented in `protocol::bodies::controller_status`.

use std::sync::Arc;

use daemon::admin::{ANSWER_WITHIN, Administered, Directed, OrderError};

use crate::controller::Controller;
use crate::{orders, status};

impl Administered for Controller {
    fn status(&self) -> String {
        serde_json::to_string(&status::of(self)).expect("plain data always has a JSON text")
    }

    fn put_config(&self, text: &str) -> Result<String, String> {
        Ok(format!("{{\"revision\":{}}}", self.settings.offer(text)?))
    }
}

impl Directed for Controller {
    async fn changed(&self, after: u64) {
        self.wait_for(ANSWER_WITHIN, || (*self.revision.borrow() != after).then_some(())).await;
    }

    async fn order(self: Arc<Self>, body: &[u8]) -> Result<(), OrderError> {
        let order = serde_json::from_slice(body).map_err(|e| OrderError::Unreadable(e.to_string()))?;
        orders::carry_out(self, order).await.map_err(|refusal| OrderError::Refused(refusal.to_string()))
    }
}
