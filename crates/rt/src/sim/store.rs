//! The simulated object store. It keeps only the guarantees of [`crate::objects`]: it throttles,
//! loses replies, completes requests after they have failed, cuts bodies short, and lists in small
//! pages without an order.
//!
//! Invariant: no name is ever written with two different contents. The store asserts this.

use std::collections::BTreeMap;
use std::time::Duration;

use ailurus_base::crc::crc32c;
use bytes::Bytes;

use super::dice::Dice;
use crate::objects::messages::{ObjectListing, ObjectStoreError, StoreRequest, StoreResponse};

/// Names in a page of a listing. There are few, so that tests reach the next page.
const PAGE_NAMES: usize = 20;

/// The faults of the simulated store. Rates are in parts per million of the requests.
#[derive(Clone, Debug, Default)]
pub struct StoreFaults {
    /// The usual time of a request. The actual time is between 0.5 and 1.5 times this value.
    pub latency: Duration,
    /// If set, every request fails with this error and has no effect.
    pub outage: Option<ObjectStoreError>,
    /// Rate of requests that are refused and have no effect.
    pub throttled_ppm: u32,
    /// Rate of requests that take effect, but report an error.
    pub lost_reply_ppm: u32,
    /// Rate of requests that report an error, and take effect about `lateness` later.
    pub late_ppm: u32,
    /// See `late_ppm`.
    pub lateness: Duration,
    /// Rate of reads that return only the beginning of their bytes.
    pub short_ppm: u32,
    /// Rate of reads in which one bit is wrong.
    pub flipped_ppm: u32,
    /// The objects whose deletion is refused. The other names of the request are deleted.
    pub held: Vec<String>,
    /// The objects whose content and size are refused.
    pub refused: Vec<String>,
}

/// The numbers of requests that have reached the simulated store.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct StoreCounts {
    /// Writes.
    pub puts: u64,
    /// Reads.
    pub gets: u64,
}

/// The object store of a simulated world.
pub struct SimStore {
    faults: StoreFaults,
    dice: Dice,
    now_ns: u64,
    objects: BTreeMap<String, Bytes>,
    /// The checksum of each name that was ever written.
    written: BTreeMap<String, u32>,
    /// Requests that have failed for their callers, with the times at which they take effect.
    late: Vec<(u64, StoreRequest)>,
    counts: StoreCounts,
}

impl SimStore {
    pub(super) fn new(seed: u64) -> SimStore {
        let (faults, objects, written, late, counts) = Default::default();
        SimStore { faults, dice: Dice::new(seed), now_ns: 0, objects, written, late, counts }
    }

    /// Sets the faults of later requests.
    pub fn set_faults(&mut self, faults: StoreFaults) {
        self.faults = faults;
    }

    /// Returns the current faults.
    pub fn faults(&self) -> &StoreFaults {
        &self.faults
    }

    /// Returns the objects by name. A test may remove or damage them.
    pub fn objects(&mut self) -> &mut BTreeMap<String, Bytes> {
        &mut self.objects
    }

    /// Returns the numbers of requests so far.
    pub fn counts(&self) -> StoreCounts {
        self.counts
    }

    /// Performs the late requests that are due.
    pub(super) fn advance_to(&mut self, now_ns: u64) {
        self.now_ns = now_ns;
        for (_, request) in self.late.extract_if(.., |(due_ns, _)| *due_ns <= now_ns).collect::<Vec<_>>() {
            let _nobody_waits = self.perform(request);
        }
    }

    /// Returns the time that a request or a response takes on its way.
    pub(crate) fn delay(&mut self) -> Duration {
        self.dice.around(self.faults.latency / 2)
    }

    /// Handles a request that has arrived.
    pub(crate) fn serve(&mut self, request: StoreRequest) -> Result<StoreResponse, ObjectStoreError> {
        let failure = |why: &str| Err(ObjectStoreError::Unavailable(why.to_owned()));
        self.counts.puts += u64::from(matches!(request, StoreRequest::Put { .. }));
        self.counts.gets += u64::from(matches!(request, StoreRequest::Get { .. }));
        if let Some(error) = &self.faults.outage {
            return Err(error.clone());
        }
        if self.dice.chance(self.faults.throttled_ppm) {
            return failure("503 Slow Down");
        }
        if self.dice.chance(self.faults.late_ppm) {
            let due_ns = self.now_ns + self.dice.around(self.faults.lateness).as_nanos() as u64;
            self.late.push((due_ns, request));
            return failure("the request has timed out");
        }
        match self.perform(request) {
            _ if self.dice.chance(self.faults.lost_reply_ppm) => failure("the connection was reset"),
            Ok(StoreResponse::Bytes(bytes)) => Ok(StoreResponse::Bytes(self.spoil(bytes))),
            other => other,
        }
    }

