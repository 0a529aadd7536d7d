//! Divides a shard's memory for requests among the kinds of data that need it.
//!
//! Invariants:
//! - No frame is read and no response is filled beyond the memory that was granted here.
//! - Large frames, responses that clients do not read, and waiting fetches cannot use up the memory
//!   for small frames, because each kind has its own part.
//! - Incomplete frames hold at most half of each part for frames (see `connection::frame_reader`).

use std::cell::RefCell;
use std::rc::{Rc, Weak};

use ailurus_base::HashMap;
use ailurus_base::sync::Semaphore;
use ailurus_rt::{Foreign, Memory, Permit};
use ailurus_security::Principal;

/// Largest size of a small frame, in bytes. Heartbeats, queries and offset commits of ordinary
/// clients are smaller.
pub(crate) const SMALL: u64 = 64 << 10;

/// Largest size of an ordinary produce request, in bytes. Java clients send at most 1 MiB unless
/// they are configured otherwise.
const MIDDLE: u64 = 2 << 20;

/// Size of the largest produce request of a Java client with default settings, including the bytes
/// around its records. The memory for large frames is at least twice this size where the shard has
/// enough memory, so that such a frame is granted.
const ORDINARY: u64 = (1 << 20) + SMALL;
// The size classes are tried in this order. An ordinary produce request belongs to the second one.
const _: () = assert!(SMALL < ORDINARY && ORDINARY <= MIDDLE);

/// Requests that decode into at most this many bytes use their own part of the memory. Otherwise a
/// few huge requests would keep all others waiting.
const DECODED_SMALL: u64 = 256 << 10;

/// The memory for the frames of one size class.
pub(crate) struct FrameMemory {
    all: Rc<Memory>,
    /// Limits how much of `all` incomplete frames may hold: half of it, which is enough for the
    /// largest frame.
    incomplete: Rc<Memory>,
    /// See [`FrameMemory::allowance`]. An allowance exists while frames use it.
    allowances: RefCell<HashMap<Principal, Weak<Semaphore>>>,
}

/// Memory of a frame that has not arrived completely. `share` counts towards the limit for
/// incomplete frames and is released when the frame is complete.
pub(crate) struct Incomplete {
    pub(crate) permit: Permit,
    pub(crate) share: Permit,
}

impl Incomplete {
    pub(crate) fn join(&mut self, other: Incomplete) {
        self.permit.join(other.permit);
        self.share.join(other.share);
    }
}

impl FrameMemory {
    fn new(bytes: u64) -> Self {
        FrameMemory { all: Memory::new(bytes), incomplete: Memory::new(bytes / 2), allowances: RefCell::default() }
    }

    /// Returns the size of each allowance: a quarter of the memory.
    pub(crate) fn allowance_bytes(&self) -> u64 {
        self.all.largest() / 2
    }

    /// Returns the allowance of a principal, from which its frames take their size before they are
    /// received in parts. A larger frame takes all of it. The unfinished frames of one principal
    /// therefore leave at least a quarter of the memory to others.
    pub(crate) fn allowance(&self, principal: &Principal) -> Rc<Semaphore> {
        let mut allowances = self.allowances.borrow_mut();
        if let Some(allowance) = allowances.get(principal).and_then(Weak::upgrade) {
            return allowance;
        }
        allowances.retain(|_, allowance| allowance.strong_count() > 0);
        let allowance = Semaphore::new(self.allowance_bytes());
        allowances.insert(principal.clone(), Rc::downgrade(&allowance));
        allowance
    }

    /// Returns the whole memory of this size class, from which complete frames take theirs.
    pub(crate) fn all(&self) -> &Rc<Memory> {
        &self.all
    }

    /// Prepares the permit of a frame for the shards that its request calls.
    ///
    /// While at most a quarter of the memory is in use, the permit does not wake this shard, and
    /// returns with the answers at the latest. Such permits therefore hold at most that quarter.
    pub(crate) fn hand_over(&self, permit: Permit) -> Foreign<Permit> {
        // The largest permit is half of the memory.
        let is_plentiful = self.all.free() >= self.all.largest() / 2 * 3;
        if is_plentiful { Foreign::unawaited(permit) } else { Foreign::new(permit) }
    }

