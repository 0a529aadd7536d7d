//! Keeps the broker's secrets out of core dumps, and away from other users of the machine.
//!
//! A broker without secrets keeps its core dumps, because they help to find bugs. The protection
//! begins when the settings contain a secret or the cluster stores a user, and lasts until the
//! process ends.

use std::io;
use std::path::Path;
use std::rc::Rc;

use ailurus_cluster::ClusterShard;
use ailurus_rt as rt;
use ailurus_settings::BrokerSettings;
use rustix::fs::Mode;
use rustix::process::{self, DumpableBehavior, Resource, Rlimit};

use ailurus_broker::StartError;

/// The folders of the data directory that contain the controller's log, and thus the credentials.
const FOLDERS_WITH_CREDENTIALS: [&str; 2] = ["journal", "topics"];

/// Prepares the process, before it starts threads or creates files.
///
/// # Errors
/// The settings contain secrets, and core dumps cannot be switched off.
pub(crate) fn protect_at_start(settings: &BrokerSettings) -> Result<(), StartError> {
    // Credentials may be added to any journal later, so no new file is open to other users.
    process::umask(process::umask(Mode::RWXO) | Mode::RWXO);
    if !settings.has_secrets() || settings.config().security_core_dumps_enable {
        return Ok(());
    }
    forbid_core_dumps().map_err(|error| {
        StartError::new(
            rt::Fatal::System,
            format!("cannot switch off core dumps, which would contain secrets: {error}"),
        )
        .hint("set security.core.dumps.enable=true to accept that")
    })
}

/// Waits until the broker has a secret, and then completes the protection.
pub(crate) async fn protect_when_needed(cluster: Rc<ClusterShard>) {
    let has_secrets = || cluster.state().security().users().count() > 0 || cluster.layers().has_secrets();
    cluster.changed().until(|| has_secrets().then_some(())).await;
    if !cluster.settings().security_core_dumps_enable
        && let Err(error) = forbid_core_dumps()
    {
        tracing::error!(%error, "cannot switch off core dumps, which would contain secrets");
    }
    // Earlier versions have created these folders with access for everyone.
    for folder in FOLDERS_WITH_CREDENTIALS.map(|name| cluster.data_dir().join(name)) {
        let shown = folder.display().to_string();
        if let Err(error) = rt::run_blocking(move || close_to_others(&folder)).await {
            tracing::error!(%error, folder = shown, "other users of this machine may be able to read credentials");
        }
    }
}

/// The limit alone would not stop a dump that the kernel passes to a program. The flag also keeps
/// other processes of the same user from reading the memory.
fn forbid_core_dumps() -> io::Result<()> {
    process::setrlimit(Resource::Core, Rlimit { current: Some(0), maximum: Some(0) })?;
    Ok(process::set_dumpable_behavior(DumpableBehavior::NotDumpable)?)
}

fn close_to_others(folder: &Path) -> io::Result<()> {
    let mode = match rustix::fs::stat(folder) {
        // A folder that is created later is closed by the umask.
        Err(rustix::io::Errno::NOENT) => return Ok(()),
        found => Mode::from_raw_mode(found?.st_mode),
    };
    if mode.intersects(Mode::RWXO) {
        rustix::fs::chmod(folder, mode - Mode::RWXO)?;
    }
    Ok(())
}
