//! Fetches the partitions that one broker of the source leads, and hands the answers to them.

use std::rc::Rc;
use std::time::Duration;

use ailurus_base::HashMap;
use ailurus_client::{BrokerMetadata, Client, ClientError, FetchBuilder, Target};
use ailurus_model::{Offset, TopicId};
use ailurus_rt::{self as rt, Instant};
use ailurus_wire::fetch::FetchResponse;
use ailurus_wire::{ApiKey, ErrorCode, Str};

use super::admission::ResponseAdmission;
use super::partition::PartitionCopy;
use super::reader::SourceReader;
use super::session::{FetchSlot, SourceSession};
use super::shared::ShardCopies;
use crate::messages::{CopyFault, FaultKind};
use crate::source::{self, FETCH_BY_NAME, SourceCluster};

/// Time for which the source waits for records. New partitions join after it.
const WAIT_MAX: Duration = Duration::from_millis(500);
/// Time limit of a fetch. It doubles after each timeout, because the network may be slow.
const FETCH_TIME: (Duration, Duration) = (Duration::from_secs(10), Duration::from_secs(160));
/// The pause after a failed fetch. It doubles with each failure.
const FAILURE_PAUSE: (Duration, Duration) = (Duration::from_millis(50), Duration::from_secs(2));
/// Time for which the source waits for the records of a partition that is fetched alone.
const PROBE_WAIT: Duration = Duration::from_millis(100);
/// The bytes of a response beside its records.
const RESPONSE_OVERHEAD: usize = 4 << 20;

/// The fetcher for one broker of the source.
pub(super) struct BrokerFetcher {
    shared: Rc<ShardCopies>,
    source: SourceCluster,
    node: i32,
    client: Client,
    admission: Rc<ResponseAdmission>,
    /// The value of [`ShardCopies::version`] that `copies` and `slots` reflect.
    version: Option<u64>,
    copies: Vec<Rc<PartitionCopy>>,
    /// One for each of `copies`.
    slots: Vec<FetchSlot>,
    /// The places in `copies`, by the name or the id with which a response identifies the topic.
    places: HashMap<(Str, TopicId, i32), usize>,
    session: SourceSession,
    /// When the last response arrived, if the last fetch has succeeded.
    answered_at: Option<Instant>,
    /// Whether the size or a quota may have kept records out of the last response.
    was_limited: bool,
    /// Whether a quota has left all partitions out of the last response (KIP-219).
    was_throttled: bool,
    failures: u32,
    time_max: Duration,
    /// The size of the response that `time_max` was last doubled for, in bytes.
    slow_bytes: usize,
}

impl BrokerFetcher {
    pub(super) fn new(shared: Rc<ShardCopies>, source: SourceCluster, broker: &BrokerMetadata) -> Self {
        let largest = source::batch_bytes_max(&shared.cluster.settings()).max(shared.fetch_bytes() as usize);
        shared.fetchers.update(|count| count + 1);
        let client = source.client_of(broker, largest + RESPONSE_OVERHEAD);
        BrokerFetcher {
            admission: ResponseAdmission::attach(&client, shared.large_permit.clone()),
            client,
            shared,
            source,
            node: broker.id,
            version: None,
            copies: Vec::new(),
            slots: Vec::new(),
            places: HashMap::default(),
            session: SourceSession::default(),
            answered_at: None,
            was_limited: false,
            was_throttled: false,
            failures: 0,
            time_max: FETCH_TIME.0,
            slow_bytes: 0,
        }
    }

    /// Fetches until the future is dropped.
    pub(super) async fn run(mut self) {
        loop {
            self.adopt_partitions();
            let (is_wanted, wait) = self.prepare().await;
            if !is_wanted {
                self.answered_at = None;
                _ = rt::timeout(wait, self.shared.changed.notified()).await;
                continue;
            }
            let (request, stuck) = (self.session.request(&mut self.slots, self.shared.fetch_bytes()), self.stuck());
            match self.fetch(request, if stuck.is_some() { Duration::ZERO } else { wait }).await {
                Ok(response) => self.on_response(response).await,
                Err(error) if error.is_oversized() => self.find_oversized().await,
                Err(error) => self.on_failure(source::fault_of(&error)).await,
            }
            let may_probe = self.answered_at.is_some() && !self.was_limited;
            if let Some(place) = stuck.filter(|place| may_probe && self.copies[*place].is_stuck()) {
                Box::pin(self.probe(place)).await;
            }
        }
    }

