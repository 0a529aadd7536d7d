//! A table as its committer knows it, and the one way to change it.
//!
//! Invariants:
//! - One change at a time is prepared, and asserts the UUID and the snapshot that it is based on.
//! - After a commit that has failed or was dropped, the table is loaded before its next use.
//! - Each snapshot has the progress.
//! - Nothing is deleted here, because a commit that has failed may still take effect.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;

use ailurus_base::sync::{Notify, Semaphore, Units};
use ailurus_columns::mapping::{self, TableLayout, WantedColumns};
use ailurus_iceberg::{
    DataFile, FileEntry, PartitionSpec, Partitioning, SnapshotChange, SnapshotOperation, TableCommit, TableCreation,
    TableMetadata, TableUpdate,
};
use ailurus_model::TopicId;
use ailurus_rt::{self as rt, BorrowingFuture};
use ailurus_settings::{IcebergMode, TopicConfig};

use crate::catalog::{LoadedTable, TableCatalog, TableKind, TableName};
use crate::error::TableError;
use crate::limits::TableLimits;
use crate::maintenance::{snapshot_retention, table_properties, write_snapshot};
use crate::pool::WorkPool;
use crate::progress::{self, PROGRESS_KEY, TableProgress};
use crate::store::{self, TableStore};

/// The property with the time of the table's creation. Older files belong to another table.
pub(crate) const CREATED_PROPERTY: &str = "ailurus.created.ms";
const TOPIC_ID_PROPERTY: &str = "ailurus.topic.id";
const MODE_PROPERTY: &str = "ailurus.mode";
/// The property with the applied `iceberg.partition.by`. Until that setting changes, other engines
/// may change the partitioning and rename its columns.
const PARTITIONING_PROPERTY: &str = "ailurus.partition.by";
/// The characters of a table's name in that of its folder, which has at most 255 bytes.
const FOLDER_NAME_MAX: usize = 200;

/// The resources that all tables of a shard use.
#[derive(Clone)]
pub(crate) struct TableResources {
    pub catalog: TableCatalog,
    pub store: TableStore,
    pub pool: WorkPool,
    pub limits: TableLimits,
}

/// One of the two tables of a topic.
pub(crate) struct Table {
    pub name: TableName,
    pub layout: TableLayout,
    pub store: TableStore,
    pub pool: WorkPool,
    pub limits: TableLimits,
    /// Notified after each load, each commit and each change of the settings.
    pub changed: Notify,
    catalog: TableCatalog,
    topic: TopicId,
    config: RefCell<Rc<TopicConfig>>,
    known: RefCell<Option<Rc<TableVersion>>>,
    is_in_doubt: Cell<bool>,
    turn: Rc<Semaphore>,
    failures: RefCell<BTreeMap<&'static str, (TableError, rt::Instant)>>,
}

/// A table at one time.
pub(crate) struct TableVersion {
    pub metadata: Arc<TableMetadata>,
    pub metadata_location: String,
    pub progress: TableProgress,
}

/// The exclusive right to change a table. Tasks get it in the order of their requests.
pub(crate) struct TableTurn<'a> {
    table: &'a Table,
    base: Rc<TableVersion>,
    _turn: Units,
}

/// The content of a new snapshot. The default is an empty append.
#[derive(Default)]
pub(crate) struct TableChange {
    pub operation: SnapshotOperation,
    /// Data files and delete files from [`TableStore::create`].
    pub added: Vec<DataFile>,
    pub removed: Vec<FileEntry>,
    /// The time from which the age of the files counts, if it is not [`oldest_ms`] of `added`.
    pub spared_since_ms: Option<i64>,
    /// The new progress. `None` keeps it.
    pub progress: Option<TableProgress>,
    /// Changes of [`TableProgress::marks`]. `None` removes a mark.
    pub marks: BTreeMap<&'static str, Option<String>>,
}

