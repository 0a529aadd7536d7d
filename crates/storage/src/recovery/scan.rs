//! Reads a journal during recovery: finds its commits and their end, and determines whether this
//! end is an incomplete write or damage.
//!
//! The commits are followed by number through the files, beginning with the oldest file that is
//! needed. The first commit that cannot be read ends the sequence. If any readable block proves
//! that this commit had been flushed, the journal is damaged and is refused. Otherwise its write
//! was incomplete: it was never reported as durable, and the start [revokes](super::revocation) it.
//!
//! A readable commit at the end may be incomplete too, if it was written before its referenced
//! batches were flushed; see [`crate::journal::commit`].

use std::collections::VecDeque;
use std::io;
use std::path::Path;

use ailurus_rt::{self as rt, DmaBuf, File, IoClass, OpenOptions};

use super::collect::Collector;
use super::end::{self, ZeroBlocks};
use super::revocation::UnprovenCommit;
use crate::StorageError;
use crate::config::StorageConfig;
use crate::journal::files::{JournalFile, JournalFiles, LiveFile, file_name, file_number, kept_number};
use crate::journal::format::{
    BLOCK, COMMIT_HEAD_LEN, CommitHead, EntryHead, FileHead, FileHeadFault, VERSION, WRITTEN_VERSION_MIN, check,
};
use crate::journal::remnants::Remnants;
use crate::journal::rewrite::BlocksToRewrite;
use crate::spill::spill_number;

/// Number of bytes read at a time.
const WINDOW_BYTES: usize = 1 << 20;
const _: () = assert!(WINDOW_BYTES.is_multiple_of(BLOCK), "direct I/O reads whole blocks");

/// The state of a journal after recovery.
pub(crate) struct Scanned {
    pub(crate) files: JournalFiles,
    /// Number of the last valid commit; 0 if there is none.
    pub(crate) last: u64,
    /// Whether the journal was cleanly shut down.
    pub(crate) clean: bool,
    /// The last commit, if it is provisional and no later block proves that it was durable.
    pub(crate) in_doubt: Option<UnprovenCommit>,
    /// The commits that lack one of their blocks, or the header of their file.
    pub(crate) incomplete: Vec<UnprovenCommit>,
    /// The blocks that could not be stored again for lack of disk space.
    pub(crate) to_rewrite: Vec<BlocksToRewrite>,
    /// Whether old content of a file is left in the padding of a valid commit. A power cut can
    /// spare the sectors with the entries, and lose the zeros after them.
    pub(crate) has_soiled_padding: bool,
}

/// Reads the journal in `dir` and passes every valid entry to `collector`. The commit with the
/// number `torn` counts as unreadable. This can be repeated: it changes nothing, except that it
/// [stores the end again](end) and removes files whose creation was interrupted.
pub(crate) async fn scan(
    config: &StorageConfig,
    dir: &Path,
    salt: u64,
    torn: Option<u64>,
    collector: &mut Collector,
) -> Result<Scanned, StorageError> {
    let mut files = open_files(config, dir, salt).await?;
    let oldest = oldest_needed(&files.headed, salt, torn).await.map_err(StorageError::io("a read", dir))?;
    let unneeded = files.headed.partition_point(|file| file.head.file_seq < oldest);
    let live = files.headed.split_off(unneeded);
    check_complete(dir, &live, oldest)?;
    let mut chain = Chain::new(salt, live.first().map_or(1, |file| file.head.first_commit), torn);
    let mut kept = VecDeque::new();
    let mut live = live.into_iter().peekable();
    while let Some(file) = live.next() {
        let end = chain.follow(&file, collector).await?;
        if live.peek().is_none_or(|next| next.head.first_commit != chain.expected) {
            let looked = chain.look_for_later(&file.inner, Some(&file.head), end).await;
            looked.map_err(StorageError::io("a read", &file.inner.path))?;
        }
        file.inner.remnants.on_allocated(end);
        // A file has one version, so nothing is appended to a file of a version that no format
        // level has.
        let end = if file.head.version >= WRITTEN_VERSION_MIN { end } else { file.inner.bytes };
        let FileHead { version, file_seq, first_commit, .. } = file.head;
        kept.push_back(LiveFile { version, file_seq, first_commit, end, inner: file.inner, is_kept: false });
    }
    for file in &files.headless {
        chain.look_for_later(file, None, 0).await.map_err(StorageError::io("a read", &file.path))?;
    }
    let lacks_files = chain.last.map_or(unneeded > 0, |(last, _)| last.oldest < oldest);
    let unneeded = files.headed.into_iter().map(|file| file.inner);
    let spares: Vec<_> = unneeded.chain(files.headless).chain(files.blank).collect();
    for file in spares.iter().filter(|file| !files.foreign.contains(&file.number)) {
        chain.find_torn_first_commit(file).await.map_err(StorageError::io("a read", &file.path))?;
    }
    if chain.flushed >= chain.expected {
        let what = format!("commit {} had been flushed and cannot be read", chain.expected);
        return Err(StorageError::corrupt(dir, what));
    }
    if lacks_files {
        // The commit that named the oldest file could not be read a second time.
        return Err(end::changed(dir));
    }
    for file in kept.iter().map(|file| &file.inner).chain(&spares) {
        trust(file).await?;
    }
    let to_rewrite = end::rewrite_live(&kept, chain.last, &chain.zeros, salt).await?;
    for file in &spares {
        end::rewrite_spare(file, &chain.zeros).await?;
    }
    if files.next_file > 1 {
        // A killed process may have left file names, also those of spare files, that are not
        // durable yet.
        rt::fs::sync_dir(dir).await.map_err(StorageError::io("a flush", dir))?;
    }
    let last = chain.expected - 1;
    let clean = chain.last.is_some_and(|(head, _)| head.flags.clean);
    let in_doubt = chain.in_doubt(&kept).filter(|_| !rt::planted!("trust a provisional commit without a check"));
    let Chain { incomplete, has_soiled_padding, .. } = chain;
    let files = JournalFiles::new(kept, spares, files.next_file);
    Ok(Scanned { files, last, clean, in_doubt, incomplete, to_rewrite, has_soiled_padding })
}

