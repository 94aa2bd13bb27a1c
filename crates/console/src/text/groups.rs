//! Chinese for the causes of a consumer group's lag, and the console's advice for each.

use admin::groups::diagnosis::{Cause, Obstacle, queue_of};
use admin::groups::remedies::RemedyError;
use protocol::bodies::message_queue::MessageQueue;

use super::{Text, Translate, t};

impl Translate for Cause {
    fn chinese(&self) -> String {
        let label = |at: &MessageQueue| format!("{} 上 {} 的队列 {}", at.broker_name, at.topic, at.queue_id);
        match self {
            Cause::Disabled { broker } => format!("{broker} 上已禁止消费"),
            Cause::SharedClientId(id) => format!("多个消费者使用了相同的客户端 ID {id}"),
            Cause::SubscriptionsDiffer { topic } => format!("各消费者对 {topic} 的订阅关系不一致"),
            Cause::Abandoned { topic } => format!("已没有消费者订阅 {topic}，其消息不计入堆积量"),
            Cause::NoConsumer => "没有在线的消费者".to_owned(),
            Cause::Failing { percent, .. } => format!("近期有 {percent:.0} % 的消费失败"),
            Cause::Retrying => "消费失败的消息正在等待重试".to_owned(),
            Cause::RetriesNotRead => "有消息等待重试，但拉取消费者不读取重试消息".to_owned(),
            Cause::QueueNotHeld(queue) => format!("{} 没有分配给任何消费者", label(queue)),
            Cause::Stuck { at, obstacle } => {
                let consumer =
                    at.client.as_ref().map_or_else(|| "消费者".to_owned(), |id| format!("消费者 {id} "));
                let why = match obstacle {
                    Obstacle::PoisonMessage => "反复消费这条消息都失败",
                    Obstacle::NotFinished => "已取到这条消息，但尚未处理完",
                    Obstacle::NotFetched => "没有拉取这条消息",
                    Obstacle::EarlierMessage => "在上次跳过消息或重置位点之后没有继续消费",
                    Obstacle::OtherFilter => "的过滤条件不匹配这条消息，但另一个消费者的过滤条件匹配",
                    Obstacle::OldQueue => "要等消费者组读完键迁移前的队列，才会收到这条消息",
                    Obstacle::InvalidFilter => "的过滤条件被 Broker 拒绝",
                };
                format!(
                    "{} 已在位点 {} 停滞 {} 秒：{consumer}{why}",
                    label(&queue_of(at)),
                    at.offset,
                    at.duration_ms / 1_000
                )
            }
            Cause::SomeQueuesLate { worst, consumer } => {
                let consumer = consumer.as_ref().map(|id| format!("，由 {id} 消费")).unwrap_or_default();
                format!("只有部分队列有堆积，最严重的是 {}{consumer}", label(worst))
            }
            Cause::TooFewQueues { topic } => format!("{topic} 的每个队列都已有消费者，但消费速度仍跟不上"),
            Cause::TooSlow { topic } => format!("消费速度跟不上 {topic} 的生产速度"),
        }
    }
}

impl Translate for RemedyError {
    fn chinese(&self) -> String {
        match self {
            RemedyError::Admin(error) => error.chinese(),
            RemedyError::NotWaiting { group, offset } => {
                format!("消费者组 {group} 并未停在该队列的位点 {offset}，因此没有跳过任何消息")
            }
            RemedyError::NoOffsets { group, topic } => {
                format!("消费者组 {group} 在主题 {topic} 上没有消费位点")
            }
            RemedyError::StillRead { group, topic } => {
                format!("消费者组 {group} 仍在消费主题 {topic}；请先取消订阅或停止消费者")
            }
            RemedyError::ApacheBroker(broker) => {
                format!("{broker} 运行的是 Apache RocketMQ，无法删除单个主题的消费位点")
            }
        }
    }
}

impl Text {
    /// Returns the warning for a list that lacks some consumer groups.
    pub fn denied_groups() -> Text {
        t!("consumer groups that you may not query are left out", "未列出你无权查询的消费者组")
    }

