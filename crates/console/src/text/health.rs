//! Chinese for the findings of a health check, and for the warnings of brokers.

use admin::format;
use admin::health::{BrokerProblem, NoticeCause, Problem};
use protocol::reasons::{ClockProblem, Holder, LogDamage, NamedGroups, TableLimit, UnreadableRange, Warning};

use super::{Text, Translate};

impl Text {
    /// Describes a warning without its reason and its command.
    pub fn describe_warning(warning: &Warning) -> Text {
        Text { english: warning.description(), chinese: description(warning) }
    }
}

impl Translate for Holder {
    fn chinese(&self) -> String {
        match self {
            Holder::Group { group, topic } => format!(
                "消费者组 {group} 尚未消费 {topic} 中最早的消息：请启动其消费者、跳过这些消息（gantry group skip {group} \
                 --topic {topic}），或删除该消费者组（gantry group delete {group}）"
            ),
            Holder::DeadLetters { group } => format!(
                "无法将消费者组 {group} 的死信移出最早的文件：请重发（gantry dead-letters resend {group}）\
                 或删除（gantry dead-letters delete {group}）这些死信"
            ),
            Holder::MqttSession(session) => format!(
                "客户端 {session} 的 MQTT 会话尚未接收最早的消息：请连接该客户端、删除该会话（{}），\
                 或删除所有长期离线的会话（gantry mqtt session prune --offline-for DURATION）",
                session.delete_command()
            ),
            Holder::OwnOffsets { group, topic } => {
                format!("消费者组 {group} 为广播模式或自行保存位点，{topic} 的消息会保留到过期")
            }
            Holder::FormerGroup { group, topic } => format!(
                "消费者组 {group} 已不再消费 {topic}，但仍有未消费的消息：请重新订阅，或删除其位点\
                 （gantry group delete {group} --topic {topic}）"
            ),
            Holder::NoGroup { topic } => format!(
                "{topic} 中最早的消息没有任何消费者组消费过：请消费这些消息、删除该主题，或允许消息过期\
                 （gantry topic create {topic} --retention DURATION）"
            ),
            Holder::Subscriber { topic } => {
                format!("有 JMS 订阅者尚未接收 {topic} 中最早的消息：请让其接收这些消息，或关闭该订阅者")
            }
            Holder::Unknown => "其他 Broker 组全部响应后才会删除已消费的消息".to_owned(),
        }
    }
}

impl Translate for Problem {
    fn chinese(&self) -> String {
        match self {
            Problem::NoBrokers => "没有已注册的 Broker".to_owned(),
            Problem::ReadOnly { cluster } => format!("{cluster} 无法写入消息：所有主节点均为只读"),
            Problem::NoMaster { group } => format!("{group} 没有主节点：只有从节点已注册"),
            Problem::SmallerThanOthers { group, count, wanted } => {
                format!("{group} 只有 {count} 个副本，其他 Broker 组有 {wanted} 个")
            }
            Problem::MissingReplicas { group, count, wanted } => {
                format!("{group} 应有 {wanted} 个副本，目前只有 {count} 个")
            }
            Problem::NoController { group } => {
                format!("{group} 无法连接 Controller 的 Leader：主节点故障时不会自动切换")
            }
            Problem::WaitsForReplica { group, replica } => {
                format!("{group} 正在等待副本 {replica}：该副本在 SyncStateSet 中，但不可用")
            }
            Problem::MissingGroup { group } => format!("{group} 缺失：其 Broker 均未注册"),
            Problem::VanishedGroup { group } => format!("{group} 在最近一小时内还可写，现已不再注册"),
            Problem::StateLost { group, seen, known } => format!(
                "StateLost：{group} 的 Epoch 为 {seen}，而 Controller 只记录到 {known}，主节点故障时不会自动切换；请重建 Controller"
            ),
            Problem::NameServerUnreachable { address, error } => {
                format!("NameServer {address} 无响应：{error}")
            }
            Problem::Broker { group, broker, is_master, problem } => {
                let role = if *is_master { "主节点" } else { "从节点" };
                format!("{group} 的{role} {broker} {}", problem.chinese())
            }
            Problem::Condition(text) => text.clone(),
        }
    }
}

impl Translate for BrokerProblem {
    fn chinese(&self) -> String {
        match self {
            BrokerProblem::Denied(error) => format!("拒绝访问：{error}"),
            BrokerProblem::Unreachable(error) => format!("无响应：{error}"),
            BrokerProblem::DiskFull { used_percent: Some(used) } => {
                format!("无法写入消息：磁盘已满 {used} %")
            }
            BrokerProblem::DiskFull { used_percent: None } => "无法写入消息：磁盘已满".to_owned(),
            BrokerProblem::DiskNearlyFull { used_percent } => {
                format!("磁盘已用 {used_percent} %：请扩容存储卷，或让积压的消费者组追上进度")
            }
            BrokerProblem::NotInSyncStateSet => "不在 SyncStateSet 中".to_owned(),
            BrokerProblem::Behind { lag_bytes, lag_ms } => {
                let time = lag_ms.map(|ms| format!("，已持续 {}", format::time(ms))).unwrap_or_default();
                format!("未同步：落后 {}{time}", format::bytes(*lag_bytes))
            }
            BrokerProblem::Disconnected => "未连接到主节点".to_owned(),
            BrokerProblem::Reports(warning) => {
                format!("报告 {}：{}", warning.reason(), with_command(warning))
            }
        }
    }
}

