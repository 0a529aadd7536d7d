//! The state of a committer, and its answers. No answer to a report waits for a catalog or a store.

use std::cell::{Cell, RefCell};
use std::rc::Rc;

use ailurus_base::sync::Notify;
use ailurus_cluster::ClusterShard;
use ailurus_cluster::metadata::state::Topic;
use ailurus_model::{Offset, TopicId};
use ailurus_rt::{self as rt, Instant};

use super::leaders::LeaderReports;
use super::queue::DeliveryQueue;
use crate::catalog::TableKind;
use crate::error::TableError;
use crate::messages::{FileDelivery, LedOffsets, TableShapes, TranslatorPlan, TranslatorReport};
use crate::progress::live_rows;
use crate::rows;
use crate::status::{ERROR_BYTES_MAX, TableOrder, TableState, TableStatus};
use crate::table::{Table, TableResources};

/// The writer of a topic's two tables.
pub(crate) struct TableCommitter {
    /// The main table and the table of rejected records.
    pub tables: [Rc<Table>; 2],
    pub(super) cluster: Rc<ClusterShard>,
    pub(super) topic: TopicId,
    pub(super) queue: RefCell<DeliveryQueue>,
    pub(super) leaders: RefCell<LeaderReports>,
    /// `None` until the queue is based on the tables.
    pub(super) shapes: RefCell<Option<TableShapes>>,
    /// The encoded columns that a translator needs in each table.
    pub(super) wanted_columns: RefCell<[Option<String>; 2]>,
    /// The failure of the latest round, with the time of the first one in a row.
    pub(super) failure: RefCell<Option<(TableError, Instant)>>,
    /// Whether the next round begins at once, and loads the tables.
    pub(super) must_reload: Cell<bool>,
    pub(super) work_arrived: Notify,
    begun: Instant,
}

impl TableCommitter {
    pub(crate) fn new(cluster: Rc<ClusterShard>, resources: &TableResources, topic: &Topic) -> Rc<Self> {
        let table = |kind| Table::new(resources.clone(), (topic.id, &topic.name), kind, cluster.topic_config(topic));
        Rc::new(TableCommitter {
            tables: [TableKind::Records, TableKind::Rejected].map(table),
            cluster,
            topic: topic.id,
            queue: RefCell::default(),
            leaders: RefCell::default(),
            shapes: RefCell::default(),
            wanted_columns: RefCell::default(),
            failure: RefCell::default(),
            must_reload: Cell::new(true),
            work_arrived: Notify::new(),
            begun: rt::now(),
        })
    }

    /// Applies the current settings of the topic.
    pub(crate) fn configure(&self, topic: &Topic) {
        let config = self.cluster.topic_config(topic);
        if *config != *self.tables[0].config() {
            self.tables.iter().for_each(|table| table.set_config(config.clone()));
            self.reload();
        }
    }

    /// Takes the files of a translator, and tells it where to continue.
    pub(crate) fn on_report(&self, report: TranslatorReport) -> Option<TranslatorPlan> {
        self.note_leaders(report.led);
        let shapes = self.shapes.borrow();
        let (shapes, mut queue, mut wanted) =
            (shapes.as_ref()?, self.queue.borrow_mut(), self.wanted_columns.borrow_mut());
        let (knows_shapes, count) = (report.shapes_id.as_ref() == Some(&shapes.id), self.partitions_count());
        let exists = |it: &FileDelivery| it.ranges.iter().all(|range| (range.partition.0 as usize) < count);
        report.delivery.into_iter().filter(exists).for_each(|delivery| queue.offer(delivery));
        if knows_shapes && *wanted == [None, None] {
            *wanted = report.wanted_columns;
        }
        self.work_arrived.notify_all();
        let is_diverged = self.leaders.borrow().is_diverged();
        let is_busy = queue.is_full() || *wanted != [None, None] || self.must_reload.get();
        let position = |id| (if is_diverged { Offset::ZERO } else { queue.covered(id) }, queue.planned(id));
        Some(TranslatorPlan {
            shapes: (!knows_shapes).then(|| Box::new(shapes.clone())),
            partitions: report.replicas.into_iter().map(position).collect(),
            wants_files: !is_diverged && !is_busy && self.failure.borrow().is_none(),
        })
    }

    pub(crate) fn note_leaders(&self, led: Vec<LedOffsets>) {
        self.leaders.borrow_mut().note(&self.tables[0].name.topic, led, &self.queue.borrow());
    }

    /// Carries out an operator's order.
    pub(crate) async fn obey(&self, order: TableOrder) -> Result<(), TableError> {
        self.reload();
        match order {
            TableOrder::Retry => rows::request_retry(&self.tables[1]).await,
            TableOrder::Reload => Ok(()),
        }
    }

    /// Returns the status from memory.
    pub(crate) fn status(&self) -> TableStatus {
        let mut status = self.leaders.borrow().lag(self.partitions_count(), &self.queue.borrow());
        self.add_sizes(&mut status);
        let obstacle =
            self.failure.borrow().clone().or_else(|| self.leaders.borrow().fault()).or_else(|| self.leaderless());
        status.state = match &obstacle {
            Some((TableError::Stopped(_), _)) => TableState::Stopped,
            Some(_) => TableState::Waiting,
            None if self.shapes.borrow().is_none() || self.must_reload.get() => TableState::Starting,
            None => status.state,
        };
        let error = obstacle.map(|(error, since)| (error.to_string(), since));
        if let Some((mut text, since)) = error.or_else(|| self.tables.iter().find_map(|table| table.failure())) {
            text.truncate(text.floor_char_boundary(ERROR_BYTES_MAX));
            (status.error, status.error_age_ms) = (Some(text), since.elapsed().as_millis() as u64);
        }
        status
    }

    /// Adds the sizes once both tables are loaded.
    fn add_sizes(&self, status: &mut TableStatus) {
        if let Some((main, rejected)) = self.tables[0].known().zip(self.tables[1].known()) {
            status.measure(&main.metadata_location, &main.metadata);
            status.missed_offsets = main.progress.missed.saturating_add(rejected.progress.missed);
            status.rejected_rows = rejected.metadata.current_snapshot().map_or(0, live_rows);
            status.is_retrying = rows::is_retrying(&rejected);
        }
    }

    /// Describes a partition that has no leader, with the time of its last report.
    fn leaderless(&self) -> Option<(TableError, Instant)> {
        let state = self.cluster.state();
        let (id, _) = state.topic_by_id(self.topic)?.iter().find(|(id, _)| self.cluster.leader(*id).is_none())?;
        let since = self.leaders.borrow().reported_at(id.partition).unwrap_or(self.begun);
        Some((TableError::Unavailable(format!("partition {} has no leader", id.partition.0)), since))
    }

    fn reload(&self) {
        self.must_reload.set(true);
        self.work_arrived.notify_all();
    }

    fn partitions_count(&self) -> usize {
        self.cluster.state().topic_by_id(self.topic).map_or(0, |topic| topic.partitions.len())
    }
}
