//! Promotes topics: ends their copy, and lets clients write to them.
//!
//! One request makes one attempt. The order of its steps matters:
//! 1. The ends of the source are read before and after a quiet time, with the committed offsets in
//!    between. If they are equal, and equal to those of the copy, nothing is missing.
//! 2. The offsets are committed here, so that a failure after the next step loses none.
//! 3. The controller stores the promotion, upon which each leader seals its log.
//! 4. The offsets are committed again, because a regular comparison may have overwritten them with
//!    older ones. The coordinators refuse such offsets from now on.

use std::collections::BTreeMap;
use std::time::Duration;

use ailurus_base::text::matches_pattern;
use ailurus_client::{Isolation, TopicPartition, When};
use ailurus_cluster::controller::mirrors::{MirrorOrder, Promotion};
use ailurus_cluster::metadata::mirrors::MirrorId;
use ailurus_model::{Offset, TopicIdPartition};
use ailurus_rt as rt;
use ailurus_wire::alter_mirror::{AffectedTopic, AlterMirrorResponse};

use super::context::{Action, ChosenTopic, listed};
use super::error::MirrorActionError;
use crate::follow::groups::{self, SourceGroup};
use crate::follow::notes::MirrorNotes;
use crate::messages::{CopyStatus, FaultKind};
use crate::source::SourceCluster;

/// The longest quiet time, in milliseconds.
const QUIET_MS_MAX: i32 = 60_000;
/// Time for which a forced promotion tries to get the last offsets from the source.
const LAST_CALL_TIME: Duration = Duration::from_secs(2);
/// Time for which it then waits until the leaders know these offsets. They ask every few seconds.
const LEARN_TIME: Duration = Duration::from_secs(4);
/// Time for which the response waits for the leaders and the coordinators.
const SETTLE_TIME: Duration = Duration::from_secs(10);
/// The pause between two questions to them.
const SETTLE_PAUSE: Duration = Duration::from_millis(25);

/// The state of one attempt.
struct Attempt<'a> {
    action: Action<'a>,
    mirror: MirrorId,
    topics: Vec<ChosenTopic>,
    statuses: BTreeMap<TopicIdPartition, CopyStatus>,
    groups: Vec<SourceGroup>,
    notes: MirrorNotes,
}

/// Promotes the topics that the request names, or says why that must wait.
pub(super) async fn promote(action: Action<'_>, is_forced: bool) -> Result<AlterMirrorResponse, MirrorActionError> {
    if !(0..=QUIET_MS_MAX).contains(&action.request.quiet_ms) {
        return Err(MirrorActionError::Refused(format!("the quiet time is at most {} s", QUIET_MS_MAX / 1000)));
    }
    let mirror = action.mirror()?;
    let (topics, statuses, groups, notes) =
        (action.chosen_topics(mirror)?, BTreeMap::new(), Vec::new(), MirrorNotes::default());
    let mut attempt = Attempt { action, mirror, topics, statuses, groups, notes };
    let is_whole = action.request.topics.is_none();
    if action.service.definition(mirror).is_none_or(|it| it.is_promoted) || (attempt.topics.is_empty() && !is_whole) {
        return Ok(AlterMirrorResponse::default());
    }
    let obstacle = if is_forced { attempt.prepare_by_force().await } else { attempt.prepare().await? };
    let topics = attempt.topics.iter().map(|topic| attempt.describe(topic, is_forced)).collect();
    if obstacle.is_none() && !action.request.validate_only {
        attempt.finish(is_whole, is_forced).await?;
    }
    let (groups, notes) = (attempt.groups.len() as i32, listed(attempt.notes));
    Ok(AlterMirrorResponse { obstacle: obstacle.map(Into::into), topics, groups, notes, ..Default::default() })
}

