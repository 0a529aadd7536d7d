//! The audit files of a broker, with one record in each line.
//!
//! Events that need no right go to their own file, so that strangers cannot rotate other records
//! away. `NAME.1` is the newest rotated file.

use std::io;
use std::path::{Path, PathBuf};
use std::rc::Rc;

use ailurus_base::sync::Semaphore;
use ailurus_rt::{self as rt, DmaBuf, File, IoClass, OpenOptions};
use ailurus_security::audit::AuditRecord;
use ailurus_settings::BrokerConfig;

const MAIN: &str = "audit.jsonl";
const REFUSED: &str = "refused.jsonl";

/// Checks that the audit files can be written, if the settings ask for them.
///
/// # Errors
/// The error of the operating system.
pub async fn check(settings: &BrokerConfig) -> io::Result<()> {
    let Some(files) = AuditFiles::new(settings) else { return Ok(()) };
    for name in [MAIN, REFUSED] {
        files.open(name).await?.close().await?;
    }
    Ok(())
}

/// The files in `audit.file.dir`. They are opened for each write, so others may move them away.
pub(super) struct AuditFiles {
    dir: PathBuf,
    bytes_max: u64,
    rotated_max: i32,
    /// Held during a write, because all shards use the same files.
    turn: Rc<Semaphore>,
}

impl AuditFiles {
    pub(super) fn new(settings: &BrokerConfig) -> Option<AuditFiles> {
        Some(AuditFiles {
            dir: settings.audit_file_dir.as_ref().filter(|_| settings.audit_enable)?.into(),
            bytes_max: settings.audit_file_bytes as u64,
            rotated_max: settings.audit_file_count,
            turn: Semaphore::new(1),
        })
    }

    /// Appends the records, and flushes them. After an error, some of them may be in the files.
    pub(super) async fn append(&self, records: &[AuditRecord]) -> io::Result<()> {
        let _turn = self.turn.acquire(1).await;
        for (name, needs_no_right) in [(MAIN, false), (REFUSED, true)] {
            let mut lines = Vec::new();
            for record in records.iter().filter(|record| record.category.needs_no_right() == needs_no_right) {
                lines.extend_from_slice(&record.json);
                lines.push(b'\n');
            }
            if !lines.is_empty() {
                self.append_to(name, lines).await?;
            }
        }
        Ok(())
    }

    async fn append_to(&self, name: &str, mut lines: Vec<u8>) -> io::Result<()> {
        let mut file = self.open(name).await?;
        let mut end = file.len().await?;
        if end > 0 && end + lines.len() as u64 > self.bytes_max {
            self.rotate(name).await?;
            (file, end) = (self.open(name).await?, 0);
        }
        // A crash or a full disk may have left half a line.
        if end > 0 && !ends_line(&file, end).await? {
            lines.insert(0, b'\n');
        }
        file.write_at(IoClass::Raft, end, DmaBuf::from_slice(&lines)).await.0?;
        file.sync_data(IoClass::Raft).await?;
        if end == 0 {
            rt::fs::sync_dir(&self.dir).await?;
        }
        file.close().await
    }

    async fn open(&self, name: &str) -> io::Result<File> {
        rt::fs::create_dir_all(&self.dir).await?;
        File::open(&self.dir.join(name), OpenOptions { create: true, write: true, ..OpenOptions::default() }).await
    }

    /// Gives each file the next number. The oldest one is replaced.
    async fn rotate(&self, name: &str) -> io::Result<()> {
        let numbered = |number: i32| self.dir.join(format!("{name}.{number}"));
        for number in (1..self.rotated_max).rev() {
            rename_if_present(&numbered(number), &numbered(number + 1)).await?;
        }
        rename_if_present(&self.dir.join(name), &numbered(1)).await
    }
}

async fn ends_line(file: &File, end: u64) -> io::Result<bool> {
    let (read, last) = file.read_at(IoClass::Raft, end - 1, DmaBuf::new(1)).await;
    read.map(|_| last.first() == Some(&b'\n'))
}

async fn rename_if_present(from: &Path, to: &Path) -> io::Result<()> {
    match rt::fs::rename(from, to).await {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        renamed => renamed,
    }
}
