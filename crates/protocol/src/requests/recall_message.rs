//! Headers of RECALL_MESSAGE (370). See "Delay levels and timers" in docs/internals/protocol.md.

use std::borrow::Cow;

use super::headers;

headers! {
    /// RECALL_MESSAGE (370): cancels the delivery of a timer message.
    RecallMessage<'a> {
        /// The topic that it is for.
        topic: Cow<'a, str> = "topic",
        /// The handle from the send response, see [`crate::timer::RecallHandle`].
        recall_handle: Cow<'a, str> = "recallHandle",
    }

    /// The response to RECALL_MESSAGE.
    RecallMessageReply<'a> {
        /// The unique key of the message.
        msg_id: Cow<'a, str> = "msgId",
        /// The broker's region, for the client's trace.
        region: Option<Cow<'a, str>> = "MSG_REGION",
    }
}
