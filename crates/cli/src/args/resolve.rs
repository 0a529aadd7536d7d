//! Resolves the positions that users write to offsets of partitions.

use std::collections::BTreeMap;

use ailurus_client::{Client, ClientError, Isolation, TopicPartition, When, no_partition};

use crate::args::position::Position;
use crate::args::units::as_unix_time;
use crate::output::report::tell;

/// An offset for each of several partitions.
pub(crate) type Offsets = BTreeMap<TopicPartition, i64>;

/// The first offsets and the end offsets of several partitions.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Bounds {
    pub(crate) start: Offsets,
    pub(crate) end: Offsets,
}

impl Bounds {
    /// Returns whether `offset` is after the end of all partitions.
    pub(crate) fn end_before(&self, offset: i64) -> bool {
        self.end.values().all(|end| *end < offset)
    }

    /// Returns the number of offsets that exist before those in `offsets`.
    pub(crate) fn records_before(&self, offsets: &Offsets) -> i64 {
        offsets.iter().map(|(place, offset)| (offset.min(&self.end[place]) - self.start[place]).max(0)).sum()
    }

    /// Returns the time that a plain number means if it is a Unix time, as in rpk, and no partition
    /// has such an offset. Other positions are returned as they are.
    pub(crate) fn as_meant(&self, position: Position, now: i64) -> Position {
        let Position::Offset(number) = position else { return position };
        let Some(time) = as_unix_time(number, now).filter(|_| self.end_before(number)) else { return position };
        tell(&format!("note: no partition has the offset {number}, so it is read as Unix time"));
        Position::Time(time)
    }
}

/// Requests the first offsets and the end offsets from the partition leaders.
pub(crate) async fn bounds(
    client: &Client,
    partitions: &[TopicPartition],
    isolation: Isolation,
) -> Result<Bounds, ClientError> {
    let offsets = async |when| {
        let found = client.list_offsets(partitions, when, isolation).await?;
        Ok::<Offsets, ClientError>(found.into_iter().map(|(partition, found)| (partition, found.offset)).collect())
    };
    Ok(Bounds { start: offsets(When::Earliest).await?, end: offsets(When::Latest).await? })
}

/// Returns the offset of `position` in each partition, always between its start and its end. The
/// position "committed" means the start in partitions without a committed offset. A time after the
/// last record means the end.
pub(crate) async fn resolve(
    client: &Client,
    bounds: &Bounds,
    position: Position,
    committed: &Offsets,
    isolation: Isolation,
) -> Result<Offsets, ClientError> {
    let mut by_time = Offsets::new();
    if let Position::Time(time) = position {
        let partitions: Vec<TopicPartition> = bounds.start.keys().cloned().collect();
        let found = client.list_offsets(&partitions, When::Time(time), isolation).await?;
        by_time.extend(found.into_iter().filter(|(_, found)| found.offset >= 0).map(|(p, found)| (p, found.offset)));
    }
    let ranges = bounds.start.iter().map(|(partition, start)| (partition, *start, bounds.end[partition]));
    let offset = |partition: &TopicPartition, start: i64, end: i64| match position {
        Position::Earliest => start,
        Position::Latest => end,
        Position::Committed => committed.get(partition).copied().unwrap_or(start),
        Position::Offset(offset) => offset,
        Position::BeforeEnd(count) => end.saturating_sub(count),
        Position::Time(_) => by_time.get(partition).copied().unwrap_or(end),
    };
    Ok(ranges.map(|(p, start, end)| (p.clone(), offset(p, start, end).clamp(start, end.max(start)))).collect())
}

/// Tells the user about offsets that do not exist, and which offsets are used instead.
pub(crate) fn tell_replaced(position: Position, bounds: &Bounds, used: &Offsets) {
    let Position::Offset(wanted) = position else { return };
    for ((topic, partition), used) in used.iter().filter(|(_, used)| **used != wanted) {
        let place = (topic.clone(), *partition);
        let (start, end) = (bounds.start[&place], bounds.end[&place]);
        tell(&format!(
            "partition {partition} of topic {topic} has offsets {start} to {end}, not {wanted}: using {used}"
        ));
    }
}

/// Parses `orders` (all partitions), `orders:0,2` or `orders/0,2`.
pub(crate) fn parse_topic_partitions(text: &str) -> Result<(String, Option<Vec<i32>>), String> {
    let Some((topic, partitions)) = text.split_once([':', '/']) else { return Ok((text.to_owned(), None)) };
    let number = |part: &str| part.trim().parse::<i32>().ok().filter(|number| *number >= 0);
    let partitions: Option<Vec<i32>> = partitions.split(',').map(number).collect();
    let bad = || format!("`{text}` is not a topic with partitions: write orders or orders:0,2");
    Ok((topic.to_owned(), Some(partitions.ok_or_else(bad)?)))
}

/// Returns the chosen partitions of a topic, which must exist, or all of them.
pub(crate) async fn partitions_of(
    client: &Client,
    topic: &str,
    chosen: Option<&[i32]>,
    create: bool,
) -> Result<Vec<TopicPartition>, ClientError> {
    let known = client.topic(topic, create).await?;
    let all = known.partitions.iter().map(|partition| partition.partition);
    let Some(chosen) = chosen else { return Ok(all.map(|partition| (topic.to_owned(), partition)).collect()) };
    let count = known.partitions.len() as i32;
    match chosen.iter().find(|partition| !(0..count).contains(*partition)) {
        None => Ok(chosen.iter().map(|partition| (topic.to_owned(), *partition)).collect()),
        Some(missing) => Err(no_partition(topic, *missing, count)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn topics_with_partitions() {
        assert_eq!(parse_topic_partitions("a"), Ok(("a".into(), None)));
        assert_eq!(parse_topic_partitions("a:0, 2"), Ok(("a".into(), Some(vec![0, 2]))));
        assert!(parse_topic_partitions("a:x").is_err());
        assert!(parse_topic_partitions("a:-1").is_err());
        assert!(parse_topic_partitions("a:").is_err());
    }
}
