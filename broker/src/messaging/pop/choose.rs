//! The order in which a pop visits queues. No I/O.

/// Every nth pop visits the retry queues first, so that a backlog cannot starve them.
const RETRIES_FIRST: usize = 5;

/// Orders a topic's queues, given in ascending order, and its retry queues. `turn` counts the group's pops.
/// `priority_percent` of them go from the highest queue down; the others rotate round-robin.
pub fn decide_order<T>(
    mut queues: Vec<T>,
    mut retries: Vec<T>,
    turn: usize,
    priority_percent: usize,
) -> Vec<T> {
    let by_priority = |turns: usize| turns * priority_percent / 100;
    if by_priority(turn + 1) > by_priority(turn) {
        return queues.into_iter().rev().chain(retries).collect();
    }

    // Count each kind of turn separately, or some queues would never come first.
    let turn = turn - by_priority(turn);
    rotate(&mut queues, turn - turn / RETRIES_FIRST);
    rotate(&mut retries, turn / RETRIES_FIRST);

    let (first, then) =
        if (turn + 1).is_multiple_of(RETRIES_FIRST) { (retries, queues) } else { (queues, retries) };
    first.into_iter().chain(then).collect()
}

fn rotate<T>(list: &mut [T], by: usize) {
    list.rotate_left(by % list.len().max(1));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_queue_starves_except_under_strict_priority() {
        let order = |turn, percent| decide_order("01234".chars().collect(), vec!['r'], turn, percent);
        let firsts = |percent| (0..12).map(|turn| order(turn, percent)[0]).collect::<String>();
        assert_eq!([0, 50, 100].map(firsts), ["0123r4012r34", "04142434r444", "444444444444"]);
        assert_eq!([order(2, 0), order(4, 100)].map(String::from_iter), ["23401r", "43210r"]);
    }
}
