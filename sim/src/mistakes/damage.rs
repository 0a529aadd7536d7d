//! An object with records is damaged or disappears while its cluster runs.
//!
//! The properties:
//! - A partition that cannot be read whole makes the cluster unhealthy, also after a restart.
//! - A skip removes only offsets of the damaged object.
//! - Once the object is back or skipped, the cluster is healthy.

use std::collections::BTreeMap;
use std::ops::Range;

use ailurus_client::Client;
use ailurus_rt as rt;
use ailurus_rt::sim::World;
use ailurus_tier::{ObjectName, read_directory};
use ailurus_wire::verify_store::VerifyStoreRequest;
use bytes::Bytes;

use super::ledger::{Ledger, failed};
use super::procedures::{self, POLL};
use crate::draw::Draw;
use crate::history::TopicPartition;

/// Attempts of a request that the cluster refuses while a list of objects changes.
const ATTEMPTS_MAX: usize = 40;

/// The offsets that one object has of each partition.
pub(super) type ObjectOffsets = BTreeMap<TopicPartition, Range<i64>>;

/// Removes the object `name`, shortens it, or changes one bit. Returns its sound content.
pub(super) fn spoil(world: &mut World, draw: &Draw, name: &str) -> Option<Bytes> {
    let mut store = world.store();
    let sound = store.objects().remove(name)?;
    let (mut bytes, position) = (sound.to_vec(), draw.below(sound.len() as u64) as usize);
    match draw.below(3) {
        0 => return Some(sound),
        1 => bytes.truncate(position),
        _ => bytes[position] ^= 1 << draw.below(8),
    }
    store.objects().insert(name.to_owned(), bytes.into());
    Some(sound)
}

/// Returns the offsets of existing topics that the object `name` has.
pub(super) async fn offsets_in(client: &Client, name: ObjectName) -> Result<ObjectOffsets, String> {
    let topics = client.metadata(None, false).await.map_err(failed)?.topics;
    // A sweep may have deleted the object.
    let directory = read_directory(&rt::ObjectStore::simulated(), name).await.ok().flatten().unwrap_or_default();
    let named = |(id, row): (ailurus_model::TopicIdPartition, ailurus_tier::TierRow)| {
        let topic = topics.iter().find(|topic| topic.id == id.topic)?;
        Some(((topic.name.clone(), id.partition.0), row.base.0..row.end.0))
    };
    Ok(directory.into_iter().filter_map(named).collect())
}

/// Lets the leaders of `partitions` read all their objects.
pub(super) async fn verify(client: &Client, partitions: &ObjectOffsets) -> Result<(), String> {
    for (topic, partition_index) in partitions.keys() {
        let (topic, partition_index, mut from_offset) = (Some(topic.as_str().into()), *partition_index, 0);
        while from_offset >= 0 {
            let request =
                VerifyStoreRequest { topic: topic.clone(), partition_index, from_offset, ..Default::default() };
            from_offset = client.verify_store(&request).await.map_err(failed)?.next_offset;
        }
    }
    Ok(())
}

/// Waits until the repairs have ended, and returns whether health reports lost records.
pub(super) async fn until_repaired_or_lost(client: &Client, spoiled: &[String]) -> Result<bool, String> {
    let has_ended = |found: &[String]| found.iter().all(|problem| problem.contains("are lost"));
    Ok(!procedures::until_problems(client, "damage is repaired or reported", spoiled, has_ended).await?.is_empty())
}

/// Waits until health reports lost records, without reading any.
pub(super) async fn until_lost(client: &Client) -> Result<(), String> {
    let is_lost = |found: &[String]| found.iter().any(|problem| problem.contains("are lost"));
    procedures::until_problems(client, "known damage stays known", &[], is_lost).await.map(drop)
}

/// Gives up the records without a good copy, which must be among the `offsets` of the object.
pub(super) async fn skip(client: &Client, ledger: &mut Ledger, offsets: &ObjectOffsets) -> Result<(), String> {
    for (id, in_object) in offsets {
        let mut skipped = client.skip_damage(&id.0, id.1, None, false).await;
        for _ in 0..ATTEMPTS_MAX {
            if skipped.is_ok() {
                break;
            }
            rt::sleep(POLL).await;
            skipped = client.skip_damage(&id.0, id.1, None, false).await;
        }
        for lost in skipped.map_err(failed)?.into_iter().map(|lost| lost.from..lost.to) {
            if lost.start < in_object.start || lost.end > in_object.end {
                return Err(format!("violated: a skip loses no intact record: {id:?} {lost:?}, not {in_object:?}"));
            }
            ledger.note_skip(id, lost);
        }
    }
    Ok(())
}
