//! The request error type, and a helper that sends a request and builds such errors.

use std::time::Duration;

use protocol::codes::{RequestCode, ResponseCode};
use protocol::json::JsonBody;
use protocol::reasons::{NotDurable, Rejection};
use protocol::requests::{DecodeExt, EncodeExt};
use remoting::{CallError, Client, Response};
use tokio::time::{Instant, sleep};

const QUOTA_RETRY_INTERVAL: Duration = Duration::from_millis(500);

/// Why a request failed.
#[derive(Debug, thiserror::Error)]
pub enum RequestError {
    /// No response. The request may have been executed, unless connecting failed.
    #[error(transparent)]
    Call(#[from] CallError),
    /// The server returned an error response.
    #[error("{addr} refused {request}: {code}{}{remark}", if remark.is_empty() { "" } else { ", " })]
    Rejected {
        /// The server.
        addr: String,
        /// Name of the request code.
        request: &'static str,
        /// The response code.
        code: ResponseCode,
        /// The response remark.
        remark: String,
    },
    /// The response could not be decoded.
    #[error("{addr} sent an invalid response to {request}: {problem}")]
    Unreadable {
        /// The server.
        addr: String,
        /// Name of the request code.
        request: &'static str,
        /// What is wrong with it.
        problem: String,
    },
}

impl RequestError {
    /// Returns the code of an error response, or `None` if there was no valid response.
    pub fn response_code(&self) -> Option<ResponseCode> {
        match self {
            RequestError::Rejected { code, .. } => Some(*code),
            RequestError::Call(_) | RequestError::Unreadable { .. } => None,
        }
    }

    /// Returns whether a send was stored, but not flushed or replicated in time.
    pub fn is_not_durable(&self) -> bool {
        self.response_code().and_then(NotDurable::of_code).is_some()
    }
}

/// Maps the error response with this code to `None`.
pub fn none_on<T>(code: ResponseCode, result: Result<T, RequestError>) -> Result<Option<T>, RequestError> {
    match result {
        Err(error) if error.response_code() == Some(code) => Ok(None),
        other => other.map(Some),
    }
}

/// A request to one server. Its errors name both the request and the server.
pub struct Call<'a> {
    pub client: &'a Client,
    pub code: RequestCode,
    pub timeout: Duration,
}

impl Call<'_> {
    /// Sends the request and returns the response, whatever its code. While the user is over a quota, it repeats the
    /// request for up to [`Client::quota_wait`].
    pub async fn send(&self, ext: &(dyn EncodeExt + Sync), body: &[u8]) -> Result<Response, RequestError> {
        let deadline = Instant::now() + self.client.quota_wait();
        loop {
            let response = self.client.start_call(self.code, ext, body, self.timeout).await?;
            let is_over_quota = response.rejection() == Some(Rejection::RateQuota);
            if !is_over_quota || Instant::now() >= deadline {
                return Ok(response);
            }
            sleep(QUOTA_RETRY_INTERVAL).await;
        }
    }

    /// Sends the request and turns any code but `SUCCESS` into an error.
    pub async fn send_checked(
        &self,
        ext: &(dyn EncodeExt + Sync),
        body: &[u8],
    ) -> Result<Response, RequestError> {
        let response = self.send(ext, body).await?;
        match response.code {
            ResponseCode::SUCCESS => Ok(response),
            _ => Err(self.rejected(response)),
        }
    }

    /// Sends a request without a body, and decodes the JSON body of a successful response.
    pub async fn json<T: JsonBody>(&self, ext: &(dyn EncodeExt + Sync)) -> Result<T, RequestError> {
        T::decode(&self.send_checked(ext, &[]).await?.body).map_err(|error| self.unreadable(error))
    }

    /// Decodes the custom header of a response.
    pub fn reply<'r, T: DecodeExt<'r>>(&self, response: &'r Response) -> Result<T, RequestError> {
        T::decode(&response.fields()).map_err(|error| self.unreadable(error))
    }

    pub fn rejected(&self, response: Response) -> RequestError {
        RequestError::Rejected {
            addr: self.client.addr().to_owned(),
            request: self.code.name(),
            code: response.code,
            remark: response.remark.unwrap_or_default(),
        }
    }

    pub fn unreadable(&self, problem: impl ToString) -> RequestError {
        RequestError::Unreadable {
            addr: self.client.addr().to_owned(),
            request: self.code.name(),
            problem: problem.to_string(),
        }
    }
}
