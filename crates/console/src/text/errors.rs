//! Chinese for the errors of the `client` and `admin` crates. The name of a failed operation and a server's own words
//! stay English.

use std::error::Error;

use admin::groups::reset::ResetError;
use admin::guards::{FutureTime, GuardError};
use admin::mqtt::HomeError;
use admin::queue_reader::Gap;
use admin::search::UnreachableGroup;
use admin::{AdminError, format};
use client::message::Damage;
use client::producer::SendError;
use client::routes::RouteError;

use super::{Text, Translate};

impl Text {
    /// Translates an error if its type is one of this file's. Any other stays English.
    pub fn of_error(error: &(dyn Error + 'static)) -> Text {
        let known = [
            translate_as::<AdminError>,
            translate_as::<FutureTime>,
            translate_as::<Gap>,
            translate_as::<GuardError>,
            translate_as::<HomeError>,
            translate_as::<ResetError>,
            translate_as::<RouteError>,
            translate_as::<SendError>,
            translate_as::<UnreachableGroup>,
        ];
        known.iter().find_map(|translate| translate(error)).unwrap_or_else(|| Text::verbatim(error))
    }
}

fn translate_as<E: Error + Translate + 'static>(error: &(dyn Error + 'static)) -> Option<Text> {
    error.downcast_ref::<E>().map(Text::of)
}

impl Translate for AdminError {
    fn chinese(&self) -> String {
        match self {
            AdminError::Route(error) => error.chinese(),
            AdminError::NoCluster { cluster, known } => {
                format!("集群 {cluster} 没有已注册的主节点；已注册的集群：{known}")
            }
            AdminError::UnknownCluster { cluster, known } => {
                format!("NameServer 中没有集群 {cluster}；已知的集群：{known}")
            }
            AdminError::NotReadable { topic } => format!("主题 {topic} 当前不可读：没有 Broker 开放读权限"),
            AdminError::MasterUnavailable { operation, groups } => {
                format!("{operation}：{groups} 没有已注册的主节点；在其恢复之前不会执行任何操作")
            }
            AdminError::Server { .. } => self.to_string(),
        }
    }
}

impl Translate for Damage {
    fn chinese(&self) -> String {
        let text = match self {
            Damage::WrongChecksum => "校验和错误",
            Damage::InvalidCompression => "消息体标记为已压缩，但无法解压",
            Damage::TooLarge => "消息体解压后超过 16 MiB",
        };
        text.to_owned()
    }
}

impl Translate for FutureTime {
    fn chinese(&self) -> String {
        format!(
            "{} 比当前时间晚 {}，所有未消费的消息都会被跳过",
            format::utc(self.time_ms),
            format::time(self.ahead_ms)
        )
    }
}

impl Translate for Gap {
    fn chinese(&self) -> String {
        match self {
            Gap::InvalidRecord { broker_name, queue_id } => {
                format!("{broker_name} 的队列 {queue_id} 中有一条记录无法读取")
            }
            Gap::Unconfirmed { broker_name, queue_id, offset } => {
                format!("{broker_name} 的队列 {queue_id} 中位点 {offset} 暂时不可读；请重试，或提前结束时间")
            }
        }
    }
}

impl Translate for GuardError {
    fn chinese(&self) -> String {
        match self {
            GuardError::Admin(error) => error.chinese(),
            GuardError::SystemGroup(group) => format!("消费者组 {group} 由 Broker 内部使用，不能修改"),
            GuardError::NoGroup(group) => format!("消费者组 {group} 不存在"),
            GuardError::HasConsumers { group, count } => {
                format!("消费者组 {group} 有 {count} 个在线消费者，请先停止它们")
            }
        }
    }
}

