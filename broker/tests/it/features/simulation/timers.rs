//! Simulation steps that add timers.

use super::{Simulation, TOPICS};
use crate::features::member::field;

const DAY: i64 = 86_400_000;
/// Timer delays. The negative one models a slow sender or a clock that goes back.
const AHEAD: [i64; 10] = [-20_000, 0, 1, 500, 10_000, 300_000, 7_200_000, 7_200_000, 20_000_000, 40 * DAY];

impl Simulation {
    pub fn step_with_timers(&mut self) {
        self.record_time();
        // The first step may truncate the topic records, so the checker must read them first.
        self.checker.read(&self.broker.store, self.now);
        match self.random.below(100) {
            0..25 => self.send_timer(),
            25..33 => self.recall(),
            33..45 => self.deliver_timers(),
            45..50 => {
                self.broker.timers.work(&self.broker, self.broker.store.role_generation(), self.now);
                self.log_step("one piece of work for timers");
            }
            50..52 => {
                let kept = self.broker.timers.maintain_runs(&self.broker);
                self.log_step(format!("runs kept: {kept:?}"));
            }
            52..58 => {
                let ms = self.random.one_of(&[1, 499, 600_000, 7_200_000]).unwrap();
                self.advance(ms);
            }
            58..66 => self.run_retention(),
            66..70 => self.broker.store.flush_now(),
            70..72 => self.lose_power(),
            72..74 => self.promote(),
            74..76 => self.restart(),
            76..78 => self.change_topic(),
            78..80 => self.change_disk(),
            // Other pending messages block retention, so half of the runs have none.
            _ if self.seed.is_multiple_of(2) => self.send(""),
            _ => self.step(),
        }
        self.checker.read(&self.broker.store, self.now);
    }

    pub fn settle_with_timers(&mut self) {
        self.settle();
        self.advance(40 * DAY);
        self.deliver_timers();
        assert_eq!(self.checker.waiting_timers().count(), 0);
        let status = self.broker.timers.status(&self.broker).unwrap_or_default();
        assert_eq!((status.pending, status.pending_bytes), (0, 0));
    }

    fn send_timer(&mut self) {
        let (topic, ahead) = (self.random.one_of(&TOPICS).unwrap(), self.random.one_of(&AHEAD).unwrap());
        let (id, response) = self.put(topic, &format!("TIMER_DELIVER_MS\u{1}{}\u{2}", self.now + ahead));
        self.log_step(format!("timer {id} for {topic} in {ahead} ms: {}", response.remark));
        if response.is_ok() {
            self.checker.read(&self.broker.store, self.now);
            let stored = &self.checker.timers[&super::physical(&field(&response.fields, "msgId"))];
            assert_eq!((stored.message.id, stored.due), (id, self.now + ahead));
            self.handles.push((id, topic, field(&response.fields, "recallHandle")));
        }
    }

    fn recall(&mut self) {
        let Some((id, topic, handle)) = self.random.one_of(&self.handles) else { return };
        let end = self.broker.store.written();
        let response = self.user.recall(topic, &handle);
        self.log_step(format!("recalled {id}: {}", response.remark));
        self.checker.read(&self.broker.store, self.now);
        let is_stored =
            self.checker.timers.range(end..).any(|(_, timer)| timer.is_recall && timer.message.id == id);
        assert_eq!(response.is_ok(), is_stored);
    }

    fn deliver_timers(&mut self) {
        let has_worked = crate::features::member::deliver_timers(&self.broker, self.now);
        self.log_step(format!("delivered timers: {has_worked}"));
        self.checker.read(&self.broker.store, self.now);
        let late = self.checker.waiting_timers().find(|(_, timer)| timer.due <= self.now);
        assert!(late.is_none() || !has_worked, "{late:?} is left");
        let counted = self.broker.timers.status(&self.broker).map_or(0, |status| status.pending);
        assert!(
            counted >= self.checker.waiting_timers().count() as u64,
            "a scale-in would leave timers behind"
        );
    }
}
