//! What developers do on a normal day, under the application of `Deploys.java`.

use std::thread::sleep;
use std::time::{Duration, Instant};

use testkit::campaign::{seed, size};
use testkit::random::Random;
use tests::application_ledger::defaults::Run;
use tests::application_ledger::ordered::CLUSTER;

use super::site::Site;

const CAMPAIGN: Duration = Duration::from_secs(20 * 60);

/// The instances of the application.
struct Deployment {
    random: Random,
    running: String,
    is_wide: bool,
    started: u32,
}

#[test]
fn ordinary_deploys_and_mistakes_lose_nothing() {
    super::run_on(Site::start_with_proxy, |run| {
        let began = Instant::now();
        let mut deployment =
            Deployment { random: Random::new(seed()), running: String::new(), is_wide: false, started: 0 };
        run.event("first deploy, and a shared producer group", |run| {
            run.create_topic("LedgerMail");
            deployment.running = deployment.start(run, false, 0);
            run.command("share-producer-group");
            Ok(())
        })?;

        deployment.roll(run, 0)?;
        deployment.canary(run, 120)?;
        update_topic(run, "LedgerPlain", 2, 2)?;

        while size(false, true) && began.elapsed() < CAMPAIGN {
            let offset_s = *deployment.random.pick(&[0, 120, -120]);
            let counts = [(); 2].map(|()| *deployment.random.pick(&[2, 4, 8, 16]));
            match deployment.random.below(7) {
                0 | 1 => deployment.roll(run, offset_s)?,
                2..=4 => deployment.canary(run, offset_s)?,
                5 => update_topic(run, "LedgerPlain", counts[0], counts[1])?,
                _ => update_topic(run, "LedgerOrdered", counts[0], counts[1])?,
            }
        }
        Ok(())
    });
}

impl Deployment {
    /// Replaces the instance with one of the other version.
    fn roll(&mut self, run: &mut Run<'_, Site>, offset_s: i32) -> Result<(), String> {
        if self.is_wide {
            run.event("the last refunds", |run| {
                run.command("refunds off");
                // A send that is under way may still be a refund.
                sleep(Duration::from_secs(5));
                Ok(())
            })?;
        }

        self.is_wide = !self.is_wide;
        run.event(
            &format!("a deploy that {} the filter", if self.is_wide { "widens" } else { "narrows" }),
            |run| {
                let new = self.start(run, self.is_wide, offset_s);
                if self.is_wide {
                    run.command("refunds on");
                }
                self.overlap(run);
                run.command(&format!("stop-instance {}", std::mem::replace(&mut self.running, new)));
                Ok(())
            },
        )
    }

    /// Runs the other version for a while.
    fn canary(&mut self, run: &mut Run<'_, Site>, offset_s: i32) -> Result<(), String> {
        run.event(&format!("a canary whose clock is off by {offset_s} s"), |run| {
            let canary = self.start(run, !self.is_wide, offset_s);
            self.overlap(run);
            run.command(&format!("stop-instance {canary}"));
            Ok(())
        })
    }

    fn start(&mut self, run: &mut Run<'_, Site>, is_wide: bool, offset_s: i32) -> String {
        self.started += 1;
        let name = format!("instance-{}", self.started);
        run.command(&format!("start-instance {name} {} {offset_s}", if is_wide { "wide" } else { "narrow" }));
        name
    }

    /// Lets both versions run. The brokers may have to remember that through a restart.
    fn overlap(&mut self, run: &mut Run<'_, Site>) {
        sleep(Duration::from_secs(size(3, 10 + self.random.below(20))));
        if size(false, true) && self.random.one_in(4) {
            run.command("event power cut");
            run.platform.cut_power();
            sleep(Duration::from_secs(45));
        }
    }
}

fn update_topic(run: &mut Run<'_, Site>, topic: &str, read: u32, write: u32) -> Result<(), String> {
    run.event(&format!("mqadmin updateTopic -t {topic} -r {read} -w {write}"), |run| {
        run.build_backlog()?;
        run.command(&format!("update-topic {CLUSTER} {topic} {read} {write}"));
        Ok(())
    })
}
