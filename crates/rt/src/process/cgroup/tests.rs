//! The limits on machines with each layout of cgroups. Each machine has 16 GiB and 8 CPUs.

use super::*;

const V2: &str = "30 25 0:26 / /sys/fs/cgroup rw,nosuid shared:4 - cgroup2 cgroup2 rw,nsdelegate";
const HYBRID: &str = "\
31 25 0:27 / /sys/fs/cgroup/unified rw shared:5 - cgroup2 cgroup2 rw
32 25 0:28 / /sys/fs/cgroup/cpuset rw - cgroup cgroup rw,cpuset
33 25 0:29 / /sys/fs/cgroup/cpu,cpuacct rw - cgroup cgroup rw,cpu,cpuacct
34 25 0:30 / /sys/fs/cgroup/memory rw - cgroup cgroup rw,memory";
/// A container without a namespace for cgroups. Only its own group is mounted.
const CONTAINER: &str = "\
33 25 0:29 /pod/a\\134x2db /sys/fs/cgroup/cpu,cpuacct ro master:9 - cgroup cgroup rw,cpu,cpuacct
34 25 0:30 /pod/a\\134x2db /sys/fs/cgroup/memory ro master:10 - cgroup cgroup rw,memory";

const NO_LIMIT: &str = "9223372036854771712";
const MACHINE_MIB: u64 = 16 << 10;

/// Returns the memory in MiB and the CPUs. Relative paths of `files` begin at the usual mount, and
/// the directory of each file is a group.
fn limits(mountinfo: &str, groups: &str, files: &[(&str, &str)]) -> (u64, usize) {
    let read = |wanted: &Path| match wanted.to_str().unwrap() {
        "/proc/meminfo" => Some("MemTotal:       16777216 kB\nMemFree: 1 kB\n".to_owned()),
        "/proc/self/cgroup" => Some(format!("{groups}\n")),
        _ => files.iter().find_map(|(path, text)| {
            let path = Path::new(USUAL_MOUNT).join(path);
            let is_group = wanted.ends_with("cgroup.procs") && path.starts_with(wanted.parent().unwrap());
            (path == wanted || is_group).then(|| format!("{text}\n"))
        }),
    };
    let files = MachineFiles { mounts: &mounts(mountinfo), read: &read };
    (files.memory_bytes().unwrap() >> 20, files.cpus(8))
}

#[test]
fn the_lowest_limit_of_version_2_applies() {
    let cases: &[(&[(&str, &str)], _)] = &[
        (&[("a/b/memory.max", "max"), ("a/b/memory.high", "max"), ("a/b/cpu.max", "max 100000")], (MACHINE_MIB, 8)),
        (&[("a/b/memory.max", "536870912"), ("a/b/cpu.max", "200000 100000")], (512, 2)),
        (&[("a/b/memory.max", "536870912"), ("a/b/memory.high", "268435456")], (256, 8)),
        (&[("a/b/memory.max", "max"), ("a/memory.high", "268435456")], (256, 8)),
        (&[("a/b/memory.max", "536870912"), ("a/memory.max", "268435456")], (256, 8)),
        (&[("a/b/cpu.max", "400000 100000"), ("a/cpu.max", "30000 10000")], (MACHINE_MIB, 3)),
        (&[("a/b/memory.max", "1099511627776"), ("a/b/cpu.max", "6400000 100000")], (MACHINE_MIB, 8)),
        (&[("a/b/cpu.max", "250000 100000")], (MACHINE_MIB, 2)),
        (&[("a/b/cpu.max", "10000 100000")], (MACHINE_MIB, 1)),
        // These protect memory or share CPU time, and limit nothing.
        (&[("a/b/memory.low", "1"), ("a/b/memory.swap.max", "0"), ("a/b/cpu.weight", "1")], (MACHINE_MIB, 8)),
        (&[("a/b/memory.max", ""), ("a/b/cpu.max", "1 0"), ("a/c/memory.max", "1")], (MACHINE_MIB, 8)),
    ];
    for (files, expected) in cases {
        assert_eq!(limits(V2, "0::/a/b", files), *expected, "{files:?}");
    }
}