    /// Grants memory for a whole frame before it has arrived. Returns `None` if too little would be
    /// left for other frames, or if other frames wait for memory.
    pub(crate) fn for_whole(&self, bytes: u64) -> Option<Incomplete> {
        let (free, most) = (self.incomplete.free(), self.all.largest());
        // The first incomplete frame may take the whole limit. Later frames must leave half of it
        // to frames that are received in parts.
        if free < most && free < bytes + most / 2 { None } else { self.for_part(bytes) }
    }

    /// Grants memory for a part of a frame. Returns `None` if incomplete frames have reached their
    /// limit, or if other frames wait for memory.
    pub(crate) fn for_part(&self, bytes: u64) -> Option<Incomplete> {
        let share = self.incomplete.try_acquire(bytes)?;
        self.all.try_acquire(bytes).map(|permit| Incomplete { permit, share })
    }
}

/// The largest permit for responses, divided by this number, is the most that one response is
/// granted.
const ANSWER_SHARE: u64 = 8;

/// The memory for requests of one shard, divided by purpose.
pub(crate) struct RequestMemory {
    small: FrameMemory,
    middle: FrameMemory,
    large: FrameMemory,
    answers: Rc<Memory>,
    waits: Rc<Memory>,
    decoded_small: Rc<Memory>,
    decoded: Rc<Memory>,
}

impl RequestMemory {
    /// Divides `bytes` bytes of memory.
    pub(crate) fn of(bytes: u64) -> Self {
        let large = (bytes / 32 * 13).max((2 * ORDINARY).min(bytes / 2));
        let share = |of_19: u64| (bytes - large) / 19 * of_19;
        let part = |of_19: u64| Memory::new(share(of_19));
        RequestMemory {
            small: FrameMemory::new(share(3)),
            middle: FrameMemory::new(share(5)),
            large: FrameMemory::new(large),
            answers: part(4),
            waits: part(2),
            decoded_small: part(1),
            decoded: part(4),
        }
    }

