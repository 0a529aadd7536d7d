//! Reads the logs for a bundle, and writes its archive: tar with gzip, for its owner alone.
#![allow(clippy::disallowed_methods, reason = "files of the user's, which may be pipes, and a mode")]

use std::fs::{self, File, OpenOptions};
use std::io::{self, Read, Seek, SeekFrom};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

use ailurus_client::error::plain;
use ailurus_settings::files::text;
use flate2::Compression;
use flate2::write::GzEncoder;

use crate::args::units::show_bytes;
use crate::output::error::CommandError;

/// The bytes of one log that a bundle takes: the last ones of a file, or the first ones of a pipe.
const LOG_BYTES_MAX: u64 = 16 << 20;

/// Fails if the archive cannot be created, before any time is spent on its parts.
pub(super) fn check_new(path: &Path) -> Result<(), CommandError> {
    create(path).and_then(|_| fs::remove_file(path)).map_err(|error| cannot_write(path, &error))
}

/// Writes `parts` into `folder` of a new archive, and returns its size in bytes.
pub(super) fn write_archive(
    path: &Path,
    folder: &str,
    now_ms: i64,
    parts: &[(String, String)],
) -> Result<u64, CommandError> {
    let write = |file: File| {
        let mut archive = tar::Builder::new(GzEncoder::new(file, Compression::default()));
        for (name, text) in parts {
            let mut header = tar::Header::new_gnu();
            header.set_size(text.len() as u64);
            header.set_mode(0o600);
            header.set_uid(0);
            header.set_gid(0);
            header.set_mtime(now_ms.max(0) as u64 / 1000);
            archive.append_data(&mut header, format!("{folder}/{name}"), text.as_bytes())?;
        }
        let file = archive.into_inner()?.finish()?;
        file.sync_all()?;
        Ok(file.metadata()?.len())
    };
    let written = create(path).and_then(|file| write(file).inspect_err(|_: &io::Error| _ = fs::remove_file(path)));
    written.map_err(|error| cannot_write(path, &error))
}

fn create(path: &Path) -> io::Result<File> {
    OpenOptions::new().write(true).create_new(true).mode(0o600).open(path)
}

fn cannot_write(path: &Path, error: &io::Error) -> CommandError {
    CommandError::local(format!("cannot write {}: {}", path.display(), plain(error)))
        .hint("--output names another file")
}

/// Returns the text of a log, with a remark if it is incomplete.
pub(super) fn read_log(path: &Path) -> Result<(String, Option<String>), CommandError> {
    let cannot_read = |why: String| CommandError::local(format!("cannot read {}: {why}", path.display()));
    let (bytes, kept) = read_limited(path).map_err(|error| cannot_read(plain(&error).to_string()))?;
    let text = decode(&bytes).ok_or_else(|| cannot_read("it is compressed or otherwise not text".to_owned()))?;
    // A line that is cut may have a secret without the word that reveals it.
    let whole_lines = match kept {
        Some("last") => text.split_once('\n').map_or("", |(_, rest)| rest),
        Some(_) => text.rsplit_once('\n').map_or("", |(rest, _)| rest),
        None => &text,
    };
    let remark = kept.map(|end| format!("only the {end} {} are included", show_bytes(LOG_BYTES_MAX)));
    Ok((whole_lines.to_owned(), remark))
}

/// Returns the bytes of a log, with `first` or `last` if these are not all.
fn read_limited(path: &Path) -> io::Result<(Vec<u8>, Option<&'static str>)> {
    let (mut file, mut bytes) = (File::open(path)?, Vec::new());
    let skipped = file.metadata()?.len().saturating_sub(LOG_BYTES_MAX);
    if skipped > 0 {
        file.seek(SeekFrom::Start(skipped))?;
    }
    file.take(LOG_BYTES_MAX).read_to_end(&mut bytes)?;
    let is_full = bytes.len() as u64 == LOG_BYTES_MAX;
    Ok((bytes, if skipped > 0 { Some("last") } else { is_full.then_some("first") }))
}

/// Returns the text in `bytes`. Secrets cannot be found in anything else, and it may be records.
fn decode(bytes: &[u8]) -> Option<String> {
    // A log may have a few damaged bytes, and NUL where it was truncated or a crash left a hole.
    let text = text::decode(bytes).unwrap_or_else(|_| String::from_utf8_lossy(bytes).replace("\r\n", "\n"));
    let has_binary_codes = text.chars().any(|c| ('\u{1}'..='\u{6}').contains(&c));
    let text = text.replace('\0', "");
    let damaged = text.matches(char::REPLACEMENT_CHARACTER).count();
    (damaged * 10 <= text.len() && !(has_binary_codes && bytes.contains(&0))).then_some(text)
}
