//! The file with a user's profiles. Only its owner can read it, and it is replaced atomically.
#![allow(clippy::disallowed_methods, reason = "a file of the user's, with a mode and a lock")]

use std::fs::{self, DirBuilder, File, OpenOptions};
use std::io::{self, Read, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};

use ailurus_client::error::plain;
use ailurus_settings::files::text;

use crate::args::profiles::{ProfileSet, SECRETS};
use crate::output::error::CommandError;
use crate::output::report::tell;

/// Maximum size of the file in bytes. A profile with a token takes a few kilobytes.
const FILE_BYTES_MAX: usize = 1 << 20;

/// Returns the path of the file. As the XDG specification says, a relative directory is ignored.
pub(crate) fn path() -> Option<PathBuf> {
    let directory = |name| std::env::var_os(name).map(PathBuf::from).filter(|path| path.is_absolute());
    let base = directory("XDG_CONFIG_HOME").or_else(|| Some(directory("HOME")?.join(".config")))?;
    Some(base.join("ailurus/profiles.json"))
}

/// Returns the user's profiles. A process whose home it may not enter, as after `sudo -u`, has
/// none.
pub(crate) fn load() -> Result<ProfileSet, CommandError> {
    let Some(path) = path().filter(|path| path.symlink_metadata().is_ok()) else { return Ok(ProfileSet::default()) };
    let (mut bytes, shown) = (Vec::new(), path.display());
    let read = File::open(&path).and_then(|file| {
        (&file).take(FILE_BYTES_MAX as u64 + 1).read_to_end(&mut bytes)?;
        Ok(file.metadata()?.permissions().mode())
    });
    let hint = "repair or remove the file; `--profile none` runs a command without it";
    let mode = read.map_err(|why| CommandError::local(format!("cannot read {shown}: {}", plain(&why))).hint(hint))?;
    let parsed = match bytes.len() > FILE_BYTES_MAX {
        true => Err(format!("it has more than {FILE_BYTES_MAX} bytes")),
        false => text::decode(&bytes).map_err(|error| error.to_string()).and_then(|text| ProfileSet::parse(&text)),
    };
    let set = parsed.map_err(|why| CommandError::usage(format!("{shown}: {why}")).hint(hint))?;
    if mode & 0o077 != 0 && set.profiles.values().any(|it| SECRETS.iter().any(|name| it.contains_key(*name))) {
        tell(&format!("warning: other users have access to the secrets in {shown}; `chmod 600` ends that"));
    }
    Ok(set)
}

/// Changes the profiles, unless `change` fails. Commands that run at the same time take turns.
pub(crate) fn update<T>(change: impl FnOnce(&mut ProfileSet) -> Result<T, CommandError>) -> Result<T, CommandError> {
    let path = path().ok_or_else(|| {
        CommandError::local("there is no directory for profiles")
            .hint("set HOME or XDG_CONFIG_HOME to an absolute path")
    })?;
    let cannot_write = |error| CommandError::local(format!("cannot write {}: {}", path.display(), plain(&error)));
    let _lock = lock(&path).map_err(cannot_write)?;
    let mut set = load()?;
    let outcome = change(&mut set)?;
    let text = set.text();
    if text.len() > FILE_BYTES_MAX {
        return Err(CommandError::usage(format!("all profiles together may have at most {FILE_BYTES_MAX} bytes")));
    }
    replace(&path, &text).map(|()| outcome).map_err(cannot_write)
}

/// Returns the absolute path of a file that a profile names, so that it works in every directory.
pub(crate) fn lasting_path(file: &str) -> Result<String, CommandError> {
    let cannot_read = |error| CommandError::local(format!("cannot read {file}: {}", plain(&error)));
    let path = std::path::absolute(file).map_err(cannot_read)?;
    let is_of_process = ["/dev/fd", "/dev/stdin", "/proc"].iter().any(|start| path.starts_with(start));
    if is_of_process || !path.metadata().map_err(cannot_read)?.is_file() {
        return Err(CommandError::usage(format!("{file} is not a regular file, and a profile keeps only its path"))
            .hint("--password-stdin and --token-stdin store a secret in the profile"));
    }
    path.into_os_string().into_string().map_err(|_| CommandError::usage(format!("the path of {file} is not UTF-8")))
}

/// Creates the directory of the file, and locks it until the result is dropped.
fn lock(path: &Path) -> io::Result<File> {
    DirBuilder::new().recursive(true).mode(0o700).create(path.parent().expect("the file is in a directory"))?;
    let file = OpenOptions::new().append(true).create(true).mode(0o600).open(path.with_extension("lock"))?;
    file.lock()?;
    Ok(file)
}

fn replace(path: &Path, text: &str) -> io::Result<()> {
    // A link, as managers of configuration files make them, stays a link.
    let path = path.canonicalize().unwrap_or_else(|_| path.to_owned());
    let new = path.with_extension("new");
    // A command that was killed may have left it behind.
    _ = fs::remove_file(&new);
    let mut file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(&new)?;
    let written = file.write_all(text.as_bytes()).and_then(|()| file.sync_all()).and_then(|()| fs::rename(&new, &path));
    written.inspect_err(|_| _ = fs::remove_file(&new))?;
    File::open(path.parent().expect("the file is in a directory"))?.sync_all()
}
