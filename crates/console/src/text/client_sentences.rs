//! Chinese for the sentences that the `client` crate writes, and for the warnings of brokers that it passes on.
//!
//! They arrive as English strings, which the CLI prints and JSON contains, so they are recognized by pattern. Tests
//! compare the patterns with the source files, so that a new or reworded sentence cannot stay untranslated.

use super::template::check;

/// The placeholder whose value is a sentence itself. Every other value is a name or a number, and is never translated.
const NESTED: &str = "nested";
/// Maximum depth of nested sentences.
const MAX_DEPTH: usize = 4;

/// English patterns with their translations. The first match is used.
const SENTENCES: &[(&str, &str)] = &[
    // Cluster health. A broker is named by its replica number or its address.
    ("master {broker} of {group} {nested}", "{group} 的主节点 {broker} {nested}"),
    ("slave {broker} of {group} {nested}", "{group} 的从节点 {broker} {nested}"),
    (
        "registered brokers fell from {peak} to {now} within the last hour",
        "最近一小时内，已注册的 Broker 从 {peak} 个减少到 {now} 个",
    ),
    (
        "{group} was writable within the last hour and is no longer registered",
        "{group} 在最近一小时内还可写，现已不再注册",
    ),
    ("no broker is registered", "没有已注册的 Broker"),
    ("{cluster} takes no messages: its masters are read-only", "{cluster} 无法写入消息：所有主节点均为只读"),
    ("{group} has no master: only slaves are registered", "{group} 没有主节点：只有从节点已注册"),
    (
        "{group} has {count} of the {wanted} replicas that other broker groups have",
        "{group} 只有 {count} 个副本，其他 Broker 组有 {wanted} 个",
    ),
    ("{group} has {count} of its {wanted} replicas", "{group} 应有 {wanted} 个副本，目前只有 {count} 个"),
    (
        "{group} reaches no leading controller: a master that fails is not replaced",
        "{group} 无法连接 Controller 的 Leader：主节点故障时不会自动切换",
    ),
    (
        "{group} waits for replica {id}, which is in its sync state set and unavailable",
        "{group} 正在等待副本 {id}：该副本在 SyncStateSet 中，但不可用",
    ),
    ("{group} is missing: none of its brokers is registered", "{group} 缺失：其 Broker 均未注册"),
    (
        "StateLost: {group} is in epoch {seen} and the controllers know only {known}, so a master that fails is not replaced; rebuild the controllers",
        "StateLost：{group} 的 Epoch 为 {seen}，而 Controller 只记录到 {known}，主节点故障时不会自动切换；请重建 Controller",
    ),
    ("name server {address} does not answer: {error}", "NameServer {address} 无响应：{error}"),
    ("broker group {group} does not answer: {error}", "Broker 组 {group} 无响应：{error}"),
    ("is not in the sync state set", "不在 SyncStateSet 中"),
    ("denies access: {error}", "拒绝访问：{error}"),
    ("does not answer: {error}", "无响应：{error}"),
    ("takes no messages: its disk is {used}full", "无法写入消息：磁盘已满 {used}"),
    ("is not in sync: {bytes} behind for {time}", "未同步：落后 {bytes}，已持续 {time}"),
    ("is not in sync: {bytes} behind", "未同步：落后 {bytes}"),
    ("is not connected to its master", "未连接到主节点"),
    ("reports {reason}: {nested}", "报告 {reason}：{nested}"),
    // Warnings of brokers.
    (
        "consumers of {groups} and others moved messages to the dead-letter queue within the last hour",
        "最近一小时内，{groups} 等消费者组有消息进入死信队列",
    ),
    (
        "consumers of {groups} moved messages to the dead-letter queue within the last hour",
        "最近一小时内，消费者组 {groups} 有消息进入死信队列",
    ),
    ("transactions have been unresolved for {minutes} minutes", "有事务超过 {minutes} 分钟仍未提交或回滚"),
    (
        "the disk was so full that messages younger than fileReservedTime were deleted within the last 24 hours, read or not",
        "最近 24 小时内，因磁盘空间不足，未到 fileReservedTime 的消息已被提前删除，无论是否已消费",
    ),
    (
        "connections were refused within the last minute, raise maxConnections={limit} or the limit on open files",
        "最近一分钟内有连接被拒绝，请调大 maxConnections={limit} 或文件句柄数上限",
    ),
    (
        "damaged data was restored from another replica within the last hour; check the volume",
        "最近一小时内曾从其他副本修复损坏的数据，请检查存储卷",
    ),
    (
        "this replica lacks old segments that its master has; it copies them when its disk has room",
        "该副本缺少主节点上的部分旧文件，磁盘空间充足时会自动复制",
    ),
    (
        "messages that may have been acknowledged were truncated from the log and are kept in {file}; remove that file after recovering them",
        "部分可能已确认的消息已从日志中截断，并保存在 {file}；恢复这些消息后请删除该文件",
    ),
    // Where a message came from.
    ("tried again by group {group} {nested}", "消费者组 {group} 的重试消息：{nested}"),
    ("given up by group {group} {nested}", "消费者组 {group} 的死信消息：{nested}"),
    ("after it failed 1 time; first in topic {topic}", "已消费失败 1 次，原主题为 {topic}"),
    ("after it failed {count} times; first in topic {topic}", "已消费失败 {count} 次，原主题为 {topic}"),
    (
        "parked for delay level {level}, then tried again by group {group} {nested}",
        "按延时级别 {level} 等待后由消费者组 {group} 重试：{nested}",
    ),
    (
        "parked for a delay, then tried again by group {group} {nested}",
        "延时后由消费者组 {group} 重试：{nested}",
    ),
    (
        "parked for delay level {level}, then delivered in topic {topic}",
        "按延时级别 {level} 等待后投递到主题 {topic}",
    ),
    ("parked for a delay, then delivered in topic {topic}", "延时后投递到主题 {topic}"),
    ("parked until {time}, then delivered in topic {topic}", "定时消息，于 {time} 投递到主题 {topic}"),
    (
        "recalls the message that was for topic {topic} at {time}",
        "撤回原定于 {time} 投递到主题 {topic} 的消息",
    ),
    (
        "half of a transaction: delivered in topic {topic} when producer group {group} commits it",
        "半事务消息：生产者组 {group} 提交后投递到主题 {topic}",
    ),
    (
        "half of a transaction that producer group {group} never decided about; for topic {topic}",
        "生产者组 {group} 始终未提交或回滚的半事务消息，目标主题为 {topic}",
    ),
    ("committed by producer group {group} in a transaction", "由生产者组 {group} 提交的事务消息"),
    ("delivered after delay level {level}", "按延时级别 {level} 等待后投递"),
    ("its checksum is wrong", "校验和错误"),
    ("it is marked as compressed and cannot be decompressed", "消息体标记为已压缩，但无法解压"),
    ("it decompresses to more than 16 MiB", "消息体解压后超过 16 MiB"),
    // Resending.
    (
        "message {id} belongs to a transaction that is not committed: its producer decides about it",
        "消息 {id} 所属的事务尚未提交，应由其生产者提交或回滚",
    ),
    ("message {id} was recalled: have its producer send it again", "消息 {id} 已被撤回，请让生产者重新发送"),
    (
        "message {id} is not what was sent ({nested}): have its producer send it again",
        "消息 {id} 与发送时不一致（{nested}），请让生产者重新发送",
    ),
    (
        "topic {topic} does not have the original message, which has expired or was never sent there",
        "主题 {topic} 中没有原消息：它已过期，或从未发送到该主题",
    ),
    ("cannot resend only to group {group}: {nested}", "无法只重发给消费者组 {group}：{nested}"),
    (
        "{group} has no master; wait until it is back, or resend to all groups",
        "{group} 没有主节点；请等待其恢复，或重发给所有消费者组",
    ),
    ("{nested}; resend to all groups", "{nested}；请改为重发给所有消费者组"),
    (
        "{group} runs Apache RocketMQ or an older Gantry, and cannot resend to one group",
        "{group} 运行的是 Apache RocketMQ 或旧版 Gantry，不支持只重发给一个消费者组",
    ),
    ("it reads lite topics, which have no retry topic", "它订阅的是轻量主题，没有重试主题"),
    ("its consumers read no retry topic", "其消费者没有订阅重试主题"),
    (
        "its consumers do not subscribe to topic {topic}; start one that does",
        "其消费者没有订阅主题 {topic}；请启动一个订阅该主题的消费者",
    ),
    (
        "it is offline, and its offsets do not show that it reads retries; start a consumer first",
        "它不在线，且无法根据消费位点判断其是否读取重试消息；请先启动一个消费者",
    ),
    ("topic {topic} is not readable on {group}", "主题 {topic} 在 {group} 上不可读"),
    ("{group} is read-only", "{group} 为只读"),
    // Errors.
    ("topic {topic} does not exist", "主题 {topic} 不存在"),
    ("consumer group {group} does not exist", "消费者组 {group} 不存在"),
    ("all name servers failed: {error}", "所有 NameServer 均请求失败：{error}"),
    (
        "topic {topic} cannot be read now: no broker grants read permission",
        "主题 {topic} 当前不可读：没有 Broker 开放读权限",
    ),
    (
        "send to topic {topic}: no broker grants write permission{more}",
        "无法向主题 {topic} 发送消息：没有 Broker 开放写权限{more}",
    ),
    (
        "the brokers do not support MQTT sessions and retained messages: they are Java brokers, or older than this version of Gantry",
        "Broker 不支持 MQTT 会话和保留消息：它们是 Java 版 Broker，或版本低于当前的 Gantry",
    ),
    (
        "the MQTT state may be in {groups}, where no master is registered; try again when it is available",
        "MQTT 状态可能位于 {groups}，但其没有已注册的主节点；请在其恢复后重试",
    ),
    (
        "several broker groups have MQTT state: {groups}; all gateways need the same mqttHomeGroup",
        "多个 Broker 组存有 MQTT 状态：{groups}；所有网关必须使用相同的 mqttHomeGroup",
    ),
    // A warning has the name of its broker group before it, and may have a command after it.
    ("{nested}, see gantry {command}", "{nested}，详见 gantry {command}"),
    ("{group}: {nested}", "{group}：{nested}"),
];

