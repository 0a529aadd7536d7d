//! The measurements of a request, while it runs and once it has ended. Pure.

use std::net::SocketAddr;
use std::time::Duration;

use ailurus_model::{NodeId, TopicIdPartition};
use ailurus_partition::{FollowerWait, NAMED_FOLLOWERS_MAX};
use ailurus_rt::Instant;
use ailurus_security::Principal;
use ailurus_wire::{ApiKey, RequestHeader};

use super::stage::Stage;
use super::timeline::Timeline;

/// The part of a client id that is kept, in bytes.
const CLIENT_ID_BYTES_MAX: usize = 96;

/// The measurements of one request. They have a fixed size.
#[derive(Clone)]
pub(crate) struct Measurements {
    pub(crate) timeline: Timeline,
    /// `None` until the request has reached its handler.
    pub(crate) api: Option<ApiKey>,
    pub(crate) api_version: i16,
    pub(crate) correlation_id: i32,
    pub(crate) request_bytes: usize,
    pub(crate) response_bytes: usize,
    /// The wait that the response demands of the client.
    pub(crate) throttle: Duration,
    /// The partition that took longest, or the first one if no partition has stood out.
    pub(crate) partition: Option<TopicIdPartition>,
    pub(crate) partition_count: usize,
    pub(crate) followers: Option<FollowerWait>,
    client_id: [u8; CLIENT_ID_BYTES_MAX],
    client_id_bytes: usize,
}

/// A request that has ended, and was slow or sampled.
#[derive(Clone)]
pub(crate) struct RecordedRequest {
    pub(crate) measured: Measurements,
    pub(crate) sequence: i64,
    pub(crate) end: Instant,
    /// The wall clock at `end`.
    pub(crate) end_ms: i64,
    /// See [`Measurements::delay`].
    pub(crate) delay: Duration,
    pub(crate) principal: Principal,
    pub(crate) address: SocketAddr,
    pub(crate) is_slow: bool,
    pub(crate) is_sampled: bool,
    pub(crate) is_abandoned: bool,
}

const _: () = assert!(size_of::<RecordedRequest>() <= 640, "the manual states the memory of a shard's records");

impl Measurements {
    pub(crate) fn new() -> Self {
        Measurements {
            timeline: Timeline::default(),
            api: None,
            api_version: 0,
            correlation_id: 0,
            request_bytes: 0,
            response_bytes: 0,
            throttle: Duration::ZERO,
            partition: None,
            partition_count: 0,
            followers: None,
            client_id: [0; CLIENT_ID_BYTES_MAX],
            client_id_bytes: 0,
        }
    }

    /// Prepares the measurements for another request. [`Measurements::identify`] sets the other
    /// fields.
    pub(crate) fn clear(&mut self) {
        self.timeline.clear();
        (self.api, self.partition, self.followers) = (None, None, None);
        (self.response_bytes, self.partition_count, self.throttle) = (0, 0, Duration::ZERO);
    }

    /// Notes which request this is.
    pub(crate) fn identify(&mut self, api: ApiKey, header: &RequestHeader, request_bytes: usize) {
        (self.api, self.api_version, self.correlation_id) = (Some(api), header.api_version, header.correlation_id);
        self.request_bytes = request_bytes;
        let id = header.client_id.as_deref().unwrap_or_default();
        self.client_id_bytes = id.floor_char_boundary(CLIENT_ID_BYTES_MAX);
        self.client_id[..self.client_id_bytes].copy_from_slice(&id.as_bytes()[..self.client_id_bytes]);
    }

    pub(crate) fn client_id(&self) -> &str {
        str::from_utf8(&self.client_id[..self.client_id_bytes]).expect("the id was cut between two characters")
    }

    /// Returns the part of the throttle time that adds to the request's own time. A client that
    /// ignores throttle times spends them in [`Stage::Quota`], and must not count them twice.
    pub(crate) fn added_throttle(&self, end: Instant) -> Duration {
        self.throttle.saturating_sub(self.timeline.time_in(Stage::Quota, end))
    }

    /// Returns whether the time in `stage` is a part of the delay. Consumers send other requests
    /// behind their own waiting fetches. An earlier request that is slow has its own record.
    fn is_delayed_in(&self, stage: Stage) -> bool {
        stage != Stage::Wait && (stage != Stage::Earlier || self.api == Some(ApiKey::Produce))
    }

    /// Returns the time of the request without the waits that its client has asked for.
    pub(crate) fn delay(&self, end: Instant) -> Duration {
        let delays = self.timeline.spans(end).filter(|(stage, ..)| self.is_delayed_in(*stage));
        delays.map(|(_, start, end)| end - start).sum::<Duration>() + self.added_throttle(end)
    }

    /// Returns the stage with the greatest part of the delay, and this part.
    pub(crate) fn cause(&self, end: Instant) -> (Stage, Duration) {
        let mut parts = [Duration::ZERO; Stage::ALL.len()];
        self.timeline.spans(end).for_each(|(stage, start, end)| parts[stage as usize] += end - start);
        parts[Stage::Quota as usize] += self.added_throttle(end);
        let delays =
            Stage::ALL.into_iter().zip(parts).filter(|(stage, part)| self.is_delayed_in(*stage) && !part.is_zero());
        delays.max_by_key(|(_, part)| *part).unwrap_or_default()
    }

    /// Returns the follower for which the request has waited. If the wait has failed, it is known
    /// only if no other one was missing.
    pub(crate) fn follower(&self) -> Option<NodeId> {
        let FollowerWait { last, lagging, .. } = self.followers?;
        last.or(lagging[0].filter(|_| lagging[1].is_none()))
    }

    /// Returns all followers that had not confirmed the batch before the end of the wait.
    pub(crate) fn awaited(&self) -> [Option<NodeId>; NAMED_FOLLOWERS_MAX + 1] {
        let mut awaited = [None; NAMED_FOLLOWERS_MAX + 1];
        if let Some(FollowerWait { last, lagging, .. }) = self.followers {
            awaited[0] = last;
            awaited[1..].copy_from_slice(&lagging);
        }
        awaited
    }
}
