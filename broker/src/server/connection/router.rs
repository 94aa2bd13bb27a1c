//! Dispatches requests to handlers by request code, decoding their fields and encoding their results. Sends and replies
//! are dispatched in `session.rs`. Each code also has a row in [`crate::server::request::classes`].

use protocol::codes::{RequestCode, ResponseCode};
use protocol::frame::FrameView;
use protocol::json::JsonBody;
use protocol::requests::{
    ChangeInvisibleTime, DecodeExt, ResetMasterFlushOffset, RestoreTopic, UnregisterClient,
};

use crate::base::caller::Caller;
use crate::base::clock::{blocking, now_ms};
use crate::base::error::ResponseError;
use crate::cluster::archive;
use crate::cluster::name_servers::after_registration;
use crate::messaging::pop::{self, ack, assignment, group_start, polling, pop_message};
use crate::messaging::response::{HandlerResult, Progress};
use crate::messaging::transactions::{intervene, listing};
use crate::messaging::{lite, mqtt};
use crate::server::connection::subscription_wait;
use crate::server::handlers::admin::{
    cleaning, connections, consumers, dead_letters, deletion_lists, disk, find_messages, groups, ha,
    lag_list, lag_remedies, message_state, messages, offsets, queue_layouts, queues, replication, runtime,
    settings, stats, topics, unsupported, users,
};
use crate::server::handlers::{
    clients, consumer_offset, lock_queues, queue_offset, recall_message, resend, resolved_transactions,
    send_back, store_dead_letters, store_losses,
};
use crate::server::request::Request;
use crate::server::request::classes::{self, OnSlave, Server};

