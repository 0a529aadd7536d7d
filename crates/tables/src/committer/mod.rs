//! The one writer of a topic's tables, on the shard that leads partition 0.
//!
//! A round loads the tables if they are in doubt, adds the columns that translators need, and
//! commits the waiting deliveries. Leadership only avoids wasted work. Two committers are safe,
//! because each commit asserts the snapshot whose offsets it continues.
//!
//! `state` answers translators and operators, with the `queue` of deliveries and the reports of the
//! `leaders`. `handover` takes rejected records to their table.

mod handover;
mod leaders;
mod queue;
mod state;

use std::rc::Rc;
use std::time::Duration;

use ailurus_columns::mapping::{TableLayout, WantedColumns};
use ailurus_registry::SchemaRegistry;
use ailurus_rt::{self as rt, Instant, LocalBoxFuture};
use ailurus_settings::IcebergMode;

use self::queue::PlannedAppend;
pub(crate) use self::state::TableCommitter;
use crate::convert::schemas::RecordSchemas;
use crate::error::TableError;
use crate::messages::{SCHEMAS_BYTES_MAX, TableShape, TableShapes};
use crate::progress::has_current_copy;
use crate::table::{Table, TableChange, TableTurn, TableVersion, layout_of, oldest_ms};
use crate::{maintenance, rows};

/// The first pause after a failure. It doubles up to the limit.
const PAUSE_MIN: Duration = Duration::from_millis(50);
/// A commit waits for the files of further shards for the lag setting divided by this number.
const GATHER_PART: u64 = 8;
/// The longest such wait.
const GATHER_TIME_MAX: Duration = Duration::from_secs(5);

/// The state of a committer's task.
struct CommitterTask {
    committer: Rc<TableCommitter>,
    registry: Option<SchemaRegistry>,
    loaded_at: Instant,
    columns_wanted_at: Instant,
    /// The tasks that maintain the tables with these UUIDs.
    side_work: Option<([String; 2], [rt::Task<()>; 5])>,
}

/// Runs rounds until it is dropped.
pub(crate) async fn run(committer: Rc<TableCommitter>, registry: Option<SchemaRegistry>) {
    let (name, limits) = (&committer.tables[0].name, committer.tables[0].limits);
    let mut task = CommitterTask {
        committer: committer.clone(),
        registry,
        loaded_at: rt::now(),
        columns_wanted_at: rt::now(),
        side_work: None,
    };
    let mut pause = PAUSE_MIN;
    loop {
        let Err(error) = Box::pin(task.round(pause > PAUSE_MIN)).await else {
            if committer.failure.take().is_some() {
                tracing::info!(table = %name, "a table continues");
            }
            pause = PAUSE_MIN;
            task.until_due().await;
            continue;
        };
        // A few conflicts are usual beside another engine.
        if error != TableError::Conflict || pause == limits.pause_max {
            let since = committer.failure.take().map(|(_, since)| since);
            if since.is_none() {
                tracing::warn!(table = %name, error = error.to_string(), "a table takes no records");
            }
            committer.failure.replace(Some((error, since.unwrap_or_else(rt::now))));
        }
        _ = rt::timeout(pause, committer.work_arrived.until(|| committer.must_reload.get().then_some(()))).await;
        pause = (2 * pause).min(limits.pause_max);
    }
}

impl CommitterTask {
    async fn until_due(&self) {
        let TableCommitter { tables: [main, _], queue, wanted_columns, must_reload, work_arrived, .. } =
            &*self.committer;
        let is_urgent = || must_reload.get() || *wanted_columns.borrow() != [None, None] || queue.borrow().is_full();
        let has_work = work_arrived.until(|| (is_urgent() || !queue.borrow().is_empty()).then_some(()));
        if rt::timeout_at(self.loaded_at + main.limits.idle_interval, has_work).await.is_ok() {
            let gather = Duration::from_millis(main.config().iceberg_target_lag_ms.unsigned_abs() / GATHER_PART);
            _ = rt::timeout(gather.min(GATHER_TIME_MAX), work_arrived.until(|| is_urgent().then_some(()))).await;
        }
    }

    async fn round(&mut self, has_failed: bool) -> Result<(), TableError> {
        let committer = self.committer.clone();
        let [main, rejected] = &committer.tables;
        // After an order or a change of the settings, translators wait for the new shapes.
        let is_ordered = committer.must_reload.take();
        if is_ordered {
            committer.shapes.take();
        }
        if is_ordered || has_failed || self.loaded_at.elapsed() >= main.limits.idle_interval {
            self.open(main).await?;
            self.open(rejected).await?;
            self.loaded_at = rt::now();
        }
        let wanted = committer.wanted_columns.borrow().clone();
        self.add_columns(wanted.clone()).await;
        self.append().await?;
        main.begin().await?.repartition().await?;
        let turn = main.begin().await?;
        let versions = self.rebase(&turn).await?;
        self.publish_shapes(&versions).await?;
        if wanted != [None, None] {
            committer.wanted_columns.take();
        }
        self.keep_side_work(&versions);
        Ok(())
    }

    /// Adds the `wanted` columns. A catalog that refuses them stops no append, and its refusal is
    /// shown for as long as translators repeat their request.
    async fn add_columns(&mut self, wanted: [Option<String>; 2]) {
        const WORK: &str = "adding columns";
        for (table, text) in self.committer.tables.iter().zip(wanted) {
            if let Some(text) = text {
                let evolved = async {
                    let columns = table.pool.run(move || WantedColumns::decode(&text)).await?;
                    table.begin().await?.evolve(columns).await
                };
                table.note(WORK, evolved.await);
                self.columns_wanted_at = rt::now();
            } else if self.columns_wanted_at.elapsed() >= table.limits.idle_interval {
                table.note(WORK, Ok(()));
            }
        }
    }

