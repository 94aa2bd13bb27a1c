//! Chinese for the history of a message, and for the reasons why one is not resent.

use admin::format::utc;
use admin::history::{Doubt, Outcome, Step};
use admin::resend::Refusal;
use protocol::bodies::message_state::Undeliverable;
use protocol::names::MAX_RETRY_TOPIC;

use super::Translate;

impl Translate for Outcome {
    fn chinese(&self) -> String {
        String::from(match self {
            Outcome::Stored => "已存入主题",
            Outcome::Open => "事务未决：生产者尚未提交或回滚",
            Outcome::RolledBack => "已回滚：不会投递给任何消费者",
            Outcome::Discarded => "已丢弃：生产者始终未给出结果，不会投递给任何消费者",
            Outcome::Pending => "待投递：尚未到投递时间",
            Outcome::Recalled => "已撤回：不会投递给任何消费者",
            Outcome::Unknown(doubt) => return format!("未知：{}", doubt.chinese()),
        })
    }
}

impl Translate for Doubt {
    fn chinese(&self) -> String {
        String::from(match self {
            Doubt::Broadcasting => "广播消费时，各消费者自行保存消费位点",
            Doubt::LiteTopic => "消息历史不涵盖轻量主题",
            Doubt::FiltersDiffer => "消费者使用过不同的过滤条件，只有部分条件匹配该消息，消息可能已被丢弃",
            Doubt::NoDelivery => {
                "消费位点已越过该消息，但没有投递记录；该组可能启动较晚、自行设置了位点，或是从从节点读取、在 Broker 重启前刚刚读取"
            }
            Doubt::ResetAfterDelivery => "重置消费位点时越过了该消息，而消费者此前可能已收到它",
            Doubt::Replayed => "它曾进入死信队列，但重置消费位点后，该组再次越过了它",
            Doubt::Gateway => "消息已确认，但消息过期或不符合 JMS 选择器时，网关也会确认它",
            Doubt::MayHaveGivenUp => "消息已确认，但 Java 的 POP 消费者用完重试次数后，也会确认它",
            Doubt::NoHistory => "消费位点已越过该消息，但当时的过滤条件没有记录",
            Doubt::ApacheBroker => "Apache RocketMQ 的 Broker 只报告位点，而位点也会越过被过滤或被跳过的消息",
            Doubt::NoMessageId => "该消息没有唯一 ID，无法查找其后续记录",
            Doubt::RetriesHidden => "该组的重试消息或死信消息已被删除，或你无权读取",
            Doubt::IncompleteSearch => "未能读取该消息的全部记录，请重试",
            Doubt::NoResolution => "该事务在此 Broker 上已不是未决状态，但没有生产者提交或回滚的记录",
            Doubt::Overdue => "已过投递时间，但主题中没有该消息",
            Doubt::TopicDeleted => "消息发送之后，其主题被删除了",
        })
    }
}

impl Translate for Step {
    fn chinese(&self) -> String {
        String::from(match self {
            Step::Sent => "已发送",
            Step::SentInTransaction => "已在事务中发送",
            Step::Scheduled { due_ms } => return format!("已发送，定于 {} 投递", utc(*due_ms)),
            Step::Delayed { level } => return format!("已发送，延迟级别为 {level}"),
            Step::Committed => "已提交",
            Step::RolledBack => "已回滚",
            Step::Discarded => "最后一次回查后被丢弃",
            Step::Recalled => "已撤回",
            Step::Due => "到达投递时间",
            Step::Failed { attempt } => return format!("第 {attempt} 次消费失败"),
            Step::RetryDue => "到达重试时间",
            Step::DeadLettered => "已进入死信队列",
            Step::ResentToGroup => "已单独重发给该消费者组",
            Step::ResentToTopic => "已重发给该主题的所有消费者组",
            Step::Skipped => "已被管理员跳过",
        })
    }
}

impl Translate for Refusal {
    fn chinese(&self) -> String {
        match self {
            Refusal::NotStored { id, outcome } => {
                format!("消息 {id} 不会重发，其状态为{}", outcome.chinese())
            }
            Refusal::Damaged => "消息体的校验和不符，已不是发送时的内容".to_owned(),
            Refusal::UnknownTopic => "无法确定其原始主题".to_owned(),
            Refusal::SystemTopic(topic) => format!("{topic} 是系统主题，只能向用户主题发送消息"),
            Refusal::NoTopic(topic) => format!("主题 {topic} 不存在"),
            Refusal::NoOriginal(topic) => format!("主题 {topic} 中没有原消息：它已过期，或从未发送到该主题"),
            Refusal::NoMaster(broker) => format!("{broker} 没有主节点，请等待其恢复"),
            Refusal::ApacheBroker(broker) => {
                format!("{broker} 运行的是 Apache RocketMQ，无法只重发给一个消费者组；请重发给所有消费者组")
            }
            Refusal::Undeliverable { group, why } => {
                format!("无法只重发给消费者组 {group}：{}", why.chinese())
            }
            Refusal::Other(remark) => remark.clone(),
        }
    }
}

impl Translate for Undeliverable {
    fn chinese(&self) -> String {
        match self {
            Self::ReadOnly { broker } => format!("{broker} 为只读；请重发给所有消费者组"),
            Self::NoDeadLetter { offset } => format!("位点 {offset} 处没有这条死信消息；请刷新列表"),
            Self::NoMessage { offset } => format!("位点 {offset} 处没有这条消息；请重新查询"),
            Self::NoGroup => "该组不存在；请先创建并启动消费者".to_owned(),
            Self::LiteGroup => "该组消费轻量主题，没有重试主题；请重发给所有消费者组".to_owned(),
            Self::TopicNotReadable { topic, broker } => {
                format!("主题 {topic} 在 {broker} 上不可读；请重发给所有消费者组")
            }
            Self::NameTooLong { topic } => {
                format!("名称 {topic} 超过 {MAX_RETRY_TOPIC} 字节；请重发给所有消费者组")
            }
            Self::RetryTopicClosed { topic } => {
                format!("主题 {topic} 需要一个可读写的队列；也可以重发给所有消费者组")
            }
            Self::NotSubscribed { topic } => {
                format!("其消费者未订阅主题 {topic}；请启动一个订阅该主题的消费者")
            }
            Self::Filtered => "其过滤条件不匹配该消息；请修改所有消费者的过滤条件，并等待 2 分钟".to_owned(),
            Self::NoRetryTopic => "其消费者不读取重试主题；请重发给所有消费者组".to_owned(),
            Self::Offline => "该组不在线，且无法从消费位点确认它会读取重试消息；请先启动消费者".to_owned(),
        }
    }
}
