//! The size of the schema registry. Only the broker that leads it has these metrics.

use ailurus_service::metric::Family;

use crate::state::RegistryCounts;

pub(super) fn families(shards: Vec<Option<RegistryCounts>>) -> Vec<Family> {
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
