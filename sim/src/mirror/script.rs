//! The steps of a run, as the operator of both clusters takes them.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

use ailurus_client::admin::{ConfigUpdate, Resource, TopicSpec};
use ailurus_client::{ClientError, TopicPartition};
use ailurus_rt as rt;
use ailurus_wire::ErrorCode;
use ailurus_wire::alter_mirror::AlterMirrorRequest;

use super::expiry::{self, EXPIRY, ExpiryEpisode};
use super::logs::ServedLog;
use super::plan::{COMPACTED, EXPIRING, FRAGILE, MirrorEnding, MirrorRunPlan, PLAIN, SourceMishap};
use super::promotion::PromotedPair;
use super::settling::SettlingCheck;
use super::sites::{AimedFault, MirrorSite, RunBoard, action, one_in, up_to};
use super::watcher::CopyWatchers;
use super::workload::SiteClients;
use crate::actor::Context;

/// The longest time with random faults around one step.
const STEP_FAULTS: Duration = Duration::from_secs(8);
/// The time for which the source must not grow before a planned promotion, in milliseconds.
const QUIET_MS: i32 = 200;
/// The time within which a promotion usually ends after its quiet time, in milliseconds.
const PROMOTION_MS: u64 = 60;
/// The time within which a paused mirror elects its leaders, and stores the ends of its source.
const STORING_TIME: Duration = Duration::from_secs(12);
/// The limits of the bandwidth that the operator sets. The lower one is below the rate of writes.
const LIMITS: [i64; 3] = [0, 4 << 10, 64 << 10];
/// The settings of the compacted topic, which let both sides compact within a run.
const COMPACTION: [(&str, &str); 3] =
    [("cleanup.policy", "compact"), ("min.cleanable.dirty.ratio", "0.1"), ("segment.bytes", "10000")];

struct MirrorScript {
    plan: MirrorRunPlan,
    board: Rc<RunBoard>,
    source: Rc<MirrorSite>,
    target: Rc<MirrorSite>,
}

/// Performs all steps. Returns a sentence about the first violation.
pub(super) async fn run(
    plan: MirrorRunPlan,
    [source, target]: [Context; 2],
    board: Rc<RunBoard>,
) -> Result<(), String> {
    let site = |place, context| MirrorSite::new(place, plan, context, board.clone());
    let script = MirrorScript { plan, source: site(0, source), target: site(1, target), board: board.clone() };
    for topic in plan.topics().chain(plan.expires.then_some(EXPIRING)) {
        script.create_topic(topic).await?;
    }
    let mut watchers = CopyWatchers::start(&script.target);
    let clients = Box::pin(script.copy()).await?;
    Box::pin(script.promote(clients, &mut watchers)).await?;
    watchers.check(&script.source)?;
    if plan.expires {
        Box::pin(expiry::check_promoted(&script.target)).await?;
    }
    let (mut suspects, mut own_starts) = (BTreeSet::new(), BTreeMap::new());
    for partition in plan.all_partitions() {
        let pair = Box::pin(PromotedPair::read([&script.source, &script.target], &partition)).await?;
        own_starts.insert(partition.clone(), pair.source.start);
        if !Box::pin(pair.check()).await? {
            suspects.insert(partition);
        }
    }
    if plan.is_reversed {
        let check = SettlingCheck { source: &script.target, copy: &script.source, suspects, own_starts };
        Box::pin(script.reverse(check)).await?;
    }
    Ok(())
}

impl MirrorScript {
    /// Creates the mirror, and lets it copy with faults. Returns the running clients of the source.
    async fn copy(&self) -> Result<SiteClients, String> {
        let clients = SiteClients::all(&self.source);
        rt::sleep(up_to(2000)).await;
        self.board.disturb_for(self.plan.duration);
        self.target.create_mirror(&self.source, false).await?;
        self.operate(self.plan.duration).await?;
        if self.plan.expires {
            self.release().await?;
            Box::pin(ExpiryEpisode::run(&self.source, &self.target)).await?;
        }
        match self.plan.mishap {
            Some(mishap) => self.suffer(mishap).await?,
            // The faults then last into the promotion, which finds a copy that is behind.
            None if one_in(2) => return Ok(clients),
            None => {}
        }
        self.settle(clients).await?;
        let clients = SiteClients::all(&self.source);
        self.operate(up_to(4000)).await?;
        Ok(clients)
    }