    /// Returns the place of the partition that has waited longest for records that should come.
    fn stuck(&self) -> Option<usize> {
        let fetched = (0..self.slots.len()).filter(|place| self.slots[*place].sent.is_some());
        fetched.filter(|place| self.copies[*place].is_stuck()).min_by_key(|place| self.copies[*place].probes.due_at())
    }

    /// Fetches a partition alone. An empty answer then shows that no limit kept its records out.
    async fn probe(&mut self, place: usize) {
        // The other partitions wait meanwhile.
        let wait = if self.copies[place].probes.was_probed() { Duration::ZERO } else { PROBE_WAIT };
        match self.fetch_alone(place, self.shared.fetch_bytes(), wait).await {
            Ok(response) => {
                let is_plain = response.error_code == ErrorCode::None && response.throttle_time_ms == 0;
                let has_error =
                    response.responses.iter().flat_map(|it| &it.partitions).any(|it| it.error_code.is_error());
                self.copies[place].probes.on_probed(is_plain && !has_error && size_of_records(&response) == 0);
                self.distribute(response).await;
                let copy = &self.copies[place];
                self.skip_compacted_end(copy).await.unwrap_or_else(|fault| copy.fail(fault));
                self.admission.release();
            }
            Err(error) if error.is_oversized() => self.find_oversized().await,
            Err(error) => self.on_failure(source::fault_of(&error)).await,
        }
    }

    /// Lets a copy reach the end of its source if compaction has removed the last records there.
    async fn skip_compacted_end(&self, copy: &PartitionCopy) -> Result<(), CopyFault> {
        let leader = copy.leader.get().filter(|(node, _)| *node == self.node);
        let Some((end, (_, epoch))) = copy.unreachable_end().zip(leader) else { return Ok(()) };
        let traits = self.source.traits(&copy.topic).await?;
        if traits.is_compacted && !traits.may_be_tiered && self.reader(copy, epoch).ends_in_gap(end).await? {
            copy.skip_compacted_end(end);
        }
        Ok(())
    }

    fn reader<'a>(&'a self, copy: &'a PartitionCopy, leader_epoch: i32) -> SourceReader<'a> {
        let gate = (self.shared.bytes_per_second.get() > 0).then_some(&self.shared.gate);
        SourceReader { client: &self.client, gate, topic: &copy.topic, index: copy.index(), leader_epoch }
    }

    async fn fetch_alone(
        &mut self,
        place: usize,
        bytes_max: i32,
        wait: Duration,
    ) -> Result<FetchResponse, ClientError> {
        let slot = &self.slots[place];
        let request = FetchBuilder::new([slot.at(slot.sent.expect("the partition is fetched"))], bytes_max);
        self.fetch(request, wait).await
    }

    /// Takes over the partitions that this broker leads, if they may have changed.
    fn adopt_partitions(&mut self) {
        if self.version.replace(self.shared.version.get()) == Some(self.shared.version.get()) {
            return;
        }
        let mut copies = self.shared.all();
        copies.retain(|copy| copy.leader.get().is_some_and(|(node, _)| node == self.node));
        if copies.iter().map(Rc::as_ptr).eq(self.copies.iter().map(Rc::as_ptr)) {
            return;
        }
        let slot = |copy: &Rc<PartitionCopy>| FetchSlot {
            topic: copy.topic.clone(),
            topic_id: copy.link.source_id,
            index: copy.index(),
            wanted: None,
            sent: None,
        };
        self.slots = copies.iter().map(slot).collect();
        self.places.clear();
        for (place, FetchSlot { topic, topic_id, index, .. }) in self.slots.iter().enumerate() {
            self.places.insert((topic.clone(), TopicId::NONE, *index), place);
            self.places.insert((Str::new(), *topic_id, *index), place);
        }
        self.copies = copies;
        self.session.restart();
    }

