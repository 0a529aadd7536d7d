//! Format levels, and the version of each format at each level.
//!
//! A cluster has one [`FormatLevel`]. Its brokers store and send only what every release of this
//! level can read, so an operator can go back to such a release until the level is raised.
//!
//! To change a format, add a row for the next level to [`Format::versions`]. The format's writer
//! then fails to compile, because it calls [`Format::only_version`], and must be given the level of
//! the cluster for [`Format::version_at`]. A test freezes the rows of released levels.

use std::fmt;

/// The formats that the brokers of a cluster may write. Clients see it as the level of the feature
/// `ailurus.version`. It never decreases.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct FormatLevel(pub u16);

impl FormatLevel {
    /// The formats of release `0e9bfa30`, which does not know levels.
    pub const FIRST: FormatLevel = FormatLevel(1);
    /// The formats of release `03f02289`.
    pub const SECOND: FormatLevel = FormatLevel(2);
    /// The formats of release 0.2.0.
    pub const THIRD: FormatLevel = FormatLevel(3);
    /// The highest level that this program supports.
    pub const NEWEST: FormatLevel = FormatLevel::THIRD;

    /// Checks that a cluster at this level may use `subject`, which needs the level `needed`.
    ///
    /// # Errors
    /// A sentence for users that begins with `subject`, and names the command that raises the
    /// level.
    pub fn allows(self, needed: FormatLevel, subject: impl fmt::Display) -> Result<(), String> {
        if self >= needed {
            return Ok(());
        }
        Err(format!(
            "{subject} needs format level {needed}, and the cluster is at level {self}: upgrade all brokers, then \
             run `ailurus cluster upgrade finalize`"
        ))
    }
}

impl Default for FormatLevel {
    fn default() -> Self {
        FormatLevel::FIRST
    }
}

impl fmt::Display for FormatLevel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// A format that is stored on disk or sent to other brokers. `docs/formats` describes each one.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Format {
    /// The data directory as a whole. Each level has its own version, so that an older release
    /// refuses the directory before it reads any other file.
    DataDirectory,
    /// The file with the identity of a broker.
    Identity,
    /// The files of a journal.
    Journal,
    /// The checkpoint of a log, in a journal or in a file, and the spill files that it names.
    CheckpointFile,
    /// The segments of a log.
    Segment,
    /// The part of a checkpoint that describes segments.
    SegmentCheckpoint,
    /// The index of a closed segment.
    IndexFile,
    /// The producers and transactions of a partition.
    ProducerState,
    /// The records of the controller's log.
    ControllerLog,
    /// The values of committed offsets and classic groups.
    GroupRecord,
    /// The values in the records of share groups.
    ShareGroupRecord,
    /// The values in the records of transactions.
    TransactionRecord,
    /// The frames between brokers, with the memos and pieces of replication.
    Connection,
    /// The objects of tiered partitions, and the roots that list them.
    Tier,
    /// The objects from which a cluster is restored.
    Manifest,
    /// The progress in the snapshots of an Iceberg table.
    TableProgress,
    /// The records of the built-in Iceberg catalog.
    TablePointer,
    /// The objects that say since when other objects are retired.
    Notice,
}

