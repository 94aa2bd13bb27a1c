//! Transactions: a producer's verdict (37), a broker's question (39), and what administrators ask (323, 19001). P§8.7.

use std::borrow::Cow;

use super::headers;

headers! {
    /// END_TRANSACTION (37): what has become of a half message.
    EndTransaction<'a> {
        /// The producer group.
        producer_group: Cow<'a, str> = "producerGroup",
        /// Position of the half message in its queue.
        tran_state_table_offset: i64 = "tranStateTableOffset",
        /// Its position in the log.
        commit_log_offset: i64 = "commitLogOffset",
        /// Bits of P§4.3: 8 commit, 12 roll back, else not decided.
        commit_or_rollback: i32 = "commitOrRollback",
        /// Its unique key, or its offset id,
        msg_id: Option<Cow<'a, str>> = "msgId",
        /// and the transaction's id as the answer to the half message had it.
        transaction_id: Option<Cow<'a, str>> = "transactionId",
    }

    /// CHECK_TRANSACTION_STATE (39): the broker asks for a verdict. The body is the half message.
    CheckTransactionState<'a> {
        /// The topic that the message is for.
        topic: Cow<'a, str> = "topic",
        /// Position of the half message in its queue.
        tran_state_table_offset: i64 = "tranStateTableOffset",
        /// Its position in the log.
        commit_log_offset: i64 = "commitLogOffset",
        /// Its unique key,
        msg_id: Option<Cow<'a, str>> = "msgId",
        /// which is the transaction's id as well.
        transaction_id: Option<Cow<'a, str>> = "transactionId",
        /// Its offset id.
        offset_msg_id: Cow<'a, str> = "offsetMsgId",
        /// The group of the broker.
        broker_name: Cow<'a, str> = "bname",
    }

    /// RESUME_CHECK_HALF_MESSAGE (323): the producer of a half message is asked anew.
    ResumeCheckHalfMessage<'a> {
        /// The offset id of the half message, or of what is kept of one that was given up.
        msg_id: Cow<'a, str> = "msgId",
    }

    /// GET_OPEN_TRANSACTIONS (19001), a request of Gantry's own.
    GetOpenTransactions<'a> {
        /// Only those of this producer group are listed one by one.
        producer_group: Option<Cow<'a, str>> = "producerGroup",
        /// Only those whose half message is at this position of the log or behind it.
        from: i64 = "from" or 0,
        /// Listed one by one at most.
        max_num: i32 = "maxNum" or 0,
    }
}

impl ResumeCheckHalfMessage<'_> {
    /// Returns where in the log the record is that the id names; `None` when it is no offset id (P§4.5).
    pub fn physical_offset(&self) -> Option<i64> {
        physical_offset(&self.msg_id)
    }
}

/// Returns the position in the log that an offset id ends with; `None` when it is none (P§4.5).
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
    fn an_offset_id_names_a_place_in_the_log_and_no_other_id_does() {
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