impl Translate for NoticeCause {
    fn chinese(&self) -> String {
        match self {
            NoticeCause::Reported(warning) => with_command(warning),
            NoticeCause::FewerBrokers { peak, now } => {
                format!("最近一小时内，已注册的 Broker 从 {peak} 个减少到 {now} 个")
            }
        }
    }
}

impl Translate for NamedGroups {
    fn chinese(&self) -> String {
        let names = self.groups.join(", ");
        if self.has_more { format!("{names} 等消费者组") } else { format!("消费者组 {names} ") }
    }
}

impl Translate for LogDamage {
    fn chinese(&self) -> String {
        let range = |UnreadableRange { topic, queue, first_offset, last_offset }: &UnreadableRange| {
            format!("{topic} 队列 {queue} 的位点 {first_offset} 至 {last_offset}")
        };
        let mut named = Vec::from_iter(self.unreadable.iter().map(range));
        named.extend(self.has_more.then(|| "其余见 Broker 的运行日志".to_owned()));
        named.extend(self.has_hole.then(|| "可能包括任意队列最早或最新的消息".to_owned()));
        let affected = if named.is_empty() { "不涉及任何队列".to_owned() } else { named.join("，") };

        let problem = if self.is_repaired {
            "一段日志在该 Broker 启动后才修复，请重启 Broker 以建立索引"
        } else {
            "一段日志已损坏，且尚未从其他副本修复"
        };
        format!("{problem}；无法读取的消息：{affected}")
    }
}

fn with_command(warning: &Warning) -> String {
    match warning.command() {
        Some(command) => format!("{}，详见 {command}", description(warning)),
        None => description(warning),
    }
}

fn description(warning: &Warning) -> String {
    match warning {
        Warning::ClockSkew { problem } => {
            let problem = match problem {
                ClockProblem::Ahead => "系统时钟快了一分钟以上，未被采用",
                ClockProblem::Behind => "系统时钟慢了一分钟以上，未被采用",
                ClockProblem::LogEndsInFuture => "最后一条消息的存储时间比当前时间晚一分钟以上",
            };
            format!("{problem}，请检查该 Broker 组各机器的时间同步")
        }
        Warning::ConnectionLimit { max_connections } => {
            format!("最近一分钟内有连接被拒绝，请调大 maxConnections={max_connections} 或文件句柄数上限")
        }
        Warning::DeadLetters(groups) => format!("最近一小时内，{}有消息进入死信队列", groups.chinese()),
        Warning::DeletedUnread(groups) => format!("最近 24 小时内，{}有消息未消费就被清理", groups.chinese()),
        Warning::DiskFailing { stalled_ms: Some(ms) } => {
            format!("读写或刷盘操作超过 {ms} 毫秒仍未返回，请检查存储卷及其节点")
        }
        Warning::DiskFailing { stalled_ms: None } => "写入时发生 I/O 错误，请检查存储卷及其节点".to_owned(),
        Warning::LogDamaged(damage) => damage.chinese(),
        Warning::LogHeld { holder } => {
            format!("{}；在此之前，消息会超期保留并占满存储空间", holder.chinese())
        }
        Warning::LogIncomplete => "该副本缺少主节点上的部分旧文件，磁盘空间充足时会自动复制".to_owned(),
        Warning::LogRepaired => "最近一小时内曾从其他副本修复损坏的数据，请检查存储卷".to_owned(),
        Warning::PossibleLoss { file } => {
            format!("部分可能已确认的消息已从日志中截断，并保存在 {file}；恢复这些消息后请删除该文件")
        }
        Warning::StoragePressure => {
            "最近 24 小时内，因磁盘空间不足，未到 fileReservedTime 的消息已被提前删除，无论是否已消费"
                .to_owned()
        }
        Warning::TableDamaged { table, file } => {
            format!("{table} 可能缺少条目，且尚未从其他副本补齐；请与 {file} 比对后删除该文件")
        }
        Warning::TableNearLimit { percent, limits } => format!(
            "{} 已使用至少 {percent} %，请删除不用的主题和消费者组，或调大上限",
            Vec::from_iter(limits.iter().map(TableLimit::to_string)).join(" 和 ")
        ),
        Warning::TransactionsUndecided { minutes } => format!("有事务超过 {minutes} 分钟仍未提交或回滚"),
        Warning::Other { text, .. } => text.clone(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nested_reasons_are_translated_and_names_and_server_errors_are_not() {
        let later = Warning::Other { reason: "Later".to_owned(), text: "words".to_owned() };
        let cases = [
            (BrokerProblem::Behind { lag_bytes: 990, lag_ms: None }, "未同步：落后 990 B"),
            (BrokerProblem::Unreachable(Problem::NoBrokers.to_string()), "无响应：no broker is registered"),
            (BrokerProblem::Reports(later), "报告 Later：words"),
            (
                BrokerProblem::Reports(Warning::TransactionsUndecided { minutes: 10 }),
                "报告 TransactionsUndecided：有事务超过 10 分钟仍未提交或回滚，详见 gantry transaction list",
            ),
        ];
        for (problem, expected) in cases {
            let problem = Problem::Broker {
                group: "master".to_owned(),
                broker: "1".to_owned(),
                is_master: false,
                problem,
            };
            assert_eq!(problem.chinese(), format!("master 的从节点 1 {expected}"));
        }
    }
}