impl Table {
    pub(crate) fn new(
        resources: TableResources,
        (topic, topic_name): (TopicId, &str),
        kind: TableKind,
        config: Rc<TopicConfig>,
    ) -> Rc<Table> {
        let TableResources { catalog, store, pool, limits } = resources;
        Rc::new(Table {
            name: catalog.name_of(topic_name, kind),
            layout: if kind == TableKind::Rejected { TableLayout::Rejected } else { layout_of(&config) },
            store,
            pool,
            limits,
            changed: Notify::new(),
            catalog,
            topic,
            config: RefCell::new(config),
            known: RefCell::default(),
            is_in_doubt: Cell::new(true),
            turn: Semaphore::new(1),
            failures: RefCell::default(),
        })
    }

    /// Returns the settings of the topic.
    pub(crate) fn config(&self) -> Rc<TopicConfig> {
        self.config.borrow().clone()
    }

    pub(crate) fn set_config(&self, config: Rc<TopicConfig>) {
        self.config.replace(config);
        self.changed.notify_all();
    }

    /// Returns the version that was last seen, without a request to the catalog.
    pub(crate) fn known(&self) -> Option<Rc<TableVersion>> {
        self.known.borrow().clone()
    }

    /// Returns the table after all commits that this shard has begun.
    pub(crate) async fn current(&self) -> Result<Rc<TableVersion>, TableError> {
        Ok(self.begin().await?.base)
    }

    /// Loads the table, with the changes of all writers. Returns `None` if it does not exist.
    pub(crate) async fn reload(&self) -> Result<Option<Rc<TableVersion>>, TableError> {
        let _turn = self.turn.acquire(1).await;
        self.load().await
    }

    /// Waits for the right to change the table.
    pub(crate) fn begin(&self) -> BorrowingFuture<'_, Result<TableTurn<'_>, TableError>> {
        Box::pin(async move {
            let _turn = self.turn.acquire(1).await;
            let base = if self.is_in_doubt.get() { self.load().await? } else { self.known() };
            Ok(TableTurn { table: self, base: base.ok_or(TableError::Conflict)?, _turn })
        })
    }

    /// Creates the table. The folder is new, because a dropped or renamed table keeps its files.
    pub(crate) async fn create(&self) -> Result<(), TableError> {
        let _turn = self.turn.acquire(1).await;
        let mut properties =
            if self.config().iceberg_maintenance_enable { table_properties() } else { BTreeMap::new() };
        properties.extend(self.identity().map(|(name, value, _)| (name.to_owned(), value)));
        properties.insert(CREATED_PROPERTY.to_owned(), rt::unix_ms().to_string());
        let (root, TableName { namespace, name, .. }) = (self.store.root(), &self.name);
        let location = Some(format!("{root}/{namespace}/{name:.FOLDER_NAME_MAX$}-{:016x}", rt::random_u64()));
        let (name, schema, spec) = (name.clone(), self.layout.schema(), PartitionSpec::default());
        self.adopt(self.catalog.create(&self.name, TableCreation { name, location, schema, spec, properties }).await?)
            .map(drop)
    }

    /// Returns whether a file with this creation time is young enough to be committed.
    pub(crate) fn is_recent(&self, created_ms: i64) -> bool {
        created_ms >= rt::unix_ms() - self.limits.file_age_max.as_millis() as i64
    }

    /// Records the latest result of a kind of `work`, for the log and the status.
    pub(crate) fn note(&self, work: &'static str, result: Result<(), TableError>) {
        let mut failures = self.failures.borrow_mut();
        match (result, failures.get_mut(work)) {
            (Err(TableError::Conflict), _) => {}
            (Ok(()), _) => drop(failures.remove(work)),
            (Err(error), Some((known, _))) => *known = error,
            (Err(error), None) => {
                tracing::warn!(table = %self.name, work, error = error.to_string(), "work on a table fails");
                failures.insert(work, (error, rt::now()));
            }
        }
    }

    /// Describes work whose latest attempt has failed, with the time of its first failure.
    pub(crate) fn failure(&self) -> Option<(String, rt::Instant)> {
        self.failures.borrow().first_key_value().map(|(work, (error, since))| (format!("{work}: {error}"), *since))
    }

    async fn load(&self) -> Result<Option<Rc<TableVersion>>, TableError> {
        self.is_in_doubt.set(true);
        let loaded = self.catalog.load(&self.name).await?;
        self.known.take();
        loaded.map(|loaded| self.adopt(loaded)).transpose()
    }

