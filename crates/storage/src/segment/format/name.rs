//! Names of the files in the directory of a log.
//!
//! ```text
//! <base offset>-<term>.log            a segment; the base offset has 20 digits, so that names sort in log order
//! <base offset>-<term>.index          the index file of a closed segment
//! <base offset>-<term>.<end>.merged   a compacted segment that replaces all segments from base offset to end
//! <base offset>-<term>.<index>.<offset>.copied   a copy that is about to become a segment
//! <offset>.tombstones, <offset>.dirty markers, which are empty
//! *.tmp                               an unfinished file, which is deleted after a crash
//! ```

use ailurus_model::{Index, Offset, Term};

/// The name of a segment, unique within its log. No two segments have the same base offset, because
/// a segment without a record is never closed.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct SegmentName {
    /// The lowest offset that the segment can contain.
    pub base: Offset,
    /// Term of the first entry.
    pub term: Term,
}

/// The name of a complete copy of another replica's entries that is about to become a segment.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct CopiedName {
    /// The name that the segment gets.
    pub segment: SegmentName,
    /// The copy is a part of the log if the checkpoint ends at this index or later.
    pub valid_at: Index,
    /// The lowest value that [`MarkerKind::Tombstones`] may have in a log with this copy.
    pub tombstones_removed_below: Offset,
}

impl CopiedName {
    /// Returns the name of the file.
    pub fn file(&self) -> String {
        let CopiedName { segment: SegmentName { base, term }, valid_at, tombstones_removed_below } = self;
        format!("{base:020}-{}.{}.{}.copied", term.0, valid_at.0, tombstones_removed_below.0)
    }

    fn parse(stem: &str) -> Option<CopiedName> {
        let (segment, numbers) = stem.split_once('.')?;
        let (index, offset) = numbers.split_once('.')?;
        Some(CopiedName {
            segment: SegmentName::parse(segment)?,
            valid_at: Index(index.parse().ok()?),
            tombstones_removed_below: Offset(offset.parse().ok()?),
        })
    }
}

/// An offset of a log that is stored as the name of an empty file.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum MarkerKind {
    /// No tombstone at or after the offset has expired.
    Tombstones,
    /// Records from the offset on are dirty, whatever the headers of their segments say.
    Dirty,
}

impl MarkerKind {
    /// Returns the name of the file that sets this marker to `offset`.
    pub fn name(self, offset: Offset) -> String {
        match self {
            MarkerKind::Tombstones => format!("{offset:020}.tombstones"),
            MarkerKind::Dirty => format!("{offset:020}.dirty"),
        }
    }

    fn parse(self, stem: &str) -> Option<FileName> {
        (stem.len() == 20).then_some(FileName::Marker(self, Offset(stem.parse().ok()?)))
    }
}

/// The type of a file according to its name.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum FileName {
    /// A segment.
    Log(SegmentName),
    /// The index file of a segment.
    Index(SegmentName),
    /// A compacted segment that is about to replace all segments in its range. The offset is the
    /// end of that range.
    Merged(SegmentName, Offset),
    /// A copy that is about to become a segment.
    Copied(CopiedName),
    /// A marker and its value.
    Marker(MarkerKind, Offset),
    /// A file of an operation that did not finish.
    Temporary,
    /// A file that the storage layer did not create.
    Foreign,
}

impl SegmentName {
    /// Returns the name of the segment file.
    pub fn log(&self) -> String {
        format!("{:020}-{}.log", self.base, self.term.0)
    }

    /// Returns the name of the index file.
    pub fn index(&self) -> String {
        format!("{:020}-{}.index", self.base, self.term.0)
    }

    /// Returns the name of the compacted file that replaces all segments up to `end`. The file has
    /// this name until the old segments are removed.
    pub fn merged(&self, end: Offset) -> String {
        format!("{:020}-{}.{:020}.merged", self.base, self.term.0, end.0)
    }

    /// Returns the name under which a compacted file is written.
    pub fn temporary(&self) -> String {
        format!("{:020}-{}.log.tmp", self.base, self.term.0)
    }

    fn parse(text: &str) -> Option<SegmentName> {
        let (base, term) = text.split_once('-')?;
        (base.len() == 20).then_some(())?;
        Some(SegmentName { base: Offset(base.parse().ok()?), term: Term(term.parse().ok()?) })
    }
}

impl FileName {
    /// Parses a file name.
    pub fn parse(name: &str) -> FileName {
        Self::try_parse(name).unwrap_or(FileName::Foreign)
    }

    fn try_parse(name: &str) -> Option<FileName> {
        let (stem, extension) = name.rsplit_once('.')?;
        match extension {
            "tmp" => Some(FileName::Temporary),
            "log" => SegmentName::parse(stem).map(FileName::Log),
            "index" => SegmentName::parse(stem).map(FileName::Index),
            "copied" => CopiedName::parse(stem).map(FileName::Copied),
            "tombstones" => MarkerKind::Tombstones.parse(stem),
            "dirty" => MarkerKind::Dirty.parse(stem),
            "merged" => {
                let (stem, end) = stem.split_once('.')?;
                Some(FileName::Merged(SegmentName::parse(stem)?, Offset(end.parse().ok()?)))
            }
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_parsed_unchanged() {
        let name = SegmentName { base: Offset(1234), term: Term(7) };
        assert_eq!(name.log(), "00000000000000001234-7.log");
        assert_eq!(FileName::parse(&name.log()), FileName::Log(name));
        assert_eq!(FileName::parse(&name.index()), FileName::Index(name));
        assert_eq!(FileName::parse(&name.merged(Offset(99))), FileName::Merged(name, Offset(99)));
        assert_eq!(FileName::parse(&name.temporary()), FileName::Temporary);
        for foreign in ["lost+found", "1-2.log", "x.index", "00000000000000001234-7.txn", "-.log", "a.merged"] {
            assert_eq!(FileName::parse(foreign), FileName::Foreign, "{foreign}");
        }
    }
}
