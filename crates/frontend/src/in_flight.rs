//! An in-flight (popped) message, and the requests that end or extend its invisible time.

use std::time::Duration;

use protocol::codes::RequestCode;
use protocol::pop::Handle;
use protocol::requests::{AckMessage, ChangeInvisibleTimeReply, DecodeExt, Fields, SendMessageBack};
use remoting::Response;
use tokio::time::Instant;

use crate::cluster::server::Request;
use crate::cluster::{CALL_TIMEOUT, Cluster};
use crate::error::{Code, ResponseError, Result, require};
use crate::receipt::{OwnedReceipt, Receipt, record_at};
use crate::throttle::Throttle;

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct InFlightMessage {
    pub topic: String,
    pub group: String,
    pub lite_topic: Option<String>,
    pub receipt: OwnedReceipt,
}

impl InFlightMessage {
    /// Returns the broker's part of the receipt.
    pub fn handle(&self) -> Handle<'_> {
        self.receipt.view().handle
    }

    pub async fn ack(&self, cluster: &Cluster, deadline: Instant) -> Result<()> {
        self.call(cluster, RequestCode::ACK_MESSAGE, &[], deadline).await.map(drop)
    }

    /// Changes the invisible time and returns the new handle. With `suspend`, this delivery does not count as an
    /// attempt.
    pub async fn change_invisible_time(
        &self,
        cluster: &Cluster,
        invisible_ms: i64,
        suspend: bool,
        deadline: Instant,
    ) -> Result<OwnedReceipt> {
        self.change(cluster, invisible_ms, &[("suspend", &suspend.to_string())], deadline).await
    }

    /// Returns the message after `failures` failed deliveries, to be redelivered after `delay`. Apache's brokers count
    /// one failure.
    pub async fn fail(
        &self,
        cluster: &Cluster,
        delay: Duration,
        failures: u32,
        deadline: Instant,
    ) -> Result<()> {
        self.change(cluster, delay.as_millis() as i64, &[("failures", &failures.to_string())], deadline)
            .await
            .map(drop)
    }

    async fn change(
        &self,
        cluster: &Cluster,
        invisible_ms: i64,
        extra_fields: &[(&str, &str)],
        deadline: Instant,
    ) -> Result<OwnedReceipt> {
        let invisible = invisible_ms.to_string();
        let fields = [&[("invisibleTime", &*invisible)], extra_fields].concat();
        let response =
            self.call(cluster, RequestCode::CHANGE_MESSAGE_INVISIBLETIME, &fields, deadline).await?;
        let reply = ChangeInvisibleTimeReply::decode(&response.fields()).map_err(ResponseError::internal)?;
        let old = self.receipt.view();
        let handle = Handle {
            start_offset: old.handle.queue_offset,
            popped_ms: reply.pop_time,
            invisible_ms: reply.invisible_time,
            revive_queue: reply.revive_qid,
            ..old.handle
        };
        Ok(OwnedReceipt::of(Receipt { handle, ..old }))
    }

    /// Keeps the message invisible for `time` from now, and replaces its handle. With Gantry's brokers, the old handle
    /// stays valid too, and a grouped message that a holder has popped is transferred to `holder`.
    pub async fn renew(
        &mut self,
        cluster: &Cluster,
        time: Duration,
        holder: Option<u32>,
        deadline: Instant,
    ) -> Result<()> {
        self.receipt = self.change_as(holder, cluster, time.as_millis() as i64, "renew", deadline).await?;
        Ok(())
    }

    /// Returns a message that no application has seen. With a holder, Gantry's brokers deliver it before any newer one.
    pub async fn release_as(&self, holder: Option<u32>, cluster: &Cluster, deadline: Instant) -> Result<()> {
        self.change_as(holder, cluster, 1, "suspend", deadline).await.map(drop)
    }

    async fn change_as(
        &self,
        holder: Option<u32>,
        cluster: &Cluster,
        invisible_ms: i64,
        flag: &str,
        deadline: Instant,
    ) -> Result<OwnedReceipt> {
        let holder = holder.map(|holder| holder.to_string());
        let named = holder.as_deref().map(|holder| ("holder", holder));
        let fields = Vec::from_iter(named.into_iter().chain([(flag, "true")]));
        self.change(cluster, invisible_ms, &fields, deadline).await
    }

    /// Makes the message visible to the group again. On failure, it is redelivered when its invisible time ends.
    pub async fn release(&self, cluster: &Cluster) {
        let _ = self.release_as(None, cluster, Instant::now() + CALL_TIMEOUT).await;
    }

    /// Moves the message to the dead letter queue. Acknowledges it only after the dead letter is stored. The message
    /// counts as received for `throttle`, because a client may repeat this with one handle.
    pub async fn dead_letter(&self, cluster: &Cluster, throttle: &Throttle, deadline: Instant) -> Result<()> {
        let Receipt { handle, physical } = self.receipt.view();
        let id = self.check_position(cluster, throttle, deadline).await?;
        let fields = SendMessageBack {
            offset: physical,
            group: self.group.as_str().into(),
            delay_level: -1,
            origin_msg_id: Some(id.into()),
            origin_topic: Some(self.topic.as_str().into()),
            unit_mode: false,
            max_reconsume_times: Some(0),
        };
        cluster
            .call_with_retry(
                handle.broker_name,
                Request::new(RequestCode::CONSUMER_SEND_MSG_BACK, &fields),
                deadline,
            )
            .await?;
        // If the handle is invalid, the message is redelivered. Returning that error would make clients store another
        // dead letter every second, indefinitely.
        self.ack(cluster, deadline)
            .await
            .or_else(|error| if error.code == Code::ProxyTimeout { Err(error) } else { Ok(()) })
    }

    /// Returns the id of the record that the receipt handle points at. Brokers trust the proxy, so without this check a
    /// client could have any topic's messages copied to its own dead letters.
    async fn check_position(
        &self,
        cluster: &Cluster,
        throttle: &Throttle,
        deadline: Instant,
    ) -> Result<String> {
        let Receipt { handle, physical } = self.receipt.view();
        let (topic, offset) = (handle.source.topic(&self.topic, &self.group), physical.to_string());
        let fields = Fields(&[("topic", &topic), ("offset", &offset)]);
        let body = cluster
            .call_with_retry(
                handle.broker_name,
                Request::new(RequestCode::VIEW_MESSAGE_BY_ID, &fields),
                deadline,
            )
            .await?
            .body;
        throttle.on_delivered(body.len());
        let record = record_at(&body, 0)?;
        let is_in_place =
            (record.queue_id as u32, record.queue_offset as u64) == (handle.queue_id, handle.queue_offset);
        require!(
            record.topic == topic && (is_in_place || self.lite_topic.is_some()),
            InvalidReceiptHandle,
            "the handle points at another message"
        );
        Ok(record.offset_msg_id())
    }

    async fn call(
        &self,
        cluster: &Cluster,
        code: RequestCode,
        extra_fields: &[(&str, &str)],
        deadline: Instant,
    ) -> Result<Response> {
        let handle = self.handle();
        let fields = AckMessage {
            consumer_group: self.group.as_str().into(),
            topic: handle.source.topic(&self.topic, &self.group).into(),
            queue_id: handle.queue_id as i32,
            extra_info: handle.encode().into(),
            offset: handle.queue_offset as i64,
            lite_topic: self.lite_topic.as_deref().map(Into::into),
        };
        cluster
            .call_with_retry(
                handle.broker_name,
                Request { extra_fields, ..Request::new(code, &fields) },
                deadline,
            )
            .await
    }
}
