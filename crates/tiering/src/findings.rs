//! The findings of health about the object store. These are pure functions.

use std::collections::BTreeMap;
use std::time::Duration;

use ailurus_cluster::health::{Diagnosis, Finding, Health, PartitionHealth};
use ailurus_model::TopicIdPartition;

use crate::concerns::StoreConcerns;
use crate::damage::report::StoreDamage;
use crate::status::ClusterTiers;

/// Returns the findings about the object store. `is_restoring` says that a restore is open.
pub fn of_tiers(health: &Health, tiers: &ClusterTiers, is_restoring: bool) -> Vec<Finding> {
    let late = |partition: &PartitionHealth| tiers.partitions.get(&partition.id).filter(|tier| tier.is_late);
    let of_partition = |partition: &PartitionHealth| {
        let (what, broker) = ("records are not uploaded in time", late(partition)?.leader);
        Some(match tiers.failures.get(&broker) {
            Some(failure) => {
                let next = "the disks keep the records until they are full; `ailurus doctor` tests the store";
                Diagnosis::problem(what, format!("on broker {broker}, {failure}"), next)
            }
            None => Diagnosis::risk(what, "the uploads have a backlog", "`ailurus storage status` shows the progress"),
        })
    };
    let age = health.partitions.iter().filter_map(late).map(|tier| Duration::from_millis(tier.pending_ms)).max();
    let mut findings: Vec<_> = health.group(of_partition).into_iter().map(|it| Finding { age, ..it }).collect();
    for (broker, failure) in &tiers.failures {
        if !tiers.partitions.values().any(|tier| tier.is_late && tier.leader == *broker) {
            let what = format!("broker {broker} has recently failed to use the object store");
            findings.push(Diagnosis::risk(&what, failure, "the broker tries again").finding(None));
        }
    }
    if is_restoring {
        let next = "`ailurus storage restore` continues it; with --finish it gives up what was not restored";
        findings.push(Diagnosis::risk("no object is deleted", "a restore is not finished", next).finding(None));
    }
    findings
}

/// Returns the findings about missing and damaged objects.
pub fn of_store_damage(health: &Health, damage: &BTreeMap<TopicIdPartition, StoreDamage>) -> Vec<Finding> {
    let diagnose = |is_beyond_repair: bool| {
        let all = || damage.values().filter(move |it| it.is_beyond_repair == is_beyond_repair);
        let why = match (&all().next()?.example, all().map(|it| it.objects).sum::<u64>() - 1) {
            (example, 0) => example.clone(),
            (example, others) => format!("{example}; further objects: {others}"),
        };
        Some(match is_beyond_repair {
            true => Diagnosis::problem(
                "records in the object store are lost",
                why,
                "put the objects back and run `ailurus storage verify`, or give the records up with `ailurus topic skip-damage TOPIC`",
            ),
            false => Diagnosis::problem(
                "objects in the store are missing or damaged",
                why,
                "the leaders repair what has a good copy; `ailurus topic skip-damage TOPIC --dry-run` shows what has none",
            ),
        })
    };
    let diagnoses = [false, true].map(diagnose);
    let findings = health.group(|it| diagnoses[usize::from(damage.get(&it.id)?.is_beyond_repair)].clone());
    findings.into_iter().map(|finding| Finding { age: None, ..finding }).collect()
}

/// Returns the findings about a store that the cluster leaves alone, in whole or in part.
pub fn of_store(health: &Health, concerns: &StoreConcerns) -> Vec<Finding> {
    let refused = concerns.refusals.iter().map(|(why, brokers)| {
        let brokers = brokers.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
        let next = "correct remote.storage.url, or start the newest data directories; otherwise `ailurus \
                    storage restore` takes the store over, and continues from its state";
        let what = "nothing is written to the object store, or deleted there";
        Diagnosis::problem(what, format!("on broker {brokers}: {why}"), next).finding(None)
    });
    let behind = Diagnosis::problem(
        "no uploads",
        "the store has a later state than the replicas",
        "copy the records that the topic has received since, delete it, and run `ailurus storage restore TOPIC`",
    );
    let unknown = concerns.unknown.names.first().map(|first| {
        let what = format!("the object store has objects that the cluster does not know: {}", concerns.unknown.count);
        let why = format!(
            "another cluster or a lost state of this one has written them, or they are damaged, for example {first}"
        );
        let next = "they are never deleted; `ailurus storage verify` names them; move them out of the store";
        Diagnosis::problem(what, why, next).finding(None)
    });
    let behind = health.group(|partition| concerns.behind.contains(&partition.id).then(|| behind.clone()));
    refused.chain(behind).chain(unknown).collect()
}
