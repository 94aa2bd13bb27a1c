//! Lists of the same length on other broker groups. Each result [moves whole queues](QueueList::moves_whole_queues).

use std::collections::BTreeMap;

use crate::list::{QueueList, Run};

/// A number for each broker group.
type Counts<'a> = BTreeMap<&'a str, u32>;

impl QueueList {
    /// Returns the list on `groups` alone. Keys that are already on one of them stay.
    ///
    /// # Panics
    /// If `groups` is empty.
    pub fn confined_to(&self, groups: &[&str]) -> QueueList {
        let mut loads = self.loads(groups);
        let mut segments = Vec::new();

        for old in &self.segments {
            let mut runs: Vec<Run> = Vec::new();
            for run in old {
                if loads.contains_key(run.group.as_str()) {
                    runs.push(run.clone());
                    continue;
                }

                // Extending the previous run keeps the queues separate, so consumers keep their parallelism.
                let least_loaded = || lowest(&loads).expect("a list needs a broker group").0.to_owned();
                let group = runs.last().map_or_else(least_loaded, |last| last.group.clone());
                *loads.get_mut(group.as_str()).expect("runs has only groups that stay") += run.queues;
                append(&mut runs, &group, run.queues);
            }
            segments.push(runs);
        }

        QueueList { segments }
    }

    /// Returns the list on `groups`, with shares that are as equal as whole queues allow.
    ///
    /// # Panics
    /// If `groups` is empty.
    pub fn spread_over(&self, groups: &[&str]) -> QueueList {
        let confined = self.confined_to(groups);
        let (kept, mut gains) = confined.decide_shares(groups);
        let mut segments = Vec::new();

        for old in &confined.segments {
            let mut runs: Vec<Run> = Vec::new();
            for run in old {
                let staying = run.queues.min(kept[run.group.as_str()]);
                assert!(
                    staying > 0,
                    "moving the last queue of a broker group does not make the shares more equal"
                );
                runs.push(Run { group: run.group.clone(), queues: staying });

                let mut leaving = run.queues - staying;
                for (group, gain) in &mut gains {
                    let taken = leaving.min(*gain);
                    append(&mut runs, group, taken);
                    *gain -= taken;
                    leaving -= taken;
                }
            }
            segments.push(runs);
        }

        QueueList { segments }
    }

    /// Returns how many queues each broker group keeps, and how many positions it gains. None does both lose and gain,
    /// because it would use a queue again that a key has left.
    fn decide_shares<'a>(&self, groups: &[&'a str]) -> (Counts<'a>, Counts<'a>) {
        let mut loads = self.loads(groups);
        let before: Counts = groups.iter().map(|group| (*group, self.queues_on(group))).collect();
        let mut kept = before.clone();
        let mut gains = Counts::new();

        loop {
            let mut receivers = loads.clone();
            receivers.retain(|group, _| kept[group] == before[group]);
            let Some((to, least)) = lowest(&receivers) else { break };

            let on_last_queue = |group: &str| {
                self.runs().filter(|run| run.group == group && run.queues >= kept[group]).count() as u32
            };
            let can_give =
                |group: &&&str| !gains.contains_key(**group) && loads[**group] > least + on_last_queue(group);
            let Some(from) = groups.iter().filter(can_give).max_by_key(|group| loads[**group]) else { break };

            let positions = on_last_queue(from);
            *kept.entry(from).or_default() -= 1;
            *loads.entry(from).or_default() -= positions;
            *loads.entry(to).or_default() += positions;
            *gains.entry(to).or_default() += positions;
        }

        (kept, gains)
    }

    /// Returns the number of positions on each of `groups`.
    fn loads<'a>(&self, groups: &[&'a str]) -> Counts<'a> {
        let load = |group: &str| self.runs().filter(|run| run.group == group).map(|run| run.queues).sum();
        groups.iter().map(|group| (*group, load(group))).collect()
    }
}

fn lowest<'a>(counts: &Counts<'a>) -> Option<(&'a str, u32)> {
    counts.iter().map(|(group, count)| (*group, *count)).min_by_key(|(_, count)| *count)
}

fn append(runs: &mut Vec<Run>, group: &str, queues: u32) {
    match runs.last_mut() {
        Some(last) if last.group == group => last.queues += queues,
        _ if queues > 0 => runs.push(Run { group: group.to_owned(), queues }),
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn list(text: &str) -> QueueList {
        text.parse().unwrap()
    }

    #[test]
    fn only_the_keys_of_other_broker_groups_are_confined() {
        let cases = [
            ("a:4;b:4", &["a"][..], "a:4;a:4"),
            ("a:4;b:4", &["b", "c"], "c:4;b:4"),
            ("a:4;b:4;c:4;d:4", &["a", "b"], "a:4;b:4;a:4;b:4"),
            ("a:3+c:1;b:3+c:1", &["a", "b"], "a:4;b:4"),
            ("a:4;b:4", &["a", "b", "c"], "a:4;b:4"),
        ];
        for (old, groups, new) in cases {
            assert_eq!(list(old).confined_to(groups), list(new), "{old}");
        }
    }

    #[test]
    fn spreading_moves_the_last_queues_of_the_fullest_broker_groups() {
        let cases = [
            ("a:4;b:4", &["a", "b", "c"][..], "a:3+c:1;b:3+c:1"),
            ("a:4;a:4", &["a", "b"], "a:2+b:2;a:2+b:2"),
            ("a:8", &["a", "b", "c", "d"], "a:2+b:2+c:2+d:2"),
            ("a:4", &["b", "c"], "b:2+c:2"),
            ("a:1;a:1", &["a", "b"], "a:1;a:1"),
        ];
        for (old, groups, new) in cases {
            assert_eq!(list(old).spread_over(groups), list(new), "{old}");
        }
    }

    #[test]
    fn every_sequence_of_three_changes_moves_whole_queues() {
        let subset = |bits: u8| {
            let all = ["a", "b", "c", "d"].into_iter().enumerate();
            Vec::from_iter(all.filter(|(bit, _)| bits >> bit & 1 == 1).map(|(_, group)| group))
        };

        let mut lists = vec![list("a:8"), list("a:4;b:4"), list("a:1;b:5;c:2")];
        for _ in 0..3 {
            for old in std::mem::take(&mut lists) {
                for groups in (1..16).map(subset) {
                    for new in [old.confined_to(&groups), old.spread_over(&groups)] {
                        assert!(old.moves_whole_queues(&new), "{old} to {new}");
                        assert!(new.groups().iter().all(|group| groups.contains(group)), "{old} to {new}");
                        lists.push(new);
                    }
                }
            }
            lists.sort();
            lists.dedup();
        }
    }
}
