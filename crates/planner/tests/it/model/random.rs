//! Random choices for the model. Unlike `testkit`'s, they use all 64 bits of each number, because the scenarios and the
//! seeds in `seeds.txt` depend on that.

pub struct Random(testkit::random::Random);

impl Random {
    pub fn new(seed: u64) -> Random {
        Random(testkit::random::Random::new(seed))
    }

    pub fn with_state(state: u64) -> Random {
        Random(testkit::random::Random::with_state(state))
    }

    pub fn below(&mut self, end: u64) -> u64 {
        self.0.bits() % end
    }

    pub fn one_in(&mut self, times: u64) -> bool {
        self.below(times) == 0
    }

    /// Returns a random item, or `None` if there are none.
    pub fn one_of<T>(&mut self, all: impl IntoIterator<Item = T>) -> Option<T> {
        let all: Vec<T> = all.into_iter().collect();
        let place = self.below(all.len().max(1) as u64) as usize;
        all.into_iter().nth(place)
    }
}
