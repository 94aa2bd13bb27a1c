//! Sends Gantry's own requests, and detects a broker that lacks them, so that the caller can use RocketMQ's instead.

use std::time::Duration;

use client::{Call, Client, RequestError};
use protocol::bodies::group_lag::Page;
use protocol::codes::{RequestCode, ResponseCode};
use protocol::requests::ListPage;
use serde::de::DeserializeOwned;

/// Time for one page of a list or a search, which can have several MiB.
pub(crate) const PAGE_TIMEOUT: Duration = Duration::from_secs(15);

/// Returns `None` if the broker may not know the request. With access control, a broker may deny an unknown
/// request to all but super users. If the denial is real, the requests that replace this one are denied too.
pub(crate) fn if_supported<T>(result: Result<T, RequestError>) -> Result<Option<T>, RequestError> {
    match result {
        Err(RequestError::Rejected {
            code: ResponseCode::REQUEST_CODE_NOT_SUPPORTED | ResponseCode::NO_PERMISSION,
            ..
        }) => Ok(None),
        other => other.map(Some),
    }
}

/// Returns `None` if the user lacks a permission.
pub(crate) fn if_permitted<T>(result: Result<T, RequestError>) -> Result<Option<T>, RequestError> {
    client::none_on(ResponseCode::NO_PERMISSION, result)
}

/// Reads all pages of a list. Returns `None` as [`if_supported`] does.
pub(crate) async fn list<T: DeserializeOwned>(
    client: &Client,
    code: RequestCode,
    group: Option<&str>,
) -> Result<Option<Page<T>>, RequestError> {
    let call = Call { client, code, timeout: PAGE_TIMEOUT };
    let mut all = Page::default();
    loop {
        let header = ListPage { after: all.next.as_deref().map(Into::into), group: group.map(Into::into) };
        let Some(response) = if_supported(call.send_checked(&header, &[]).await)? else { return Ok(None) };
        let page: Page<T> = serde_json::from_slice(&response.body).map_err(|error| call.unreadable(error))?;
        if page.next.is_some() && page.next <= all.next {
            return Err(call.unreadable("the list does not advance"));
        }

        all.items.extend(page.items);
        all.denied += page.denied;
        all.next = page.next;
        if all.next.is_none() {
            return Ok(Some(all));
        }
    }
}
