//! The files of a journal: live files, which hold its commits, retired files, which will soon be
//! free, and spare files. A file with batches that stay in it is *kept*: once it is free, it leaves
//! the journal instead of being reused.

use std::collections::VecDeque;
use std::io;
use std::path::{Path, PathBuf};
use std::rc::{Rc, Weak};

use ailurus_rt::{self as rt, DmaBuf, File, IoClass, OpenOptions};

use super::format::{BLOCK, FileHead};
use super::remnants::Remnants;

/// Bytes of zeros written at a time while a file is prepared.
pub(super) const PREPARE_BYTES: usize = 128 << 10;
const _: () = assert!(PREPARE_BYTES.is_multiple_of(BLOCK), "direct I/O writes whole blocks");

/// A file is this many times as large as the full one before it, up to the configured size. It
/// is filled with zeros in advance, so a larger factor would make a new broker write much more.
pub(super) const GROWTH: u64 = 2;

/// The filling of the next file ends when only the head's size divided by this number is free.
const FILL_END_SHARE: u64 = 8;

/// A journal file.
pub(crate) struct JournalFile {
    /// The number in the name of the file.
    pub(crate) number: u64,
    pub(crate) path: PathBuf,
    pub(crate) file: File,
    /// Size of the file in bytes. All of it is allocated.
    pub(crate) bytes: u64,
    pub(crate) remnants: Rc<Remnants>,
}

/// A file that holds a part of the journal.
pub(crate) struct LiveFile {
    pub(crate) inner: JournalFile,
    /// The version of the file's format.
    pub(crate) version: u32,
    pub(crate) file_seq: u64,
    /// Number of the first commit in the file.
    pub(crate) first_commit: u64,
    /// End of the last commit in the file. In the journal's head, the next commit is written here.
    pub(crate) end: u64,
    /// Whether spill files refer to batches in the file.
    pub(crate) is_kept: bool,
}

/// A kept file that recovery no longer reads.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ReleasedFile {
    pub(crate) number: u64,
    /// No commit ends after this position.
    pub(crate) end: u64,
}

/// All files of a journal.
///
/// Invariants: the sequence numbers (`file_seq`) of the live files increase. A retired file
/// becomes free only after a flushed commit has recorded that no file before the next sequence
/// number is needed, because until then recovery would still read it.
pub(crate) struct JournalFiles {
    live: VecDeque<LiveFile>,
    spares: Vec<JournalFile>,
    /// Files that are no longer needed, each with the number of the commit that records this.
    retired: Vec<(LiveFile, u64)>,
    released: Vec<ReleasedFile>,
    /// The number for the name of the next file.
    next_file: u64,
    /// The sequence number of the next head.
    next_file_seq: u64,
    /// The size that the next file should have in bytes, unless there is no head yet.
    next_bytes: Option<u64>,
    /// Whether the head accepts no more commits although it is not full.
    ended_early: bool,
    /// The remnants of all files, including a file that is about to become a spare or the head.
    remnants: Vec<Weak<Remnants>>,
}

impl JournalFiles {
    /// Creates the set of files. `live` is ordered by sequence number.
    pub(crate) fn new(live: VecDeque<LiveFile>, spares: Vec<JournalFile>, next_file: u64) -> Self {
        assert!(
            live.iter().zip(live.iter().skip(1)).all(|(a, b)| a.file_seq < b.file_seq),
            "file sequence numbers rise"
        );
        let next_file_seq = live.back().map_or(1, |file| file.file_seq + 1);
        let next_bytes = live.back().map(|head| GROWTH * head.inner.bytes);
        let all = live.iter().map(|file| &file.inner).chain(&spares);
        let remnants = all.map(|file| Rc::downgrade(&file.remnants)).collect();
        JournalFiles {
            live,
            spares,
            retired: Vec::new(),
            released: Vec::new(),
            next_file,
            next_file_seq,
            next_bytes,
            ended_early: false,
            remnants,
        }
    }

    /// Returns the journal's head: the file to which commits are written.
    pub(crate) fn head(&self) -> Option<&LiveFile> {
        self.live.back()
    }

    /// Returns the number of files that hold a part of the journal.
    pub(crate) fn live_count(&self) -> usize {
        self.live.len()
    }

    /// Returns the sequence number that the next head gets.
    pub(crate) fn next_file_seq(&self) -> u64 {
        self.next_file_seq
    }

    /// Returns a new number for the name of a file.
    pub(crate) fn take_number(&mut self) -> u64 {
        self.next_file += 1;
        self.next_file - 1
    }

    /// Returns whether there is a spare file.
    pub(crate) fn has_spare(&self) -> bool {
        !self.spares.is_empty()
    }

