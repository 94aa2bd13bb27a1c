//! Decides on which broker groups an ordered topic gets its queues. Their total never changes: producers choose by
//! `hash(key) % total`, and some by a fixed number. No I/O.

use client::topic_settings::list_state;
use protocol::bodies::topic_config::perm;

use super::snapshot::{Group, Side, Snapshot};

/// A number of write queues for each broker group of one side, in the order of their names.
pub type Counts = Vec<u32>;

/// Returns the write queues in each broker group's settings, whatever their permission.
pub fn declared(groups: &[Group], topic: &str) -> Counts {
    let of_group = |group: &Group| u32::try_from(group.topics.get(topic)?.write_queue_nums).ok();
    groups.iter().map(|group| of_group(group).unwrap_or(0)).collect()
}

/// Returns each broker group's share of the producers' list, as it is or as it was before a move closed it.
pub fn listed(groups: &[Group], topic: &str) -> Counts {
    let states = groups.iter().filter_map(|group| list_state(group.topics.get(topic)?));
    let Some(current) = states.map(|state| state.current).max() else { return declared(groups, topic) };

    let of_group = |group: &Group| {
        let name = list_state(group.topics.get(topic)?)?.group;
        Some(current.list.runs().filter(|run| run.group == name).map(|run| run.queues).sum())
    };
    groups.iter().map(|group| of_group(group).unwrap_or(0)).collect()
}

/// Returns the part of [`listed`] that is writable now.
pub fn in_use(groups: &[Group], topic: &str) -> Counts {
    // After a drain all brokers are read-only, and that says nothing about one topic.
    let is_drained = !groups.iter().any(Group::is_writable);
    let is_open = |group: &Group| {
        (is_drained || group.is_writable())
            && group.topics.get(topic).is_some_and(|topic| perm::is_writeable(topic.perm))
    };

    let shares = groups.iter().zip(listed(groups, topic));
    shares.map(|(group, queues)| if is_open(group) { queues } else { 0 }).collect()
}

pub fn total(counts: &Counts) -> u32 {
    counts.iter().sum()
}

/// Returns how many broker groups have queues.
fn used_groups(counts: &Counts) -> usize {
    counts.iter().filter(|queues| **queues > 0).count()
}

/// Returns the counts for another side with `groups` broker groups. The queues of one group stay together, and keep their
/// place in the producers' list. Topics from different groups go to different groups, as far as there are any.
pub fn placed(source: &Counts, groups: usize) -> Counts {
    let mut target = vec![0; groups];
    for (index, queues) in source.iter().enumerate() {
        target[index * groups / source.len()] += queues;
    }
    target
}

/// Returns whether `target` has as many queues as `source`, on no more broker groups.
pub fn is_equivalent(source: &Counts, target: &Counts) -> bool {
    total(source) == total(target) && used_groups(target) <= used_groups(source)
}

/// Describes write queues that producers do not use, beside some that they use. After a move, nothing would tell them apart.
pub fn describe_unused_queues(snapshot: &Snapshot, side: Side, topic: &str) -> Option<String> {
    let groups = snapshot.side(side);
    let listed = listed(groups, topic);
    let in_use = in_use(groups, topic);
    let unused = (0..groups.len()).find(|index| listed[*index] != in_use[*index])?;
    (total(&in_use) > 0).then(|| {
        format!(
            "topic {topic} cannot keep its number of queues, because only some are writable; set its write queues on {} to 0 \
             with mqadmin updateTopic",
            groups[unused].name
        )
    })
}

/// Describes write queues of a topic on a third cluster that shares the old name servers.
pub fn describe_foreign_queues(snapshot: &Snapshot, topic: &str) -> Option<String> {
    let routes = snapshot.name_servers.iter().filter_map(|server| server.routes.get(topic));
    let mut writable = routes
        .flat_map(|route| &route.queue_datas)
        .filter(|queues| perm::is_writeable(queues.perm) && queues.write_queue_nums > 0);
    let name =
        &writable.find(|queues| !snapshot.all().any(|group| group.name == queues.broker_name))?.broker_name;
    Some(format!(
        "topic {topic} cannot keep its order, because it is also writable on {name} of another cluster; remove its write queues there"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_total_stays_and_no_broker_group_is_split() {
        let cases = [
            (vec![1, 0], vec![1, 0]),
            (vec![0, 1], vec![0, 1, 0]),
            (vec![8], vec![8, 0, 0]),
            (vec![4, 2], vec![4, 0, 2, 0]),
            (vec![4, 4], vec![8]),
            (vec![1, 2, 4], vec![3, 4]),
        ];
        for (source, target) in cases {
            assert_eq!(placed(&source, target.len()), target);
            assert!(is_equivalent(&source, &target));
        }
        assert!(!is_equivalent(&vec![2, 0], &vec![1, 1]));
    }
}
