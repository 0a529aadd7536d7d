//! Expires the snapshots of idle tables, and runs sweeps.

use std::rc::Rc;
use std::time::Duration;

use ailurus_iceberg::TableCommit;
use ailurus_rt as rt;

use super::policy::{idle_expiry, snapshot_retention};
use super::sweep::OrphanSweep;
use crate::error::TableError;
use crate::table::{Table, TableVersion};

/// The number of sweeps in the time for which an unused file stays.
const SWEEPS_PER_DELAY: u32 = 4;

const EXPIRY: &str = "expiring snapshots";
const SWEEP: &str = "deleting unused files";

/// Maintains `table` until the future is dropped. A table of rejected records needs the `main` one.
pub(crate) async fn run(table: Rc<Table>, main: Option<Rc<Table>>) {
    let (mut swept_at, mut has_swept) = (rt::now(), false);
    loop {
        rt::sleep(table.limits.idle_interval).await;
        let config = table.config();
        if !config.iceberg_maintenance_enable {
            table.note(EXPIRY, Ok(()));
            table.note(SWEEP, Ok(()));
            continue;
        }
        table.note(EXPIRY, expire_if_idle(&table).await);
        // The first sweep comes early, because the committer may move often. So does a retry.
        let delay = Duration::from_millis(if has_swept { config.iceberg_delete_delay_ms.unsigned_abs() } else { 0 });
        if swept_at.elapsed() >= delay.max(table.limits.file_age_max) / SWEEPS_PER_DELAY {
            let result = sweep(&table, main.as_deref()).await;
            (swept_at, has_swept) = (rt::now(), result.is_ok());
            table.note(SWEEP, result);
        }
    }
}

/// Commits an expiry without a snapshot. A repetition of such a commit changes nothing.
async fn expire_if_idle(table: &Table) -> Result<(), TableError> {
    let idle_since_ms = rt::unix_ms() - table.limits.idle_interval.as_millis() as i64;
    let Some(idle) = table.known().filter(|known| known.metadata.last_updated_ms <= idle_since_ms) else {
        return Ok(());
    };
    if plan_expiry(table, &idle).await.is_none() {
        return Ok(());
    }
    // No requirement of a commit notices a new tag, so the plan is made from the latest version.
    table.reload().await?;
    let turn = table.begin().await?;
    let Some(commit) = plan_expiry(table, &turn.loaded()).await else { return Ok(()) };
    turn.send(commit).await
}

async fn plan_expiry(table: &Table, version: &TableVersion) -> Option<TableCommit> {
    let (metadata, retention, now_ms) = (version.metadata.clone(), snapshot_retention(&table.config()), rt::unix_ms());
    table.pool.run(move || idle_expiry(&metadata, &retention, now_ms)).await
}

async fn sweep(table: &Table, main: Option<&Table>) -> Result<(), TableError> {
    let begun_ms = rt::unix_ms();
    let main = if let Some(main) = main { main.reload().await? } else { None };
    let Some(version) = table.reload().await? else { return Ok(()) };
    // The files of a due handover are in no snapshot yet, and are committed at any age.
    if main.is_some_and(|main| version.due_handover(&main).is_some()) {
        return Err(TableError::Conflict);
    }
    let sweep = OrphanSweep {
        store: &table.store,
        pool: &table.pool,
        metadata: &version.metadata,
        metadata_location: &version.metadata_location,
        begun_ms,
        file_age_max: table.limits.file_age_max,
        delay_ms: table.config().iceberg_delete_delay_ms,
    };
    sweep.run().await
}