    /// Decides where each partition is fetched. Returns whether any is, and the time after which
    /// that must be decided again.
    async fn prepare(&mut self) -> (bool, Duration) {
        let (now, mut is_wanted, mut wait) = (rt::now(), false, WAIT_MAX);
        for (copy, slot) in self.copies.iter().zip(&mut self.slots) {
            if copy.lacks_anchor(now) {
                Box::pin(copy.read_anchor()).await;
            }
            let epoch = copy.leader.get().filter(|(node, _)| *node == self.node).map(|(_, epoch)| epoch);
            if let Some(at) = self.answered_at.filter(|_| slot.sent.is_some()) {
                if self.was_throttled { copy.on_throttled() } else { copy.on_heard(at) }
            }
            let offset = copy.fetch_offset(now).inspect_err(|pause| wait = wait.min(*pause)).ok();
            slot.wanted = offset.zip(epoch);
            is_wanted |= slot.wanted.is_some();
        }
        (is_wanted, wait)
    }

    async fn fetch(&mut self, request: FetchBuilder, wait: Duration) -> Result<FetchResponse, ClientError> {
        let max_bytes = self.shared.fetch_bytes();
        let request = request.build(wait, max_bytes);
        let has_ids = self.slots.iter().all(|slot| slot.topic_id != TopicId::NONE);
        let newest = if has_ids { *ApiKey::Fetch.advertised().end() } else { *FETCH_BY_NAME.end() };
        self.admission.expect(max_bytes as usize, self.slots.len());
        let (after, call) =
            (self.time_max, self.client.call_in(Target::Any, *FETCH_BY_NAME.start()..=newest, &request));
        let Some(outcome) = self.admission.within(after, call).await else {
            (self.time_max, self.slow_bytes) = (FETCH_TIME.1.min(2 * after), self.admission.announced_bytes());
            self.admission.release();
            // The old connection would continue to receive the response.
            self.client = Client::new(self.client.config().clone());
            self.admission = ResponseAdmission::attach(&self.client, self.shared.large_permit.clone());
            let what = format!("a fetch from broker {} of the source", self.node);
            return Err(ClientError::Timeout { what, after, last: None });
        };
        // After a timeout the anchor is fetched first, which may be smaller or just as slow.
        let is_fast = self.admission.announced_bytes() >= self.slow_bytes && self.admission.elapsed() < FETCH_TIME.0;
        if outcome.is_ok() && is_fast {
            (self.time_max, self.slow_bytes) = (FETCH_TIME.0, 0);
        }
        outcome.inspect_err(|_| self.admission.release())
    }

    async fn on_response(&mut self, response: FetchResponse) {
        if response.error_code.is_error() {
            self.admission.release();
            self.session.restart();
            let has_session_ended = self.answered_at.take().is_some();
            if !has_session_ended {
                self.on_failure(source::fault_of_code(response.error_code)).await;
            }
            return;
        }
        if std::mem::take(&mut self.failures) > 1 {
            tracing::info!(mirror = self.shared.mirror, broker = self.node, "a broker of the source answers again");
        }
        self.session.on_response(response.session_id);
        self.answered_at = Some(rt::now());
        self.was_throttled = response.throttle_time_ms > 0 && response.responses.is_empty();
        self.was_limited =
            response.throttle_time_ms > 0 || 2 * size_of_records(&response) > self.shared.fetch_bytes() as usize;
        self.distribute(response).await;
    }

    /// Hands the answers to their partitions, within the limit of the mirror.
    async fn distribute(&mut self, response: FetchResponse) {
        // A large response is charged afterwards, so that other fetchers do not wait for the limit.
        let bytes = size_of_records(&response);
        let (before, afterwards) = if self.admission.has_permit() { (0, bytes) } else { (bytes, 0) };
        self.charge(before).await;
        let out_of_range = self.store(response).await;
        self.admission.release();
        self.charge(afterwards).await;
        if !out_of_range.is_empty() {
            Box::pin(self.find_ranges(out_of_range)).await;
        }
    }

    /// Waits until the limit of the mirror allows `bytes`.
    async fn charge(&self, bytes: usize) {
        if bytes > 0 && self.shared.bytes_per_second.get() > 0 {
            (self.shared.gate)(bytes as u64).await;
        }
    }

