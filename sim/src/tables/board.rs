//! The state that the clients, the external catalog and the run share.

use std::cell::{Cell, RefCell};

use super::history::TableHistory;
use super::plan::TablesRunPlan;
use super::records::TopicRecords;
use crate::events::EventCounts;

/// The phases of a run, in their order.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Phase {
    /// The script creates the topics and the schemas.
    Setup,
    /// The brokers, the store and the catalog fail.
    Faults,
    /// Only the other engine disturbs the tables.
    Healed,
    /// Nothing fails, and no records are written.
    Calm,
}

/// The phase of a run, and everything that its clients have learned.
pub(super) struct TablesBoard {
    pub(super) plan: TablesRunPlan,
    pub(super) phase: Cell<Phase>,
    /// The main tables in the order of the topics, and then those of their rejected records.
    pub(super) tables: Vec<RefCell<TableHistory>>,
    /// For each transaction that may have committed, its records in each topic.
    pub(super) transactions: RefCell<Vec<[TopicRecords; 2]>>,
    /// Whether the operator has asked for rejected records to be converted again.
    pub(super) has_retried: Cell<bool>,
    /// The number of acknowledged records.
    pub(super) stored: Cell<usize>,
    /// The number of confirmed commits of transactions.
    pub(super) committed: Cell<usize>,
    pub(super) events: RefCell<EventCounts>,
}

impl TablesBoard {
    pub(super) fn new(plan: TablesRunPlan) -> TablesBoard {
        let main = plan.topics.map(|topic| TableHistory::new(topic, false));
        let rejected = plan.topics.map(|topic| TableHistory::new(topic, true));
        let tables = main.into_iter().chain(rejected).map(RefCell::new).collect();
        let (transactions, has_retried, stored, committed, events) = Default::default();
        TablesBoard {
            plan,
            phase: Cell::new(Phase::Setup),
            tables,
            transactions,
            has_retried,
            stored,
            committed,
            events,
        }
    }

    /// Counts an event, and adds it to the timeline.
    pub(super) fn note(&self, event: &str) {
        tracing::info!("{event}");
        self.events.borrow_mut().add(event, 1);
    }
}