#[test]
fn the_lowest_limit_of_version_1_applies() {
    let (own, above, stat) =
        ("memory/a/b/memory.limit_in_bytes", "memory/a/memory.limit_in_bytes", "memory/a/b/memory.stat");
    let period = ("cpu,cpuacct/c/d/cpu.cfs_period_us", "100000");
    let quota = "cpu,cpuacct/c/d/cpu.cfs_quota_us";
    let of_parent = [("cpu,cpuacct/c/cpu.cfs_quota_us", "100000"), ("cpu,cpuacct/c/cpu.cfs_period_us", "50000")];
    let cases: &[(&[(&str, &str)], _)] = &[
        (&[(own, NO_LIMIT), (quota, "-1"), period], (MACHINE_MIB, 8)),
        (&[(own, "18446744073709551615")], (MACHINE_MIB, 8)),
        (&[(own, "536870912"), (quota, "300000"), period], (512, 3)),
        (&[(own, NO_LIMIT), (above, "268435456"), (quota, "-1"), period, of_parent[0], of_parent[1]], (256, 2)),
        (&[(own, NO_LIMIT), (stat, "cache 0\nhierarchical_memory_limit 268435456\ntotal_cache 0")], (256, 8)),
        // The parent has `memory.use_hierarchy` turned off.
        (&[(own, "536870912"), (above, "268435456"), (stat, "hierarchical_memory_limit 536870912")], (512, 8)),
        (&[(own, NO_LIMIT), ("memory/a/b/memory.soft_limit_in_bytes", "1")], (MACHINE_MIB, 8)),
    ];
    for (files, expected) in cases {
        let groups = "6:cpuset:/x\n5:cpu,cpuacct:/c/d\n4:memory:/a/b\n1:name=systemd:/y\n0::/z";
        assert_eq!(limits(HYBRID, groups, files), *expected, "{files:?}");
    }
}

#[test]
fn groups_are_found_wherever_they_are_mounted() {
    let elsewhere = "30 25 0:26 / /mnt/my\\040groups rw - cgroup2 none rw";
    let twice = format!("29 25 0:26 /a/b /own rw - cgroup2 none rw\n{V2}");
    let cases = [
        (V2, "0::/", "", true),
        (V2, "0::/kubepods:cri:id", "kubepods:cri:id", true),
        (elsewhere, "0::/a", "/mnt/my groups/a", true),
        (HYBRID, "6:cpuset:/\n0::/a", "unified/a", true),
        ("30 25 0:26 /pod/a /sys/fs/cgroup ro - cgroup2 cgroup rw", "0::/pod/a/inner", "inner", true),
        (&twice, "0::/a/b", "a", true),
        // The table of mounts is missing, or its mounts are hidden.
        ("", "0::/a", "a", true),
        (HYBRID, "0::/host/a", "", true),
        // The process is outside of its namespace, so the limits of the namespace do not apply.
        (V2, "0::/../other", "", false),
        (V2, "", "", false),
    ];
    for (mountinfo, groups, directory, applies) in cases {
        let file = |name| Path::new(directory).join(name).to_str().unwrap().to_owned();
        let (memory, cpu) = (file("memory.max"), file("cpu.max"));
        let files = [(&memory[..], "268435456"), (&cpu[..], "200000 100000"), ("/own/a", ""), ("a/b/a", "")];
        let expected = if applies { (256, 2) } else { (MACHINE_MIB, 8) };
        assert_eq!(limits(mountinfo, groups, &files), expected, "{mountinfo} {groups}");
    }
}

#[test]
fn a_container_finds_the_limits_inside_and_above_its_group() {
    let groups = |path: &str| format!("5:cpu,cpuacct:/pod/a\\x2db{path}\n4:memory:/pod/a\\x2db{path}");
    let inner = [
        ("memory/inner/memory.limit_in_bytes", "268435456"),
        ("cpu,cpuacct/inner/cpu.cfs_quota_us", "200000"),
        ("cpu,cpuacct/inner/cpu.cfs_period_us", "100000"),
    ];
    assert_eq!(limits(CONTAINER, &groups("/inner"), &inner), (256, 2));
    assert_eq!(limits(CONTAINER, &groups(""), &inner), (MACHINE_MIB, 8));
    let of_pod =
        [("memory/memory.limit_in_bytes", NO_LIMIT), ("memory/memory.stat", "hierarchical_memory_limit 536870912")];
    assert_eq!(limits(CONTAINER, &groups(""), &of_pod), (512, 8));
}

#[test]
fn no_limit_is_not_an_amount_of_memory() {
    let read = |path: &Path| match path.file_name()?.to_str()? {
        "cgroup" => Some("4:memory:/\n".to_owned()),
        "memory.limit_in_bytes" => Some(NO_LIMIT.to_owned()),
        _ => None,
    };
    assert_eq!(MachineFiles { mounts: &[], read: &read }.memory_bytes(), None);
}

#[test]
fn memory_is_scarce_if_less_than_a_sixteenth_is_available() {
    for (line, is_scarce) in [("MemAvailable: 99 kB", true), ("MemAvailable: 100 kB", false), ("", false)] {
        let read = |_: &Path| Some(format!("MemTotal: 1600 kB\nMemFree: 1 kB\n{line}\n"));
        assert_eq!(MachineFiles { mounts: &[], read: &read }.is_memory_scarce(), is_scarce, "{line}");
    }
}