    /// Lets faults occur for this time, while the operator may change the mirror.
    async fn operate(&self, duration: Duration) -> Result<(), String> {
        let end = rt::now() + duration;
        self.board.disturb_for(duration);
        while rt::now() < end {
            rt::sleep(up_to(2000)).await;
            let request = match rt::random_below(5) {
                _ if !self.plan.is_operated => continue,
                0 => action("pause"),
                1 | 2 => action("resume"),
                _ => limit(LIMITS[rt::random_below(LIMITS.len() as u64) as usize]),
            };
            self.target.alter_mirror(request).await?;
        }
        Ok(())
    }

    /// Lets the mirror copy at full speed.
    async fn release(&self) -> Result<(), String> {
        if self.plan.is_operated {
            self.target.alter_mirror(action("resume")).await?;
            self.target.alter_mirror(limit(0)).await?;
        }
        Ok(())
    }

    /// Takes records from the source that the target has copied.
    async fn suffer(&self, mishap: SourceMishap) -> Result<(), String> {
        self.release().await?;
        self.board.heal().await;
        for partition in self.plan.partitions_of(FRAGILE) {
            let wanted = self.source.acknowledged_end(&partition).unwrap_or(1);
            let attempt = async || match ServedLog::read(&self.target.client, &partition).await?.end {
                end if end >= wanted || end > 0 && mishap == SourceMishap::RecreatesTopic => Ok(()),
                end => Err(format!("it ends at {end}, and its source had reached {wanted}")),
            };
            // A random blackout may have stopped the copy already.
            _ = rt::timeout(STEP_FAULTS, self.board.persist("the copy has records", attempt)).await;
        }
        tracing::info!(?mishap, "the source changes");
        self.board.disturb_for(STEP_FAULTS);
        let delay = if mishap == SourceMishap::LosesRecords { Duration::from_millis(400) } else { Duration::ZERO };
        if !one_in(3) {
            // The source then grows beyond the end of the copy before the target sees it again.
            self.board.aim(delay, AimedFault::Separation(STEP_FAULTS / 2));
        }
        if mishap == SourceMishap::LosesRecords {
            self.board.aim(Duration::ZERO, AimedFault::SlowSource);
            self.board.aim(delay, AimedFault::SourceBlackout);
        } else {
            let attempt = async || {
                let outcome = self.source.client.delete_topics(&[FRAGILE.to_owned()]).await?.remove(0).1;
                unless(ErrorCode::UnknownTopicOrPartition, outcome)
            };
            self.board.persist("the topic is deleted", attempt).await?;
            self.create_topic(FRAGILE).await?;
        }
        rt::sleep(STEP_FAULTS / 2 + up_to(1000)).await;
        Ok(())
    }

    /// Ends the faults and the clients, and checks that the records and the group catch up.
    async fn settle(&self, clients: SiteClients) -> Result<(), String> {
        self.board.heal().await;
        if self.plan.mishap == Some(SourceMishap::LosesRecords) {
            // The later steps need a source that keeps its records.
            let topic = Resource::Topic(FRAGILE.to_owned());
            let change = [ConfigUpdate::Set("write.caching".to_owned(), "false".to_owned())];
            let attempt = async || self.source.client.alter_configs(&topic, &change, false).await;
            self.board.persist("the source flushes its records", attempt).await?;
        }
        self.release().await?;
        clients.stop().await?;
        let suspects = self.plan.all_partitions().into_iter().filter(|(topic, _)| topic == FRAGILE).collect();
        SettlingCheck { source: &self.source, copy: &self.target, suspects, own_starts: BTreeMap::new() }.run().await?;
        let attempt = async || match (self.source.group_offsets().await, self.target.group_offsets().await) {
            (Ok(source), Ok(copy)) if source == copy => Ok(()),
            offsets => Err(format!("{offsets:?}")),
        };
        self.board.persist("the offsets of the group catch up", attempt).await
    }