    fn perform(&mut self, request: StoreRequest) -> Result<StoreResponse, ObjectStoreError> {
        match request {
            StoreRequest::Put { name, parts } => {
                let content = Bytes::from(parts.concat());
                let first = *self.written.entry(name.clone()).or_insert(crc32c(&content));
                assert_eq!(first, crc32c(&content), "the name {name} is used for a second content");
                self.objects.insert(name, content);
            }
            StoreRequest::Get { name, .. } | StoreRequest::Size { name } if self.faults.refused.contains(&name) => {
                return Err(ObjectStoreError::Denied(format!("a policy forbids {name}")));
            }
            StoreRequest::Get { name, range } => {
                let content = self.objects.get(&name).ok_or(ObjectStoreError::NotFound)?;
                let within = |position: u64| content.len().min(position as usize);
                return Ok(StoreResponse::Bytes(content.slice(within(range.start)..within(range.end))));
            }
            StoreRequest::Size { name } => {
                let content = self.objects.get(&name).ok_or(ObjectStoreError::NotFound)?;
                return Ok(StoreResponse::Size(content.len() as u64));
            }
            StoreRequest::List { folder, page } => return Ok(StoreResponse::Listing(self.list(&folder, page))),
            StoreRequest::Delete { names } => {
                let (held, free): (Vec<_>, Vec<_>) = names.iter().partition(|name| self.faults.held.contains(name));
                free.into_iter().for_each(|name| _ = self.objects.remove(name));
                if let Some(name) = held.first() {
                    return Err(ObjectStoreError::Denied(format!("{name} is under a hold")));
                }
            }
        }
        Ok(StoreResponse::Done)
    }

    /// Lists in descending order, which exposes callers that expect the ascending order of S3.
    fn list(&self, folder: &str, page: Option<String>) -> ObjectListing {
        let (first, end) = (format!("{folder}/"), page.unwrap_or_else(|| format!("{folder}0")));
        let names = self.objects.range(first..end).rev().take(PAGE_NAMES).map(|(name, _)| name.clone());
        let names: Vec<String> = names.collect();
        ObjectListing { next: names.get(PAGE_NAMES - 1).cloned(), names }
    }

    fn spoil(&mut self, bytes: Bytes) -> Bytes {
        if !bytes.is_empty() && self.dice.chance(self.faults.short_ppm) {
            return bytes.slice(..self.dice.below(bytes.len() as u64) as usize);
        }
        if !bytes.is_empty() && self.dice.chance(self.faults.flipped_ppm) {
            let mut flipped = bytes.to_vec();
            flipped[self.dice.below(bytes.len() as u64) as usize] ^= 1 << self.dice.below(8);
            return flipped.into();
        }
        bytes
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sim::{Sim, SimConfig, with_store};
    use crate::{ObjectStore, sleep};

    const ALWAYS: u32 = 1_000_000;

    fn run(faults: StoreFaults, test: impl AsyncFnOnce(ObjectStore) + 'static) {
        let main = async move || {
            with_store(|store| store.set_faults(faults));
            test(ObjectStore::simulated()).await;
        };
        Sim::new(1, SimConfig::default()).run(main).finished();
    }

    fn exists(name: &str) -> bool {
        with_store(|store| store.objects().contains_key(name))
    }

    #[test]
    fn a_failed_write_may_take_effect_later() {
        let lateness = Duration::from_secs(10);
        run(StoreFaults { late_ppm: ALWAYS, lateness, ..Default::default() }, async move |store| {
            assert!(store.put("a".into(), vec!["x".into()]).await.is_err() && !exists("a"));
            sleep(2 * lateness).await;
            assert!(exists("a"));
        });
    }

    #[test]
    fn a_short_body_is_an_error() {
        run(StoreFaults { short_ppm: ALWAYS, ..Default::default() }, async |store| {
            store.put("a".into(), vec!["xy".into(), "z".into()]).await.unwrap();
            assert!(matches!(store.get("a".into(), 0..3).await, Err(ObjectStoreError::Unavailable(_))));
            assert_eq!(store.get("b".into(), 0..3).await, Err(ObjectStoreError::NotFound));
        });
    }

    #[test]
    fn a_patient_handle_repeats_only_requests_that_may_succeed_later() {
        run(StoreFaults { short_ppm: ALWAYS, ..Default::default() }, async |store| {
            store.put("a".into(), vec!["xyz".into()]).await.unwrap();
            for (store, name, attempts) in [(store.patient(), "a", 5), (store.patient(), "absent", 1), (store, "a", 1)]
            {
                let before = with_store(|store| store.counts().gets);
                assert!(store.get(name.into(), 0..3).await.is_err());
                assert_eq!(with_store(|store| store.counts().gets) - before, attempts);
            }
        });
    }

    #[test]
    fn a_patient_handle_does_not_repeat_a_request_that_fails_slowly() {
        run(
            StoreFaults { throttled_ppm: ALWAYS, latency: Duration::from_secs(30), ..Default::default() },
            async |store| {
                assert!(store.patient().get("a".into(), 0..3).await.is_err());
                assert_eq!(with_store(|store| store.counts().gets), 1);
            },
        );
    }

    #[test]
    fn the_pages_of_a_listing_have_each_object_of_the_folder_once() {
        run(StoreFaults::default(), async |store| {
            let inside: Vec<String> = (10..10 + 2 * PAGE_NAMES).map(|number| format!("a/b/{number}")).collect();
            for name in inside.iter().cloned().chain(["a".into(), "a-b/c".into(), "ab/c".into()]) {
                store.put(name, Vec::new()).await.unwrap();
            }
            let mut names = store.list_all("a").await.unwrap();
            names.sort();
            assert_eq!(names, inside);
        });
    }

    #[test]
    #[should_panic(expected = "second content")]
    fn a_name_is_never_used_again() {
        run(StoreFaults::default(), async |store| {
            store.put("a".into(), vec!["x".into()]).await.unwrap();
            store.delete(vec!["a".into()]).await.unwrap();
            store.put("a".into(), vec!["y".into()]).await.unwrap();
        });
    }
}