const _: () = {
    let mut rest = SENTENCES;
    while let [(english, chinese), tail @ ..] = rest {
        check(english, chinese);
        rest = tail;
    }
};

/// Returns the Chinese for a sentence, or the sentence itself if no pattern matches.
pub fn translate(sentence: &str) -> String {
    let chinese = translate_nested(sentence, MAX_DEPTH);
    // A server's error that matches only the punctuation of a pattern stays as it is.
    if chinese.replace('：', ": ") == sentence { sentence.to_owned() } else { chinese }
}

fn translate_nested(sentence: &str, depth: usize) -> String {
    let mut known = SENTENCES.iter().filter(|_| depth > 0);
    let Some((values, chinese)) =
        known.find_map(|(english, chinese)| Some((capture(english, sentence)?, chinese)))
    else {
        return sentence.to_owned();
    };
    let value = |name| match values.iter().find(|(known, _)| *known == name) {
        Some((_, value)) if name == NESTED => translate_nested(value, depth - 1),
        found => found.map(|(_, value)| (*value).to_owned()).unwrap_or_default(),
    };
    let parts = chinese.split(['{', '}']).enumerate();
    parts.map(|(index, part)| if index % 2 == 0 { part.to_owned() } else { value(part) }).collect()
}

/// Matches a sentence against a pattern, and returns the shortest value for each placeholder.
fn capture<'a>(pattern: &'a str, sentence: &'a str) -> Option<Vec<(&'a str, &'a str)>> {
    let mut parts = pattern.split(['{', '}']).peekable();
    let (mut rest, mut values) = (sentence.strip_prefix(parts.next()?)?, Vec::new());
    while let (Some(name), Some(literal)) = (parts.next(), parts.next()) {
        let (value, tail) = match parts.peek() {
            Some(_) => rest.split_once(literal)?,
            None => (rest.strip_suffix(literal)?, ""),
        };
        values.push((name, value));
        rest = tail;
    }
    rest.is_empty().then_some(values)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Files in which every sentence must have a translation.
    const COMPLETE: [&str; 5] = [
        "crates/console/src/history.rs",
        "crates/admin/src/health.rs",
        "crates/admin/src/health/expected.rs",
        "crates/admin/src/origin.rs",
        "crates/admin/src/resend_source.rs",
    ];
    /// Files with further sentences.
    const PARTIAL: [&str; 12] = [
        "crates/admin/src/error.rs",
        "crates/admin/src/format.rs",
        "crates/admin/src/guards.rs",
        "crates/client/src/message.rs",
        "crates/admin/src/mqtt.rs",
        "crates/client/src/producer.rs",
        "crates/admin/src/resend_to_group.rs",
        "crates/client/src/routes.rs",
        "crates/admin/src/search.rs",
        "broker/src/handlers/resend_dead_letter.rs",
        "broker/src/metrics/warnings.rs",
        "broker/src/repair/report.rs",
    ];

    /// Returns the string literals of source files, without those in comments and tests.
    fn literals(files: &[&str]) -> Vec<String> {
        let of_file = |file: &&str| {
            let source =
                std::fs::read_to_string(format!("{}/../../{file}", env!("CARGO_MANIFEST_DIR"))).unwrap();
            let lines = source.lines().map(str::trim).take_while(|line| *line != "#[cfg(test)]");
            let code = Vec::from_iter(lines.filter(|line| !line.starts_with("//"))).join("\n");
            let code = code.replace("\\\n", "").replace("\\\"", "");
            Vec::from_iter(code.split('"').skip(1).step_by(2).map(str::to_owned))
        };
        files.iter().flat_map(of_file).collect()
    }

    /// Returns the phrases of at least two words between the placeholders and punctuation of a format string.
    fn phrases(format: &str) -> impl Iterator<Item = &str> {
        let parts = format.split(['{', '}']).step_by(2).flat_map(|part| part.split([':', ';', ',']));
        parts.map(str::trim).filter(|phrase| phrase.contains(' '))
    }

    #[test]
    fn every_sentence_about_health_and_resending_has_a_pattern() {
        let literals = literals(&COMPLETE);
        let is_known = |phrase: &&str| SENTENCES.iter().any(|(english, _)| english.contains(phrase));
        let all = Vec::from_iter(literals.iter().flat_map(|literal| phrases(literal)));
        assert!(all.len() > 30, "{all:?}");
        assert_eq!(Vec::from_iter(all.into_iter().filter(|phrase| !is_known(phrase))), [""; 0]);
    }

    #[test]
    fn every_pattern_is_still_written_somewhere() {
        let written = [literals(&COMPLETE), literals(&PARTIAL)].concat().join("\n");
        // These parts are inserted by a placeholder in the source.
        let inserted = ["delay level", "a delay", "1 time", "and others"];
        let mut patterns = Vec::from_iter(SENTENCES.iter().map(|(english, _)| (*english).to_owned()));
        for part in inserted {
            assert!(written.contains(part), "{part}");
            patterns.iter_mut().for_each(|pattern| *pattern = pattern.replace(part, "{}"));
        }
        patterns.iter_mut().for_each(|pattern| *pattern = pattern.replace("behind for", "behind{}"));
        let stale =
            patterns.iter().flat_map(|pattern| phrases(pattern)).filter(|phrase| !written.contains(phrase));
        assert_eq!(Vec::from_iter(stale), [""; 0]);
    }

    #[test]
    fn nested_sentences_are_translated_and_names_and_server_errors_are_not() {
        let cases = [
            ("slave 1 of master is not in sync: 2 MiB behind", "master 的从节点 1 未同步：落后 2 MiB"),
            (
                "master 0 of b does not answer: no broker is registered",
                "b 的主节点 0 无响应：no broker is registered",
            ),
            ("slave h:10911 of b does not answer: timeout", "b 的从节点 h:10911 无响应：timeout"),
            ("topic {group} does not exist", "主题 {group} 不存在"),
            (
                "b: transactions have been unresolved for 10 minutes, see gantry transaction list",
                "b：有事务超过 10 分钟仍未提交或回滚，详见 gantry transaction list",
            ),
            ("read messages: connect to h:1: refused", "read messages: connect to h:1: refused"),
        ];
        for (english, chinese) in cases {
            assert_eq!(translate(english), chinese);
        }
    }
}
