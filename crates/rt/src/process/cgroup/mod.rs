//! The memory and the CPUs that the kernel allows for this process.
//!
//! Each controller is in one hierarchy: its own of cgroups version 1, or that of version 2. Both
//! kinds may be mounted at once, so both are read. The limits of a group's ancestors apply too, as
//! far as they are visible. A cpuset needs no file, because the kernel applies it to the affinity.
//!
//! The functions block, and describe the real machine also in a simulation.

#[cfg(test)]
mod tests;

use std::ffi::OsString;
use std::os::unix::ffi::OsStringExt;
use std::path::{Component, Path, PathBuf};
use std::sync::LazyLock;

/// The usual place of the hierarchy of version 2, and of the directories of those of version 1.
const USUAL_MOUNT: &str = "/sys/fs/cgroup";

/// Memory is scarce if less than that of the machine divided by this number is available.
const SCARCE_PART: u64 = 16;

/// The table of mounts may be long, so it is read once. The process may change its groups.
static MOUNTS: LazyLock<Vec<Mount>> =
    LazyLock::new(|| mounts(&read("/proc/self/mountinfo".as_ref()).unwrap_or_default()));

/// Returns the memory in bytes that the process and its buffers in the kernel can use without being
/// killed or throttled: that of the machine, or the lowest limit of its cgroups.
pub fn memory_bytes() -> Option<u64> {
    MachineFiles { mounts: &MOUNTS, read: &read }.memory_bytes()
}

/// Returns whether little of the machine's memory is available to any process.
pub(crate) fn is_memory_scarce() -> bool {
    MachineFiles { mounts: &[], read: &read }.is_memory_scarce()
}

/// Returns the number of CPUs that the calling thread may use at the same time, given its affinity
/// and the quotas of its cgroups.
pub fn cpus() -> usize {
    let allowed = match rustix::thread::sched_getaffinity(None) {
        Ok(set) => set.count() as usize,
        // The machine has more CPUs than the set can hold.
        Err(_) => std::thread::available_parallelism().map_or(1, usize::from),
    };
    MachineFiles { mounts: &MOUNTS, read: &read }.cpus(allowed)
}

fn read(path: &Path) -> Option<String> {
    #[allow(clippy::disallowed_methods, reason = "a look at /proc and /sys, also before there is a reactor")]
    let bytes = std::fs::read(path).ok()?;
    Some(String::from_utf8_lossy(&bytes).into_owned())
}

/// A mount of a hierarchy.
struct Mount {
    /// The options, among which are the controllers. `None` for version 2.
    options: Option<String>,
    /// The group at `point`. In a container, this may be another one than the root.
    group: PathBuf,
    point: PathBuf,
}

/// The files of a machine.
struct MachineFiles<'a> {
    mounts: &'a [Mount],
    read: &'a dyn Fn(&Path) -> Option<String>,
}