impl Attempt<'_> {
    /// Checks that nothing is missing, and copies the last offsets. Returns the reason to wait.
    async fn prepare(&mut self) -> Result<Option<String>, MirrorActionError> {
        let Action { service, request, submit } = self.action;
        if service.definition(self.mirror).is_some_and(|mirror| mirror.is_paused) {
            return Err(MirrorActionError::refused("the mirror is paused; resume it, or promote it with --now"));
        }
        self.check_faults().await?;
        let (source, names, began) = (service.source(self.mirror).await?, self.names(), rt::now());
        let before = source.offsets(&names, When::Latest, Isolation::ReadUncommitted).await?;
        let first =
            self.first_difference(&|name, status| Some(before.get(name)?.since(status.end)).filter(|lag| *lag > 0));
        rt::sleep(Duration::from_millis(request.quiet_ms as u64).saturating_sub(began.elapsed())).await;
        if !request.validate_only {
            crate::follow::follow_topics_and_acls(service, submit, &source, self.mirror, &mut self.notes).await?;
        } else if let Some(mirror) =
            service.cluster.state().mirrors().get(self.mirror).filter(|_| request.topics.is_none())
        {
            mirror.notes.iter().filter(|note| note.is_problem).for_each(|note| self.notes.problem(&note.text));
        }
        let has_all_groups = self.read_all_groups(&source).await?;
        let stable = source.offsets(&names, When::Latest, Isolation::ReadCommitted).await?;
        let ends = source.offsets(&names, When::Latest, Isolation::ReadUncommitted).await?;
        self.check_faults().await?;
        self.check_notes()?;
        let differing = |other: &BTreeMap<_, _>| names.iter().find(|name| ends.get(*name) != other.get(*name));
        let lag = self.first_difference(&|name, status| Some(ends.get(name)?.since(status.end)).filter(|it| *it != 0));
        let obstacle = if let Some((topic, index)) = differing(&before) {
            let lag = first.map(|(_, lag)| format!(", and the mirror is {lag} offsets behind")).unwrap_or_default();
            Some(format!("the source still receives records in {topic}:{index}{lag}"))
        } else if let Some((topic, index)) = differing(&stable) {
            Some(format!("the source has an open transaction in {topic}:{index}"))
        } else if let Some(group) = self.groups.iter().find(|group| group.is_unstable) {
            Some(format!("the source has an open transaction with offsets of group {}", group.id))
        } else if !has_all_groups {
            Some("a coordinator of the source's groups is unavailable or has changed".to_owned())
        } else if let Some((name, lag)) = lag {
            Some(format!("{lag} offsets are not copied yet, the first of them in {name}"))
        } else {
            self.unready()
        };
        if obstacle.is_some() || request.validate_only {
            return Ok(obstacle);
        }
        let is_committed = self.commit_groups(None).await;
        self.check_notes()?;
        Ok((!is_committed).then(|| "a coordinator of groups is not available here".to_owned()))
    }

    /// Copies the last offsets if the source still answers.
    async fn prepare_by_force(&mut self) -> Option<String> {
        self.read_statuses().await;
        let source = self.action.service.source(self.mirror).await;
        let last_call = async {
            let source = source?;
            source.metadata(Some(&[])).await?;
            self.read_groups(&source, false).await?;
            let ranges = source.ranges(&self.names()).await?;
            Ok::<_, MirrorActionError>(ranges)
        };
        let outcome = rt::timeout(LAST_CALL_TIME, last_call).await;
        if let Ok(Ok(ranges)) = &outcome {
            self.take_last_ranges(ranges).await;
        }
        self.notes.difference(match outcome {
            Ok(Ok(_)) => "the source still answers; records that it receives from now on are not copied",
            _ => {
                "the source has not answered: records and commits that it received after the last contact are \
                 missing, too, and a transaction may be complete in only some of its partitions"
            }
        });
        if !self.action.request.validate_only {
            // `finish` repeats the commits, and reports those that fail.
            self.commit_groups(None).await;
        }
        None
    }

    /// Reads the statuses, with the `ranges` that the source has just named. Waits until the
    /// leaders know these ends, because a seal leaves out the offsets that its leader knows of.
    async fn take_last_ranges(&mut self, ranges: &BTreeMap<TopicPartition, (Offset, Offset)>) {
        let ids = self.topics.iter().flat_map(ChosenTopic::partitions);
        let ranges: Vec<_> = ids.zip(self.names()).map(|(id, name)| (id, ranges.get(&name).copied())).collect();
        let began = rt::now();
        loop {
            self.read_statuses().await;
            let is_uninformed = |(id, range): &(_, Option<(Offset, Offset)>)| {
                let status = self.statuses.get(id).filter(|it| it.stopping_fault().is_none() || it.has_diverged());
                status.is_some_and(|status| status.source.map(|it| it.1) < range.map(|it| it.1))
            };
            if self.action.request.validate_only || began.elapsed() >= LEARN_TIME || !ranges.iter().any(is_uninformed) {
                break;
            }
            rt::sleep(4 * SETTLE_PAUSE).await;
        }
        for (id, range) in ranges {
            self.statuses.entry(id).and_modify(|status| status.source = range);
        }
    }

    async fn read_statuses(&mut self) {
        self.statuses =
            self.action.service.statuses(self.topics.iter().flat_map(ChosenTopic::partitions).collect()).await;
    }

    /// Reads the status of all partitions, and fails if a fault has stopped one.
    async fn check_faults(&mut self) -> Result<(), MirrorActionError> {
        self.read_statuses().await;
        for (topic, id) in self.topics.iter().flat_map(|topic| topic.partitions().map(move |id| (topic, id))) {
            let Some(fault) = self.statuses.get(&id).and_then(CopyStatus::stopping_fault) else { continue };
            let why = format!("{}:{} is stopped: {}", topic.name, id.partition, fault.reason);
            match fault.kind {
                FaultKind::Local => {}
                FaultKind::Unreachable => return Err(MirrorActionError::SourceUnreachable(why)),
                kind => return Err(MirrorActionError::Refused(format!("{why}; {}", kind.remedy()))),
            }
        }
        Ok(())
    }

    /// Fails if the last comparison has found something missing that the promotion would give up.
    fn check_notes(&self) -> Result<(), MirrorActionError> {
        let named = self.action.request.topics.as_ref();
        let matters = |name: &str| named.is_none_or(|all| all.iter().any(|pattern| matches_pattern(pattern, name)));
        match self.notes.first_problem(&matters) {
            Some(problem) => Err(MirrorActionError::Refused(format!("the mirror is incomplete: {problem}"))),
            None => Ok(()),
        }
    }

    /// Returns the first partition for which `lag` returns a number, with the sum of all numbers.
    fn first_difference(&self, lag: &dyn Fn(&TopicPartition, &CopyStatus) -> Option<i64>) -> Option<(String, i64)> {
        let mut found: Option<(String, i64)> = None;
        for (topic, id) in self.topics.iter().flat_map(|topic| topic.partitions().map(move |id| (topic, id))) {
            if let Some(lag) = self.statuses.get(&id).and_then(|it| lag(&(topic.name.clone(), id.partition.0), it)) {
                let (_, sum) = found.get_or_insert_with(|| (format!("{}:{}", topic.name, id.partition), 0));
                *sum = sum.saturating_add(lag);
            }
        }
        found
    }

    /// Returns the reason to wait for the topics and leaders of this cluster.
    fn unready(&self) -> Option<String> {
        let now = self.action.chosen_topics(self.mirror).ok()?;
        if !now.iter().map(|it| (it.id, it.count)).eq(self.topics.iter().map(|it| (it.id, it.count))) {
            return Some("the source has new topics or partitions".to_owned());
        }
        let is_ready =
            |id: &TopicIdPartition| self.statuses.get(id).is_some_and(|it| it.is_confirmed && !it.is_unchecked());
        let unready = |topic: &ChosenTopic| Some((topic.name.clone(), topic.partitions().find(|id| !is_ready(id))?));
        let (topic, id) = self.topics.iter().find_map(unready)?;
        let is_unchecked = self.statuses.get(&id).is_some_and(CopyStatus::is_unchecked);
        let doubt = if is_unchecked { " may have missed a tombstone, and" } else { "" };
        Some(format!("{topic}:{}{doubt} has not been compared with the source yet", id.partition))
    }

    fn names(&self) -> Vec<TopicPartition> {
        self.topics.iter().flat_map(|topic| (0..topic.count as i32).map(|index| (topic.name.clone(), index))).collect()
    }

    /// Reads the groups, and returns whether none can be missing. The source silently leaves out a
    /// group that has no coordinator at that moment.
    async fn read_all_groups(&mut self, source: &SourceCluster) -> Result<bool, MirrorActionError> {
        if !self.action.service.definition(self.mirror).is_some_and(|mirror| mirror.copies_groups) {
            return Ok(true);
        }
        // A source that is lost as a whole fails the requests for its offsets.
        let coordinators = async || match source.coordinators().await {
            Err(fault) if fault.kind == FaultKind::Unreachable => Ok(None),
            other => other.map(Some),
        };
        let Some(before) = coordinators().await? else { return Ok(false) };
        self.read_groups(source, true).await?;
        Ok(coordinators().await? == Some(before))
    }

    async fn read_groups(&mut self, source: &SourceCluster, is_stable: bool) -> Result<(), MirrorActionError> {
        if self.action.service.definition(self.mirror).is_some_and(|mirror| mirror.copies_groups) {
            let is_chosen = |name: &str| self.topics.binary_search_by(|topic| topic.name.as_str().cmp(name)).is_ok();
            self.groups = groups::read(source, &is_chosen, is_stable, &mut self.notes).await?;
        }
        for group in self.groups.iter().filter(|group| group.is_active) {
            self.notes.about(
                "group",
                &group.id,
                false,
                "it has members on the source, whose later commits are not copied",
            );
        }
        Ok(())
    }

    async fn commit_groups(&mut self, promoted_at: Option<ailurus_model::Revision>) -> bool {
        let mut statuses = self.statuses.clone();
        statuses.retain(|_, status| status.fault.as_ref().is_none_or(|fault| fault.kind.may_pass()));
        groups::apply(self.action.service, self.mirror, &self.groups, &statuses, promoted_at, &mut self.notes).await
    }

    async fn finish(&mut self, is_whole: bool, is_forced: bool) -> Result<(), MirrorActionError> {
        let promotion = Promotion {
            topics: self.topics.iter().map(|topic| (topic.id, topic.count)).collect(),
            is_whole,
            is_forced,
            producer_id_max: self.statuses.values().map(|status| status.producer_id_max).max().unwrap_or(-1),
        };
        match self.action.order(vec![MirrorOrder::Promote(self.mirror, promotion)]).await {
            // A repeated request would find nothing to promote, and would leave out the last steps.
            Err(MirrorActionError::NoController) => self.until_promoted().await?,
            ordered => ordered?,
        }
        let (service, began) = (self.action.service, rt::now());
        let revision = service.cluster.state().revision();
        while !self.commit_groups(Some(revision)).await {
            if began.elapsed() >= SETTLE_TIME {
                self.notes.difference("a coordinator here was not available, so some groups may repeat records");
                break;
            }
            rt::sleep(SETTLE_PAUSE).await;
        }
        let mut open: Vec<_> = self.topics.iter().flat_map(ChosenTopic::partitions).collect();
        while !open.is_empty() && began.elapsed() < SETTLE_TIME {
            rt::sleep(SETTLE_PAUSE).await;
            let statuses = service.statuses(open.clone()).await;
            open.retain(|id| !statuses.get(id).is_some_and(|status| status.is_sealed));
        }
        if !open.is_empty() {
            self.notes.difference(format_args!("{} partitions become writable when they have a leader", open.len()));
        }
        Ok(())
    }

    /// Waits for a promotion whose answer was lost.
    async fn until_promoted(&self) -> Result<(), MirrorActionError> {
        let cluster = &self.action.service.cluster;
        let is_promoted =
            |topic: &ChosenTopic| cluster.state().topic_by_id(topic.id).is_some_and(|it| !it.is_mirrored());
        let promoted = cluster.changed().until(|| self.topics.first().is_some_and(is_promoted).then_some(()));
        rt::timeout(LAST_CALL_TIME, promoted).await.map_err(|_| MirrorActionError::NoController)
    }

    /// Describes what a promotion leaves behind of a topic.
    fn describe(&self, topic: &ChosenTopic, is_forced: bool) -> AffectedTopic {
        let statuses: Vec<_> = topic.partitions().filter_map(|id| self.statuses.get(&id)).collect();
        let unknown = topic.count - statuses.iter().filter(|status| status.source.is_some()).count();
        let open: u32 = statuses.iter().map(|status| status.open_transactions).sum();
        let lag_ms = statuses.iter().map(|status| status.lag_ms).max().unwrap_or(0);
        let missed: u64 = statuses.iter().map(|status| status.skipped).sum();
        let unchecked = statuses.iter().filter(|status| status.is_unchecked()).count();
        let diverged = statuses.iter().filter(|status| status.has_diverged()).count();
        let remarks = [
            (diverged > 0).then(|| format!("partitions that differ from the source: {diverged}")),
            (is_forced && unchecked > 0).then(|| format!("partitions that may have missed a tombstone: {unchecked}")),
            (is_forced && lag_ms > 0).then(|| format!("the last {:.1} s may be missing", lag_ms as f64 / 1000.0)),
            (is_forced && unknown > 0).then(|| format!("the lag of {unknown} partitions is unknown")),
            (is_forced && open > 0).then(|| format!("open transactions are aborted: {open}")),
            (missed > 0).then(|| format!("the source has deleted {missed} offsets before they were copied")),
        ];
        let remark = remarks.into_iter().flatten().collect::<Vec<_>>().join("; ");
        AffectedTopic {
            name: (&topic.name).into(),
            partitions: topic.count as i32,
            offsets: if unknown == topic.count {
                -1
            } else {
                statuses.iter().map(|status| status.lag()).fold(0, i64::saturating_add)
            },
            remark: (!remark.is_empty()).then(|| remark.into()),
            ..Default::default()
        }
    }
}