    /// Loads a table, or creates it.
    async fn open(&self, table: &Table) -> Result<(), TableError> {
        let TableCommitter { cluster, topic, tables: [main, _], .. } = &*self.committer;
        if table.reload().await?.is_some() {
            return Ok(());
        }
        // The table may have been dropped after a change of the topic that this shard has missed.
        let is_current = cluster.catch_up().await;
        let config = cluster.state().topic_by_id(*topic).map(|topic| cluster.topic_config(topic));
        match is_current
            && config.is_some_and(|it| it.iceberg_mode != IcebergMode::None && layout_of(&it) == main.layout)
        {
            true => table.create().await,
            false => Err(TableError::Unavailable("no controller confirms the settings of the topic".to_owned())),
        }
    }

    /// Commits the waiting deliveries. After a change by another engine it commits even without
    /// any, so that the progress is in the newest snapshot before older ones expire.
    async fn append(&self) -> Result<(), TableError> {
        let TableCommitter { tables: [main, rejected], queue, .. } = &*self.committer;
        let turn = main.begin().await?;
        let [base, rejected_base] = self.rebase(&turn).await?;
        if queue.borrow().is_empty() && has_current_copy(&base.metadata) {
            return Ok(());
        }
        let PlannedAppend { mut progress, added, replayed, mut list, has_rejected, has_replay } =
            queue.borrow().plan([&base.progress, &rejected_base.progress], rt::unix_ms());
        let mut change = TableChange { added, ..TableChange::default() };
        Box::pin(rows::keep_current(main, &turn, &mut change, rejected, &mut list.files, &replayed)).await?;
        if has_replay {
            list.files = Box::pin(rows::copy_missing(main, &base, rejected, &list.files)).await?;
        }
        change.spared_since_ms = Some(oldest_ms(&change.added).min(oldest_ms(&list.files)));
        list.follows_deletion = rejected.known().is_some_and(|it| handover::has_deleted(&it));
        if list.follows_deletion {
            list.require_in(&mut progress);
        }
        if has_rejected || list.follows_deletion {
            handover::issue(rejected, &rejected_base, list, &mut progress).await?;
        }
        let missed = progress.missed - base.progress.missed;
        turn.commit(TableChange { progress: Some(progress), ..change }).await?;
        if missed > 0 {
            rt::rare!("tables: a table has a gap");
            tracing::warn!(table = %main.name, offsets = missed, "records left the topic before they reached its table");
        }
        Ok(())
    }

    /// Completes the handover in a `turn` of the main table, and bases the queue on both tables.
    async fn rebase(&self, turn: &TableTurn<'_>) -> Result<[Rc<TableVersion>; 2], TableError> {
        let TableCommitter { tables: [main, rejected], queue, .. } = &*self.committer;
        let base = turn.loaded();
        Box::pin(handover::complete(&base, rejected)).await?;
        Box::pin(handover::realign(turn, rejected)).await?;
        if !has_current_copy(&rejected.current().await?.metadata) {
            rejected.begin().await?.commit(TableChange::default()).await?;
        }
        let versions = [base, rejected.current().await?];
        let is_young = |files: &[_]| main.is_recent(oldest_ms(files));
        queue.borrow_mut().rebase(uuids_of(&versions), versions.each_ref().map(|it| &it.progress), &is_young);
        Ok(versions)
    }

    async fn publish_shapes(&self, versions: &[Rc<TableVersion>; 2]) -> Result<(), TableError> {
        let TableCommitter { tables: [main, _], shapes, .. } = &*self.committer;
        let both = versions.each_ref().map(|version| version.metadata.clone());
        let ids = both
            .each_ref()
            .map(|it| format!("{} {} {} {}", it.uuid, it.current_schema_id, it.default_spec_id, it.location));
        let id = ids.join(" ");
        if shapes.borrow().as_ref().is_none_or(|known| known.id != id) {
            let tables = main.pool.run(move || both.map(|metadata| TableShape::of(&metadata))).await;
            if tables.iter().map(|it| it.schema.len()).sum::<usize>() > SCHEMAS_BYTES_MAX {
                return Err(TableError::Stopped(format!("the table's schema has more than {SCHEMAS_BYTES_MAX} bytes")));
            }
            shapes.replace(Some(TableShapes { id, has_schema_mode: main.layout == TableLayout::Schema, tables }));
        }
        Ok(())
    }

    /// Starts the maintenance, and starts it anew for a table that has replaced a dropped one.
    fn keep_side_work(&mut self, versions: &[Rc<TableVersion>; 2]) {
        let (uuids, [main, rejected]) = (uuids_of(versions), &self.committer.tables);
        if self.side_work.as_ref().is_none_or(|(known, _)| *known != uuids) {
            let work: [LocalBoxFuture<()>; 5] = [
                Box::pin(maintenance::run(main.clone(), None)),
                Box::pin(maintenance::run(rejected.clone(), Some(main.clone()))),
                Box::pin(rows::merge(main.clone())),
                Box::pin(rows::merge(rejected.clone())),
                Box::pin(rows::revise(main.clone(), rejected.clone(), RecordSchemas::new(self.registry))),
            ];
            self.side_work = Some((uuids, work.map(|work| rt::spawn(rt::TaskClass::Compaction, work))));
        }
    }
}

fn uuids_of(versions: &[Rc<TableVersion>; 2]) -> [String; 2] {
    versions.each_ref().map(|version| version.metadata.uuid.clone())
}
