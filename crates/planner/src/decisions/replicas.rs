//! Decides the next replica count of a group's StatefulSet. A new group starts with all members, and an existing one
//! scales one member at a time.

/// The input of the replica count decision.
pub(crate) struct Replicas {
    /// Replicas of the StatefulSet, if it exists.
    pub(crate) current: Option<u32>,
    pub(crate) wanted: u32,
    /// The highest pod ordinal plus one.
    pub(crate) pods: u32,
    /// Whether all current replicas are ready.
    pub(crate) all_ready: bool,
    /// Whether all but the last replica are ready. A member that is being removed need not be ready.
    pub(crate) others_ready: bool,
    /// Whether another group is scaling out.
    pub(crate) another_grows: bool,
}

/// Returns the next replica count, and what a change is waiting for.
pub(crate) fn decide(replicas: &Replicas) -> (u32, Option<&'static str>) {
    let wanted = replicas.wanted;
    match replicas.current {
        // Orphaned pods keep running when the StatefulSet is recreated.
        None => (wanted.max(replicas.pods), None),
        Some(0) => (wanted, None),
        Some(current) if current == wanted => (current, None),
        Some(current) if current > wanted && replicas.others_ready => (current - 1, None),
        Some(current) if current > wanted || !replicas.all_ready => (current, Some("a replica is not ready")),
        Some(current) if replicas.another_grows => {
            (current, Some("another broker group gets its new replicas first"))
        }
        Some(current) => (current + 1, None),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn members_scale_one_at_a_time_while_others_are_ready() {
        let input = |current, wanted| Replicas {
            current,
            wanted,
            pods: 0,
            all_ready: true,
            others_ready: true,
            another_grows: false,
        };
        let cases = [
            ("created with all members", input(None, 3), 3),
            ("recreated for the existing pods", Replicas { pods: 4, ..input(None, 3) }, 4),
            ("started again at once", input(Some(0), 3), 3),
            ("as it should be", Replicas { all_ready: false, ..input(Some(3), 3) }, 3),
            ("one more", input(Some(1), 3), 2),
            ("not before the last is in sync", Replicas { all_ready: false, ..input(Some(2), 3) }, 2),
            ("group by group", Replicas { another_grows: true, ..input(Some(1), 3) }, 1),
            ("one less", input(Some(3), 1), 2),
            ("even if the last one is not ready", Replicas { all_ready: false, ..input(Some(3), 2) }, 2),
            (
                "not while another one is down",
                Replicas { all_ready: false, others_ready: false, ..input(Some(3), 1) },
                3,
            ),
        ];
        for (name, replicas, expected) in cases {
            assert_eq!(decide(&replicas).0, expected, "{name}");
        }
    }
}
