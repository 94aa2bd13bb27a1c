//! All subsystems of this floor, and what the end of a master's role generation means for each of them.

use std::ops::Deref;
use std::sync::Arc;

use super::consumption::ConsumptionContext;
use super::lite::{Lite, LiteContext};
use super::mqtt::{Mqtt, MqttContext};
use super::pop::{Pop, PopContext};
use super::reads::selector::Expressions;
use super::schedule::counters::DeliveryCounters;
use super::schedule::delays::Delays;
use super::subscriptions::expected_filters;
use super::timer::Timers;
use super::transactions::TransactionContext;
use super::transactions::resolve::Transactions;
use crate::base::clock::blocking;
use crate::catalog::state::Catalog;
use crate::catalog::stats::Stats;

/// Handles to the state of every subsystem and to its context. Dereferences to the catalog.
#[derive(Clone)]
pub struct Subsystems {
    /// The tables and the log.
    pub catalog: Arc<Catalog>,
    /// Traffic statistics per topic and consumer group.
    pub stats: Arc<Stats>,
    /// Filter expressions that consumers use.
    pub expressions: Arc<Expressions>,
    /// Messages scheduled with a delay level.
    pub delays: Arc<Delays>,
    /// Messages scheduled for a specific time.
    pub timers: Arc<Timers>,
    /// Half messages that await commit or rollback.
    pub transactions: Arc<Transactions>,
    /// POP state of all queues, including in-flight messages.
    pub pop: Arc<Pop>,
    /// Lite topics and their consumers.
    pub lite: Arc<Lite>,
    /// MQTT sessions and retained messages.
    pub mqtt: Arc<Mqtt>,
    /// What the functions of [`super::transactions`] take.
    pub transaction_context: Arc<TransactionContext>,
    /// What the functions of [`super::pop`] take.
    pub pop_context: Arc<PopContext>,
    /// What the functions of [`super::lite`] take.
    pub lite_context: Arc<LiteContext>,
    /// What the functions of [`super::mqtt`] take.
    pub mqtt_context: Arc<MqttContext>,
    /// What the functions of [`super::consumption`] take.
    pub consumption_context: Arc<ConsumptionContext>,
}

impl Deref for Subsystems {
    type Target = Catalog;

    #[inline]
    fn deref(&self) -> &Catalog {
        &self.catalog
    }
}

impl Subsystems {
    /// Creates the subsystems. Each loads its state from the log when it is first used.
    pub fn new(catalog: Arc<Catalog>) -> Subsystems {
        expected_filters::expect_known(&catalog);

        let stats = Arc::new(Stats::default());
        let memory = catalog.budgets.memory.clone();
        let expressions = Arc::new(Expressions::new(catalog.config.property_filter, memory));
        let deliveries = Arc::new(DeliveryCounters::default());
        let delays = Arc::new(Delays::new(deliveries.clone()));
        let timers = Arc::new(Timers::new(deliveries));
        let transactions = Arc::new(Transactions::default());
        let pop = Arc::new(Pop::default());
        let lite = Arc::new(Lite::default());
        let mqtt = Arc::new(Mqtt::default());

        let transaction_context =
            Arc::new(TransactionContext { catalog: catalog.clone(), transactions: transactions.clone() });
        let pop_context = Arc::new(PopContext {
            catalog: catalog.clone(),
            pop: pop.clone(),
            timers: timers.clone(),
            expressions: expressions.clone(),
            stats: stats.clone(),
        });
        let lite_context = Arc::new(LiteContext { catalog: catalog.clone(), lite: lite.clone() });
        let mqtt_context = Arc::new(MqttContext { catalog: catalog.clone(), mqtt: mqtt.clone() });
        let consumption_context = Arc::new(ConsumptionContext {
            catalog: catalog.clone(),
            pop: pop.clone(),
            lite: lite.clone(),
            pop_context: pop_context.clone(),
        });

        Subsystems {
            catalog,
            stats,
            expressions,
            delays,
            timers,
            transactions,
            pop,
            lite,
            mqtt,
            transaction_context,
            pop_context,
            lite_context,
            mqtt_context,
            consumption_context,
        }
    }

    /// Writes the final checkpoints, and makes all later writes of this role generation fail.
    pub(crate) fn end_writes(&self) {
        blocking(|| {
            self.delays.end_generation(self);
            self.timers.end_generation(self);
            self.transactions.end_generation(self);
            self.pop.end_generation(self);
            self.lite.end_generation();
            if self.metadata.end_generation() {
                self.role.link().applied.set_current(false);
            }
            self.offsets.pause_tracking();
        });

        // Makes appends fail that were validated earlier but are not stored yet.
        self.store.end_role_generation();
    }
}
