//! The background task that removes unused spill files and kept files, and erases the garbage in
//! the others.

use std::rc::Rc;

use ailurus_rt as rt;

use crate::segment::SegmentError;
use crate::shared::SharedStorage;
use crate::spill::Garbage;

/// Without garbage, the task looks for work this many times less often.
const QUIET_FACTOR: u32 = 30;
/// With much garbage, it looks this many times more often.
const SOON_SHARE: u32 = 4;

/// Runs the task until it is dropped. There is one such task per shard.
pub(crate) async fn run(shared: Rc<SharedStorage>) {
    let mut reported = None;
    loop {
        let turned = shared.journal.turned().notified();
        match step(&shared).await {
            Ok(true) => rt::yield_if_needed().await,
            Ok(false) if shared.spill.is_empty() => turned.await,
            Ok(false) => {
                let least = shared.config.erase_within_min;
                let wait = match Garbage::exists(&shared.spill) {
                    true if Garbage::work(&shared.spill, shared.shards) > least / SOON_SHARE => least / SOON_SHARE,
                    true => least,
                    false => least.saturating_mul(QUIET_FACTOR),
                };
                _ = rt::timeout(wait, turned).await;
            }
            Err(error) => {
                let text = Some(error.to_string());
                if reported != text {
                    tracing::warn!(%error, "deleted records could not be erased from a shared file; trying again");
                }
                reported = text;
                rt::sleep(shared.config.erase_within_min).await;
            }
        }
    }
}

/// Removes the unused files, and erases the garbage of one other file. Returns false if no garbage
/// is due.
async fn step(shared: &SharedStorage) -> Result<bool, SegmentError> {
    let (files, journal) = (&shared.spill, &shared.journal);
    let adopted = files.adopt_released(journal).await;
    let removed = files.remove_unused(journal).await;
    let work = Garbage::work(files, shared.shards);
    if !Garbage::is_due(files, shared.erasures.of_shared_files(work)) {
        shared.erasures.on_shared_files_erased();
        return adopted.and(removed).map(|()| false);
    }
    // A spill in progress may refer to bytes that no extent has yet.
    let turn = shared.drains.acquire(1).await;
    let Some(garbage) = Garbage::take(files, journal, shared.erasures.of_shared_files(work)) else {
        return Ok(true);
    };
    drop(turn);
    if !rt::planted!("erase an extent before its checkpoint is durable") {
        journal.flush_before(garbage.durable_at()).await;
    }
    let hurry_at = || files.is_space_short().then(rt::now).or(shared.erasures.of_shared_files(work).hurry_at);
    garbage.erase(files, &journal.pace, &hurry_at).await.map(|()| true)
}
