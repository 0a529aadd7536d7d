//! Positions in a log as people name them, for a reset of a group and a trim of a topic.

use std::collections::BTreeMap;
use std::ops::Range;

use ailurus_client::{Client, Isolation, TopicPartition, When};
use serde::Deserialize;

use crate::http::ApiError;

/// Maximum number of partitions in one reset or trim.
const PARTITIONS_MAX: usize = 10_000;

/// A position in each of several partitions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(tag = "kind", rename_all = "snake_case", deny_unknown_fields)]
pub(crate) enum ChosenPosition {
    /// The first record that is retained.
    Earliest {},
    /// The end of the log.
    Latest {},
    /// The first record from a time on, or the end if there is none.
    Time {
        /// Milliseconds since 1970.
        #[cfg_attr(test, schema(minimum = 0))]
        timestamp_ms: i64,
    },
    /// An offset.
    Offset {
        /// The offset.
        #[cfg_attr(test, schema(minimum = 0))]
        offset: i64,
    },
    /// A distance from the present position: a group's offset, or the start of a trimmed log.
    Shift {
        /// The number of offsets. A negative number goes back.
        by: i64,
    },
}

/// The offsets of one partition that a position is resolved with.
pub(crate) struct Landmarks {
    /// The offsets that can be read.
    pub(crate) log: Range<i64>,
    /// The first offset from the position's time on, if there is one.
    at_time: Option<i64>,
}

impl ChosenPosition {
    /// Refuses negative times and offsets.
    pub(crate) fn check(self) -> Result<(), ApiError> {
        match self {
            ChosenPosition::Time { timestamp_ms: ..0 } => Err(ApiError::invalid("the time must not be before 1970")),
            ChosenPosition::Offset { offset } => check_offset(offset),
            _ => Ok(()),
        }
    }

    /// Asks the leaders of `partitions` for their landmarks.
    pub(crate) async fn landmarks(
        self,
        client: &Client,
        partitions: &[TopicPartition],
    ) -> Result<BTreeMap<TopicPartition, Landmarks>, ApiError> {
        check_count(partitions.len())?;
        let list = |when| Box::pin(client.list_offsets(partitions, when, Isolation::ReadUncommitted));
        let (starts, ends) = (list(When::Earliest).await?, list(When::Latest).await?);
        let times = match self {
            ChosenPosition::Time { timestamp_ms } => list(When::Time(timestamp_ms)).await?,
            _ => BTreeMap::new(),
        };
        let landmarks = |place: &TopicPartition| {
            let (start, end) = (starts[place].offset, ends[place].offset);
            let at_time = times.get(place).map(|found| found.offset).filter(|offset| *offset >= 0);
            (place.clone(), Landmarks { log: start..end.max(start), at_time })
        };
        Ok(partitions.iter().map(landmarks).collect())
    }

    /// Returns the offset of this position, which may be outside the log. A shift has none without
    /// a `present` offset.
    pub(crate) fn resolve(self, landmarks: &Landmarks, present: Option<i64>) -> Option<i64> {
        let log = &landmarks.log;
        match self {
            ChosenPosition::Earliest {} => Some(log.start),
            ChosenPosition::Latest {} => Some(log.end),
            // A record may have been appended since the end was looked up.
            ChosenPosition::Time { .. } => Some(landmarks.at_time.map_or(log.end, |offset| offset.min(log.end))),
            ChosenPosition::Offset { offset } => Some(offset),
            ChosenPosition::Shift { by } => present.map(|present| present.saturating_add(by)),
        }
    }
}

/// Refuses a negative offset. To Kafka, -1 would mean the end of the log or no offset.
pub(crate) fn check_offset(offset: i64) -> Result<(), ApiError> {
    match offset {
        0.. => Ok(()),
        _ => Err(ApiError::invalid(format!("an offset must not be negative, but {offset} is"))),
    }
}

/// Refuses a change of no partition, or of too many.
pub(crate) fn check_count(count: usize) -> Result<(), ApiError> {
    match count {
        1..=PARTITIONS_MAX => Ok(()),
        _ => Err(ApiError::invalid(format!("choose from 1 to {PARTITIONS_MAX} partitions, not {count}"))),
    }
}

/// Returns the `chosen` partitions of an existing topic in order, or all of them.
pub(crate) async fn partitions_of(
    client: &Client,
    topic: &str,
    chosen: Option<Vec<i32>>,
) -> Result<Vec<TopicPartition>, ApiError> {
    ailurus_cluster::controller::topics::check_name(topic).map_err(ApiError::invalid)?;
    let count = client.topic(topic, false).await?.partitions.len() as i32;
    let mut numbers = chosen.unwrap_or_else(|| (0..count).collect());
    check_count(numbers.len())?;
    numbers.sort_unstable();
    numbers.dedup();
    match numbers.iter().find(|number| !(0..count).contains(*number)) {
        Some(number) => Err(ApiError::not_found(format!("topic {topic} has no partition {number}"))),
        None => Ok(numbers.into_iter().map(|number| (topic.to_owned(), number)).collect()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn positions_resolve_to_offsets() {
        let time = ChosenPosition::Time { timestamp_ms: 1 };
        let cases = [
            (ChosenPosition::Earliest {}, None, None, Some(10)),
            (ChosenPosition::Latest {}, None, None, Some(50)),
            (time, Some(20), None, Some(20)),
            (time, Some(51), None, Some(50)),
            (time, None, None, Some(50)),
            (ChosenPosition::Offset { offset: 70 }, None, Some(30), Some(70)),
            (ChosenPosition::Shift { by: -5 }, None, Some(30), Some(25)),
            (ChosenPosition::Shift { by: i64::MAX }, None, Some(30), Some(i64::MAX)),
            (ChosenPosition::Shift { by: -5 }, None, None, None),
        ];
        for (position, at_time, present, expected) in cases {
            assert_eq!(position.resolve(&Landmarks { log: 10..50, at_time }, present), expected, "{position:?}");
        }
    }
}