/// Flushes a recovered file: its content may be only in a cache, which a power failure would lose
/// (S12). A spare file may hold the unflushed revocation of a killed start.
async fn trust(file: &JournalFile) -> Result<(), StorageError> {
    if !rt::planted!("omit every flush of the journal") {
        file.file.sync_data(IoClass::Produce).await.map_err(StorageError::io("a flush", &file.path))?;
    }
    Ok(())
}

struct Headed {
    inner: JournalFile,
    head: FileHead,
}

struct FilesToScan {
    /// Files with a valid head, ordered by sequence number.
    headed: Vec<Headed>,
    /// Files with some content, but without a valid head.
    headless: Vec<JournalFile>,
    /// Files that were never used.
    blank: Vec<JournalFile>,
    /// The numbers of the headless files that have a head with another salt.
    foreign: Vec<u64>,
    next_file: u64,
}

async fn open_files(config: &StorageConfig, dir: &Path, salt: u64) -> Result<FilesToScan, StorageError> {
    let mut files =
        FilesToScan { headed: Vec::new(), headless: Vec::new(), blank: Vec::new(), foreign: Vec::new(), next_file: 1 };
    let entries = rt::fs::read_dir(dir).await.map_err(StorageError::io("a listing", dir))?;
    let names = || entries.iter().filter_map(|entry| Some((entry.name.to_str()?, entry.len)));
    files.next_file += names().filter_map(|(name, _)| file_number(name).or(kept_number(name))).max().unwrap_or(0);
    let mut numbers: Vec<(u64, u64)> = names().filter_map(|(name, len)| Some((file_number(name)?, len))).collect();
    numbers.sort_unstable();
    for (number, len) in numbers {
        let path = dir.join(file_name(number));
        let bytes = len - len % BLOCK as u64;
        if bytes <= BLOCK as u64 {
            // The process ended while it created the file.
            rt::fs::remove_file(&path).await.map_err(StorageError::io("a removal", &path))?;
            continue;
        }
        let options = OpenOptions { direct: config.direct_io, write: true, ..OpenOptions::default() };
        let file = File::open(&path, options).await.map_err(StorageError::io("an opening", &path))?;
        let inner = JournalFile { number, path, remnants: Remnants::unknown(file.clone(), bytes), file, bytes };
        let block = read(&inner.file, 0, BLOCK).await.map_err(StorageError::io("a read", &inner.path))?;
        match FileHead::decode(&block) {
            Ok(head) if head.salt == salt => files.headed.push(Headed { inner, head }),
            Ok(_) => {
                files.foreign.push(number);
                files.headless.push(inner);
            }
            Err(FileHeadFault::Version(found)) => {
                return Err(StorageError::Version { path: inner.path, found: found.to_string(), expected: VERSION });
            }
            _ if block.iter().all(|byte| *byte == 0) => files.blank.push(inner),
            _ => files.headless.push(inner),
        }
    }
    // An empty journal refers to no extent, so the start would remove all spill and kept files.
    if let Some((name, _)) = names().find(|(name, _)| files.headed.is_empty() && spill_number(name.as_ref()).is_some())
    {
        return Err(StorageError::corrupt(dir, format!("the journal files are missing, though there is {name}")));
    }
    files.headed.sort_by_key(|file| file.head.file_seq);
    Ok(files)
}