    /// Returns the free bytes of each part, with a name for its purpose.
    pub(crate) fn free(&self) -> [(&'static str, u64); 7] {
        [
            ("small frames", self.small.all.free()),
            ("ordinary frames", self.middle.all.free()),
            ("large frames", self.large.all.free()),
            ("answers", self.answers.free()),
            ("waiting requests", self.waits.free()),
            ("small decoded requests", self.decoded_small.free()),
            ("decoded requests", self.decoded.free()),
        ]
    }

    /// Returns the size in bytes of the largest frame that can be granted.
    pub(crate) fn frame_bytes_max(&self) -> u64 {
        self.large.all.largest()
    }

    /// Returns the memory from which a frame of `bytes` bytes is granted. `bytes` is at most
    /// [`RequestMemory::frame_bytes_max`].
    pub(crate) fn for_frame(&self, bytes: u64) -> &FrameMemory {
        let parts = [(SMALL, &self.small), (MIDDLE, &self.middle)];
        let fits = parts.into_iter().find(|(most, part)| bytes <= *most.min(&part.all.largest()));
        fits.map_or(&self.large, |(_, part)| part)
    }

    /// Returns the memory for a request that may decode into `bytes` bytes. If `bytes` exceeds the
    /// largest permit, the request is decoded within the largest permit.
    pub(crate) fn for_decoded(&self, bytes: u64) -> &Rc<Memory> {
        let small = &self.decoded_small;
        if bytes <= DECODED_SMALL.min(small.largest()) { small } else { &self.decoded }
    }

    /// Returns the largest number of bytes that one response is granted.
    pub(crate) fn answer_bytes_max(&self) -> u64 {
        self.answers.largest() / ANSWER_SHARE
    }

    /// Returns whether less than [`RequestMemory::answer_bytes_max`] is free for responses.
    pub(crate) fn answers_are_short(&self) -> bool {
        self.answers.free() < self.answer_bytes_max()
    }

    /// Returns the memory for responses. Requests must not wait for this memory, because its
    /// permits return without waking the shard.
    pub(crate) fn for_answers(&self) -> &Rc<Memory> {
        &self.answers
    }

    /// Returns the memory for the data that waiting requests keep. Requests must not wait for this
    /// memory to become free, because others may hold it for weeks.
    pub(crate) fn for_waits(&self) -> &Rc<Memory> {
        &self.waits
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use ailurus_model::ShardId;
    use ailurus_rt::{self as rt, Lane, RuntimeConfig, Sharded};

    use super::*;

    /// Lets shard 1 drop the permits one by one, and answer `pause` after the last one.
    fn drop_elsewhere(service: Sharded<()>, permits: Vec<Foreign<Permit>>, pause: Duration) -> rt::Call<()> {
        service.on_async(ShardId(1), Lane::Kafka, move |_| async move {
            for permit in permits {
                rt::sleep(Duration::from_millis(5)).await;
                drop(permit);
            }
            rt::sleep(pause).await;
        })
    }

    #[test]
    fn the_permit_of_a_frame_wakes_its_shard_only_if_memory_is_short() {
        let case = || async {
            let (service, memory) = (Sharded::start(|_| ()).await, FrameMemory::new(80));
            let take = |bytes| memory.hand_over(memory.all().try_acquire(bytes).expect("the bytes are free"));
            let before = rt::stats().parks;
            drop_elsewhere(service, (0..20).map(|_| take(1)).collect(), Duration::ZERO).await;
            assert!(rt::stats().parks - before <= 5, "only the answer wakes this shard");
            assert_eq!(memory.all().free(), 80);

            let call = drop_elsewhere(service, vec![take(40), take(40)], Duration::from_secs(20));
            let _permit = memory.all().acquire(40).await;
            assert!(!call.has_ended(), "a frame that needs the memory does not wait for the answer");
        };
        rt::run(RuntimeConfig::small(), case).expect("the machine runs");
    }

    #[test]
    fn every_frame_up_to_the_largest_can_be_granted() {
        for (bytes, largest) in
            [(1 << 10, 256), (1 << 20, 256 << 10), (5 << 20, ORDINARY), (16 << 20, 13 << 18), (1 << 30, 13 << 24)]
        {
            let admission = RequestMemory::of(bytes);
            assert_eq!(admission.frame_bytes_max(), largest);
            for frame in [0, 1, SMALL, SMALL + 1, MIDDLE, MIDDLE + 1, largest] {
                let frame = frame.min(largest);
                assert!(frame <= admission.for_frame(frame).all().largest(), "{frame} of {bytes}");
            }
        }
    }

    #[test]
    fn the_parts_never_exceed_the_total() {
        let admission = RequestMemory::of(64 << 20);
        let free = || admission.free().iter().map(|(_, bytes)| bytes).sum::<u64>();
        assert_eq!(free(), 64 << 20);
        let _held = admission.for_frame(1 << 20).all().try_acquire(1 << 20).expect("all memory is free");
        assert_eq!(free(), 63 << 20);
    }

    #[test]
    fn large_frames_and_responses_do_not_delay_small_ones() {
        let admission = RequestMemory::of(64 << 20);
        let large = admission.for_frame(13 << 20).all();
        let _held =
            [large.try_acquire(13 << 20), large.try_acquire(13 << 20), admission.for_answers().try_acquire(8 << 20)];
        assert!(large.try_acquire(1).is_none());
        assert!(admission.for_frame(1 << 20).all().try_acquire(1 << 20).is_some());
        assert!(admission.for_frame(100).all().try_acquire(100).is_some());
    }

    #[test]
    fn incomplete_frames_leave_half_of_the_memory_to_complete_ones() {
        let admission = RequestMemory::of(64 << 20);
        for bytes in [SMALL, MIDDLE, admission.frame_bytes_max()] {
            let memory = admission.for_frame(bytes);
            let all = memory.all().free();
            let whole: Vec<_> = std::iter::from_fn(|| memory.for_whole(bytes)).collect();
            assert!(!whole.is_empty(), "a frame of {bytes} bytes needs no detour on an idle broker");
            let parts: Vec<_> = std::iter::from_fn(|| memory.for_part(SMALL)).collect();
            assert!(!parts.is_empty() || whole.len() == 1, "frames of {bytes} bytes leave nothing to parts");
            assert!(memory.all().free() >= all / 2, "of {all} bytes {} are left", memory.all().free());
            assert!(memory.all().try_acquire(bytes).is_some());
        }
    }
}
