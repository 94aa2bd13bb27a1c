//! Deletes a blob with a plain request. `object_store` sends a batch request even for one blob, which Azurite rejects
//! with a SAS, and whose inner errors would bypass the [`Failure`](super::failure::Failure) of the transport.

use hyper::Request;
use object_store::azure::{AzureAuthorizer, AzureCredentialProvider};
use object_store::client::{HttpRequestBody, HttpService};
use object_store::path::Path;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

use super::transport::Transport;

const ENCODED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'/').remove(b'-').remove(b'_').remove(b'.');

pub(super) struct AzureDelete {
    pub(super) account: String,
    pub(super) container_url: String,
    pub(super) credentials: AzureCredentialProvider,
    pub(super) transport: Transport,
}

impl AzureDelete {
    pub(super) async fn send(&self, path: &Path) -> object_store::Result<()> {
        let url = format!("{}/{}", self.container_url, utf8_percent_encode(path.as_ref(), ENCODED));
        let mut request = Request::delete(url).body(HttpRequestBody::empty()).map_err(wrap)?;
        let credential = self.credentials.get_credential().await?;
        AzureAuthorizer::new(&credential, &self.account).try_authorize(&mut request)?;
        self.transport.call(request).await.map(drop).map_err(wrap)
    }
}

fn wrap(e: impl std::error::Error + Send + Sync + 'static) -> object_store::Error {
    object_store::Error::Generic { store: "Azure", source: Box::new(e) }
}
