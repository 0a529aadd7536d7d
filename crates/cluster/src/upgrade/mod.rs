//! Upgrades of a running cluster: its format level, and the steps that raise it.
//!
//! Finalizing has two steps. The controller first asks every running broker to give its data
//! directory the version of the new level, which older releases refuse. It then appends the level
//! to its log, and that record is the decision. A broker that was stopped changes its directory
//! during its next start, before it opens a partition.
//!
//! Invariants:
//!
//! - A broker applies a level only after its data directory has the version of this level.
//! - Only an applied level allows its formats, so a directory that was prepared in vain can get its
//!   previous version again.
//!
//! The decisions are in [`crate::controller::features`]. `directory` keeps the version of the data
//! directory, and [`status`] describes an upgrade for operators.

pub(crate) mod directory;
pub mod status;

use std::rc::Rc;
use std::time::Duration;

use ailurus_model::FormatLevel;
use ailurus_rt as rt;

use crate::controller::features::check_broker;
use crate::shard::ClusterShard;

/// Time after which a level that was prepared and not decided is given up. It exceeds the time
/// limit of a command.
const PREPARED_TIME_MAX: Duration = Duration::from_secs(20);
/// The interval at which a broker asks for the controller's decision after that time, and the time
/// that a stop spends on undoing a preparation.
const UNDO_TIME: Duration = Duration::from_secs(1);

/// Prepares the data directory for a `level` that the controller is about to decide.
///
/// # Errors
/// The reason why this broker is not prepared.
pub(crate) async fn prepare(cluster: &ClusterShard, level: FormatLevel) -> Result<(), String> {
    check_broker(level, &cluster.release().levels)?;
    cluster.directory_level().prepare(level).await
}

/// Makes this broker ready to apply the committed `level`, or exits if it does not support it.
pub(crate) async fn adopt(cluster: &ClusterShard, level: FormatLevel) {
    if let Err(reason) = check_broker(level, &cluster.release().levels) {
        tracing::error!("{reason}");
        rt::fatal(rt::Fatal::DataDirVersion);
    }
    cluster.gateway().expect("this is shard 0").addresses.set_level(level);
    cluster.directory_level().adopt(level).await;
}

/// Writes the version of the data directory. Runs on shard 0 until the future is dropped.
pub(crate) async fn write_versions(cluster: Rc<ClusterShard>) {
    cluster.directory_level().run().await;
}

/// Gives the data directory its previous version if no level follows a preparation, so that the
/// previous release can be started again. Runs on shard 0 until the future is dropped.
pub(crate) async fn undo_preparations(cluster: Rc<ClusterShard>) {
    loop {
        if cluster.directory_level().until_prepared().await.elapsed() >= PREPARED_TIME_MAX {
            undo_preparation(&cluster).await;
        }
        rt::sleep(UNDO_TIME).await;
    }
}

/// Undoes a preparation at once, because the broker may stop in order to go back.
pub(crate) async fn before_stop(cluster: &ClusterShard) {
    let _the_next_start_undoes_it = rt::timeout(UNDO_TIME, undo_preparation(cluster)).await;
}

async fn undo_preparation(cluster: &ClusterShard) {
    // Without a controller, the level may still be in the uncommitted end of its log.
    if let Some(prepared_at) = cluster.directory_level().prepared_at()
        && cluster.catch_up().await
    {
        cluster.directory_level().undo_preparation(prepared_at).await;
    }
}