    /// Returns the partitions that the source has refused as out of range, with the fetched
    /// offsets.
    async fn store(&self, response: FetchResponse) -> Vec<(Rc<PartitionCopy>, Offset)> {
        let (topics, mut is_first) = (&response.responses, true);
        let mut out_of_range = Vec::new();
        for (topic, answer) in topics.iter().flat_map(|topic| topic.partitions.iter().map(move |it| (topic, it))) {
            // No limit applies to the first batch of a response (KIP-74).
            let is_unlimited = is_first;
            is_first &= answer.records.as_ref().is_none_or(|records| records.is_empty());
            let place = self.places.get(&(topic.topic.clone(), topic.topic_id, answer.partition_index));
            let Some((copy, (fetched, epoch))) = place.and_then(|at| Some((&self.copies[*at], self.slots[*at].sent?)))
            else {
                continue;
            };
            match answer.error_code {
                // The partition has gone to another fetcher, or the answer is that of an old
                // leader.
                _ if copy.leader.get() != Some((self.node, epoch)) => {}
                ErrorCode::None => {
                    let sides = (&*self.shared.cluster, &self.reader(copy, epoch));
                    self.shared.count(copy.on_answer(sides, fetched, answer, is_unlimited).await)
                }
                ErrorCode::OffsetOutOfRange => out_of_range.push((copy.clone(), fetched)),
                code => {
                    copy.fail(source::fault_of_code(code));
                    self.shared.note_stale();
                }
            }
        }
        out_of_range
    }

    /// Asks which offsets the source has of the partitions that it has refused as out of range.
    async fn find_ranges(&self, refused: Vec<(Rc<PartitionCopy>, Offset)>) {
        let names: Vec<_> = refused.iter().map(|(copy, _)| (copy.topic.to_string(), copy.index())).collect();
        let ranges = self.source.ranges(&names).await;
        for ((copy, fetched), name) in refused.into_iter().zip(names) {
            match ranges.as_ref().map(|ranges| ranges.get(&name)) {
                Ok(Some(range)) => copy.on_out_of_range(fetched, *range),
                Ok(None) => copy.fail(source::fault_of_code(ErrorCode::OffsetOutOfRange)),
                Err(fault) => copy.fail(fault.clone()),
            }
        }
    }

    /// Fetches each partition alone, to stop only those whose next batch is too large.
    async fn find_oversized(&mut self) {
        self.session.restart();
        self.answered_at = None;
        for place in 0..self.slots.len() {
            let Some(position) = self.slots[place].sent else { continue };
            match self.fetch_alone(place, 1, Duration::ZERO).await {
                Ok(response) => self.distribute(response).await,
                Err(error) if error.is_oversized() => {
                    let (offset, most) = (position.0, source::batch_bytes_max(&self.shared.cluster.settings()));
                    let why = format_args!(
                        "the batch at offset {offset} has more than {most} bytes, the limit with this memory.bytes and shards"
                    );
                    self.copies[place].fail(FaultKind::Damaged.because(why));
                    self.copies[place].postpone(FETCH_TIME.1);
                }
                Err(error) => return self.on_failure(source::fault_of(&error)).await,
            }
        }
    }

    async fn on_failure(&mut self, fault: CopyFault) {
        self.session.restart();
        self.answered_at = None;
        self.failures += 1;
        // The source closes idle connections, so a single failure says nothing.
        if self.failures == 2 {
            let (mirror, broker, reason) = (&self.shared.mirror, self.node, &fault.reason);
            tracing::warn!(mirror, broker, ?reason, "a mirror cannot fetch from a broker of its source");
        }
        let fetched = self.copies.iter().zip(&self.slots).filter(|(_, slot)| slot.sent.is_some());
        let own = fetched.filter(|(copy, _)| copy.leader.get().is_some_and(|(node, _)| node == self.node));
        own.for_each(|(copy, _)| copy.fail(fault.clone()));
        self.shared.note_stale();
        rt::sleep(FAILURE_PAUSE.1.min(FAILURE_PAUSE.0 * (1 << self.failures.min(8)))).await;
    }
}

fn size_of_records(response: &FetchResponse) -> usize {
    let answers = response.responses.iter().flat_map(|topic| &topic.partitions);
    answers.filter_map(|answer| answer.records.as_ref().map(|records| records.len())).sum()
}

impl Drop for BrokerFetcher {
    fn drop(&mut self) {
        self.shared.fetchers.update(|count| count - 1);
    }
}