/// Returns the sequence number of the oldest journal file that is needed, as the last readable
/// commit records it.
async fn oldest_needed(files: &[Headed], salt: u64, torn: Option<u64>) -> io::Result<u64> {
    for file in files.iter().rev() {
        let mut chain = Chain::new(salt, file.head.first_commit, torn);
        chain.walk(file, |_, _| {}).await?;
        if let Some((last, _)) = chain.last {
            return Ok(last.oldest);
        }
    }
    Ok(files.first().map_or(0, |file| file.head.file_seq))
}

fn check_complete(dir: &Path, live: &[Headed], oldest: u64) -> Result<(), StorageError> {
    for (file, file_seq) in live.iter().zip(oldest..) {
        if file.head.file_seq != file_seq {
            return Err(StorageError::corrupt(
                dir,
                format!("the journal file with sequence number {file_seq} is missing"),
            ));
        }
    }
    Ok(())
}

/// The state of following the commits.
struct Chain {
    salt: u64,
    /// Number of the next commit.
    expected: u64,
    /// The last commit that is known to have been flushed, according to all readable blocks.
    flushed: u64,
    /// The last valid commit, and its position in its file.
    last: Option<(CommitHead, u64)>,
    /// The number of a commit that counts as unreadable.
    torn: Option<u64>,
    /// See [`Scanned::incomplete`].
    incomplete: Vec<UnprovenCommit>,
    /// See [`Scanned::has_soiled_padding`].
    has_soiled_padding: bool,
    zeros: ZeroBlocks,
}

impl Chain {
    fn new(salt: u64, expected: u64, torn: Option<u64>) -> Self {
        Chain {
            salt,
            expected,
            flushed: 0,
            last: None,
            torn,
            incomplete: Vec::new(),
            has_soiled_padding: false,
            zeros: ZeroBlocks::default(),
        }
    }

    /// Returns the last commit in `files` if only its referenced batches can tell whether it is
    /// complete.
    fn in_doubt(&self, files: &VecDeque<LiveFile>) -> Option<UnprovenCommit> {
        let (head, at) = self.last.filter(|(head, _)| head.flags.provisional && head.number > self.flushed)?;
        let live = files.iter().find(|file| file.file_seq == head.file_seq).expect("the commit was read there");
        Some(UnprovenCommit::new(head.number, &live.inner, at))
    }

    /// Follows the commits through one file, if the sequence continues there. Returns the end of
    /// the last valid commit in the file.
    async fn follow(&mut self, file: &Headed, collector: &mut Collector) -> Result<u64, StorageError> {
        // A file head is written only after all earlier commits were flushed.
        self.flushed = self.flushed.max(file.head.first_commit - 1);
        if file.head.first_commit != self.expected {
            return Ok(BLOCK as u64);
        }
        let mut senseless = None;
        let walked = self.walk(file, |head, payload| {
            senseless = senseless.take().or(collector.add(head, payload).err());
        });
        let end = walked.await.map_err(StorageError::io("a read", &file.inner.path))?;
        match senseless {
            Some(senseless) => Err(StorageError::corrupt(&file.inner.path, senseless.to_string())),
            None => Ok(end),
        }
    }

    /// Passes the entries of the file's commits to `visit`, up to the first commit that is not
    /// valid. Returns the end of the last valid one.
    async fn walk(&mut self, file: &Headed, mut visit: impl FnMut(&EntryHead, &[u8])) -> io::Result<u64> {
        let mut window = ScanWindow::new(&file.inner.file, file.inner.bytes);
        let mut at = BLOCK as u64;
        while let Some((head, bytes)) = window.commit(at).await? {
            if head.file_seq != file.head.file_seq || head.number != self.expected || Some(head.number) == self.torn {
                break;
            }
            let Some(entries) = check(&head, bytes, self.salt) else {
                self.incomplete.push(UnprovenCommit::new(head.number, &file.inner, at));
                break;
            };
            entries.iter().for_each(|(entry, payload)| visit(entry, payload));
            let padding = &bytes[COMMIT_HEAD_LEN + head.length as usize..];
            self.has_soiled_padding |= *padding != [0; BLOCK][..padding.len()];
            self.flushed = self.flushed.max(head.flushed);
            self.expected += 1;
            self.last = Some((head, at));
            at += head.size();
            rt::yield_if_needed().await;
        }
        self.zeros.note(&file.inner, at, window.get(at, BLOCK).await?);
        Ok(at)
    }

