//! Creates and checks the data directory, and explains why it cannot be used.

use std::io;
use std::path::{Path, PathBuf};

use ailurus_client::error::plain;
use ailurus_rt as rt;
use ailurus_settings::BrokerConfig;

use crate::error::StartError;

/// How segment files are read and written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SegmentFileAccess {
    /// With direct I/O, without the page cache.
    Direct,
    /// Through the page cache, because `io.direct` is off.
    BufferedByChoice,
    /// Through the page cache, because the file system does not support direct I/O.
    BufferedByNeed,
    /// Unknown, because the file system could not be checked.
    Unknown,
}

/// Creates the data directory if it is missing, and returns its absolute path.
pub(crate) async fn create(config: &BrokerConfig) -> Result<PathBuf, StartError> {
    let dir = only_dir(config)?;
    let unusable = |error: io::Error| cannot_use(dir, &error);
    rt::fs::create_dir_all(dir).await.map_err(unusable)?;
    rt::fs::check_writable(dir).await.map_err(unusable)?;
    check(config).await?;
    std::path::absolute(dir).map_err(unusable)
}

/// Checks that the settings name one data directory, which Kafka has not used. Changes nothing.
pub(crate) async fn check(config: &BrokerConfig) -> Result<(), StartError> {
    let dir = only_dir(config)?;
    if rt::fs::exists(&dir.join("meta.properties")).await.map_err(|error| cannot_use(dir, &error))? {
        let sentence = format!("{} holds data of Apache Kafka, which Ailurus cannot read", dir.display());
        return Err(StartError::settings(sentence).hint(
            "choose another directory with --data-dir; clients can copy topics from the old broker to the new one",
        ));
    }
    Ok(())
}

/// Returns whether a broker has run in the data directory.
pub(crate) async fn is_used(config: &BrokerConfig) -> Result<bool, StartError> {
    let dir = only_dir(config)?;
    rt::fs::exists(&dir.join("node.properties")).await.map_err(|error| cannot_use(dir, &error))
}

fn only_dir(config: &BrokerConfig) -> Result<&Path, StartError> {
    match &config.log_dirs[..] {
        [dir] => Ok(Path::new(dir)),
        [] => Err(StartError::settings("log.dirs: the data directory is missing")),
        _ => Err(StartError::settings(
            "log.dirs: only one directory is supported; join several disks in one file system",
        )),
    }
}

fn cannot_use(dir: &Path, error: &io::Error) -> StartError {
    match error.kind() {
        io::ErrorKind::PermissionDenied => StartError::new(rt::Fatal::System, no_write_access(dir))
            .hint("change its owner, or choose another directory with --data-dir"),
        _ => {
            let sentence = format!("cannot use the data directory {}: {}", dir.display(), plain(error));
            StartError::new(rt::Fatal::System, sentence).hint("choose another directory with --data-dir")
        }
    }
}

/// Checks whether the file system of the data directory supports direct I/O, with a file that
/// always exists.
pub(crate) async fn files(config: &BrokerConfig, dir: &Path) -> SegmentFileAccess {
    if !config.io_direct {
        return SegmentFileAccess::BufferedByChoice;
    }
    let options = rt::OpenOptions { direct: true, ..rt::OpenOptions::default() };
    let probed = async {
        let file = rt::File::open(&dir.join("ailurus.version"), options).await?;
        let direct = file.is_direct();
        file.close().await.map(|()| direct)
    };
    match probed.await {
        Ok(true) => SegmentFileAccess::Direct,
        Ok(false) => {
            tracing::warn!(dir = %dir.display(), "the file system does not support O_DIRECT: files are written \
            through the page cache and flushed");
            SegmentFileAccess::BufferedByNeed
        }
        Err(error) => {
            tracing::warn!(%error, "cannot test whether the file system supports O_DIRECT");
            SegmentFileAccess::Unknown
        }
    }
}

/// Returns the free disk space in bytes below which a broker refuses records, given
/// `storage.min.free.bytes` and `storage.max.bytes`. If the size of the directory is limited, the
/// reserve is at most a quarter of that limit, so that most of it can be used.
pub fn disk_reserve(min_free: i64, max: Option<i64>) -> i64 {
    max.map_or(min_free, |max| min_free.min(max / 4))
}

/// Returns an error message with the owner of `dir`. If `dir` does not exist, the message names the
/// nearest existing parent directory, because `dir` would be created there.
pub fn no_write_access(dir: &Path) -> String {
    let dir = std::path::absolute(dir).unwrap_or_else(|_| dir.to_owned());
    let owned = |dir: &Path| Some((dir.to_owned(), rustix::fs::stat(dir).ok()?.st_uid));
    let (found, owner) = dir.ancestors().find_map(owned).unwrap_or((PathBuf::from("/"), 0));
    #[allow(clippy::disallowed_methods, reason = "a look at the users of this machine, once, after a failed start")]
    let users = std::fs::read("/etc/passwd").unwrap_or_default();
    sentence(&found, owner, rustix::process::geteuid().as_raw(), &String::from_utf8_lossy(&users))
}

fn sentence(dir: &Path, owner: u32, runner: u32, users: &str) -> String {
    let (owner, runner) = (user(users, owner), user(users, runner));
    format!("no write access to {} (owner {owner}, running as {runner})", dir.display())
}

/// Returns the name of a user according to the text of `/etc/passwd`, or the number if it has no
/// name.
fn user(users: &str, id: u32) -> String {
    let fields = users.lines().map(|line| line.split(':').collect::<Vec<_>>());
    let name =
        fields.filter(|fields| fields.get(2) == Some(&&id.to_string()[..])).find_map(|fields| fields.first().copied());
    name.map_or_else(|| format!("user {id}"), str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn users_have_names() {
        let users = "root:x:0:0:root:/root:/bin/bash\nnobody:x:65534:65534::/:/bin/false\n";
        let said = sentence("/data".as_ref(), 0, 65534, users);
        assert_eq!(said, "no write access to /data (owner root, running as nobody)");
        assert_eq!(user(users, 1000), "user 1000");
    }
}
