//! Sums up the status of mirrored partitions for operators: as a description, as findings of
//! health, and as metrics.

use std::collections::BTreeMap;
use std::time::Duration;

use ailurus_cluster::health::{Diagnosis, Finding};
use ailurus_cluster::metadata::mirrors::MirrorId;
use ailurus_cluster::metadata::state::Topic;
use ailurus_model::TopicIdPartition;
use ailurus_rt as rt;
use ailurus_wire::Str;
use ailurus_wire::describe_mirrors::{
    CopyFigures, DescribedMirror, DescribedMirrorSetting, DescribedNote, MirroredPartition, MirroredTopic,
};

use crate::messages::CopyStatus;
use crate::service::MirrorService;

/// Maximum number of partitions that one finding names.
const NAMED_MAX: usize = 1000;
/// Maximum number of findings about the partitions of one mirror that have their own reason.
const REASONS_MAX: usize = 20;

pub(crate) type CopyStatuses = BTreeMap<TopicIdPartition, CopyStatus>;

/// The sums for some partitions.
#[derive(Clone, Default, Debug)]
pub(crate) struct TopicCopyMetrics {
    figures: CopyFigures,
    gain_per_second: f32,
}

impl TopicCopyMetrics {
    /// Adds a partition. Its status is `None` if no leader has answered.
    pub(crate) fn add(&mut self, status: Option<&CopyStatus>) {
        let mut figures = CopyFigures { partitions: 1, unknown_partitions: 1, ..CopyFigures::default() };
        if let Some(status) = status {
            figures.stopped_partitions = status.stopping_fault().is_some().into();
            figures.unchecked_partitions = status.is_unchecked().into();
            figures.unknown_partitions = status.source.is_none().into();
            (figures.copied_offsets, figures.lag_offsets) = (status.end.since(status.start).max(0), status.lag());
            (figures.lag_ms, figures.skipped_offsets) = (status.lag_ms as i64, status.skipped as i64);
            figures.bytes_per_second = status.bytes_per_second as i64;
        }
        self.join(&TopicCopyMetrics { figures, gain_per_second: status.map_or(0.0, |it| it.gain_per_second) });
    }

    /// Adds the partitions of `other`.
    pub(crate) fn join(&mut self, other: &TopicCopyMetrics) {
        let (sum, part) = (&mut self.figures, &other.figures);
        sum.partitions += part.partitions;
        sum.stopped_partitions += part.stopped_partitions;
        sum.unchecked_partitions += part.unchecked_partitions;
        sum.unknown_partitions += part.unknown_partitions;
        sum.copied_offsets = sum.copied_offsets.saturating_add(part.copied_offsets);
        sum.lag_offsets = sum.lag_offsets.saturating_add(part.lag_offsets);
        sum.lag_ms = sum.lag_ms.max(part.lag_ms);
        sum.skipped_offsets = sum.skipped_offsets.saturating_add(part.skipped_offsets);
        sum.bytes_per_second += part.bytes_per_second;
        self.gain_per_second += other.gain_per_second;
    }

    /// Returns the sums, with the expected time until nothing is missing.
    pub(crate) fn figures(&self) -> CopyFigures {
        let CopyFigures { lag_offsets, stopped_partitions, unknown_partitions, .. } = self.figures;
        let remaining_ms = match lag_offsets {
            _ if stopped_partitions + unknown_partitions > 0 => -1,
            0 => 0,
            _ if self.gain_per_second < 0.01 => -1,
            lag => (1000.0 * lag as f32 / self.gain_per_second) as i64,
        };
        CopyFigures { remaining_ms, ..self.figures.clone() }
    }
}

/// Describes a mirror, unless it was removed.
pub(crate) async fn describe(service: &MirrorService, id: MirrorId, with_partitions: bool) -> Option<DescribedMirror> {
    let statuses = service.statuses(service.partitions_of(id)).await;
    let (state, mut total) = (service.cluster.state(), TopicCopyMetrics::default());
    let mirror = state.mirrors().get(id)?;
    let definition = &mirror.definition;
    let finished = |sums: &TopicCopyMetrics| match sums.figures() {
        figures if definition.is_paused => CopyFigures { remaining_ms: -1, bytes_per_second: 0, ..figures },
        figures => figures,
    };
    let mut topics = Vec::new();
    for (topic, link) in state.topics_of(id) {
        let (mut sums, name) = (TopicCopyMetrics::default(), (*topic.name).into());
        if link.is_promoted {
            let figures = CopyFigures { partitions: topic.partitions.len() as i32, remaining_ms: 0, ..sums.figures };
            topics.push(MirroredTopic { name, is_promoted: true, figures, partitions: Vec::new() });
            continue;
        }
        topic.iter().for_each(|(partition, _)| sums.add(statuses.get(&partition)));
        total.join(&sums);
        let partitions = describe_partitions(topic, &statuses, with_partitions);
        topics.push(MirroredTopic { name, is_promoted: false, figures: finished(&sums), partitions });
    }
    let texts = |all: &[String]| all.iter().map(Str::from).collect();
    let setting = |(name, value): (&String, &String)| DescribedMirrorSetting { name: name.into(), value: value.into() };
    Some(DescribedMirror {
        name: (&definition.name).into(),
        state: definition.state().into(),
        created_ms: definition.created_ms,
        addresses: texts(&definition.source.addresses),
        source_cluster_id: (&definition.source.cluster_id).into(),
        included: texts(&definition.selection.included),
        excluded: texts(&definition.selection.excluded),
        bytes_per_second: definition.bytes_per_second as i64,
        acls: mirror.acls.len() as i32,
        notes: mirror
            .notes
            .iter()
            .map(|it| DescribedNote { is_problem: it.is_problem, text: (&it.text).into() })
            .collect(),
        total: finished(&total),
        topics,
        settings: definition.settings.iter().map(setting).collect(),
        skips_groups: !definition.copies_groups,
        skips_acls: !definition.copies_acls,
        skips_schemas: !definition.copies_schemas,
    })
}

