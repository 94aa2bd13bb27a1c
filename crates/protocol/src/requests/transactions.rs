//! Headers for transactions: commit or rollback (37), transaction checks (39) and admin requests (323, 19001, 19005).
//! See "Transactions" in docs/internals/protocol.md.

use std::borrow::Cow;

use super::headers;

headers! {
    /// END_TRANSACTION (37): commits or rolls back a half message.
    EndTransaction<'a> {
        /// The producer group.
        producer_group: Cow<'a, str> = "producerGroup",
        /// Position of the half message in its queue.
        tran_state_table_offset: i64 = "tranStateTableOffset",
        /// Its position in the log, or [`EndTransaction::BY_ID`].
        commit_log_offset: i64 = "commitLogOffset",
        /// 8 commits, 12 rolls back, and any other value leaves the transaction unresolved.
        commit_or_rollback: i32 = "commitOrRollback",
        /// Its unique key or its offset message id.
        msg_id: Option<Cow<'a, str>> = "msgId",
        /// The transaction id from the response to the half message.
        transaction_id: Option<Cow<'a, str>> = "transactionId",
        /// Whether it is the answer to a check.
        from_check: bool = "fromTransactionCheck" or false,
    }

    /// CHECK_TRANSACTION_STATE (39): the broker requests a transaction's state from its producer. The body is the half
    /// message.
    CheckTransactionState<'a> {
        /// The topic that the message is for.
        topic: Cow<'a, str> = "topic",
        /// Position of the half message in its queue.
        tran_state_table_offset: i64 = "tranStateTableOffset",
        /// Its position in the log.
        commit_log_offset: i64 = "commitLogOffset",
        /// Its unique key.
        msg_id: Option<Cow<'a, str>> = "msgId",
        /// The transaction id, which equals the unique key.
        transaction_id: Option<Cow<'a, str>> = "transactionId",
        /// Its offset id.
        offset_msg_id: Cow<'a, str> = "offsetMsgId",
        /// The group of the broker.
        broker_name: Cow<'a, str> = "bname",
    }

    /// RESUME_CHECK_HALF_MESSAGE (323): makes the broker check a half message with its producer again.
    ResumeCheckHalfMessage<'a> {
        /// The offset message id of the half message, or of the record of a discarded transaction.
        msg_id: Cow<'a, str> = "msgId",
    }

    /// DECIDE_TRANSACTION (19005), a Gantry extension: an administrator commits or rolls back a transaction.
    DecideTransaction<'a> {
        /// The offset message id of the half message, or of the record of a discarded transaction.
        msg_id: Cow<'a, str> = "msgId",
        /// The unique key that this record must have, if it has one.
        transaction_id: Option<Cow<'a, str>> = "transactionId",
        /// Whether to deliver the message.
        commit: bool = "commit",
    }

    /// GET_OPEN_TRANSACTIONS (19001), a Gantry extension.
    GetOpenTransactions<'a> {
        /// Lists only this producer group's transactions individually.
        producer_group: Option<Cow<'a, str>> = "producerGroup",
        /// Lists only transactions whose half message is at or after this physical offset.
        from: i64 = "from" or 0,
        /// Maximum number of transactions to list individually.
        max_num: i32 = "maxNum" or 0,
    }
}

impl EndTransaction<'_> {
    /// Gantry extension: as `commit_log_offset`, makes the broker find a gRPC client's half message by `msg_id`.
    pub const BY_ID: i64 = -1;
}

impl ResumeCheckHalfMessage<'_> {
    /// Returns the physical offset in `msg_id`, or `None` if it is not an offset message id.
    pub fn physical_offset(&self) -> Option<i64> {
        physical_offset(&self.msg_id)
    }
}

/// Returns the physical offset that an offset message id ends with, or `None` for any other id.
pub fn physical_offset(offset_msg_id: &str) -> Option<i64> {
    let is_one =
        [32, 56].contains(&offset_msg_id.len()) && offset_msg_id.bytes().all(|b| b.is_ascii_hexdigit());
    let digits = offset_msg_id.get(offset_msg_id.len().checked_sub(16)?..).filter(|_| is_one)?;
    i64::from_str_radix(digits, 16).ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::message::offset_msg_id;

    #[test]
    fn physical_offset_is_parsed_only_from_offset_ids() {
        for host in ["10.0.0.1:10911", "[::1]:10911"] {
            assert_eq!(
                physical_offset(&offset_msg_id(host.parse().unwrap(), 0x1_0000_00ff)),
                Some(0x1_0000_00ff)
            );
        }
        for other in [
            "",
            "7F",
            "FF00000100002A9F00000000000000F!",
            "0A00000100002A9FFF000000000000FF",
            "äöüäöüäöüäöüäöüä",
        ] {
            assert_eq!(physical_offset(other), None, "{other}");
        }
    }
}
