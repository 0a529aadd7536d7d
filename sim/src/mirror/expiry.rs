//! A source that compacts tombstones and markers away while its copy is held back.
//!
//! Consumers of the copy must never get an aborted record. A planned promotion must be refused
//! unless each key has the same latest value on both sides, and a recopy must repair the copy.

use std::collections::BTreeMap;
use std::time::Duration;

use ailurus_client::admin::{ConfigUpdate, Resource};
use ailurus_client::{ClientError, Fetcher, FetcherConfig, Isolation, TopicPartition, When};
use ailurus_client::{TransactionProtocol, TransactionalConfig, TransactionalProducer};
use ailurus_record::BatchBuilder;
use ailurus_rt as rt;
use ailurus_wire::ErrorCode;
use ailurus_wire::alter_mirror::AlterMirrorRequest;
use bytes::Bytes;

use super::logs::ServedLog;
use super::plan::{EXPIRING, MirrorEnding};
use super::sites::{AimedFault, MirrorSite, action, one_in, up_to};

/// The settings of the topic, with which tombstones and markers expire within a run.
pub(super) const EXPIRY: [(&str, &str); 4] = [
    ("cleanup.policy", "compact"),
    ("delete.retention.ms", "300"),
    ("min.cleanable.dirty.ratio", "0"),
    ("segment.ms", "200"),
];
/// The longest time for which the copy is held back.
const HOLD_MAX: Duration = Duration::from_secs(8);
/// The key and the value of the records of transactions that are never committed.
const ABORTED: &str = "aborted";

/// The keys and values of a transaction.
type TransactionContent<'a> = &'a [(&'a str, Option<&'a str>)];

/// The clients of the topic, with one transactional producer.
pub(super) struct ExpiryEpisode<'a> {
    source: &'a MirrorSite,
    target: &'a MirrorSite,
    producer: Option<TransactionalProducer>,
}

impl<'a> ExpiryEpisode<'a> {
    /// Performs the episode, and ends the faults. The mirror must be running.
    pub(super) async fn run(source: &'a MirrorSite, target: &'a MirrorSite) -> Result<(), String> {
        let (mut episode, board) = (ExpiryEpisode { source, target, producer: None }, &source.board);
        episode.set_cleaner_backoff("200").await?;
        board.disturb_for(HOLD_MAX);
        episode.write(&[("kept", Some("1")), ("deleted", Some("1")), ("replaced", Some("1"))], true).await?;
        let is_open = one_in(2);
        if is_open {
            episode.write(&[(ABORTED, Some(ABORTED))], false).await?;
        }
        let copied_end = episode.until_copied().await?;
        board.disturb_for(HOLD_MAX);
        match one_in(2) {
            true => target.alter_mirror(action("pause")).await?,
            false => board.aim(Duration::ZERO, AimedFault::Separation(HOLD_MAX)),
        }
        rt::sleep(up_to(1500)).await;
        if let Some(mut producer) = episode.producer.take().filter(|_| is_open) {
            // After an error, the next producer aborts the transaction.
            episode.producer = producer.abort().await.ok().map(|()| producer);
        }
        if !one_in(3) {
            episode.write(&[("deleted", None)], true).await?;
        }
        episode.write_until_compacted(copied_end).await?;
        target.alter_mirror(action("resume")).await?;
        rt::sleep(up_to(2000)).await;
        board.heal().await;
        board
            .persist("the copy with expired records is exact or says that it is not", async || episode.look().await)
            .await??;
        episode.set_cleaner_backoff("15000").await
    }

    async fn set_cleaner_backoff(&self, ms: &str) -> Result<(), String> {
        let change = [ConfigUpdate::Set("log.cleaner.backoff.ms".to_owned(), ms.to_owned())];
        let attempt = async || self.source.client.alter_configs(&Resource::Brokers, &change, false).await;
        self.source.board.persist("the source takes a setting", attempt).await
    }

    /// Writes records in a transaction, which stays open unless `commits`.
    async fn write(&mut self, content: TransactionContent<'_>, commits: bool) -> Result<(), String> {
        let source = self.source;
        let attempt = async || {
            let version = if one_in(2) { TransactionProtocol::V1 } else { TransactionProtocol::V2 };
            let config = TransactionalConfig { id: EXPIRING.to_owned(), timeout: 8 * HOLD_MAX, version };
            let mut producer = match self.producer.take() {
                Some(producer) => producer,
                None => TransactionalProducer::start(source.context.client(), config).await?,
            };
            let mut batch = BatchBuilder::new();
            for (key, value) in content {
                batch.push(rt::unix_ms(), Some(key.as_bytes()), value.map(str::as_bytes), &[]);
            }
            producer.send(&partition(), batch).await?;
            if commits {
                producer.commit().await?;
            }
            self.producer = Some(producer);
            Ok::<_, ClientError>(())
        };
        source.board.persist("a transaction is written", attempt).await
    }

