//! Client that sends requests to the current controller leader.

use std::sync::Arc;
use std::time::Duration;

use protocol::bodies::failover::Assignment;
use protocol::codes::{RequestCode, ResponseCode};
use protocol::frame::ExtWriter;
use protocol::json::JsonBody;
use protocol::requests::EncodeExt;
use remoting::{CallError, Client, ClientOptions, OnRequest, resolver};
use tokio::sync::Notify;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use super::exchange::{self, ControllerError};
use crate::log::replica::Replica;

/// Retry interval per controller while there is no leader.
const RETRY_INTERVAL: Duration = Duration::from_millis(100);

/// Connection to the controller leader.
pub(super) struct Controllers {
    options: ClientOptions,
    /// The controller that responded last. It treats the loss of this connection as a sign that the broker has died.
    leader: Option<Client>,
}

struct Request {
    code: RequestCode,
    token: String,
    body: Vec<u8>,
    request_timeout: Duration,
}

/// Response of the controller leader.
type LeaderResponse = Result<Assignment, ControllerError>;

impl Controllers {
    /// Creates a client. `pushed` is notified when a controller requests an immediate heartbeat.
    pub fn new(replica: &Replica, pushed: Arc<Notify>) -> Controllers {
        let on_request = Some(OnRequest::new(move |_| pushed.notify_one()));
        Controllers { options: ClientOptions { on_request, ..replica.client_options() }, leader: None }
    }

    /// Sends a request to the leader. If none is known, sends it to all controllers concurrently, so that an
    /// unresponsive one causes no delay.
    pub async fn call(
        &mut self,
        replica: &Replica,
        request: &exchange::Request,
        request_timeout: Duration,
    ) -> LeaderResponse {
        let (code, body) = encode(request);
        let request = Arc::new(Request { code, token: token(replica).await?, body, request_timeout });
        let addresses = replica.live.load().controllers.clone();
        // Any of them may be the next leader.
        addresses.iter().for_each(|address| resolver::keep(address));

        // Keep the old connection open until a heartbeat has arrived on the new one, or the leader would consider this
        // broker dead.
        let _outdated =
            self.leader.take_if(|leader| code == RequestCode::BROKER_HEARTBEAT && leader.is_outdated());
        let response = match self.leader.take() {
            Some(leader) => request.send_to(&leader).await.ok().flatten().map(|result| (leader, result)),
            None => {
                let attempt = |address: &String| {
                    request.clone().retry_until_leader(address.clone(), self.options.clone())
                };
                let mut attempts: JoinSet<_> = addresses.iter().map(attempt).collect();
                timeout(request_timeout, attempts.join_next()).await.ok().flatten().and_then(Result::ok)
            }
        };

        let (leader, result) = response.ok_or_else(|| ControllerError::NoLeader(addresses.join(";")))?;
        self.leader = Some(leader);
        result
    }

    /// Resolves when the connection to the leader has ended.
    pub async fn lost(&self) {
        match &self.leader {
            Some(leader) => leader.lost().await,
            None => std::future::pending().await,
        }
    }
}

impl Request {
    /// Sends the request to one controller. Returns `None` if that is not the leader.
    async fn send_to(&self, client: &Client) -> Result<Option<LeaderResponse>, CallError> {
        let response = client.call(self.code, self, &self.body, self.request_timeout).await?;
        let rejected = |reason| {
            ControllerError::Rejected(format!("error from the controller at {}: {reason}", client.addr()))
        };
        Ok(Some(match response.code {
            ResponseCode::CONTROLLER_NOT_LEADER => return Ok(None),
            ResponseCode::CONTROLLER_BROKER_NEED_TO_BE_REGISTERED => Err(ControllerError::Unregistered),
            ResponseCode::SUCCESS => match Assignment::decode(&response.body) {
                Ok(assignment) if assignment.incarnation > 0 => Ok(assignment),
                _ => Err(rejected(
                    "not a valid response of a Gantry controller; check controllerAddr".to_owned(),
                )),
            },
            code => Err(rejected(response.remark.unwrap_or_else(|| code.to_string()))),
        }))
    }

    async fn retry_until_leader(
        self: Arc<Self>,
        address: String,
        options: ClientOptions,
    ) -> (Client, LeaderResponse) {
        loop {
            if let Ok(client) = Client::connect(&address, options.clone()).await {
                while let Ok(response) = self.send_to(&client).await {
                    match response {
                        Some(result) => return (client, result),
                        None => sleep(RETRY_INTERVAL).await,
                    }
                }
            }
            sleep(RETRY_INTERVAL).await;
        }
    }
}

impl EncodeExt for Request {
    fn encode(&self, w: &mut ExtWriter<'_>) {
        w.text("token", &self.token);
    }
}

fn encode(request: &exchange::Request) -> (RequestCode, Vec<u8>) {
    match request {
        exchange::Request::Register(body) => (RequestCode::CONTROLLER_REGISTER_BROKER, body.encode()),
        exchange::Request::Heartbeat(body) => (RequestCode::BROKER_HEARTBEAT, body.encode()),
        exchange::Request::AlterSet(body) => (RequestCode::CONTROLLER_ALTER_SYNC_STATE_SET, body.encode()),
        exchange::Request::HandOver(body) => (RequestCode::CONTROLLER_ELECT_MASTER, body.encode()),
    }
}

/// Reads the admin token. Done for each request, so that a rotated token applies immediately.
async fn token(replica: &Replica) -> Result<String, ControllerError> {
    let Some(path) = &replica.config.admin_token_file else { return Ok(String::new()) };
    let token = daemon::admin::load_token(path).await;
    token.map_err(|e| ControllerError::Rejected(format!("read adminTokenFile={}: {e}", path.display())))
}
