//! A cache of query results, including errors, shared between viewers. Concurrent callers wait for the same query.

use std::any::Any;
use std::cell::RefCell;
use std::collections::HashMap;
use std::rc::Rc;
use std::time::Duration;

use futures::future::LocalBoxFuture;
use tokio::sync::OnceCell;
use tokio::time::Instant;

use crate::problem::Result;

/// Maximum number of entries. Further results are not cached.
const MAX_ANSWERS: usize = 1_024;

type Answer = Result<Rc<dyn Any>>;
/// An expiry time and the cached result.
type Slot = Rc<OnceCell<(Instant, Answer)>>;

#[derive(Default)]
pub struct Cache(RefCell<HashMap<(&'static str, String), Slot>>);

impl Cache {
    /// Returns the cached result for `kind` and `name`, running `fetch` only if there is none. Cancel-safe.
    pub async fn get(
        &self,
        question: &'static str,
        name: &str,
        lasts: Duration,
        ask: LocalBoxFuture<'_, Answer>,
    ) -> Answer {
        let asked = || async {
            let answer = ask.await;
            (Instant::now() + lasts, answer)
        };
        self.slot(question, name).get_or_init(asked).await.1.clone()
    }

    pub fn clear(&self) {
        self.0.borrow_mut().clear();
    }

    fn slot(&self, question: &'static str, name: &str) -> Slot {
        let (mut slots, now, key) = (self.0.borrow_mut(), Instant::now(), (question, name.to_owned()));
        slots.retain(|_, slot| slot.get().map_or(Rc::strong_count(slot) > 1, |(until, _)| now < *until));
        if slots.len() >= MAX_ANSWERS && !slots.contains_key(&key) {
            return Slot::default();
        }
        slots.entry(key).or_default().clone()
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use tokio::time::sleep;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn ten_viewers_ask_once_until_the_answer_expires() {
        let (cache, asked, second) = (Cache::default(), Cell::new(0), Duration::from_secs(1));
        let view = || {
            let ask = async {
                asked.set(asked.get() + 1);
                sleep(second).await;
                Ok(Rc::new(()) as Rc<dyn Any>)
            };
            cache.get("health", "", second, Box::pin(ask))
        };
        futures::future::join_all((0..10).map(|_| view())).await;
        view().await.unwrap();
        assert_eq!(asked.get(), 1);
        sleep(second).await;
        view().await.unwrap();
        assert_eq!(asked.get(), 2);
    }
}