    /// Records the next commit as incomplete if it begins the spare `file`, whose new header was
    /// lost. A later commit in the file shows that this loss is damage.
    async fn find_torn_first_commit(&mut self, file: &JournalFile) -> io::Result<()> {
        let block = read(&file.file, BLOCK as u64, BLOCK).await?;
        self.zeros.note(file, BLOCK as u64, &block);
        if CommitHead::peek(&block).is_some_and(|head| head.number == self.expected) {
            self.incomplete.push(UnprovenCommit::new(self.expected, file, BLOCK as u64));
            self.look_for_later(file, None, 0).await?;
        }
        Ok(())
    }

    /// Returns whether a commit at `at` with this head could prove a later flush. Each earlier
    /// commit in the file takes at least one block, which limits the possible commit numbers.
    fn could_tell(&self, head: &CommitHead, of: Option<&FileHead>, at: u64) -> bool {
        let fits = of.is_none_or(|file| {
            let most = file.first_commit + at / BLOCK as u64 - 1;
            head.file_seq == file.file_seq && (file.first_commit..=most).contains(&head.number)
        });
        fits && head.number > head.flushed && head.flushed >= self.expected.max(self.flushed + 1)
    }

    /// Searches every block from `at` on for valid commits, to learn which commits had been
    /// flushed.
    async fn look_for_later(&mut self, file: &JournalFile, of: Option<&FileHead>, mut at: u64) -> io::Result<()> {
        let mut window = ScanWindow::new(&file.file, file.bytes);
        while at < file.bytes {
            // The header is checked first, because it needs only one block: bytes of clients may
            // look like commits, and each of them may claim to cover a large part of the file.
            if let Some(head) = window.head(at).await?
                && self.could_tell(&head, of, at)
                && let Some((head, bytes)) = window.commit(at).await?
                && check(&head, bytes, self.salt).is_some()
            {
                self.flushed = self.flushed.max(head.flushed);
            }
            at += BLOCK as u64;
            rt::yield_if_needed().await;
        }
        Ok(())
    }
}

/// A part of a file in memory.
struct ScanWindow<'a> {
    file: &'a File,
    end: u64,
    at: u64,
    bytes: DmaBuf,
}

impl<'a> ScanWindow<'a> {
    fn new(file: &'a File, end: u64) -> Self {
        ScanWindow { file, end, at: 0, bytes: DmaBuf::new(BLOCK) }
    }

    /// Returns the header at `at`, if it looks like that of a commit that ends in the file.
    async fn head(&mut self, at: u64) -> io::Result<Option<CommitHead>> {
        let head = CommitHead::peek(self.get(at, BLOCK).await?);
        Ok(head.filter(|head| at + head.size() <= self.end))
    }

    /// Returns the header and all bytes at `at`, if they look like a commit.
    async fn commit(&mut self, at: u64) -> io::Result<Option<(CommitHead, &[u8])>> {
        let Some(head) = self.head(at).await? else { return Ok(None) };
        let size = head.size();
        let bytes = self.get(at, size as usize).await?;
        Ok((bytes.len() as u64 == size).then_some((head, bytes)))
    }

    /// Returns `len` bytes from `at` on, or fewer at the end of the file.
    async fn get(&mut self, at: u64, len: usize) -> io::Result<&[u8]> {
        let len = len.min(self.end.saturating_sub(at) as usize);
        let held = self.at..self.at + self.bytes.len() as u64;
        if at < held.start || at + len as u64 > held.end {
            let wanted = len.max(WINDOW_BYTES.min((self.end - at) as usize));
            self.bytes = read(self.file, at, wanted).await?;
            self.at = at;
        }
        let from = (at - self.at) as usize;
        Ok(&self.bytes[from..(from + len).min(self.bytes.len())])
    }
}

async fn read(file: &File, at: u64, len: usize) -> io::Result<DmaBuf> {
    let (result, buffer) = file.read_at(IoClass::Produce, at, DmaBuf::new(len)).await;
    result.map(|_| buffer)
}
