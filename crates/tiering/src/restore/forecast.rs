//! Says how much a restore brings back of a partition, and how much retention deletes at once.

use std::rc::Rc;

use ailurus_model::Offset;
use ailurus_partition::Background;
use ailurus_rt as rt;
use ailurus_settings::TopicConfig;
use ailurus_tier::{ListDraft, SectionCache, TierCut, TierError, TierRoot, TierTree};

/// The amounts that a restore brings back of one partition.
#[derive(Default)]
pub(super) struct RestoreForecast {
    /// The offset at which the partition continues.
    pub(super) end: Offset,
    /// The number of offsets, without gaps and without the records that a cut removes.
    pub(super) records: i64,
    pub(super) bytes: u64,
    /// The part of `records` that retention no longer keeps.
    pub(super) expired_records: i64,
}

/// A readable part of a list, as far as it is restored.
struct RestoredPart {
    root: TierRoot,
    end: Offset,
    /// The bytes of the part's list before its start.
    bytes_before: u64,
    bytes: u64,
}

impl RestoreForecast {
    /// Returns the forecast for a list that ends before its first record after `until_ms`.
    pub(super) async fn of(
        draft: &ListDraft,
        cache: &Rc<SectionCache>,
        until_ms: Option<i64>,
        config: &TopicConfig,
    ) -> Result<RestoreForecast, TierError> {
        let (mut forecast, mut parts) = (RestoreForecast { end: draft.end(), ..Default::default() }, Vec::new());
        let mut is_cut = false;
        for (root, mut end) in draft.parts() {
            let tree = TierTree::new(&root, cache);
            let cut = match until_ms {
                Some(time_ms) => TierCut::find(tree, time_ms, &Background).await?.filter(|cut| cut.end <= end),
                None => None,
            };
            let (bytes_before, mut bytes_through) =
                (tree.bytes_before(root.start()).await?, tree.bytes_before(end).await?);
            if let Some(cut) = &cut {
                bytes_through = tree.bytes_before(root.end()).await?.saturating_sub(cut.dropped_bytes);
                (end, forecast.end, is_cut) = (cut.end, cut.end, true);
                forecast.records -= i64::from(cut.dropped_records);
            }
            let bytes = bytes_through.saturating_sub(bytes_before);
            forecast.records = (forecast.records + end.since(root.start())).max(0);
            forecast.bytes = forecast.bytes.saturating_add(bytes);
            parts.push(RestoredPart { root, end, bytes_before, bytes });
            if is_cut {
                break;
            }
        }
        if config.cleanup_policy.delete {
            let oldest_ms =
                if config.retention_ms < 0 { i64::MIN } else { rt::unix_ms().saturating_sub(config.retention_ms) };
            let excess = forecast.bytes.saturating_sub(u64::try_from(config.retention_bytes).unwrap_or(u64::MAX));
            forecast.expired_records = match until_ms.is_some_and(|time_ms| is_cut && time_ms < oldest_ms) {
                true => forecast.records,
                false => expired(&parts, cache, excess, oldest_ms).await?.min(forecast.records),
            };
        }
        Ok(forecast)
    }
}

/// Returns the number of offsets before the first segment that retention keeps.
async fn expired(
    parts: &[RestoredPart],
    cache: &Rc<SectionCache>,
    mut excess: u64,
    oldest_ms: i64,
) -> Result<i64, TierError> {
    let mut count = 0;
    for RestoredPart { root, end, bytes_before, bytes } in parts {
        let (tree, deleted_bytes) = (TierTree::new(root, cache), bytes_before.saturating_add(excess));
        if excess == 0 && root.rows().first().is_some_and(|first| first.oldest_ms >= oldest_ms) {
            break;
        }
        let kept = match tree.find_segment(root.start(), &|row| row.is_retained(deleted_bytes, oldest_ms)).await {
            // Retention stops there, too.
            Err(TierError::Damaged { .. }) => break,
            kept => kept?,
        };
        count += kept.map_or(*end, |row| row.base.clamp(root.start(), *end)).since(root.start());
        if kept.is_some() {
            break;
        }
        excess = excess.saturating_sub(*bytes);
    }
    Ok(count)
}
