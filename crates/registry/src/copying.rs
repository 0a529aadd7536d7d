//! Keeps the whole state on the disks while `_schemas` is tiered, so that it loads without the
//! object store.
//!
//! Records leave the disks only after the leader has appended a copy of the state. It does so if
//! the disks lack records, as after a restore; if the store has compacted a removed record away;
//! and if the log has many control entries, of which each upload adds one.

use std::time::Duration;

use ailurus_cluster::ClusterShard;
use ailurus_model::Offset;
use ailurus_rt as rt;
use ailurus_stm::{StmError, until_space};

use crate::driver::{self, RegistryRuntime};
use crate::state::RegistryState;
use crate::stored::record::{CopyMark, RegistryRecord};

/// The time between two looks at the log.
const INTERVAL: Duration = Duration::from_secs(1);
/// The pause after a copy that has failed. Each attempt may have added records.
const RETRY_AFTER: Duration = Duration::from_secs(60);
/// Control entries in the log after which the older records are released.
const CONTROLS_MAX: usize = 1024;
/// A part of a copy is committed before the next one once its schemas have this many bytes.
const PART_BYTES: usize = 1 << 20;
/// The bytes that a record counts without its schema.
const RECORD_BYTES: usize = 512;

/// Copies the state whenever that is due, until the term ends. The disk has the whole state from
/// `whole_from` on, if it is known.
pub(crate) async fn keep_on_disk(cluster: &ClusterShard, runtime: &RegistryRuntime, mut whole_from: Option<Offset>) {
    let partition = runtime.log().partition();
    let (mut copied_removals, mut removed_below) = (0, None);
    while let Ok((removals, has_losses)) = runtime.look(|state| (state.history.removals, state.history.has_losses)) {
        removed_below = removed_below.or((removals > copied_removals).then(|| runtime.log().end()));
        let is_due = partition.remote().root().is_some_and(|root| {
            let crowded_below = partition.replica().log().offset_halving_controls(CONTROLS_MAX);
            whole_from.is_none_or(|from| partition.local_start() > from || crowded_below > Some(from))
                || removed_below.is_some_and(|end| root.compaction().clean_below >= end)
        });
        // A copy would make a loss final, although a damaged object can be put back.
        let is_barred = has_losses
            || partition.is_read_only()
            || cluster.state().is_restoring()
            || cluster.settings().remote_storage_read_only;
        if is_due && !is_barred {
            match copy(cluster, runtime).await {
                Ok(from) => {
                    partition.remote().release_registry_before(from);
                    (whole_from, copied_removals, removed_below) = (Some(from), removals, None);
                }
                Err(error) => {
                    tracing::warn!(%error, "the schemas could not be copied to the end of their topic");
                    rt::sleep(RETRY_AFTER).await;
                }
            }
        }
        rt::sleep_coarse(INTERVAL).await;
    }
}

/// Appends the whole state, and returns the offset of the copy once it is committed.
async fn copy(cluster: &ClusterShard, runtime: &RegistryRuntime) -> Result<Offset, StmError> {
    let _turn = runtime.sink.turn.acquire(1).await;
    let (from, state) = (runtime.log().end(), driver::look(runtime, RegistryState::copy)?);
    let [begin, end] = [CopyMark::Begin, CopyMark::End].map(|mark| [RegistryRecord::Copy(mark)]);
    let mut records = begin.into_iter().chain(state).chain(end).peekable();
    while records.peek().is_some() {
        until_space(cluster).await?;
        let mut outcome = driver::decide(runtime, |_, part| {
            let mut bytes = 0;
            while let Some(record) = records.next_if(|_| bytes < PART_BYTES) {
                bytes += RECORD_BYTES + schema_bytes(&record);
                part.push(record);
            }
            Ok::<(), StmError>(())
        });
        runtime.until_acked(&mut outcome).await;
        outcome?;
    }
    Ok(from)
}

fn schema_bytes(record: &RegistryRecord) -> usize {
    match record {
        RegistryRecord::Version(_, _, Some(version)) => version.schema.text.len(),
        _ => 0,
    }
}