/// Runs the handler for a request.
///
/// # Errors
/// The handler rejected the request, or its fields or body are invalid.
pub fn dispatch(request: Request<'_>, caller: &Caller) -> Result<HandlerResult, ResponseError> {
    let Request { broker, peer, frame, may_block } = request;
    if !broker.role.is_master() {
        let deletes_topics = matches!(
            caller.code,
            RequestCode::DELETE_TOPIC_IN_BROKER | RequestCode::DELETE_TOPIC_IN_BROKER_LIST
        );
        if deletes_topics && broker.failover.is_none() {
            return Ok(topics::delete_on_slave());
        }
        check_on_slave(caller.code)?;
    }
    if caller.code.is_mqtt_request() {
        return mqtt::requests::dispatch(&broker.mqtt_context, caller.code, frame, may_block);
    }

    let raw_body = frame.body;
    // Administrators may create whole tables with one request. The authorizer checks the lists of other users.
    if !matches!(
        caller.code,
        RequestCode::UPDATE_AND_CREATE_TOPIC_LIST | RequestCode::UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST
    ) && caller.code != RequestCode::STORE_DEAD_LETTERS
    {
        protocol::json::check_request(raw_body)?;
    }

    let after_replication = |result: HandlerResult| result.defer_until(broker.metadata.ack_condition(broker));
    Ok(match caller.code {
        RequestCode::PULL_MESSAGE | RequestCode::LITE_PULL_MESSAGE => subscription_wait::pull(request)?,

        RequestCode::END_TRANSACTION => {
            let condition = blocking(|| broker.transactions.end(broker, &decode(frame)?, peer.addr))?;
            HandlerResult::success().defer_until(condition)
        }
        RequestCode::RESUME_CHECK_HALF_MESSAGE => {
            let condition =
                blocking(|| intervene::resume(&broker.transaction_context, &decode(frame)?, may_block))?;
            HandlerResult::success().defer_until(condition)
        }
        RequestCode::DECIDE_TRANSACTION => {
            let condition =
                blocking(|| intervene::decide(&broker.transaction_context, &decode(frame)?, may_block))?;
            HandlerResult::success().defer_until(condition)
        }
        RequestCode::GET_OPEN_TRANSACTIONS => {
            HandlerResult::body(&listing::list(&broker.transaction_context, &decode(frame)?)?)
        }
        RequestCode::GET_RESOLVED_TRANSACTIONS => {
            resolved_transactions::query(broker, &decode_body(raw_body)?)?
        }
        RequestCode::STORE_DEAD_LETTERS => store_dead_letters::store(broker, &decode(frame)?, raw_body)?,
        RequestCode::STORE_LOSSES => store_losses::store(broker, &decode_body(raw_body)?)?,
        RequestCode::RECALL_MESSAGE => recall_message::recall(broker, &decode(frame)?)?,
        RequestCode::CONSUMER_SEND_MSG_BACK => send_back::send_back(broker, &decode(frame)?, may_block)?,
        RequestCode::RESEND_DEAD_LETTER => {
            resend::resend(broker, &decode(frame)?, resend::Kind::DeadLetter, may_block)?
        }
        RequestCode::RESEND_MESSAGE => {
            resend::resend(broker, &decode(frame)?, resend::Kind::Message, may_block)?
        }

        RequestCode::LITE_SUBSCRIPTION_CTL => {
            lite::subscribe::control(&broker.lite_context, peer, &decode_body(raw_body)?)?
        }
        RequestCode::POP_LITE_MESSAGE => lite::pop::pop(&broker.lite_context, decode(frame)?)?,
        RequestCode::NOTIFICATION
            if frame.header.ext.get("isLiteConsumer").is_some_and(|is| is == "true") =>
        {
            lite::pop::notification(
                &broker.lite_context,
                &decode(frame)?,
                &frame.header.ext.get("clientId").unwrap_or_default(),
            )?
        }
        RequestCode::ACK_MESSAGE if names_lite_topic(frame) => {
            let progress = Progress::Offsets(broker.store.role_generation());
            lite::ack::ack(&broker.lite_context, &decode(frame)?)?.once_saved(broker, progress)
        }
        RequestCode::CHANGE_MESSAGE_INVISIBLETIME if names_lite_topic(frame) => {
            ack::change_response(lite::ack::change(&broker.lite_context, &decode(frame)?, &decode(frame)?))
        }
        RequestCode::SEARCH_OFFSET_BY_TIMESTAMP if names_lite_topic(frame) => {
            return Err(ResponseError::not_supported("searching a lite topic by time"));
        }
        RequestCode::GET_BROKER_LITE_INFO => {
            HandlerResult::body(&lite::admin::broker_info(&broker.lite_context)?)
        }
        RequestCode::GET_PARENT_TOPIC_INFO => {
            HandlerResult::body(&lite::admin::parent_info(&broker.lite_context, &decode(frame)?)?)
        }
        RequestCode::GET_LITE_TOPIC_INFO => {
            HandlerResult::body(&lite::admin::topic_info(&broker.lite_context, decode(frame)?)?)
        }
        RequestCode::GET_LITE_CLIENT_INFO => {
            HandlerResult::body(&lite::admin::client_info(&broker.lite_context, decode(frame)?)?)
        }
        RequestCode::GET_LITE_GROUP_INFO => {
            HandlerResult::body(&lite::admin::group_info(&broker.lite_context, decode(frame)?)?)
        }
        RequestCode::TRIGGER_LITE_DISPATCH => {
            lite::admin::trigger_dispatch(&broker.lite_context, &decode(frame)?)?
        }

        RequestCode::POP_MESSAGE => super::pop_sender::pop(request)?,
        RequestCode::ACK_MESSAGE => {
            let unsaved = ack::ack(&broker.pop_context, &decode(frame)?, now_ms())?;
            HandlerResult::success().once_saved(broker, Progress::Pop(unsaved))
        }
        RequestCode::BATCH_ACK_MESSAGE => {
            let unsaved = ack::ack_batch(&broker.pop_context, &decode_body(raw_body)?)?;
            HandlerResult::success().once_saved(broker, Progress::Pop(unsaved))
        }
        RequestCode::CHANGE_MESSAGE_INVISIBLETIME => {
            let context = &broker.pop_context;
            let message = decode(frame)?;
            let extensions = ack::Extensions {
                failures: frame.header.ext.get("failures").and_then(|count| count.parse().ok()),
                holder: frame.header.ext.get("holder").and_then(|name| name.parse().ok()),
            };
            let to: ChangeInvisibleTime = decode(frame)?;
            match ack::change(context, &message, &to, extensions, now_ms()) {
                // A renewal keeps the receipt handle, and is repeated long before it would be missed.
                Ok((reply, _)) if to.renew => ack::change_response(Ok(reply)),
                Ok((reply, unsaved)) => {
                    ack::change_response(Ok(reply)).once_saved(broker, Progress::Pop(unsaved))
                }
                Err(error) => ack::change_response(Err(error)),
            }
        }
        RequestCode::PEEK_MESSAGE => {
            pop_message::peek(&broker.pop_context, &decode(frame)?, now_ms(), may_block)?
        }
        RequestCode::NOTIFICATION => polling::notification(&broker.pop_context, &decode(frame)?)?,
        RequestCode::POLLING_INFO => {
            HandlerResult::fields(polling::info(&broker.pop_context, &decode(frame)?)?)
        }
        RequestCode::START_POP_GROUP => {
            HandlerResult::fields(group_start::start(&broker.pop_context, &decode(frame)?, now_ms())?)
        }
        RequestCode::POP_ROLLBACK => return Err(pop::rollback_error()),
        RequestCode::QUERY_ASSIGNMENT => assignment::query(&broker.pop_context, decode_body(raw_body)?),
        RequestCode::SET_MESSAGE_REQUEST_MODE => {
            broker.put_request_mode(decode_body(raw_body)?)?;
            after_replication(HandlerResult::success())
        }

        RequestCode::HEART_BEAT => {
            let data = clients::read_heartbeat(raw_body)?;
            let (reply, condition) = clients::heartbeat(broker, peer, frame, &data)?;
            HandlerResult::fields(reply).defer_until(condition)
        }
        RequestCode::PROXIED_CLIENTS => {
            let changes = decode_body(raw_body)?;
            clients::proxied(broker, peer, &changes)?;
            if changes == Default::default() {
                HandlerResult::body(&blocking(|| listing::unregistered_senders(&broker.transaction_context)))
            } else {
                HandlerResult::success()
            }
        }
        RequestCode::CLIENT_PRESENCE => {
            let report = decode_body(raw_body)?;
            let merged = broker.clients.presence.lock().exchange(report, std::time::Instant::now());
            HandlerResult::body(&merged)
        }
        RequestCode::UNREGISTER_CLIENT => {
            clients::unregister(broker, peer, &UnregisterClient::read(&frame.header.ext, raw_body)?);
            HandlerResult::success()
        }
        RequestCode::GET_CONSUMER_LIST_BY_GROUP => {
            HandlerResult::bytes(clients::consumer_list(broker, &decode(frame)?)?)
        }
        RequestCode::CHECK_CLIENT_CONFIG => {
            clients::check_config(broker, &decode_body(raw_body)?)?;
            HandlerResult::success()
        }

        RequestCode::QUERY_CONSUMER_OFFSET => {
            HandlerResult::fields(consumer_offset::query(broker, peer.id, &decode(frame)?, may_block)?)
        }
        RequestCode::UPDATE_CONSUMER_OFFSET => {
            let start_age_ms = frame.header.ext.get("startAge").and_then(|age| age.parse().ok());
            HandlerResult::success().defer_until(consumer_offset::update(
                broker,
                caller,
                &decode(frame)?,
                start_age_ms,
            )?)
        }
        RequestCode::GET_MAX_OFFSET => {
            HandlerResult::fields(queue_offset::max_for(broker, peer.id, &decode(frame)?)?)
        }
        RequestCode::GET_MIN_OFFSET => HandlerResult::fields(queue_offset::min(broker, &decode(frame)?)?),
        RequestCode::SEARCH_OFFSET_BY_TIMESTAMP => {
            HandlerResult::fields(queue_offset::search(broker, &decode(frame)?)?)
        }
        RequestCode::GET_EARLIEST_MSG_STORETIME => {
            HandlerResult::fields(queue_offset::earliest(broker, &decode(frame)?)?)
        }
        RequestCode::LOCK_BATCH_MQ => {
            let (locked, condition) = lock_queues::lock(broker, decode_body(raw_body)?)?;
            HandlerResult::body(&locked).defer_until(condition)
        }
        RequestCode::UNLOCK_BATCH_MQ => {
            lock_queues::unlock(broker, decode_body(raw_body)?);
            HandlerResult::success()
        }

        RequestCode::UPDATE_AND_CREATE_TOPIC => {
            topics::put(broker, decode(frame)?)?;
            after_registration(&broker.name_server_context, after_replication(HandlerResult::success()))
        }
        RequestCode::UPDATE_AND_CREATE_TOPIC_LIST => {
            blocking(|| topics::put_list(broker, &decode(frame)?, decode_body(raw_body)?))?;
            after_registration(&broker.name_server_context, after_replication(HandlerResult::success()))
        }
        RequestCode::DELETE_TOPIC_IN_BROKER => {
            topics::delete(broker, &decode(frame)?, frame.header.ext.get("groupName").as_deref())?;
            after_registration(&broker.name_server_context, after_replication(HandlerResult::success()))
        }
        RequestCode::DELETE_TOPIC_IN_BROKER_LIST => {
            blocking(|| deletion_lists::delete_topics(broker, &decode_body(raw_body)?))?;
            after_registration(&broker.name_server_context, after_replication(HandlerResult::success()))
        }
        RequestCode::GET_ALL_TOPIC_CONFIG => {
            blocking(|| decode(frame).map(|page| topics::all(broker, &page)))?
        }
        RequestCode::GET_ORDERED_TOPICS => HandlerResult::body(&blocking(|| {
            decode_body(raw_body).map(|also| queue_layouts::list(broker, &also))
        })?),
        RequestCode::SET_QUEUE_LAYOUT => {
            blocking(|| queue_layouts::set(broker, &decode_body(raw_body)?))?;
            after_registration(&broker.name_server_context, after_replication(HandlerResult::success()))
        }
        RequestCode::PAUSE_QUEUES => {
            queue_layouts::pause(broker, &decode_body(raw_body)?)?;
            HandlerResult::success()
        }
        RequestCode::GET_TOPIC_CONFIG => HandlerResult::body(&*topics::get(broker, &decode(frame)?)?),
        RequestCode::GET_TOPIC_STATS_INFO => {
            HandlerResult::statistics(topics::stats(broker, &decode(frame)?)?)
        }
        RequestCode::GET_SYSTEM_TOPIC_LIST_FROM_BROKER => HandlerResult::body(&topics::system(broker)),

        RequestCode::UPDATE_AND_CREATE_SUBSCRIPTIONGROUP => {
            groups::put(broker, decode_body(raw_body)?)?;
            after_replication(HandlerResult::success())
        }
        RequestCode::UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST => {
            blocking(|| groups::put_list(broker, decode_body(raw_body)?))?;
            after_replication(HandlerResult::success())
        }
        RequestCode::DELETE_SUBSCRIPTIONGROUP => {
            groups::delete(broker, &decode(frame)?)?;
            after_replication(HandlerResult::success())
        }
        RequestCode::DELETE_SUBSCRIPTION_GROUP_LIST => {
            blocking(|| deletion_lists::delete_groups(broker, &decode_body(raw_body)?))?;
            after_replication(HandlerResult::success())
        }
        RequestCode::GET_ALL_SUBSCRIPTIONGROUP_CONFIG => {
            blocking(|| decode(frame).map(|page| groups::all(broker, &page)))?
        }
        RequestCode::GET_SUBSCRIPTIONGROUP_CONFIG => {
            HandlerResult::body(&groups::get(broker, &decode(frame)?)?.settings())
        }
        RequestCode::UPDATE_AND_GET_GROUP_FORBIDDEN => {
            after_replication(HandlerResult::body(&groups::forbidden(broker, decode(frame)?)?))
        }

        code if access::changes_users(code) => users::change(broker, peer, frame)?,
        RequestCode::GET_USER | RequestCode::LIST_USER => users::users(broker, peer, frame),
        RequestCode::GET_ACL => users::acl(broker, frame),
        RequestCode::LIST_ACL => users::acls(broker, frame),

        RequestCode::GET_CONSUMER_CONNECTION_LIST => {
            HandlerResult::body(&connections::consumers(broker, &decode(frame)?)?)
        }
        RequestCode::GET_PRODUCER_CONNECTION_LIST => {
            HandlerResult::body(&connections::producers(broker, &decode(frame)?)?)
        }
        RequestCode::GET_CONSUMER_RUNNING_INFO => consumers::running_info(broker, &decode(frame)?)?,
        RequestCode::CONSUME_MESSAGE_DIRECTLY => {
            consumers::consume_directly(broker, &decode(frame)?, may_block)?
        }
        RequestCode::INVOKE_BROKER_TO_GET_CONSUMER_STATUS => consumers::status(broker, &decode(frame)?)?,
        RequestCode::GET_ALL_PRODUCER_INFO => HandlerResult::body(&connections::all_producers(broker)),
        RequestCode::QUERY_SUBSCRIPTION_BY_CONSUMER => {
            HandlerResult::body(&connections::subscription(broker, decode(frame)?))
        }

        RequestCode::INVOKE_BROKER_TO_RESET_OFFSET => {
            after_replication(HandlerResult::body(&offsets::reset(broker, &decode(frame)?)?))
        }
        RequestCode::CLONE_GROUP_OFFSET => {
            offsets::copy(broker, &decode(frame)?)?;
            after_replication(HandlerResult::success())
        }
        RequestCode::DELETE_DEAD_LETTERS => {
            blocking(|| dead_letters::delete(broker, &decode(frame)?))?;
            after_replication(HandlerResult::success())
        }
        RequestCode::MARK_DEAD_LETTER_RESENT => {
            blocking(|| dead_letters::mark_resent(broker, &decode(frame)?))?;
            HandlerResult::success()
        }
        RequestCode::SKIP_MESSAGE => {
            blocking(|| lag_remedies::skip_message(broker, &decode(frame)?))?;
            after_replication(HandlerResult::success())
        }
        RequestCode::DELETE_CONSUMER_OFFSETS => {
            blocking(|| lag_remedies::delete_offsets(broker, &decode(frame)?))?;
            after_replication(HandlerResult::success())
        }
        RequestCode::LIST_CONSUMER_LAG => lag_list::groups(request, &decode(frame)?)?,
        RequestCode::LIST_DEAD_LETTER_TOPICS => lag_list::dead_letter_topics(request, &decode(frame)?)?,
        RequestCode::GET_CONSUME_STATS => {
            HandlerResult::statistics(offsets::consume_stats(broker, &decode(frame)?)?)
        }
        RequestCode::GET_ALL_CONSUMER_OFFSET => blocking(|| HandlerResult::body(&offsets::all(broker))),
        RequestCode::QUERY_TOPIC_CONSUME_BY_WHO => {
            HandlerResult::body(&offsets::groups_of_topic(broker, &decode(frame)?)?)
        }
        RequestCode::QUERY_TOPICS_BY_CONSUMER => {
            HandlerResult::body(&offsets::topics_of_group(broker, &decode(frame)?))
        }
        RequestCode::GET_BROKER_CONSUME_STATS => offsets::broker_consume_stats(broker, &decode(frame)?)?,
        RequestCode::QUERY_CORRECTION_OFFSET => {
            HandlerResult::body(&offsets::correction(broker, &decode(frame)?))
        }

        RequestCode::QUERY_CONSUME_TIME_SPAN => {
            HandlerResult::body(&queues::time_spans(broker, &decode(frame)?)?)
        }
        RequestCode::QUERY_CONSUME_QUEUE => HandlerResult::body(&queues::entries(broker, &decode(frame)?)?),
        RequestCode::QUERY_MESSAGE => messages::by_key(request, &decode(frame)?)?,
        RequestCode::FIND_MESSAGES => find_messages::find(request, &decode(frame)?)?,
        RequestCode::GET_MESSAGE_STATE => HandlerResult::body(&message_state::get(request, &decode(frame)?)?),
        RequestCode::VIEW_MESSAGE_BY_ID => HandlerResult::bytes(messages::view(request, &decode(frame)?)?),

        RequestCode::GET_BROKER_RUNTIME_INFO => {
            runtime::note_wanted_end(broker, frame);
            HandlerResult::body(&blocking(|| runtime::info(broker)))
        }
        RequestCode::VIEW_BROKER_STATS_DATA => HandlerResult::body(&stats::view(broker, &decode(frame)?)?),
        RequestCode::UPDATE_BROKER_CONFIG => {
            settings::update(broker, raw_body)?;
            HandlerResult::success()
        }
        RequestCode::GET_BROKER_CONFIG => settings::show(broker)?,
        RequestCode::GET_BROKER_HA_STATUS => HandlerResult::body(&ha::status(broker)),
        RequestCode::GET_BROKER_EPOCH_CACHE => HandlerResult::body(&ha::epochs(broker)?),
        RequestCode::GET_ARCHIVE_STATUS => {
            let no_archive =
                || ResponseError::new(ResponseCode::QUERY_NOT_FOUND, "this broker has no archive");
            HandlerResult::body(&archive::status::build(&broker.archive_context).ok_or_else(no_archive)?)
        }
        RequestCode::GET_DISK_USAGE => HandlerResult::body(&disk::usage(broker)?),
        RequestCode::GET_TOPIC_SIZES => HandlerResult::body(&disk::topic_sizes(&broker.store)),
        RequestCode::RESTORE_TOPIC => {
            let request: RestoreTopic<'_> = decode(frame)?;
            let progress =
                HandlerResult::body(&archive::topic::on_request(&broker.archive_context, &request)?);
            if request.step == "open" {
                after_registration(&broker.name_server_context, after_replication(progress))
            } else {
                progress
            }
        }
        RequestCode::DELETE_EXPIRED_COMMITLOG => {
            cleaning::delete_expired(broker)?;
            HandlerResult::success()
        }
        // Nothing to do: index entries are deleted with their segment, and queues with their topic.
        RequestCode::CLEAN_EXPIRED_CONSUMEQUEUE | RequestCode::CLEAN_UNUSED_TOPIC => HandlerResult::success(),

        RequestCode::GET_SEALED_USERS | RequestCode::GET_LOG_RANGE | RequestCode::EXCHANGE_BROKER_HA_INFO
            if !peer.tls.may_act_as_member() =>
        {
            return Err(ResponseError::no_permission(daemon::tls::Reason::NotMember.to_string()));
        }
        RequestCode::EXCHANGE_BROKER_HA_INFO => {
            match blocking(|| replication::exchange_ha_info(broker, peer, &decode(frame)?))? {
                None => HandlerResult::success(),
                Some((fields, None)) => HandlerResult::fields(fields),
                Some((fields, Some(join))) => {
                    HandlerResult::fields_and_bytes(fields, blocking(|| join.encode()))
                }
            }
        }
        RequestCode::RESET_MASTER_FLUSH_OFFSET => {
            // Java slaves use this as the master's flushed offset. Gantry slaves compare the logs instead.
            decode::<ResetMasterFlushOffset>(frame)?;
            HandlerResult::success()
        }
        RequestCode::GET_SEALED_USERS => {
            HandlerResult::body(&access::StoredUsers { users: broker.users.all() })
        }
        RequestCode::GET_LOG_RANGE => HandlerResult::bytes(replication::log_range(broker, frame.body)?),
        RequestCode::GET_ALL_DELAY_OFFSET => HandlerResult::body(&replication::delay_offsets(broker)?),
        RequestCode::GET_ALL_MESSAGE_REQUEST_MODE => HandlerResult::body(&broker.request_modes.all()),
        RequestCode::GET_SUBSCRIPTIONS => {
            let query = decode_body(raw_body)?;
            blocking(|| HandlerResult::body(&broker.offsets.subscriptions.page(&query, now_ms())))
        }
        RequestCode::GET_TIMER_CHECK_POINT => {
            HandlerResult::bytes(replication::timer_checkpoint(broker)?.encode())
        }
        RequestCode::GET_TIMER_METRICS => HandlerResult::body(&replication::timer_metrics(broker)),

        code if classes::server(code) == Server::Broker => {
            return Err(ResponseError::not_supported(code.name()));
        }
        other => return Err(unsupported::error(other)),
    })
}