fn describe_partitions(topic: &Topic, statuses: &CopyStatuses, wants_all: bool) -> Vec<MirroredPartition> {
    let described = topic.iter().map(|(id, _)| {
        let status = statuses.get(&id);
        MirroredPartition {
            partition_index: id.partition.0,
            end_offset: status.map_or(-1, |status| status.end.0),
            source_end_offset: status.and_then(|status| status.source).map_or(-1, |(_, end)| end.0),
            lag_ms: status.map_or(0, |status| status.lag_ms as i64),
            fault: status.and_then(CopyStatus::stopping_fault).map(|fault| (&fault.reason).into()),
        }
    });
    if wants_all { described.collect() } else { described.filter(|it| it.fault.is_some()).take(1).collect() }
}

/// Returns the problems and risks of a mirror.
pub(crate) async fn findings(service: &MirrorService, id: MirrorId) -> Vec<Finding> {
    let statuses = service.statuses(service.partitions_of(id)).await;
    let state = service.cluster.state();
    let Some(mirror) = state.mirrors().get(id) else { return Vec::new() };
    let (name, mut findings) = (&mirror.definition.name, BTreeMap::<Diagnosis, Finding>::new());
    let finding = |diagnosis| Finding { diagnosis, age: None, count: 0, partitions: Vec::new() };
    for (partition, status) in &statuses {
        let Some((mut diagnosis, topic)) = diagnose(name, status).zip(state.topic_by_id(partition.topic)) else {
            continue;
        };
        if findings.len() >= REASONS_MAX && !findings.contains_key(&diagnosis) {
            diagnosis.why = format!("further reasons; `ailurus mirror status {name} --partitions` has them");
        }
        let found = findings.entry(diagnosis).or_insert_with_key(|diagnosis| finding(diagnosis.clone()));
        found.count += 1;
        found.age = found.age.max(status.stopping_fault().map(|_| Duration::from_millis(status.stopped_ms)));
        if found.count <= NAMED_MAX {
            found.partitions.push(format!("{}:{}", topic.name, partition.partition));
        }
    }
    let of_note = |why: &String| Diagnosis {
        is_problem: true,
        what: format!("mirror {name} is incomplete"),
        why: why.clone(),
        next: "the mirror keeps trying",
    };
    let paused = mirror.definition.is_paused.then(|| Diagnosis {
        is_problem: false,
        what: format!("mirror {name} copies nothing"),
        why: "an operator has paused it".to_owned(),
        next: "`ailurus mirror resume` continues it",
    });
    let others = mirror.notes.iter().filter(|note| note.is_problem).map(|note| of_note(&note.text)).chain(paused);
    findings.into_values().rev().chain(others.map(finding)).collect()
}

fn diagnose(mirror: &str, status: &CopyStatus) -> Option<Diagnosis> {
    let skipped = || Diagnosis {
        is_problem: false,
        what: format!("mirror {mirror} has missed records"),
        why: "the source has deleted them before they were copied".to_owned(),
        next: "the copy has continued at the start of the source; the broker's log has the offsets",
    };
    match status.stopping_fault() {
        Some(fault) => Some(Diagnosis {
            is_problem: true,
            what: format!("mirror {mirror} is stopped"),
            why: fault.reason.clone(),
            next: fault.kind.remedy(),
        }),
        None if status.is_unchecked() => Some(Diagnosis {
            is_problem: false,
            what: format!("mirror {mirror} may have missed tombstones"),
            why: "the source has compacted records before they were copied".to_owned(),
            next: "the leaders compare both sides when the copy has caught up; a planned promotion waits for that",
        }),
        None => (status.skipped > 0).then(skipped),
    }
}

/// Returns the sums for the partitions that this shard leads, by the names of mirror and topic.
pub(crate) async fn metrics(service: &MirrorService) -> BTreeMap<(String, String), TopicCopyMetrics> {
    let (copies, mut sums) = (service.copiers.borrow().all(), BTreeMap::<_, TopicCopyMetrics>::new());
    for copy in copies {
        let name = service.cluster.state().mirrors().get(copy.link.mirror).map(|it| it.definition.name.clone());
        if let Some((name, status)) = name.zip(service.status(&copy.partition)) {
            sums.entry((name, copy.topic.to_string())).or_default().add(Some(&status));
        }
        rt::yield_if_needed().await;
    }
    sums
}
