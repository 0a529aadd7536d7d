//! Reads the originals of the dead letters of one round. One fetch serves all that it reaches.

use std::collections::{BTreeMap, BTreeSet};

use super::letter::{LetterContent, OriginalPlace};
use super::reader::{KEPT_BYTES_MAX, KeptRecords, ReadingProcess};
use super::tally::Unsendable;
use crate::{Client, ClientError};

/// The originals that a round needs.
pub(super) struct RoundOriginals {
    process: ReadingProcess,
    /// The originals that were not taken yet.
    wanted: BTreeSet<OriginalPlace>,
    read_ahead: BTreeMap<OriginalPlace, Result<LetterContent, Unsendable>>,
}

impl RoundOriginals {
    pub(super) fn new(process: ReadingProcess, wanted: BTreeSet<OriginalPlace>) -> Self {
        RoundOriginals { process, wanted, read_ahead: BTreeMap::new() }
    }

    /// Returns an original. The inner error is final, and the outer one may be temporary.
    pub(super) async fn take(
        &mut self,
        client: &Client,
        origin: &OriginalPlace,
    ) -> Result<Result<LetterContent, Unsendable>, ClientError> {
        if !self.read_ahead.contains_key(origin) {
            self.read_from(client, origin).await?;
        }
        self.wanted.remove(origin);
        // A read finds nothing only at an offset that the partition has not reached.
        Ok(self.read_ahead.remove(origin).unwrap_or(Err(Unsendable::Mismatch)))
    }

    async fn read_from(&mut self, client: &Client, first: &OriginalPlace) -> Result<(), ClientError> {
        if self.read_ahead.values().flatten().map(|content| content.size).sum::<usize>() > KEPT_BYTES_MAX {
            self.read_ahead.clear();
        }
        let later = self.wanted.range(first.clone()..).take_while(|origin| origin.source == first.source);
        let offsets = BTreeSet::from_iter(later.chain([first]).map(|origin| origin.offset));
        let range = first.offset..offsets.last().unwrap_or(&first.offset) + 1;
        let is_wanted = |offset: i64| offsets.contains(&offset);
        let mut kept = KeptRecords::read(client, self.process, &first.source.place, range, &is_wanted).await?;
        for offset in offsets.range(..kept.next) {
            let original = match kept.records.remove(offset) {
                Some(original) => original,
                None if kept.uncommitted.iter().any(|range| range.contains(offset)) => Err(Unsendable::Aborted),
                None if kept.undecided.iter().any(|range| range.contains(offset)) => Err(Unsendable::Undecided),
                None => Err(Unsendable::Gone),
            };
            self.read_ahead.insert(OriginalPlace { source: first.source.clone(), offset: *offset }, original);
        }
        Ok(())
    }
}