    /// Adds a spare file.
    pub(crate) fn add_spare(&mut self, file: JournalFile) {
        self.spares.push(file);
    }

    /// Removes and returns all spare files.
    pub(crate) fn take_spares(&mut self) -> Vec<JournalFile> {
        std::mem::take(&mut self.spares)
    }

    /// Returns the size that the next file should have in bytes; `None` if there is no head yet.
    pub(crate) fn next_bytes(&self) -> Option<u64> {
        self.next_bytes
    }

    /// Returns the sequence number of the last live file that has commits before `commit`.
    pub(crate) fn last_before(&self, commit: u64) -> Option<u64> {
        self.live.iter().rev().find(|file| file.first_commit < commit).map(|file| file.file_seq)
    }

    /// Returns the remnants of all files.
    pub(crate) fn remnants(&self) -> Vec<Rc<Remnants>> {
        self.remnants.iter().filter_map(Weak::upgrade).collect()
    }

    /// Makes the next commit begin a new file, which is not larger for that.
    pub(crate) fn end_head(&mut self) {
        if let Some(head) = self.live.back_mut() {
            (head.end, self.ended_early) = (head.inner.bytes, true);
        }
    }

    /// Returns whether a commit of `size` bytes fits into the head after the last commit.
    pub(crate) fn has_space(&self, size: u64) -> bool {
        self.head().is_some_and(|head| head.end + size <= head.inner.remnants.writable())
    }

    /// Reserves the next `size` bytes of the head for a commit. Returns the file and the position
    /// of the commit.
    pub(crate) fn allocate(&mut self, size: u64) -> (File, u64) {
        let head = self.live.back_mut().expect("there is space, so there is a head");
        let at = head.end;
        head.end += size;
        assert!(head.end <= head.inner.bytes, "a commit of {size} bytes at {at} leaves the journal file");
        head.inner.remnants.on_allocated(head.end);
        (head.inner.file.clone(), at)
    }

    /// Returns the sequence number of the oldest file that is needed.
    pub(crate) fn oldest(&self) -> u64 {
        self.live.front().map_or(self.next_file_seq, |file| file.file_seq)
    }

    /// Removes and returns the smallest spare file with at least `bytes` bytes, which are reserved.
    pub(crate) fn take_spare(&mut self, bytes: u64) -> Option<JournalFile> {
        let fits = self.spares.iter().enumerate().filter(|(_, spare)| spare.remnants.writable() >= bytes);
        let place = fits.min_by_key(|(_, spare)| spare.bytes)?.0;
        self.spares[place].remnants.on_allocated(bytes);
        Some(self.spares.swap_remove(place))
    }

    /// Makes `inner` the journal's head. Its first commit is written at `end`.
    pub(crate) fn push_head(&mut self, inner: JournalFile, head: FileHead, end: u64) {
        let FileHead { version, file_seq, first_commit, .. } = head;
        assert_eq!(file_seq, self.next_file_seq, "file sequence numbers rise one by one");
        assert!(end <= inner.bytes, "the first commit begins at {end}, after the end of the file");
        self.next_file_seq += 1;
        self.next_bytes = Some(if std::mem::take(&mut self.ended_early) { inner.bytes } else { GROWTH * inner.bytes });
        let remnants = Rc::downgrade(&inner.remnants);
        self.remnants.retain(|known| known.strong_count() > 0 && !known.ptr_eq(&remnants));
        self.remnants.push(remnants);
        self.live.push_back(LiveFile { inner, version, file_seq, first_commit, end, is_kept: false });
    }

    /// Retires the files before the sequence number `file_seq`, which are no longer needed. They
    /// are free once commit `number` or a later one is flushed; commit `number` must not be sealed
    /// yet. The head is never retired.
    pub(crate) fn retire_before(&mut self, file_seq: u64, number: u64) {
        let needed = self.live.iter().position(|file| file.file_seq >= file_seq).unwrap_or(self.live.len());
        let count = needed.min(self.live.len().saturating_sub(1));
        self.retired.extend(self.live.drain(..count).map(|file| (file, number)));
    }

    /// Removes the retired files that are free once commit `flushed` is flushed. Returns those that
    /// may be reused, and releases the kept ones.
    pub(crate) fn take_free(&mut self, flushed: u64) -> Vec<JournalFile> {
        let mut free = Vec::new();
        for (file, _) in self.retired.extract_if(.., |(_, number)| *number <= flushed) {
            if file.is_kept && !rt::planted!("reuse a journal file with kept batches") {
                file.inner.remnants.forget();
                self.released.push(ReleasedFile { number: file.inner.number, end: file.inner.remnants.allocated() });
            } else {
                file.inner.remnants.on_freed(file.first_commit);
                free.push(file.inner);
            }
        }
        free
    }

