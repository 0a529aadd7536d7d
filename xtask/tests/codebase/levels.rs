//! A released format level is closed: installed programs read its versions and know its settings.
//!
//! Levels 1 and 2 have such tests beside their tables. Later levels have them here, because a
//! change in the source of a crate outdates the results of the long tests.

use std::collections::BTreeSet;

use ailurus_model::{Format, FormatLevel};
use ailurus_settings::levels::level_to_store;
use ailurus_settings::registry;

/// Release 0.2.0 reads these versions. A row never changes.
#[test]
fn the_third_level_has_the_versions_of_its_release() {
    for (format, version) in [
        (Format::DataDirectory, 7),
        (Format::Identity, 2),
        (Format::Journal, 5),
        (Format::CheckpointFile, 5),
        (Format::Segment, 1),
        (Format::SegmentCheckpoint, 1),
        (Format::IndexFile, 1),
        (Format::ProducerState, 4),
        (Format::ControllerLog, 12),
        (Format::GroupRecord, 4),
        (Format::ShareGroupRecord, 1),
        (Format::TransactionRecord, 1),
        (Format::Connection, 2),
        (Format::Tier, 1),
        (Format::Manifest, 1),
        (Format::TableProgress, 1),
        (Format::TablePointer, 1),
        (Format::Notice, 1),
    ] {
        assert_eq!(format.version_at(FormatLevel::THIRD), version, "{format:?}");
    }
}

/// Release 0.2.0 adds this many settings that can be stored.
#[test]
fn no_setting_is_added_to_the_third_level() {
    let all = registry::topic_settings().chain(registry::broker_settings());
    let all = all.chain(registry::group_settings()).chain(registry::subscription_settings());
    let added: BTreeSet<&str> =
        all.map(|row| row.name).filter(|name| level_to_store(name) == FormatLevel::THIRD).collect();
    assert_eq!(added.len(), 27, "a new setting needs the next level: {added:?}");
}