    /// Checks that the catalog's table is that of the topic, and makes it the known version.
    fn adopt(&self, LoadedTable { metadata, metadata_location }: LoadedTable) -> Result<Rc<TableVersion>, TableError> {
        for (property, value, mismatch) in self.identity() {
            if metadata.properties.get(property) != Some(&value) {
                return Err(TableError::Stopped(format!(
                    "the table {} {mismatch}: `ailurus table drop {}` makes way for a new table, and keeps the files",
                    self.name, self.name.topic
                )));
            }
        }
        self.store.name_of(&format!("{}/", metadata.location))?;
        let version = Rc::new(TableVersion { progress: TableProgress::of(&metadata)?, metadata, metadata_location });
        self.known.replace(Some(version.clone()));
        self.is_in_doubt.set(false);
        self.changed.notify_all();
        Ok(version)
    }

    /// Returns the properties that never change, each with the meaning of another value.
    fn identity(&self) -> [(&'static str, String, &'static str); 3] {
        let mode = match self.layout {
            TableLayout::Raw => "raw",
            TableLayout::Schema => "schema",
            TableLayout::Rejected => "rejected",
        };
        [
            (TOPIC_ID_PROPERTY, self.topic.to_string(), "belongs to another topic, such as a deleted one of this name"),
            (MODE_PROPERTY, mode.to_owned(), "was created with another iceberg.mode"),
            (mapping::VERSION_PROPERTY, mapping::VERSION.to_owned(), "has the columns of another release"),
        ]
    }
}

impl TableVersion {
    /// Returns the last list of rejected files that the table has received, or else its UUID.
    pub(crate) fn last_received(&self) -> &str {
        self.progress.handover.as_deref().unwrap_or(&self.metadata.uuid)
    }

    /// Returns the list that the `main` table has issued, if this table has yet to receive it.
    /// A list whose snapshot was rolled back is not due again, because other engines delete the
    /// files that such a snapshot has added.
    pub(crate) fn due_handover<'a>(&self, main: &'a TableVersion) -> Option<&'a str> {
        let TableProgress { handover, handover_after, .. } = &main.progress;
        let uri = handover.as_deref().filter(|_| handover_after.as_deref() == Some(self.last_received()))?;
        let (name, TableMetadata { snapshots, properties, .. }) = (uri.rsplit('/').next()?, &*self.metadata);
        let mut notes = snapshots.iter().map(|it| &it.summary).chain([properties]);
        (!notes.any(|it| it.get(PROGRESS_KEY).is_some_and(|progress| progress.contains(name)))).then_some(uri)
    }
}

impl<'a> TableTurn<'a> {
    /// Returns the version on which the change is based.
    pub(crate) fn loaded(&self) -> Rc<TableVersion> {
        self.base.clone()
    }

    /// Loads the table, and fails if another writer has changed it since this turn's version.
    pub(crate) async fn confirm(&self) -> Result<(), TableError> {
        let same = self.table.load().await?.filter(|it| it.metadata_location == self.base.metadata_location);
        same.map(drop).ok_or(TableError::Conflict)
    }

