//! Compares an unchecked copy with its source, and lets its log record whether they differ. Each
//! shard checks one partition at a time.
//!
//! Both sides compact meanwhile, so a key may seem to differ in one pass. The record that causes
//! this is gone two passes later. Only a record that differs in all of them counts.

use std::ops::RangeInclusive;
use std::rc::Rc;
use std::time::Duration;

use ailurus_base::HashMap;
use ailurus_client::admin::mirrors::{IS_TOMBSTONE, unsettled_sides};
use ailurus_model::Offset;
use ailurus_partition::CopyExactness;
use ailurus_rt as rt;

use crate::copy::PartitionCopy;
use crate::service::MirrorService;
use crate::verify;

/// The number of passes in which a record must differ.
const PASSES: usize = 3;
/// A shard remembers one differing key for so many bytes of its memory. A key takes about 50 bytes.
const MEMORY_PER_KEY: u64 = 2048;
/// The bounds of the number of keys. With more, each pass compares only a range of the keys.
const KEYS: (u64, u64) = (1 << 14, 1 << 22);
/// Time for which a pass waits for a copy that does not advance, and keeps other copies waiting.
const STANDSTILL_MAX: Duration = Duration::from_secs(5);
/// The pause before a pass looks again whether the copy has advanced.
const LAG_PAUSE: Duration = Duration::from_millis(100);

/// Checks the copies of this shard until the future is dropped.
pub(crate) async fn run(service: Rc<MirrorService>) {
    let checks = async move {
        loop {
            service.check_due.notified().await;
            let copies = service.copiers.borrow().all();
            for copy in copies.iter().filter(|copy| copy.awaits_check()) {
                let check = CopyCheck { service: &service, copy, gap_count: copy.writer.gap_count() };
                // Without an outcome in its log the copy stays unchecked, and is compared again.
                if let Some(exactness) = Box::pin(check.decide()).await {
                    _ = copy.writer.conclude(exactness);
                }
            }
        }
    };
    rt::spawn(rt::TaskClass::Admin, checks).await
}

struct CopyCheck<'a> {
    service: &'a MirrorService,
    copy: &'a PartitionCopy,
    /// The value of [`PartitionCopy::gap_count`] at the beginning.
    gap_count: u64,
}

impl CopyCheck<'_> {
    /// Returns `None` if a side cannot be read, the copy does not catch up, or it gets a new gap.
    async fn decide(&self) -> Option<CopyExactness> {
        let mut first_key = Some(0);
        while let Some(first) = first_key {
            let mut keys = self.pass(first..=u64::MAX).await?;
            for _ in 1..PASSES {
                if !keys.by_key.is_empty() {
                    let mut again = self.pass(keys.range.clone()).await?;
                    again.by_key.retain(|key, (_, offset)| keys.by_key.get(key).is_some_and(|it| it.1 == *offset));
                    keys = again;
                }
            }
            if let Some(offset) = keys.by_key.values().map(|(_, offset)| *offset).min() {
                return Some(CopyExactness::OtherValue(offset));
            }
            first_key = keys.range.end().checked_add(1);
        }
        Some(CopyExactness::Exact)
    }

    /// Compares all records that the source has at the beginning.
    async fn pass(&self, range: RangeInclusive<u64>) -> Option<DifferingKeys> {
        let memory = self.service.cluster.settings().memory_bytes.map_or(u64::MAX, |bytes| bytes as u64);
        let count_max = (memory / u64::from(rt::shard_count()) / MEMORY_PER_KEY).clamp(KEYS.0, KEYS.1) as usize;
        let mut keys = DifferingKeys { range, count_max, by_key: HashMap::default() };
        let (id, mut from, mut goal, mut advanced_at) = (self.copy.partition.id(), Offset::ZERO, None, rt::now());
        loop {
            let part = verify::part(self.service, id, from, !keys.by_key.is_empty()).await;
            let part =
                part.inspect_err(|(_, reason)| tracing::debug!(%id, ?reason, "a copy cannot be checked")).ok()?;
            if part.mismatch.is_some() || self.copy.writer.gap_count() != self.gap_count {
                return None;
            }
            for ([key @ .., flags], offset) in part.keys.as_chunks::<9>().0.iter().zip(part.key_offsets) {
                keys.add(u64::from_be_bytes(*key), *flags, offset);
            }
            let next = Offset(part.response.next_offset);
            let goal = *goal.get_or_insert(Offset(part.response.source_end_offset));
            if next >= goal {
                return Some(keys);
            } else if next > from {
                (from, advanced_at) = (next, rt::now());
            } else if part.response.is_final || advanced_at.elapsed() >= STANDSTILL_MAX {
                self.copy.writer.postpone_check(goal.min(Offset(part.response.source_end_offset)));
                return None;
            } else {
                rt::sleep(LAG_PAUSE).await;
            }
        }
    }
}

/// The keys whose latest values differ so far.
struct DifferingKeys {
    /// The digests of the keys that are compared. The range shrinks if too many differ.
    range: RangeInclusive<u64>,
    count_max: usize,
    /// The sides with a value that the other side lacks, and the offset of the last such value.
    by_key: HashMap<u64, (u8, Offset)>,
}

impl DifferingKeys {
    /// Takes the next record of either side.
    fn add(&mut self, key: u64, flags: u8, offset: Offset) {
        if !self.range.contains(&key) {
            return;
        }
        let (before, earlier) = self.by_key.remove(&key).unwrap_or((0, offset));
        match unsettled_sides(before, flags) {
            0 => {}
            sides => _ = self.by_key.insert(key, (sides, if flags & IS_TOMBSTONE == 0 { offset } else { earlier })),
        }
        while self.by_key.len() > self.count_max {
            self.range = *self.range.start()..=self.range.start().midpoint(*self.range.end());
            self.by_key.retain(|key, _| self.range.contains(key));
        }
    }
}

#[cfg(test)]
mod tests {
    use ailurus_client::admin::mirrors::{IN_MIRROR, IN_SOURCE};

    use super::*;

    #[test]
    fn too_many_keys_narrow_the_range_and_none_within_it_is_lost() {
        let mut keys = DifferingKeys { range: 8..=23, count_max: 4, by_key: HashMap::default() };
        (0..30).rev().for_each(|key| keys.add(key, IN_MIRROR, Offset(key as i64)));
        keys.add(9, IN_SOURCE | IN_MIRROR, Offset(30));
        let mut left: Vec<_> = keys.by_key.values().map(|(_, offset)| offset.0).collect();
        left.sort();
        assert_eq!((keys.range, left), (8..=11, vec![8, 10, 11]));
    }
}
