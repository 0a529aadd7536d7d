//! The objects that hold the first roots of restored partitions. The first replica of such a
//! partition reads its root before it leads.

use std::rc::Rc;
use std::time::Duration;

use ailurus_base::crc::crc32c;
use ailurus_model::{Term, TopicId};
use ailurus_partition::TierEntry;
use ailurus_rt::{self as rt, ObjectStore, ObjectStoreError};
use ailurus_storage::{Log, StorageError};
use ailurus_tier::TierRoot;
use bytes::Bytes;

use crate::metadata::restore::RestorePoint;

/// The folder of these objects.
pub const RESTORE_POINTS_FOLDER: &str = "origins";
/// Time limit of the read of a root. Other partitions may wait for their turn to open meanwhile.
const READ_TIME_MAX: Duration = Duration::from_secs(8);

/// The reason why a restored partition cannot begin yet.
#[derive(Debug, thiserror::Error)]
pub(crate) enum RestorePointError {
    #[error("the partition is being restored, but this broker has no remote.storage.url")]
    NoStore,
    #[error("the partition is being restored, and {0} cannot be read: {1}")]
    Store(String, ObjectStoreError),
    #[error("the partition is being restored, and the object {0} is damaged")]
    Damaged(String),
    #[error(transparent)]
    Log(#[from] StorageError),
}

/// Returns the name of the object with this id.
pub fn name_of(object: u128) -> String {
    format!("{RESTORE_POINTS_FOLDER}/{object:032x}")
}

/// Returns an id for an object with the roots of `topic`.
pub fn new_id(topic: TopicId) -> u128 {
    topic.0 >> 64 << 64 | rt::random_u128() >> 64
}

/// Returns whether an object may have been written for `topic`. It must stay while that topic can
/// be restored, because the command that names the object follows its write.
pub fn may_belong_to(object: u128, topic: TopicId) -> bool {
    object >> 64 == topic.0 >> 64
}

/// Returns the id of the object with exactly this name.
pub fn id_of(name: &str) -> Option<u128> {
    u128::from_str_radix(name.rsplit('/').next()?, 16).ok().filter(|id| name_of(*id) == name)
}

/// Returns the content of an object with `roots`, and the restore point of each. A root comes with
/// the number of refoundings that its partition has had.
pub fn encode(object: u128, roots: &[(TierRoot, u16)]) -> (Vec<Bytes>, Vec<RestorePoint>) {
    let mut next = 0;
    let add = |(root, refoundings): &(TierRoot, u16)| {
        let (bytes, position) = (root.encode(), next);
        let (length, crc) = (bytes.len() as u32, crc32c(&bytes));
        next += length;
        (bytes, RestorePoint { object, position, length, crc, end: root.end().0, refoundings: refoundings + 1 })
    };
    roots.iter().map(add).unzip()
}

/// Lets the log of a restored partition begin after its records in the store, unless it has begun.
pub(crate) async fn begin_log(
    log: &Rc<Log>,
    point: RestorePoint,
    store: Option<&ObjectStore>,
) -> Result<(), RestorePointError> {
    if log.end_offset().0 >= point.end || point.is_view() {
        return Ok(());
    }
    let (name, position) = (name_of(point.object), u64::from(point.position));
    let read = store.ok_or(RestorePointError::NoStore)?.get(name.clone(), position..position + u64::from(point.length));
    let late = |_| Err(ObjectStoreError::Unavailable(format!("no answer within {} s", READ_TIME_MAX.as_secs())));
    let list = rt::timeout(READ_TIME_MAX, read)
        .await
        .unwrap_or_else(late)
        .map_err(|error| RestorePointError::Store(name.clone(), error))?;
    let root = TierRoot::decode(log.id().topic, &list).filter(|_| crc32c(&list) == point.crc);
    let root = root.ok_or(RestorePointError::Damaged(name))?;
    let (start, end) = (root.start(), root.end());
    let term = root.term_of(end).unwrap_or(Term(0));
    Ok(TierEntry { start, end, list }.restore(log, term).await?)
}