    /// Waits until the copy has all records, and returns its end.
    async fn until_copied(&self) -> Result<i64, String> {
        let attempt = async || {
            let source = ServedLog::read(&self.source.client, &partition()).await?.end;
            match ServedLog::read(&self.target.client, &partition()).await?.end {
                end if end >= source || self.target.fault(&partition()).await?.is_some() => Ok(end),
                end => Err(format!("it ends at {end}, and its source at {source}")),
            }
        };
        self.source.board.persist("the expiring topic is copied", attempt).await
    }

    /// Replaces a key until the source has removed the next three offsets after `copied_end`.
    async fn write_until_compacted(&mut self, copied_end: i64) -> Result<(), String> {
        let began = rt::now();
        loop {
            self.write(&[("replaced", Some(&rt::random_u64().to_string()))], true).await?;
            let log = ServedLog::read(&self.source.client, &partition()).await;
            let is_compacted = log.is_ok_and(|log| {
                log.end > copied_end + 3 && log.batches.range(copied_end..copied_end + 3).count() == 0
            });
            if is_compacted || began.elapsed() >= HOLD_MAX {
                return Ok(());
            }
            rt::sleep(up_to(400)).await;
        }
    }

    /// Returns an error while the copy has not settled, and an inner one for a violation.
    async fn look(&self) -> Result<Result<(), String>, String> {
        let of_topic = |name| AlterMirrorRequest { topics: Some(vec![EXPIRING.into()]), ..action(name) };
        let promotion = AlterMirrorRequest { validate_only: true, ..of_topic("promote") };
        let outcome = self.target.client.alter_mirror(&promotion).await;
        let (source, copy) = (latest_values(self.source).await?, latest_values(self.target).await?);
        if let Err(violation) = require_no_aborted(&copy) {
            return Ok(Err(violation));
        }
        match outcome.map(|response| response.obstacle) {
            Ok(None) if source == copy => Ok(Ok(())),
            Ok(None) => Ok(Err(format!("violated: a copy that differs knows it: it has {copy:?} for {source:?}"))),
            Ok(Some(obstacle)) => Err(obstacle.to_string()),
            Err(error) if error.code() == Some(ErrorCode::InvalidRequest) => {
                let fault = self.target.fault(&partition()).await?.ok_or_else(|| error.to_string())?;
                if self.target.plan.ending == MirrorEnding::Forced && one_in(2) {
                    return Ok(Ok(()));
                }
                self.target.alter_mirror(of_topic("recopy")).await?;
                Err(fault)
            }
            Err(error) => Err(error.to_string()),
        }
    }
}

/// Checks that the promoted topic returns no aborted record. The faults must have ended.
pub(super) async fn check_promoted(target: &MirrorSite) -> Result<(), String> {
    require_no_aborted(&target.board.persist("the expiring topic is read", async || latest_values(target).await).await?)
}

fn require_no_aborted(values: &BTreeMap<Bytes, Bytes>) -> Result<(), String> {
    match values.contains_key(ABORTED.as_bytes()) {
        true => Err("violated: consumers get the committed records: the copy returns an aborted one".to_owned()),
        false => Ok(()),
    }
}

/// Returns the value of each key that a consumer with `read_committed` is left with.
async fn latest_values(site: &MirrorSite) -> Result<BTreeMap<Bytes, Bytes>, String> {
    let read = async {
        let isolation = Isolation::ReadCommitted;
        let end = site.client.list_offsets(&[partition()], When::Latest, isolation).await?[&partition()].offset;
        let config = FetcherConfig { isolation, max_wait: Duration::ZERO, ..Default::default() };
        let (mut fetcher, mut values) = (Fetcher::new(site.client.clone(), config), BTreeMap::new());
        fetcher.seek(EXPIRING, 0, 0);
        while fetcher.positions()[&partition()] < end {
            let records = fetcher.poll().await?.into_iter().flat_map(|fetched| fetched.records);
            values.extend(records.filter_map(|record| Some((record.key?, record.value))));
        }
        Ok(values.into_iter().filter_map(|(key, value)| Some((key, value?))).collect())
    };
    read.await.map_err(|error: ClientError| error.to_string())
}

fn partition() -> TopicPartition {
    (EXPIRING.to_owned(), 0)
}
