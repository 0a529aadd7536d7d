//! Finds the extents of each log at a start.
//!
//! A checkpoint names the file with the last extent of its log, and each row names the file of the
//! extent before it. So the tables are read from the newest file backwards. Rows that no such chain
//! reaches were dropped, or their checkpoint has never become durable.

use std::collections::BTreeMap;
use std::rc::Rc;

use ailurus_base::HashMap;
use ailurus_model::{Index, ReplicaId};
use ailurus_rt::{self as rt, IoClass};

use super::extent::OwnedExtent;
use super::file::{SharedFile, SpillFile, SpillKind};
use super::files::{DirectoryListing, SpillFiles};
use super::format::{Extent, ExtentList, ListedExtent, SpillTable};
use super::read::read_table;
use crate::journal::files::{file_name, kept_name};
use crate::position::LogPosition;
use crate::segment::SegmentError;

/// What the checkpoint of a log says about its extents.
pub(crate) struct NamedExtents<'a> {
    pub(crate) replica: ReplicaId,
    pub(crate) list: &'a ExtentList,
    /// The index at which the segments end.
    pub(crate) from: Index,
    /// The position at which the last extent ends.
    pub(crate) end: LogPosition,
}

/// The extents of one log.
#[derive(Default)]
pub(crate) struct FoundExtents {
    /// The extents in the order of the log.
    pub(crate) list: Vec<OwnedExtent>,
    /// Why some are missing. The list then has a single extent that cannot be read.
    pub(crate) error: Option<SegmentError>,
}

/// A log whose earlier extents are still to be found.
struct OpenChain<'a> {
    named: &'a NamedExtents<'a>,
    /// The index at which the next extent to be found ends.
    end: Index,
    /// The extents so far, the last one first.
    found: Vec<OwnedExtent>,
}

/// Adds the files in the directory to `files`, which is empty, and returns the extents of `logs`.
///
/// # Errors
/// The directory cannot be listed, or there is no file handle.
pub(crate) async fn find_extents(
    files: &SpillFiles,
    logs: &[NamedExtents<'_>],
) -> Result<HashMap<ReplicaId, FoundExtents>, SegmentError> {
    let listing = files.list().await?;
    let mut finder = ExtentFinder { files, listing: &listing, chains: BTreeMap::new(), found: HashMap::default() };
    for named in logs {
        match named.list {
            ExtentList::Listed(listed) => finder.add_listed(named, listed),
            ExtentList::EndsIn(file) => {
                finder.wait_for(*file, OpenChain { named, end: named.end.index, found: Vec::new() })
            }
        }
    }
    while let Some((number, chains)) = finder.chains.pop_last() {
        let file = files.file(number, Some(listing.spills.get(&number).copied().unwrap_or(0)));
        match read_table(&file, IoClass::Produce).await {
            Ok(table) => finder.follow(file, &table, chains),
            Err(error) if error.is_passing() => return Err(error),
            Err(error) => chains.into_values().for_each(|chain| finder.give_up(number, chain, &error.to_string())),
        }
        rt::yield_if_needed().await;
    }
    for number in listing.spills.keys() {
        finder.spill(*number, SpillKind::Listed);
    }
    // Copied entries are worth no further wait, whereas kept ones may never be written again.
    let last_copied = files
        .spills
        .borrow()
        .values()
        .take_while(|spill| spill.kept.borrow().is_empty())
        .last()
        .map(|spill| spill.file.number);
    files.request_gathering(last_copied.unwrap_or(0));
    for (number, bytes) in &listing.kept {
        files.kept_file(*number, kept_name(*number), Some(*bytes));
    }
    Ok(finder.found)
}

struct ExtentFinder<'a> {
    files: &'a SpillFiles,
    listing: &'a DirectoryListing,
    /// The open chains, by the number of the file in which they continue.
    chains: BTreeMap<u64, BTreeMap<ReplicaId, OpenChain<'a>>>,
    found: HashMap<ReplicaId, FoundExtents>,
}

impl<'a> ExtentFinder<'a> {
    fn wait_for(&mut self, file: u64, chain: OpenChain<'a>) {
        self.chains.entry(file).or_default().insert(chain.named.replica, chain);
    }

