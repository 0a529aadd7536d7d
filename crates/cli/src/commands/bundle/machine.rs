//! The facts of the machine on which a bundle is made.
//!
//! Command lines, environments and the sources and options of mounts are left out, because they
//! may contain passwords.

use std::collections::BTreeSet;
use std::path::Path;

use ailurus_rt as rt;
use serde_json::{Value, json};

/// The files whose lines are included. A file that the system lacks is null.
const FILES: [(&str, &str); 13] = [
    ("system", "/etc/os-release"),
    ("kernel", "/proc/version"),
    ("uptime", "/proc/uptime"),
    ("load", "/proc/loadavg"),
    ("memory", "/proc/meminfo"),
    ("limits", "/proc/self/limits"),
    ("disks", "/proc/diskstats"),
    ("cpu_pressure", "/proc/pressure/cpu"),
    ("io_pressure", "/proc/pressure/io"),
    ("memory_pressure", "/proc/pressure/memory"),
    ("cgroup_cpu_max", "/sys/fs/cgroup/cpu.max"),
    ("cgroup_memory_max", "/sys/fs/cgroup/memory.max"),
    ("clock_source", "/sys/devices/system/clocksource/clocksource0/current_clocksource"),
];

pub(super) async fn facts() -> Value {
    let cpus = lines("/proc/cpuinfo").await.unwrap_or_default();
    let models = cpus.iter().filter_map(|line| line.strip_prefix("model name")?.split_once(':'));
    let mounts = lines("/proc/self/mounts").await.unwrap_or_default();
    let mount = |line: &String| {
        let mut words = line.split(' ').skip(1);
        json!({ "path": words.next(), "type": words.next() })
    };
    let mut facts = json!({
        "architecture": std::env::consts::ARCH,
        "cpu_models": models.map(|(_, model)| model.trim()).collect::<BTreeSet<_>>(),
        "cpus": cpus.iter().filter(|line| line.starts_with("processor")).count(),
        "io_backend": rt::backend().to_string(),
        "mounts": mounts.iter().map(mount).collect::<Value>(),
    });
    for (name, path) in FILES {
        facts[name] = json!(lines(path).await);
    }
    facts
}

async fn lines(path: &str) -> Option<Vec<String>> {
    let bytes = rt::fs::read(Path::new(path)).await.ok()?;
    Some(String::from_utf8_lossy(&bytes).lines().map(|line| line.trim_end().to_owned()).collect())
}