impl Translate for HomeError {
    fn chinese(&self) -> String {
        match self {
            HomeError::Unsupported => {
                "Broker 不支持 MQTT 会话和保留消息：它们是 Java 版 Broker，或版本低于当前的 Gantry".to_owned()
            }
            HomeError::NoMaster(groups) => {
                format!("MQTT 状态可能位于 {groups}，但其没有已注册的主节点；请在其恢复后重试")
            }
            HomeError::Failed(error) => error.chinese(),
            HomeError::Several(groups) => {
                format!("多个 Broker 组存有 MQTT 状态：{groups}；所有网关必须使用相同的 mqttHomeGroup")
            }
        }
    }
}

impl Translate for ResetError {
    fn chinese(&self) -> String {
        match self {
            ResetError::Admin(error) => error.chinese(),
            ResetError::FutureTime(error) => error.chinese(),
            ResetError::NoGroup(group) => format!("消费者组 {group} 不存在"),
            ResetError::NoBroker { name, known } => format!("Broker 组 {name} 不存在；现有：{known}"),
            ResetError::Broadcasting(group) => {
                format!("消费者组 {group} 使用广播消费：消费位点由各消费者自行保存，不在 Broker 上")
            }
            ResetError::OffsetOutOfRange { offset, queue } => format!(
                "位点 {offset} 不在 {} 上主题 {} 的队列 {} 中，其范围为 {} 至 {}",
                queue.broker_name, queue.topic, queue.queue_id, queue.min_offset, queue.max_offset
            ),
        }
    }
}

impl Translate for RouteError {
    fn chinese(&self) -> String {
        match self {
            RouteError::NoTopic(topic) => format!("主题 {topic} 不存在"),
            RouteError::NoNameServer(error) => format!("所有 NameServer 均请求失败：{error}"),
            RouteError::NotConfigured => {
                "未指定 NameServer；格式为 host:port，多个地址用 `;` 分隔".to_owned()
            }
        }
    }
}

impl Translate for SendError {
    fn chinese(&self) -> String {
        let (topic, cause) = match self {
            SendError::NotWriteable { topic, without_master } if without_master.is_empty() => {
                (topic, "没有 Broker 开放写权限".to_owned())
            }
            SendError::NotWriteable { topic, without_master } => {
                (topic, format!("没有 Broker 开放写权限；{} 没有已注册的主节点", without_master.join(", ")))
            }
            SendError::ListChanged { topic } => {
                (topic, "其队列列表已变化，各分区键对应的队列也随之改变".to_owned())
            }
            SendError::Route { topic, source } => (topic, source.chinese()),
            SendError::Unsendable { topic, problem } => (topic, (*problem).to_owned()),
            // The message may be stored, so this must not say that it could not be sent.
            SendError::Failed { topic, attempts, source } => {
                return format!("向主题 {topic} 发送消息时出错（已尝试 {attempts} 次）：{source}");
            }
        };
        format!("无法向主题 {topic} 发送消息：{cause}")
    }
}

impl Translate for UnreachableGroup {
    fn chinese(&self) -> String {
        format!("Broker 组 {} 无响应：{}", self.broker_name, self.source)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::problem::Problem;

    #[test]
    fn an_error_is_translated_by_its_type_and_not_by_its_words() {
        let route = || RouteError::NoTopic("T".to_owned());
        let english = "topic T does not exist";
        let wrapped = [
            Problem::from(route()),
            Problem::from(AdminError::Route(route())),
            Problem::from(GuardError::Admin(route().into())),
            Problem::from(ResetError::Admin(route().into())),
            Problem::from(HomeError::Failed(route().into())),
        ];
        for Problem { text, .. } in wrapped {
            assert_eq!([text.english, text.chinese], [english, "主题 T 不存在"]);
        }

        let send = SendError::Route { topic: "T".to_owned(), source: route() };
        assert_eq!(Problem::from(send).text.chinese, "无法向主题 T 发送消息：主题 T 不存在");
        assert_eq!(Problem::from(std::io::Error::other(english)).text, Text::verbatim(english));
    }
}
