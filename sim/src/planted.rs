//! Bugs that the simulator must find. Each one is switched on by [`ailurus_rt::planted!`] where the
//! code would have it.

use crate::mistakes::Mistake;

/// The bugs of a single broker, each with the number of seeds within which it must be found.
pub const BUGS: [(&str, u64); 9] = [
    ("forget to flush an early write", 100),
    ("forget to flush a spill file", 100),
    ("reuse a journal file with kept batches", 100),
    ("erase the bytes of an extent", 100),
    ("forget to flush the journal", 40),
    ("acknowledge records before they are flushed", 40),
    ("forget some notifications", 10),
    ("store a repeated batch again", 40),
    ("confirm offsets before they are stored", 250),
];

/// Like [`BUGS`], for clusters of three brokers.
pub const CLUSTER_BUGS: [(&str, u64); 4] = [
    ("report appended entries as flushed", 10),
    ("keep the producers of truncated batches", 100),
    ("end a move before its members are committed", 40),
    ("apply retention on one replica alone", 20),
];

/// Like [`BUGS`], for clusters of three brokers that are upgraded.
pub const UPGRADE_BUGS: [(&str, u64); 3] = [
    ("finalize although a broker is too old", 60),
    ("keep the version of the data directory", 40),
    ("finalize the data directory at the start", 10),
];

/// Like [`BUGS`], for a single broker with an object store.
pub const TIERING_BUGS: [(&str, u64); 5] = [
    ("delete records before they are uploaded", 10),
    ("use the name of an object again", 10),
    ("keep objects that no list has", 20),
    ("list an upload with the start at its beginning", 30),
    ("delete objects that a manifest lists", 20),
];

/// Like [`TIERING_BUGS`], with an operator who makes one kind of [mistake](crate::mistakes).
/// The last number is that of the brokers.
pub const MISTAKE_BUGS: [(&str, u64, Mistake, u8); 5] = [
    ("trust a state that is older than the store", 5, Mistake::OldDisks, 1),
    ("claim a store that has objects", 20, Mistake::SecondCluster, 1),
    ("rebuild a list from shared objects alone", 40, Mistake::DamagedManifest, 1),
    ("refound a partition without its objects", 20, Mistake::LostDisk, 3),
    ("forget damage with the leadership", 40, Mistake::DamagedObject, 1),
];

/// Like [`TIERING_BUGS`], with processors.
pub const TIERED_TRANSACTION_BUGS: [(&str, u64); 1] = [("upload aborted batches like committed ones", 20)];

/// Like [`BUGS`], for a single broker with processors.
pub const TRANSACTION_BUGS: [(&str, u64); 6] = [
    ("leave aborted transactions out of a fetch", 5),
    ("apply pending offsets at once", 5),
    ("accept a transactional batch without verification", 10),
    ("verify a write of a transaction that has ended", 100),
    ("end a transaction on an old connection", 100),
    ("send markers before the decision is committed", 200),
];

/// Like [`BUGS`], for a single broker with clients of the schema registry.
pub const REGISTRY_BUGS: [(&str, u64); 1] = [("confirm schemas before they are stored", 40)];

/// Like [`BUGS`], for a cluster under [overload](crate::overload).
pub const OVERLOAD_BUGS: [(&str, u64); 1] = [("begin rounds however much they cost", 4)];

/// Like [`BUGS`], for two clusters with a [mirror](crate::mirror).
pub const MIRROR_BUGS: [(&str, u64); 4] = [
    ("leave transactions open at a promotion", 5),
    ("keep the producers of a promoted mirror", 5),
    ("trust a source that has changed", 60),
    ("copy offsets beyond the end of a mirror", 10),
];

/// Like [`MIRROR_BUGS`], with a source that compacts while its copy is held back.
pub const MIRROR_EXPIRY_BUGS: [(&str, u64); 2] = [("miss a marker in a gap", 100), ("miss a tombstone in a gap", 200)];

/// Like [`BUGS`], for a dead-letter queue and a streams group in the runs of [`crate::groups`].
pub const GROUP_BUGS: [(&str, u64); 2] =
    [("archive a dead letter whose copy has failed", 10), ("give a task away before it is revoked", 10)];

/// Like [`BUGS`], for the runs of [`crate::tables`].
pub const TABLE_BUGS: [(&str, u64); 6] = [
    ("translate aborted records", 3),
    ("release records before their table has them", 30),
    ("keep the offsets after a rollback", 30),
    ("forget the offsets of expired snapshots", 20),
    ("sweep delete files", 10),
    ("lose the deletes that arrive during a merge", 40),
];