    /// Returns the spill file `number`, and adds it as one of this `kind` if it is unknown.
    fn spill(&self, number: u64, kind: SpillKind) -> Rc<SpillFile> {
        let known = self.files.spills.borrow().get(&number).cloned();
        let bytes = self.listing.spills.get(&number).copied().unwrap_or(0);
        known.unwrap_or_else(|| self.files.add(self.files.file(number, Some(bytes)), kind, rt::unix_ms()))
    }

    /// Takes the extents of format level 2. They are gathered at once. If a file is missing,
    /// reading it fails.
    fn add_listed(&mut self, named: &NamedExtents<'_>, listed: &[ListedExtent]) {
        let own = |listed: &ListedExtent| {
            let ListedExtent { file, position, len, end_index: index, end_offset: offset } = *listed;
            let (spill, end) = (self.spill(file, SpillKind::Listed), LogPosition { index, offset, ..named.end });
            let extent =
                Extent { end, max_timestamp: i64::MAX, bytes: len, position, frames_len: len, ..Extent::default() };
            self.files.request_gathering(file);
            own_next(&spill, extent)
        };
        let list = listed.iter().map(own).collect();
        self.found.insert(named.replica, FoundExtents { list, error: None });
    }

    /// Continues the `chains` with the rows of `file`.
    fn follow(&mut self, file: SharedFile, table: &SpillTable, mut chains: BTreeMap<ReplicaId, OpenChain<'a>>) {
        let (number, spill) = (file.number, self.files.add(file, SpillKind::Indexed, table.created_ms));
        spill.kept.replace(table.kept.iter().map(|kept| self.kept_file(*kept)).collect());
        spill.owned.replace(vec![false; table.rows.len()]);
        for (place, row) in table.rows.iter().enumerate().rev() {
            let Some(chain) = chains.get_mut(&row.replica).filter(|chain| chain.end == row.extent.end.index) else {
                if row.extent.frames_len > 0 {
                    spill.file.on_garbage(0);
                }
                continue;
            };
            chain.found.push(OwnedExtent::new(&spill, place, row.extent));
            chain.end = row.base;
            if row.base <= chain.named.from || row.previous < number {
                let mut chain = chains.remove(&row.replica).expect("it was just found");
                if row.base > chain.named.from {
                    self.wait_for(row.previous, chain);
                } else {
                    // The segments have a part of this extent, and would erase only their own copy.
                    self.files.request_gathering(if row.base < chain.named.from { number } else { 0 });
                    chain.found.reverse();
                    self.found.insert(row.replica, FoundExtents { list: chain.found, error: None });
                }
            }
        }
        for chain in chains.into_values() {
            self.give_up(number, chain, "its table has no row for them");
        }
    }

    /// Returns the kept file `number`, which may still have the name of a journal file.
    fn kept_file(&self, number: u64) -> Rc<SharedFile> {
        match (self.listing.kept.get(&number), self.listing.journal.get(&number)) {
            (None, Some(bytes)) => self.files.kept_file(number, file_name(number), Some(*bytes)),
            (bytes, _) => self.files.kept_file(number, kept_name(number), Some(bytes.copied().unwrap_or(0))),
        }
    }

    /// Ends a chain that cannot be continued in the file `number`. Its log gets one extent, with
    /// which its checkpoints name the same file as before.
    fn give_up(&mut self, number: u64, chain: OpenChain<'_>, reason: &str) {
        let NamedExtents { replica, list, end, .. } = *chain.named;
        let ExtentList::EndsIn(last) = *list else { unreachable!("listed extents form no chain") };
        let what = format!("the entries before index {} cannot be found: {reason}", chain.end);
        let error = SegmentError::corrupt(&self.files.file(number, None).path(), 0, what);
        let extent =
            own_next(&self.files.unreadable(last), Extent { end, max_timestamp: i64::MAX, ..Extent::default() });
        self.found.insert(replica, FoundExtents { list: vec![extent], error: Some(error) });
    }
}

/// Takes an extent of a file without a table.
fn own_next(spill: &Rc<SpillFile>, extent: Extent) -> OwnedExtent {
    let row = spill.owned.borrow().len();
    OwnedExtent::new(spill, row, extent)
}
