//! The size of the schema registry. Only the broker that leads it has these metrics.

use ailurus_admin::{Family, Source};
use ailurus_kafka::KafkaShard;
use ailurus_registry::RegistryCounts;
use ailurus_rt::{Outside, Sharded};

use crate::admin::gather::gather;

pub(crate) fn source(kafka: Sharded<KafkaShard>) -> Source {
    let outside = Outside::get();
    Box::new(move || gather(outside.clone(), kafka, async |part| part.registry().counts_here(), families))
}

pub(crate) fn families(shards: Vec<Option<RegistryCounts>>) -> Vec<Family> {
    let Some(counts) = shards.into_iter().flatten().next() else { return Vec::new() };
    let gauge = |name, help, value: usize| Family::gauge(name, help).level(&[], value as f64);
    vec![
        gauge(
            "ailurus_registry_subjects",
            "Subjects of the schema registry, including soft-deleted ones.",
            counts.subjects,
        ),
        gauge("ailurus_registry_versions", "Versions of all subjects, including soft-deleted ones.", counts.versions),
        gauge(
            "ailurus_registry_memory_bytes",
            "Memory of the registry, which `registry.memory.bytes` limits.",
            counts.bytes,
        ),
    ]
}