    /// Returns what to do about a cause of lag.
    pub fn advice(cause: &Cause) -> Text {
        match cause {
            Cause::Disabled { .. } => {
                t!("Enable it in the consumer group's settings.", "请在消费者组的配置中允许消费。")
            }
            Cause::SharedClientId(_) => t!(
                "They consume the same queues and leave others unread. Give each its own instance name.",
                "它们会消费相同的队列，导致其他队列无人消费。请为每个消费者设置不同的实例名。"
            ),
            Cause::SubscriptionsDiffer { .. } => t!(
                "That is normal only during a deploy. Give all consumers of a consumer group the same subscriptions.",
                "这种情况只应出现在发布期间。请让同一消费者组内的订阅关系保持一致。"
            ),
            Cause::Abandoned { .. } => t!(
                "If that is intended, delete these offsets.",
                "如果确实不再消费该主题，请删除这些消费位点。"
            ),
            Cause::NoConsumer => t!(
                "Start the application, or check that it reaches the brokers and uses this consumer group.",
                "请启动应用，或检查它能否连接 Broker、是否使用了该消费者组。"
            ),
            Cause::Failing { .. } => t!(
                "Failed messages are retried, and then move to the dead-letter queue. The consumers' logs say why they fail.",
                "消费失败的消息会先重试，之后进入死信队列。失败原因请查看消费者的日志。"
            ),
            Cause::Retrying => t!("The consumers' logs say why they failed.", "失败原因请查看消费者的日志。"),
            Cause::RetriesNotRead => t!(
                "Start a push consumer. Otherwise they become dead letters after five minutes.",
                "请启动推送消费者，否则这些消息会在五分钟后成为死信。"
            ),
            Cause::QueueNotHeld(_) => t!(
                "Check that the consumers still subscribe to this topic.",
                "请检查消费者是否仍在订阅该主题。"
            ),
            Cause::Stuck { obstacle: Obstacle::PoisonMessage, .. } => t!(
                "The consumer's log says why. You can skip the message now, and resend it after a fix.",
                "失败原因请查看消费者的日志。可以先跳过这条消息，修复后再重发。"
            ),
            Cause::Stuck { obstacle: Obstacle::NotFinished, .. } => t!(
                "Take a thread dump of the consumer. Restarting it delivers the message again.",
                "请查看该消费者的线程堆栈。重启消费者后，这条消息会重新投递。"
            ),
            Cause::Stuck { obstacle: Obstacle::NotFetched, .. } => t!(
                "Check that the consumer still polls, and that it reaches this broker group.",
                "请检查消费者是否仍在拉取消息，以及能否连接该 Broker 组。"
            ),
            Cause::Stuck { obstacle: Obstacle::EarlierMessage, .. } => t!(
                "Take a thread dump of the consumer, and restart it.",
                "请保存该消费者的线程堆栈，然后重启它。"
            ),
            Cause::Stuck { obstacle: Obstacle::OtherFilter, .. } => t!(
                "Finish the deploy, or give applications with different filters their own consumer groups.",
                "请完成本次发布，或让过滤条件不同的应用使用各自的消费者组。"
            ),
            Cause::Stuck { obstacle: Obstacle::OldQueue, .. } => t!(
                "It continues by itself. Check that the other queues move and that every broker group runs.",
                "该队列会自动继续。请检查其他队列是否在推进，以及所有 Broker 组是否都在运行。"
            ),
            Cause::Stuck { obstacle: Obstacle::InvalidFilter, .. } => t!(
                "Correct the filter; the messages wait. The consumer's log says what is wrong with it.",
                "请修正过滤条件，消息会一直等待。具体错误请查看消费者的日志。"
            ),
            Cause::SomeQueuesLate { .. } => {
                t!("Compare the processing times of the consumers below.", "请比较下方各消费者的处理耗时。")
            }
            Cause::TooFewQueues { .. } => t!(
                "Make the consumers faster, or add queues and then consumers.",
                "请提高消费速度，或先增加队列再增加消费者。"
            ),
            Cause::TooSlow { .. } => {
                t!("Add consumers, or make them faster.", "请增加消费者，或提高消费速度。")
            }
        }
    }
}