fn decode<'a, T: DecodeExt<'a>>(frame: &FrameView<'a>) -> Result<T, ResponseError> {
    Ok(T::decode(&frame.header.ext)?)
}

fn names_lite_topic(frame: &FrameView<'_>) -> bool {
    frame.header.ext.get("liteTopic").is_some_and(|name| !name.is_empty())
}

fn decode_body<T: JsonBody>(raw_body: &[u8]) -> Result<T, ResponseError> {
    Ok(T::decode(raw_body)?)
}

/// Rejects the requests that only a master may serve.
fn check_on_slave(code: RequestCode) -> Result<(), ResponseError> {
    let not_available = |remark| ResponseError::new(ResponseCode::SLAVE_NOT_AVAILABLE, remark);
    Err(match classes::on_slave(code) {
        OnSlave::Serve => return Ok(()),
        OnSlave::NoChanges => ResponseError::read_only_on_slave(),
        OnSlave::NoWrites => ResponseError::master_only(),
        OnSlave::NoPop => pop::master_only_error(),
        OnSlave::NoLite => not_available("lite topics are served by the master"),
        OnSlave::NoMqtt => mqtt::master_only_error(),
        OnSlave::NoCommit => not_available("transactions are ended by the master"),
        OnSlave::NoHalves => not_available("only the master tracks open transactions"),
        OnSlave::NoRecall => not_available("recall failed, broker service not available"),
    })
}
