//! The metrics of the process, from `/proc`.

use ailurus_admin::Family;

/// Clock ticks per second, the unit of CPU times in `/proc`. The kernel's interface fixes this
/// value on all supported machines.
const TICKS_PER_SECOND: f64 = 100.0;

pub(super) fn proc_file(name: &str) -> String {
    #[allow(clippy::disallowed_methods, reason = "on the admin thread; the kernel makes this file up in memory")]
    std::fs::read_to_string(format!("/proc/self/{name}")).unwrap_or_default()
}

/// Returns the process metrics that every Prometheus client library has. They are absent on systems
/// without `/proc`.
pub(super) fn process_families(stat: &str, status: &str) -> Vec<Family> {
    let version = Family::gauge("ailurus_info", "Always 1. The label contains the version of the broker.");
    let mut families = vec![version.level(&[("version", &env!("CARGO_PKG_VERSION"))], 1.0)];
    let resident = status.lines().find_map(|line| line.strip_prefix("VmRSS:"));
    if let Some(kib) = resident.and_then(|rest| rest.split_whitespace().next()?.parse::<u64>().ok()) {
        let memory = Family::gauge("process_resident_memory_bytes", "Memory of the process that is not swapped out.");
        families.push(memory.level(&[], (kib << 10) as f64));
    }
    // The program's name in parentheses may contain spaces, so fields are counted from the last
    // parenthesis. User and system time are fields 14 and 15, counted from 1.
    let fields: Vec<&str> = stat.rsplit(')').next().unwrap_or_default().split_whitespace().collect();
    let ticks = |field: usize| fields.get(field - 3).and_then(|text| text.parse::<u64>().ok());
    if let Some(busy) = ticks(14).zip(ticks(15)).map(|(user, system)| user + system) {
        let seconds = Family::counter("process_cpu_seconds_total", "CPU time of all threads, in user and kernel mode.");
        families.push(seconds.amount(&[], busy as f64 / TICKS_PER_SECOND));
    }
    families
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_process_is_read_from_proc() {
        let stat = "42 (a b) c) S 1 2 3 4 5 6 7 8 9 10 150 50 0 0 20 0 5 0 99";
        let families = process_families(stat, "Name:\tx\nVmRSS:\t  2048 kB\n");
        let levels: Vec<_> = families.iter().map(|family| (&*family.name, family.samples[0].number.clone())).collect();
        assert_eq!(levels[1], ("process_resident_memory_bytes", ailurus_admin::Number::Level(2097152.0)));
        assert_eq!(levels[2], ("process_cpu_seconds_total", ailurus_admin::Number::Amount(2.0)));
        assert_eq!(process_families("", "").len(), 1);
    }
}