impl MachineFiles<'_> {
    fn memory_bytes(&self) -> Option<u64> {
        let machine = self.field("/proc/meminfo".as_ref(), "MemTotal:").map(|kib| kib << 10);
        let groups = self.text("/proc/self/cgroup".as_ref());
        // Above `memory.high`, the kernel throttles the process until it nearly stands still.
        let files = self
            .directories(&groups, None)
            .into_iter()
            .flat_map(|it| ["memory.max", "memory.high"].map(|name| it.join(name)));
        let version_2 = files.filter_map(|file| self.number(&file));
        // This field includes ancestors that a container cannot see, and leaves out those whose
        // limits do not apply (`memory.use_hierarchy`). Some sandboxes do not have it.
        let old = self.directories(&groups, Some("memory"));
        let inherited = old.first().and_then(|own| self.field(&own.join("memory.stat"), "hierarchical_memory_limit"));
        let limits = old.iter().take(if inherited.is_some() { 1 } else { usize::MAX });
        let version_1 = limits.filter_map(|it| self.number(&it.join("memory.limit_in_bytes"))).chain(inherited);
        // Without a limit, version 1 has a number close to the largest one.
        version_2.chain(version_1).filter(|bytes| *bytes < 1 << 62).chain(machine).min()
    }

    fn is_memory_scarce(&self) -> bool {
        let [available, total] = ["MemAvailable:", "MemTotal:"].map(|name| self.field("/proc/meminfo".as_ref(), name));
        available.zip(total).is_some_and(|(available, total)| available < total / SCARCE_PART)
    }

    /// A part of a CPU is not counted: a shard that used it would make the kernel pause all shards.
    fn cpus(&self, allowed: usize) -> usize {
        let groups = self.text("/proc/self/cgroup".as_ref());
        let version_2 = self.directories(&groups, None).into_iter().filter_map(|it| {
            let text = self.text(&it.join("cpu.max"));
            let (quota, period) = text.trim().split_once(' ')?;
            quota.parse::<u64>().ok()?.checked_div(period.parse().ok()?)
        });
        let version_1 = self.directories(&groups, Some("cpu")).into_iter().filter_map(|it| {
            self.number(&it.join("cpu.cfs_quota_us"))?.checked_div(self.number(&it.join("cpu.cfs_period_us"))?)
        });
        version_2.chain(version_1).fold(allowed as u64, u64::min).max(1) as usize
    }

    /// Returns the directory of the process's group and those of its visible ancestors, in the
    /// hierarchy of version 1 with `controller`, or else in that of version 2. `groups` is the
    /// content of `/proc/self/cgroup`.
    fn directories(&self, groups: &str, controller: Option<&str>) -> Vec<PathBuf> {
        let is_wanted = |list: Option<&str>| match (list, controller) {
            (Some(list), Some(controller)) => list.split(',').any(|it| it == controller),
            (list, controller) => list.is_none() && controller.is_none(),
        };
        let mut lines = groups.lines().filter_map(|line| line.split_once(':')?.1.split_once(':'));
        let Some((_, group)) = lines.find(|(list, _)| is_wanted(Some(*list).filter(|it| !it.is_empty()))) else {
            return Vec::new();
        };
        let mounted = self.mounts.iter().filter(|mount| is_wanted(mount.options.as_deref()));
        let found = mounted.filter_map(|mount| upwards(group, &mount.group, &mount.point));
        // A mount may be hidden by another one. Of the others, the widest shows most ancestors.
        let visible = found.filter(|it| (self.read)(&it[0].join("cgroup.procs")).is_some()).max_by_key(Vec::len);
        let usual = || upwards(group, "/".as_ref(), &Path::new(USUAL_MOUNT).join(controller.unwrap_or_default()));
        visible.or_else(usual).unwrap_or_default()
    }

    fn text(&self, file: &Path) -> String {
        (self.read)(file).unwrap_or_default()
    }

    /// Returns the number in a file. `max` and `-1` mean that there is no limit, and give `None`.
    fn number(&self, file: &Path) -> Option<u64> {
        self.text(file).trim().parse().ok()
    }

    /// Returns the number in the line that begins with the word `name`.
    fn field(&self, file: &Path, name: &str) -> Option<u64> {
        self.text(file).lines().find_map(|line| {
            let mut words = line.split_whitespace();
            (words.next() == Some(name)).then(|| words.next()?.parse().ok())?
        })
    }
}

/// Returns the directories from that of `group` up to `point`, where the group `top` is mounted.
/// Returns `None` if `group` is outside of `top`. Outside of a namespace, it begins with `/..`.
fn upwards(group: &str, top: &Path, point: &Path) -> Option<Vec<PathBuf>> {
    let below = Path::new(group).strip_prefix(top).ok()?;
    let is_inside = below.components().all(|it| matches!(it, Component::Normal(_)));
    is_inside.then(|| below.ancestors().map(|it| point.join(it)).collect())
}

/// Returns the mounts of cgroups in the content of `/proc/self/mountinfo`.
fn mounts(mountinfo: &str) -> Vec<Mount> {
    let mount = |line: &str| {
        let (of_mount, of_file_system) = line.split_once(" - ")?;
        let (mut paths, mut words) = (of_mount.split(' ').skip(3), of_file_system.split(' '));
        let options = match words.next()? {
            "cgroup" => Some(words.nth(1)?.to_owned()),
            "cgroup2" => None,
            _ => return None,
        };
        Some(Mount { options, group: unescaped(paths.next()?), point: unescaped(paths.next()?) })
    };
    mountinfo.lines().filter_map(mount).collect()
}

/// Decodes a path of `mountinfo`, which has white space and backslashes as three octal digits.
fn unescaped(text: &str) -> PathBuf {
    let mut pieces = text.split('\\');
    let mut bytes = Vec::from(pieces.next().unwrap_or_default());
    for piece in pieces {
        match piece.get(..3).and_then(|digits| u8::from_str_radix(digits, 8).ok()) {
            Some(byte) => bytes.extend([byte].into_iter().chain(piece[3..].bytes())),
            None => bytes.extend(std::iter::once(b'\\').chain(piece.bytes())),
        }
    }
    OsString::from_vec(bytes).into()
}
