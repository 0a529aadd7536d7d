//! Reads everything that a list of objects names, and checks it.

use std::time::Duration;

use ailurus_model::Offset;
use ailurus_rt::{self as rt, ObjectStore, ObjectStoreError};

use crate::error::{TierDamage, TierError};
use crate::reading::cache::SectionCache;
use crate::root::TierRoot;
use crate::row::TierRow;
use crate::tree::TierTree;
use crate::unlisted::read_directory;

/// The least size of the cache of a verification. A smaller one would not read ahead.
const CACHE_BYTES_MIN: u64 = 256 << 10;
/// Time after which a verification begins no further segment, so that its caller gets an answer.
const VERIFY_TIME: Duration = Duration::from_secs(2);
/// Number of problems after which a verification begins no further segment.
const PROBLEMS_MAX: usize = 100;

/// The result for a part of a list.
#[derive(Clone, Default, Debug)]
pub struct TierVerification {
    /// The offset from which the next part continues, unless the list has ended.
    pub next: Option<Offset>,
    /// The number of remote segments that were read.
    pub segments: u32,
    /// The size of their batches.
    pub bytes: u64,
    /// One sentence for each damaged or missing object.
    pub problems: Vec<String>,
    /// The damaged parts of objects among the problems.
    pub damage: Vec<TierDamage>,
}

impl TierVerification {
    /// Records a damaged range, and returns the offset after it.
    fn note(&mut self, error: TierError) -> Result<Offset, ObjectStoreError> {
        Ok(self.add(error.into_damage()?))
    }

    fn add(&mut self, damage: TierDamage) -> Offset {
        let end = damage.offsets.end;
        self.problems.push(damage.to_string());
        self.damage.push(damage);
        end
    }
}

/// Checks some segments of `root` from `from` on. All bytes come from the store, through a cache of
/// `cache_bytes` that no other reader has filled.
///
/// # Errors
/// The store does not answer.
pub async fn verify(
    store: &ObjectStore,
    root: &TierRoot,
    mut from: Offset,
    cache_bytes: u64,
) -> Result<TierVerification, ObjectStoreError> {
    let (cache, begun) = (SectionCache::new(store.clone(), cache_bytes.max(CACHE_BYTES_MIN)), rt::now());
    let (tree, mut found) = (TierTree::new(root, &cache), TierVerification::default());
    let _patient = cache.load_patiently();
    from = from.max(root.start());
    while from < root.end() && begun.elapsed() < VERIFY_TIME && found.problems.len() < PROBLEMS_MAX {
        from = match tree.find_segment(from, &|_| true).await {
            Ok(row) => {
                let row = row.expect("the list has each offset before its end");
                verify_segment(&store.patient(), tree, &row, from, &mut found).await?;
                row.end
            }
            Err(error) => found.note(error)?,
        };
    }
    Ok(TierVerification { next: (from < root.end()).then_some(from), ..found })
}

async fn verify_segment(
    store: &ObjectStore,
    tree: TierTree<'_>,
    segment: &TierRow,
    mut from: Offset,
    found: &mut TierVerification,
) -> Result<(), ObjectStoreError> {
    let known = found.problems.len();
    while from < segment.end {
        from = match tree.next_block(from, tree.root().end()).await {
            Ok((row, block)) if block.is_sound(row.base..row.end) => {
                found.bytes += row.bytes;
                row.end
            }
            Ok((row, _)) => found.note(TierError::damaged(&row, "has an invalid batch"))?,
            Err(error) => found.note(error)?,
        };
        rt::yield_if_needed().await;
    }
    found.segments += 1;
    // The end of a shared object is checked once for all its partitions.
    let name = segment.object();
    if found.problems.len() == known && !name.is_shared() && read_directory(store, name).await?.is_none() {
        found.add(TierDamage::readable(segment, "has a damaged end"));
    }
    Ok(())
}
