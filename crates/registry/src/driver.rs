//! The registry as a state machine on a log, with what its requests share beside the state.

use std::cell::{Cell, RefCell};
use std::rc::Rc;

use ailurus_base::HashMap;
use ailurus_base::sync::{Notify, Semaphore};
use ailurus_model::Offset;
use ailurus_partition::Partition;
use ailurus_replica::Receipt;
use ailurus_rt as rt;
use ailurus_stm::{Loaded, Now, Runtime, Stm, StmError, Tick};

use crate::state::RegistryState;
use crate::stored::record::RegistryRecord;
use crate::stored::schema::{SchemaGuid, SchemaSpelling};

/// The registry in one term of the leader of `_schemas`.
pub(crate) type RegistryRuntime = Runtime<RegistryState>;

/// The impure state of a [`RegistryRuntime`].
pub(crate) struct RegistryTerm {
    /// Held while a change is prepared and appended.
    pub(crate) turn: Rc<Semaphore>,
    /// The fingerprints that differ from the GUID of their schema, by that GUID, as far as they
    /// were computed. `None` for a schema that cannot be parsed.
    pub(crate) fingerprints: RefCell<HashMap<(SchemaGuid, SchemaSpelling), Option<SchemaGuid>>>,
    /// The end of the log that the state reflects.
    end: Cell<Offset>,
    /// Whether the log was a mirror when the load began.
    was_mirror: bool,
}

/// Creates the registry for a partition that this shard has begun to lead.
pub(crate) fn begin(partition: Rc<Partition>, attention: Rc<Notify>) -> Rc<RegistryRuntime> {
    let end = Cell::new(partition.replica().next_offset());
    let was_mirror = partition.is_read_only();
    let term = RegistryTerm { turn: Semaphore::new(1), fingerprints: RefCell::default(), end, was_mirror };
    Runtime::new(partition, term, attention)
}

/// Loads the state and begins to serve it. Returns the offset from which the disk has the whole
/// state, or `None` if the object store was needed or the term has ended.
pub(crate) async fn load(runtime: &Rc<RegistryRuntime>) -> Option<Offset> {
    let (began, partition) = (rt::now(), runtime.log().partition());
    let (from, is_whole_log) = (partition.local_start(), partition.local_start() <= partition.log_start());
    let mut state = runtime.read_log_from(from, RegistryState::default).await?;
    let is_on_disk = is_whole_log || state.history.has_whole_copy;
    if !is_on_disk {
        drop(state);
        state = runtime.read_log(RegistryState::default).await?;
    }
    state.end_load();
    tracing::info!(versions = state.counts().versions, took = ?began.elapsed(), "the schema registry is loaded");
    runtime.serve(state);
    if runtime.sink.was_mirror {
        return is_on_disk.then_some(from);
    }
    let kept = decide(runtime, |state, records| {
        state.keep_deleted_ids(records);
        Ok::<(), StmError>(())
    });
    if let Err(error) = kept {
        tracing::warn!(%error, "the highest ids of deleted schemas could not be stored");
    }
    is_on_disk.then_some(from)
}

/// Reads the state.
pub(crate) fn look<T>(runtime: &RegistryRuntime, read: impl FnOnce(&RegistryState) -> T) -> Result<T, StmError> {
    check_current(runtime)?;
    runtime.look(read)
}

/// Makes a decision, and appends and replays its records. Does not wait for their commit.
pub(crate) fn decide<T, E: From<StmError>>(
    runtime: &RegistryRuntime,
    rule: impl FnOnce(&RegistryState, &mut Vec<RegistryRecord>) -> Result<T, E>,
) -> Result<T, E> {
    check_current(runtime)?;
    let decided = runtime.carry_out(|state, _, records| {
        let reply = rule(state, records);
        state.spellings.copy_tombstones(records);
        reply
    });
    runtime.sink.end.set(runtime.log().end());
    decided?
}

/// Checks that the state reflects the whole log. A request of an outside registry may still arrive
/// just after its topic was taken over, and a mirror appends the changes of its source. The
/// state is then loaded again, and once more after the promotion.
fn check_current(runtime: &RegistryRuntime) -> Result<(), StmError> {
    runtime.check_serving()?;
    let is_promoted = runtime.sink.was_mirror && !runtime.log().partition().is_read_only();
    if runtime.log().end() != runtime.sink.end.get() || is_promoted {
        runtime.reload();
        return Err(StmError::Loading);
    }
    Ok(())
}

impl Stm for RegistryState {
    type Record = RegistryRecord;
    type Effects = Vec<RegistryRecord>;
    type EffectSink = RegistryTerm;
    type Error = StmError;

    fn load(&mut self, _: Now, loaded: Loaded<RegistryRecord>) {
        self.history.note_loaded(&loaded);
        self.load_entry(loaded);
    }

    fn take_records(effects: &mut Vec<RegistryRecord>) -> Vec<RegistryRecord> {
        std::mem::take(effects)
    }

    fn appended(&mut self, _: Now, records: &[RegistryRecord], _: &mut Vec<RegistryRecord>) {
        for record in records {
            self.history.note(record);
            self.replay(record.clone());
        }
    }

    /// A decision changes nothing by itself, so there is nothing to undo.
    fn append_failed(&mut self, _: Now, _: &[RegistryRecord], _: StmError, _: &mut Vec<RegistryRecord>) {}

    fn next_deadline(&self) -> Option<Tick> {
        None
    }

    fn on_time(&mut self, _: Now, _: &mut Vec<RegistryRecord>) {}

    fn close(self, _: StmError) -> Vec<RegistryRecord> {
        Vec::new()
    }

    fn deliver(_: &RegistryTerm, _: Vec<RegistryRecord>, _: Option<Receipt>) {}
}
