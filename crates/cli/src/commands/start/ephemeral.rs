//! `--ephemeral` and `--stop-with-stdin`: a broker for a test, which leaves nothing behind.

use std::io;

use ailurus_broker::{StartError, TemporaryDirectory};
use ailurus_rt as rt;
use ailurus_settings::{BrokerSettings, Layer};
use rustix::process::{Signal, getpid, kill_process};

/// Returns the defaults of an ephemeral broker.
pub(super) fn defaults() -> Vec<(&'static str, &'static str)> {
    ailurus_broker::ephemeral::DEFAULTS.into_iter().chain([("admin.listener", "127.0.0.1:0")]).collect()
}

/// Creates the temporary directory, and makes it the data directory.
pub(super) fn create_data_dir(settings: &mut BrokerSettings) -> Result<TemporaryDirectory, StartError> {
    if settings.in_layer(Layer::Flags, "log.dirs").is_some() {
        return Err(StartError::settings("--ephemeral removes its data directory, so none can be named")
            .hint("set TMPDIR to choose where it is created"));
    }
    let dir = TemporaryDirectory::create().map_err(|error| StartError::new(rt::Fatal::System, error))?;
    let path = dir.path().to_str().filter(|path| !path.contains(','));
    let path = path.ok_or_else(|| StartError::settings("TMPDIR must be UTF-8 without a comma"))?;
    settings.set_from(Layer::Flags, "log.dirs", path, "--ephemeral").map_err(StartError::settings)?;
    Ok(dir)
}

/// Makes the end of standard input act as SIGTERM. The kernel closes a pipe when its last writer
/// ends, however it ends.
pub(super) fn stop_with_stdin() -> Result<(), StartError> {
    let watch = || {
        if let Err(error) = io::copy(&mut io::stdin(), &mut io::sink()) {
            tracing::warn!(%error, "standard input cannot be read, which counts as its end");
        }
        kill_process(getpid(), Signal::TERM).expect("a process may signal itself");
    };
    let started = rt::start_thread("stdin", watch);
    started.map(drop).map_err(|error| StartError::new(rt::Fatal::System, format!("cannot start a thread: {error}")))
}