impl Format {
    /// Returns the levels at which the format changes, in ascending order, each with the newest
    /// version that may be written from this level on.
    pub const fn versions(self) -> &'static [(FormatLevel, u32)] {
        const FIRST: FormatLevel = FormatLevel::FIRST;
        const SECOND: FormatLevel = FormatLevel::SECOND;
        const THIRD: FormatLevel = FormatLevel::THIRD;
        match self {
            Format::DataDirectory => &[(FIRST, 5), (SECOND, 6), (THIRD, 7)],
            Format::Identity => &[(FIRST, 2)],
            Format::Journal => &[(FIRST, 3), (SECOND, 4), (THIRD, 5)],
            Format::CheckpointFile => &[(FIRST, 3), (SECOND, 4), (THIRD, 5)],
            Format::Segment => &[(FIRST, 1)],
            Format::SegmentCheckpoint => &[(FIRST, 1)],
            Format::IndexFile => &[(FIRST, 1)],
            Format::ProducerState => &[(FIRST, 4)],
            Format::ControllerLog => &[(FIRST, 5), (SECOND, 9), (THIRD, 12)],
            Format::GroupRecord => &[(FIRST, 4)],
            Format::ShareGroupRecord => &[(FIRST, 0), (THIRD, 1)],
            Format::TransactionRecord => &[(FIRST, 1)],
            Format::Connection => &[(FIRST, 2)],
            Format::Tier | Format::Manifest => &[(SECOND, 1)],
            Format::TableProgress | Format::TablePointer => &[(THIRD, 1)],
            Format::Notice => &[(THIRD, 1)],
        }
    }

    /// Returns the newest version that may be written in a cluster at `level`.
    pub const fn version_at(self, level: FormatLevel) -> u32 {
        let mut rows = self.versions();
        while let [earlier @ .., (since, version)] = rows {
            if since.0 <= level.0 {
                return *version;
            }
            rows = earlier;
        }
        panic!("the format does not exist at this level")
    }

    /// Returns the newest version that this program reads.
    pub const fn newest(self) -> u32 {
        self.version_at(FormatLevel::NEWEST)
    }

    /// Returns the version of a format that is the same at all levels. Call it in a constant.
    ///
    /// # Panics
    /// If the version depends on the level.
    pub const fn only_version(self) -> u32 {
        match self.versions() {
            [(_, version)] => *version,
            _ => panic!("this format depends on the level: its writer must call `version_at`"),
        }
    }
}

const _: () = assert!(Format::DataDirectory.versions().len() == FormatLevel::NEWEST.0 as usize);

#[cfg(test)]
mod tests {
    use super::*;

    /// Programs that read these versions are installed. A row never changes.
    #[test]
    fn the_first_level_has_the_versions_of_its_release() {
        for (format, version) in [
            (Format::DataDirectory, 5),
            (Format::Identity, 2),
            (Format::Journal, 3),
            (Format::CheckpointFile, 3),
            (Format::Segment, 1),
            (Format::SegmentCheckpoint, 1),
            (Format::IndexFile, 1),
            (Format::ProducerState, 4),
            (Format::ControllerLog, 5),
            (Format::GroupRecord, 4),
            (Format::ShareGroupRecord, 0),
            (Format::TransactionRecord, 1),
            (Format::Connection, 2),
        ] {
            assert_eq!(format.version_at(FormatLevel::FIRST), version, "{format:?}");
        }
    }

    /// Release `03f02289` reads these versions. A row never changes.
    #[test]
    fn the_second_level_has_the_versions_of_its_release() {
        for (format, version) in [
            (Format::DataDirectory, 6),
            (Format::Identity, 2),
            (Format::Journal, 4),
            (Format::CheckpointFile, 4),
            (Format::Segment, 1),
            (Format::SegmentCheckpoint, 1),
            (Format::IndexFile, 1),
            (Format::ProducerState, 4),
            (Format::ControllerLog, 9),
            (Format::GroupRecord, 4),
            (Format::ShareGroupRecord, 0),
            (Format::TransactionRecord, 1),
            (Format::Connection, 2),
            (Format::Tier, 1),
            (Format::Manifest, 1),
        ] {
            assert_eq!(format.version_at(FormatLevel::SECOND), version, "{format:?}");
        }
    }

    #[test]
    fn a_version_holds_until_the_next_row() {
        assert_eq!([1, 2, 3, 4].map(|level| Format::ControllerLog.version_at(FormatLevel(level))), [5, 9, 12, 12]);
        assert_eq!(Format::Segment.newest(), Format::Segment.only_version());
    }

    #[test]
    #[should_panic(expected = "must call `version_at`")]
    fn a_writer_cannot_ignore_the_level() {
        Format::ControllerLog.only_version();
    }

    #[test]
    fn a_refusal_names_the_command() {
        assert_eq!(FormatLevel::SECOND.allows(FormatLevel::SECOND, "this"), Ok(()));
        let refusal = FormatLevel::FIRST.allows(FormatLevel::SECOND, "this").unwrap_err();
        assert!(refusal.starts_with("this needs format level 2") && refusal.contains("cluster upgrade finalize"));
    }
}