    /// Promotes the mirror, and lets new producers write to it. Ends all faults and clients.
    async fn promote(&self, clients: SiteClients, watchers: &mut CopyWatchers) -> Result<(), String> {
        let is_forced = self.plan.ending == MirrorEnding::Forced;
        if is_forced && one_in(4) {
            self.fall_behind().await?;
        }
        self.board.disturb_for(STEP_FAULTS);
        let remaining = if is_forced {
            if one_in(2) {
                self.board.aim(Duration::ZERO, AimedFault::Separation(STEP_FAULTS));
                rt::sleep(up_to(1000)).await;
            }
            Some(clients)
        } else {
            clients.stop().await?;
            self.release().await?;
            self.board.disturb_for(STEP_FAULTS);
            None
        };
        if one_in(2) {
            let quiet = Duration::from_millis(if is_forced { 0 } else { QUIET_MS as u64 });
            self.board.aim(quiet + up_to(PROMOTION_MS), AimedFault::TargetCrash);
        }
        self.target.alter_mirror(AlterMirrorRequest { is_forced, quiet_ms: QUIET_MS, ..action("promote") }).await?;
        watchers.stop();
        self.board.disturb_for(STEP_FAULTS);
        if one_in(2) {
            self.board.aim(up_to(500), AimedFault::TargetCrash);
        }
        // The target may have given out the ids of the source before the mirror began.
        let ids = self.source.producer_ids.take().into_iter().filter(|_| !one_in(3)).collect();
        let successors = SiteClients::producers(&self.target, &ids);
        rt::sleep(up_to(3000)).await;
        self.board.heal().await;
        for clients in remaining.into_iter().chain([successors]) {
            clients.stop().await?;
        }
        // A limit would slow down the verification.
        self.target.alter_mirror(limit(0)).await
    }

    /// Pauses the mirror without faults, and notes ends of the source that it must store.
    async fn fall_behind(&self) -> Result<(), String> {
        self.target.alter_mirror(action("pause")).await?;
        self.board.heal().await;
        rt::sleep(up_to(2000)).await;
        let ends = |it: TopicPartition| Some((it.clone(), self.source.acknowledged_end(&it)?));
        let ends = self.plan.partitions_of(PLAIN).into_iter().filter_map(ends).collect();
        rt::sleep(STORING_TIME).await;
        self.target.source_ends.replace(ends);
        Ok(())
    }

    /// Lets the former source follow the promoted cluster.
    async fn reverse(&self, check: SettlingCheck<'_>) -> Result<(), String> {
        let clients = SiteClients::all(&self.target);
        self.board.disturb_for(STEP_FAULTS);
        self.source.create_mirror(&self.target, true).await?;
        rt::sleep(up_to(4000)).await;
        self.board.heal().await;
        clients.stop().await?;
        check.run().await
    }

    async fn create_topic(&self, name: &str) -> Result<(), String> {
        let configs: &[_] = match name {
            COMPACTED => &COMPACTION,
            EXPIRING => &EXPIRY,
            FRAGILE if self.plan.mishap == Some(SourceMishap::LosesRecords) => &[("write.caching", "true")],
            _ => &[],
        };
        let topics = [TopicSpec {
            name: name.to_owned(),
            partitions: self.plan.partitions,
            replicas: self.plan.brokers[0] as i16,
            configs: configs.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect(),
        }];
        let attempt = async || {
            let outcome = self.source.client.create_topics(&topics, false).await?.remove(0).1;
            unless(ErrorCode::TopicAlreadyExists, outcome.map(drop))
        };
        self.board.persist("a topic is created", attempt).await
    }
}

fn limit(bytes_per_second: i64) -> AlterMirrorRequest {
    AlterMirrorRequest { bytes_per_second, ..action("alter") }
}

/// Ignores the error which says that an earlier attempt has succeeded.
fn unless(code: ErrorCode, outcome: Result<(), ClientError>) -> Result<(), ClientError> {
    outcome.or_else(|error| if error.code() == Some(code) { Ok(()) } else { Err(error) })
}
