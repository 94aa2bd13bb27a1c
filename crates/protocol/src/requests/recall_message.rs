//! RECALL_MESSAGE (370). P§8.8.

use std::borrow::Cow;

use super::headers;

headers! {
    /// RECALL_MESSAGE (370): a timer message is not to be delivered.
    RecallMessage<'a> {
        /// The topic that it is for.
        topic: Cow<'a, str> = "topic",
        /// From the answer to its send; see [`crate::timer::RecallHandle`].
        recall_handle: Cow<'a, str> = "recallHandle",
    }

    /// The answer to it.
    RecallMessageReply<'a> {
        /// The unique key of the message.
        msg_id: Cow<'a, str> = "msgId",
        /// The broker's region, for the client's trace.
        region: Option<Cow<'a, str>> = "MSG_REGION",
    }
}
