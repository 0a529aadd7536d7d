//! Lets a broker start whose `memory.bytes` is somewhat less than it needs to work at all.

use ailurus_settings::{BrokerSettings, Layer};

use super::plan::{MemoryPlan, TooLittle};
use super::{default_limit, divide};
use ailurus_base::text::show_bytes;

/// A limit is raised by this factor at most. A larger shortfall is a mistake in the settings.
const RAISE_MAX: u64 = 2;

/// The settings that give a part its size. With one of them, the operator has divided the memory,
/// and must decide what to reduce.
const PARTS: [&str; 9] = [
    "audit.memory.bytes",
    "log.cleaner.dedupe.buffer.size",
    "max.partitions",
    "queued.max.request.bytes",
    "storage.cache.bytes",
    "storage.tail.extra.bytes",
    "storage.tail.max.bytes",
    "storage.write.caching.max.bytes",
    "telemetry.memory.bytes",
];

/// Like [`divide`], but raises a configured limit to the least that works, with a warning, if the
/// machine or container has that much memory.
pub fn divide_or_raise(
    settings: &mut BrokerSettings,
    available: Option<u64>,
    cpus: u64,
    cpus_without_quota: u64,
) -> Result<MemoryPlan, Box<TooLittle>> {
    let refusal = match divide(settings, available, cpus, cpus_without_quota) {
        Ok(plan) => return Ok(plan),
        Err(refusal) => refusal,
    };
    let has_parts = PARTS.iter().any(|part| settings.chosen(part).is_some());
    let Some(limit) = settings.config().memory_bytes.filter(|_| !has_parts) else { return Err(refusal) };
    let (limit, mut needed) = (limit as u64, refusal.needed());
    // The part for ACLs grows with the limit, so one step may not be enough.
    while needed <= limit.saturating_mul(RAISE_MAX).min(default_limit(available)) {
        let mut raised = settings.clone();
        raised.set(Layer::Flags, "memory.bytes", &needed.to_string()).expect("it exceeds a valid value");
        match divide(&mut raised, available, cpus, cpus_without_quota) {
            Ok(plan) => {
                let (limit, needed) = (show_bytes(limit), show_bytes(needed));
                tracing::warn!(
                    "memory.bytes is {limit}, which is too little for the whole process, so the broker uses up to \
                     {needed}; increase --memory, or reduce --shards"
                );
                *settings = raised;
                return Ok(plan);
            }
            Err(still) => needed = still.needed().max(needed + (1 << 20)),
        }
    }
    Err(refusal)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_limit_is_raised_only_a_little_and_within_the_machine() {
        let authorizer = "authorizer.class.name=kafka.security.authorizer.AclAuthorizer";
        // The settings, the memory of the machine in MiB, and whether the broker starts.
        for (pairs, machine, starts) in [
            ("memory.bytes=64MiB shards=2", 1024, true),
            (&format!("memory.bytes=64MiB shards=2 {authorizer}"), 1024, true),
            ("memory.bytes=64MiB shards=2", 80, false),
            ("memory.bytes=64MiB shards=8", 1024, false),
            ("memory.bytes=64MiB shards=2 storage.cache.bytes=1MiB", 1024, false),
            ("memory.bytes=64MiB shards=2 storage.tail.extra.bytes=1MiB", 1024, false),
            ("shards=2", 80, false),
        ] {
            let mut settings = BrokerSettings::default();
            pairs.split(' ').for_each(|pair| settings.set_pair(pair).unwrap());
            let plan = divide_or_raise(&mut settings, Some(machine << 20), 2, 2);
            assert_eq!(plan.is_ok(), starts, "{pairs}");
            let Ok(plan) = plan else { continue };
            assert_eq!((settings.config().memory_bytes, plan.shards()), (Some(plan.limit() as i64), 2));
            settings.set_pair(&format!("memory.bytes={}", plan.limit() - (2 << 20))).unwrap();
            assert!(divide(&mut settings, None, 2, 2).is_err(), "{pairs}: less would have been enough");
        }
    }
}