    /// Adds a snapshot. After an error, the snapshot may exist nevertheless or appear later.
    pub(crate) fn commit(self, change: TableChange) -> BorrowingFuture<'a, Result<(), TableError>> {
        Box::pin(async move {
            let (table, metadata, config) = (self.table, &self.base.metadata, self.table.config());
            // The files of a dropped table do not belong into its successor.
            if !change.added.iter().all(|file| file.path.starts_with(metadata.location.trim_end_matches('/'))) {
                return Err(TableError::Conflict);
            }
            let since_ms = change.spared_since_ms.unwrap_or_else(|| oldest_ms(&change.added));
            // A manifest may be missing because another engine has expired the base.
            table.is_in_doubt.set(true);
            let change = change.after(&self.base.progress);
            let snapshot =
                write_snapshot(&table.store, &table.pool, metadata, change, config.iceberg_maintenance_enable).await?;
            if !table.is_recent(since_ms) {
                return Err(TableError::Unavailable("new files have waited too long for their commit".to_owned()));
            }
            let mut commit = TableCommit::based_on(metadata);
            commit.updates.push(TableUpdate::SetProperties(progress::copy_of(&snapshot)));
            commit.add_snapshot(metadata, snapshot);
            if config.iceberg_maintenance_enable {
                commit.expire(metadata, &snapshot_retention(&config), rt::unix_ms());
            }
            self.send(commit).await
        })
    }

    /// Adds the `wanted` columns, as far as the table lacks them.
    pub(crate) async fn evolve(self, wanted: WantedColumns) -> Result<(), TableError> {
        let metadata = self.base.metadata.clone();
        let evolve = move || {
            let reserved = Vec::from_iter(metadata.specs.iter().flat_map(|spec| &spec.fields).map(|it| &*it.name));
            wanted.evolve(metadata.schema(), metadata.last_column_id, &reserved)
        };
        // A column of another type may have been added since. The record is then rejected.
        let Ok(Some(schema)) = self.table.pool.run(evolve).await else { return Ok(()) };
        let mut commit = TableCommit::based_on(&self.base.metadata);
        commit.set_schema(&self.base.metadata, schema);
        self.send(commit).await
    }

    /// Applies `iceberg.partition.by` if it has changed. A partitioning that does not fit the
    /// columns is reported and stops nothing, because a later record may bring its column.
    pub(crate) async fn repartition(self) -> Result<(), TableError> {
        const WORK: &str = "iceberg.partition.by";
        let (table, metadata, text) =
            (self.table, &self.base.metadata, self.table.config().iceberg_partition_by.clone());
        if metadata.properties.get(PARTITIONING_PROPERTY).map_or("", String::as_str) == text {
            table.note(WORK, Ok(()));
            return Ok(());
        }
        let spec = match Partitioning::parse(&text).and_then(|it| it.bind(metadata.schema(), &metadata.specs)) {
            Ok(spec) => spec,
            Err(error) => {
                let has_rows = metadata.current_snapshot().is_some_and(|it| progress::live_rows(it) > 0);
                table.note(WORK, if has_rows { Err(TableError::Stopped(error.to_string())) } else { Ok(()) });
                return Ok(());
            }
        };
        table.note(WORK, Ok(()));
        let mut commit = TableCommit::based_on(metadata);
        commit.set_spec(metadata, spec);
        commit.updates.push(TableUpdate::SetProperties([(PARTITIONING_PROPERTY.to_owned(), text)].into()));
        self.send(commit).await
    }

    /// Sends a commit that is [based on](TableCommit::based_on) this turn's version.
    pub(crate) async fn send(self, commit: TableCommit) -> Result<(), TableError> {
        let (table, TableVersion { metadata, metadata_location, .. }) = (self.table, &*self.base);
        let base = LoadedTable { metadata: metadata.clone(), metadata_location: metadata_location.clone() };
        table.is_in_doubt.set(true);
        table.adopt(table.catalog.commit(&table.name, &base, commit).await?).map(drop)
    }
}

impl TableChange {
    /// Returns the change of a table with the `previous` progress.
    fn after(self, previous: &TableProgress) -> SnapshotChange {
        let TableChange { operation, added, removed, progress, marks, .. } = self;
        let mut progress = progress.unwrap_or_else(|| previous.clone());
        progress.marks.retain(|name, _| !marks.contains_key(name.as_str()));
        progress.marks.extend(marks.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value?))));
        let summary = [(PROGRESS_KEY.to_owned(), progress.to_text())].into();
        SnapshotChange { operation, added, removed, summary }
    }
}

/// Returns the creation time of the oldest of `files`, and at most the current time.
pub(crate) fn oldest_ms(files: &[DataFile]) -> i64 {
    files.iter().map(|file| store::created_ms(&file.path).unwrap_or(0)).fold(rt::unix_ms(), i64::min)
}

/// Returns the layout of the main table of a topic that has one.
pub(crate) fn layout_of(config: &TopicConfig) -> TableLayout {
    if config.iceberg_mode == IcebergMode::Schema { TableLayout::Schema } else { TableLayout::Raw }
}