    /// Keeps the live file with the sequence number `file_seq`, and returns it.
    pub(crate) fn keep(&mut self, file_seq: u64) -> Option<&LiveFile> {
        let file = self.live.iter_mut().find(|file| file.file_seq == file_seq)?;
        file.is_kept = true;
        Some(file)
    }

    /// Keeps the files with `wanted` numbers, after a start. Returns their numbers and handles.
    pub(crate) fn keep_found(&mut self, wanted: impl Fn(u64) -> bool) -> Vec<(u64, File)> {
        let mut kept = Vec::new();
        for file in self.live.iter_mut().filter(|file| wanted(file.inner.number)) {
            file.is_kept = true;
            kept.push((file.inner.number, file.inner.file.clone()));
        }
        for spare in self.spares.extract_if(.., |spare| wanted(spare.number)) {
            rt::rare!("storage: a start finds a kept file among the spare ones");
            self.released.push(ReleasedFile { number: spare.number, end: spare.bytes });
            kept.push((spare.number, spare.file));
        }
        kept
    }

    /// Returns whether [`JournalFiles::take_released`] has something to return.
    pub(crate) fn has_released(&self) -> bool {
        !self.released.is_empty()
    }

    /// Returns the files that were released since the last call.
    pub(crate) fn take_released(&mut self) -> Vec<ReleasedFile> {
        std::mem::take(&mut self.released)
    }

    /// Returns whether the next file should be filled with zeros. That pays only if it will be
    /// reused, and must end before it is needed.
    pub(super) fn has_time_to_fill(&self) -> bool {
        let is_keeping = self.live.iter().rev().take(2).any(|file| file.is_kept);
        !is_keeping && self.head().is_none_or(|head| head.end < head.inner.bytes - head.inner.bytes / FILL_END_SHARE)
    }

    /// Returns the size of all files in bytes.
    pub(crate) fn bytes(&self) -> u64 {
        let live = self.live.iter().chain(self.retired.iter().map(|(file, _)| file)).map(|file| file.inner.bytes);
        live.chain(self.spares.iter().map(|spare| spare.bytes)).sum()
    }
}

/// Creates a journal file, and fills its blocks with zeros as long as `fills` returns true.
/// Overwriting such blocks later is several times faster, because it does not change metadata.
/// `fills` gets the time at which the previous piece was begun, if there was one.
pub(crate) async fn create_file(
    dir: &Path,
    number: u64,
    bytes: u64,
    direct: bool,
    fills: impl AsyncFn(Option<rt::Instant>) -> bool,
) -> io::Result<JournalFile> {
    let path = dir.join(file_name(number));
    let options = OpenOptions { direct, create: true, write: true, truncate: true, ..OpenOptions::default() };
    let file = File::open(&path, options).await?;
    let bytes = bytes.next_multiple_of(BLOCK as u64);
    let filled = match file.allocate(0, bytes).await {
        Ok(()) => fill(&file, bytes, fills).await,
        other => other,
    };
    if let Err(error) = filled {
        // An incomplete file is useless and occupies disk space that others need.
        let _ = rt::fs::remove_file(&path).await;
        return Err(error);
    }
    rt::fs::sync_dir(dir).await?;
    Ok(JournalFile { number, path, remnants: Remnants::none(file.clone(), bytes), file, bytes })
}

async fn fill(file: &File, bytes: u64, fills: impl AsyncFn(Option<rt::Instant>) -> bool) -> io::Result<()> {
    let (mut at, mut begun) = (0, None);
    let mut zeros = DmaBuf::new(PREPARE_BYTES);
    while at < bytes && fills(begun).await {
        begun = Some(rt::now());
        zeros.set_len(PREPARE_BYTES.min((bytes - at) as usize));
        let (written, buffer) = file.write_at(IoClass::Background, at, zeros).await;
        written?;
        zeros = buffer;
        at += zeros.len() as u64;
    }
    if at > 0 { file.sync_data(IoClass::Background).await } else { Ok(()) }
}

/// Returns the name of a journal file.
pub(crate) fn file_name(number: u64) -> String {
    format!("{number:010}.journal")
}

/// Returns the number in the name of a journal file.
pub(crate) fn file_number(name: &str) -> Option<u64> {
    name.strip_suffix(".journal")?.parse().ok()
}

/// Returns the name that a kept file gets when it has left the journal.
pub(crate) fn kept_name(number: u64) -> String {
    format!("{number:010}.kept")
}

/// Returns the number in a name of [`kept_name`].
pub(crate) fn kept_number(name: &str) -> Option<u64> {
    name.strip_suffix(".kept")?.parse().ok()
}
