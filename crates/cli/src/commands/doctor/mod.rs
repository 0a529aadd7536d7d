//! `ailurus doctor`: tests whether this machine suits a broker.
//!
//! A finding has a name, a verdict and a sentence. The test file in the data directory is removed
//! afterwards. The directory is removed too if the doctor created it and it is still empty.

mod read_only;
mod store;

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use ailurus_client::error::plain;
use ailurus_client::{BrokerMetadata, Client, ClientConfig, address};
use ailurus_rt as rt;
use ailurus_rt::fs::{FileSystem, Medium};
use ailurus_settings::BrokerSettings;
use clap::Args;
use serde_json::json;

use crate::args::connection::ConnectionSources;
use crate::args::flags::{Global, hidden_connection};
use crate::args::units::{counted, show_bytes, show_time};
use crate::commands::start::sources::read_unchecked;
use crate::output::activity;
use crate::output::error::CommandError;
use crate::output::report::{Output, ProgressUnit, Section};
use crate::session::{client_config, run_alone};
use ailurus_broker::listen::is_nowhere;
use ailurus_broker::memory;
use ailurus_broker::no_write_access;

/// Bytes written to measure the speed of the disk.
const TEST_BYTES: u64 = 64 << 20;
/// Size of one write, the same as that of the segment writer.
const PIECE_BYTES: usize = 1 << 20;
/// Number of small writes that are flushed one by one, as the journal does under light load.
const FLUSHES: usize = 100;
/// If the median flush takes longer than this, every request with acks=all is slow.
const FLUSH_SLOW: Duration = Duration::from_millis(10);
/// Open files needed for a thousand partitions and a thousand clients.
const FILES_WANTED: u64 = 4096;
/// Minimum free space in bytes. With less, the disk would soon be full.
const FREE_WANTED: u64 = 1 << 30;
/// 2024-01-01 in milliseconds since 1970. An earlier time means that the clock is wrong.
const CLOCK_EARLIEST: i64 = 1_704_067_200_000;

/// Test whether this machine is suitable for a broker: I/O, limits, disk, clock, addresses, and
/// the object store.
#[derive(Debug, Args)]
#[command(args(hidden_connection()))]
#[command(after_help = "Examples:\n  ailurus doctor\n  ailurus doctor --data-dir /var/lib/ailurus\n  \
                        ailurus doctor --set remote.storage.url=s3://events/production")]
pub(crate) struct Doctor {
    /// Data directory to test. If it does not exist, it is created for the test and removed
    /// afterwards.
    #[arg(long, value_name = "DIR", default_value = "ailurus-data", value_hint = clap::ValueHint::DirPath)]
    data_dir: PathBuf,
    /// Address to which clients would connect, or several as in advertised.listeners. The test
    /// connects from this machine, with the flags for TLS and SASL that other commands have.
    #[arg(long, value_name = "HOST:PORT", default_value = "127.0.0.1:9092")]
    advertise_kafka_addr: String,
    /// Do not test the disk.
    #[arg(long)]
    no_disk: bool,
    /// Configuration file of the broker. Only remote.storage.url is used, to test the object store.
    #[arg(long, value_name = "FILE", env = "AILURUS_CONFIG", value_hint = clap::ValueHint::FilePath)]
    config: Option<PathBuf>,
    /// A setting of the broker, as in the configuration file; can be repeated.
    #[arg(long = "set", value_name = "NAME=VALUE")]
    sets: Vec<String>,
}

/// The severity of a finding.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Verdict {
    Good,
    Warn,
    Bad,
}

impl Verdict {
    fn word(self) -> &'static str {
        match self {
            Verdict::Good => "ok",
            Verdict::Warn => "warn",
            Verdict::Bad => "bad",
        }
    }
}

/// The result of one test.
#[derive(Clone, Debug, PartialEq, Eq)]
struct DoctorFinding {
    name: &'static str,
    verdict: Verdict,
    seen: String,
}

fn finding(name: &'static str, verdict: Verdict, seen: impl Into<String>) -> DoctorFinding {
    DoctorFinding { name, verdict, seen: seen.into() }
}

pub(crate) fn run(global: &Global, doctor: Doctor) -> ExitCode {
    let output = Output::new(global.format);
    run_alone(global.clone(), async move |global| {
        let timeout = global.timeout.min(Duration::from_secs(5));
        let listeners = doctor.advertise_kafka_addr.split(',').map(str::to_owned).collect();
        let access = ConnectionSources::read(global)?.with_brokers(listeners).for_brokers()?;
        let findings = doctor.look(output, &ClientConfig { timeout, ..client_config(global, &access)? }).await;
        show(output, &findings)
    })
}

fn show(output: Output, findings: &[DoctorFinding]) -> Result<(), CommandError> {
    let value = |f: &DoctorFinding| json!({ "name": f.name, "verdict": f.verdict.word(), "seen": f.seen });
    let row = |f: &DoctorFinding| vec![f.name.to_owned(), f.verdict.word().to_owned(), f.seen.clone()];
    let json = findings.iter().map(value).collect();
    let table =
        Section::Table { headings: vec!["TEST", "RESULT", "DETAILS"], rows: findings.iter().map(row).collect() };
    output.show(&json, &[table])?;
    match findings.iter().filter(|finding| finding.verdict == Verdict::Bad).count() {
        0 => {
            let warnings = findings.iter().filter(|finding| finding.verdict == Verdict::Warn).count();
            output
                .conclude(&format!("this machine is ready for a broker, with {}", counted(warnings as i64, "warning")));
            Ok(())
        }
        1 => Err(CommandError::refused("this machine is not ready for a broker: one test failed")),
        bad => Err(CommandError::refused(format!("this machine is not ready for a broker: {bad} tests failed"))),
    }
}

impl Doctor {
    async fn look(&self, output: Output, client: &ClientConfig) -> Vec<DoctorFinding> {
        let mut findings = vec![backend(), cpus(), clock(rt::unix_ms(), clock_source().await)];
        findings.extend(limits(&text("/proc/self/limits").await));
        findings.push(memory(memory::available(), &text("/proc/meminfo").await, cpus_usable()));
        if !self.no_disk {
            activity::set("testing the disk");
            findings.extend(self.disk(output).await);
        }
        for listener in self.advertise_kafka_addr.split(',') {
            activity::set(format!("connecting to {listener}"));
            findings.push(dial(listener.split_once("://").map_or(listener, |(_, address)| address), client).await);
        }
        activity::set("testing the object store");
        findings.extend(self.object_store(client.timeout).await);
        findings
    }

    /// Tests the object store, if the settings name one.
    async fn object_store(&self, timeout: Duration) -> Option<DoctorFinding> {
        let settings = match read_unchecked(self.config.as_deref(), std::env::vars_os(), &self.sets) {
            Ok(settings) => settings,
            Err(error) => return Some(finding("settings", Verdict::Bad, error.to_string())),
        };
        let url = settings.config().remote_storage_url.filter(|url| !url.is_empty())?;
        let tested = match settings.config().remote_storage_read_only {
            true => read_only::test(&url, timeout).await.map(|seen| (Verdict::Good, seen)),
            false => store::test(&url, timeout)
                .await
                .map(|store| (if store.keeps_copies { Verdict::Warn } else { Verdict::Good }, store.seen)),
        };
        Some(match tested {
            Ok((verdict, seen)) => finding("object store", verdict, settings.conceal(&seen)),
            Err(seen) => finding("object store", Verdict::Bad, settings.conceal(&seen)),
        })
    }

    async fn disk(&self, output: Output) -> Vec<DoctorFinding> {
        let dir = &self.data_dir;
        let was_there = rt::fs::exists(dir).await.unwrap_or(true);
        if let Err(error) = rt::fs::create_dir_all(dir).await {
            return vec![finding(
                "data directory",
                Verdict::Bad,
                match error.kind() {
                    std::io::ErrorKind::PermissionDenied => no_write_access(dir),
                    _ => format!("{} cannot be created: {}", dir.display(), plain(&error)),
                },
            )];
        }
        let mut findings = vec![file_system(FileSystem::of(dir).await), free_space(dir, rt::fs::free_space(dir).await)];
        let path = dir.join("doctor.tmp");
        let bar = output.progress(ProgressUnit::Steps {
            total: Some(TEST_BYTES / PIECE_BYTES as u64 + FLUSHES as u64),
            unit: "steps of the disk test",
        });
        let tested = test_disk(&path, &bar).await;
        bar.finish_and_clear();
        if let Err(error) = tidy(dir, &path, was_there).await
            && tested.is_ok()
        {
            findings.push(finding(
                "test file",
                Verdict::Warn,
                format!("{} could not be removed: {}", path.display(), plain(&error)),
            ));
        }
        findings.extend(match tested {
            Ok(disk) => disk_findings(&disk),
            Err(error) => {
                vec![finding("disk", Verdict::Bad, format!("{} cannot be written: {}", path.display(), plain(&error)))]
            }
        });
        findings
    }
}

/// Removes the test file, and the directory if the doctor created it. The directory stays if it is
/// not empty, because a broker may have been started in it meanwhile.
async fn tidy(dir: &Path, test_file: &Path, was_there: bool) -> std::io::Result<()> {
    match rt::fs::remove_file(test_file).await {
        // The test file could not be created.
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => {}
        removed => removed?,
    }
    if was_there {
        return Ok(());
    }
    match rt::fs::remove_dir(dir).await {
        Err(error) if error.kind() == std::io::ErrorKind::DirectoryNotEmpty => Ok(()),
        removed => removed,
    }
}

fn backend() -> DoctorFinding {
    let report = rt::backend();
    let verdict = if report.rung.is_uring() { Verdict::Good } else { Verdict::Warn };
    let mut seen = report.to_string();
    if !report.rung.is_uring() {
        seen.push_str("; files are read and written by a small thread pool, which is slower but equally safe");
    }
    finding("I/O backend", verdict, seen)
}

fn cpus() -> DoctorFinding {
    finding("CPUs", Verdict::Good, format!("{} usable; a broker runs one shard on each", cpus_usable()))
}

async fn text(path: &str) -> String {
    rt::fs::read(Path::new(path)).await.map(|bytes| String::from_utf8_lossy(&bytes).into_owned()).unwrap_or_default()
}

async fn clock_source() -> String {
    let path = "/sys/devices/system/clocksource/clocksource0/current_clocksource";
    text(path).await.trim().to_owned()
}

fn clock(now: i64, source: String) -> DoctorFinding {
    let shown = show_time(now);
    if now < CLOCK_EARLIEST {
        return finding(
            "clock",
            Verdict::Bad,
            format!("{shown} is in the past; set the clock, because retention and timestamps will be wrong otherwise"),
        );
    }
    match &source[..] {
        "" => finding("clock", Verdict::Good, shown),
        "tsc" | "kvm-clock" | "arch_sys_counter" | "hyperv_clocksource_tsc_page" => {
            finding("clock", Verdict::Good, format!("{shown}, read from {source}"))
        }
        slow => finding(
            "clock",
            Verdict::Warn,
            format!("{shown}, read from {slow}, which is slow: each reading is a system call"),
        ),
    }
}

/// Checks the limits in the text of `/proc/self/limits`, where each name is followed by the soft
/// and the hard limit.
fn limits(text: &str) -> Vec<DoctorFinding> {
    let limit = |name: &str| {
        let line = text.lines().find_map(|line| line.strip_prefix(name))?;
        let mut words = line.split_whitespace();
        Some((words.next()?.to_owned(), words.next()?.to_owned()))
    };
    let enough = |text: &str| text == "unlimited" || text.parse::<u64>().is_ok_and(|limit| limit >= FILES_WANTED);
    let mut findings = Vec::new();
    if let Some((soft, hard)) = limit("Max open files") {
        let verdict = if enough(&hard) { Verdict::Good } else { Verdict::Warn };
        let seen = match soft == hard {
            true => soft,
            false => format!("{soft}; a broker raises the limit to {hard} automatically"),
        };
        let seen = if verdict == Verdict::Good { seen } else { format!("{seen}, but should have {FILES_WANTED}") };
        findings.push(finding("open files", verdict, seen));
    }
    if let Some((soft, _)) = limit("Max locked memory") {
        findings.push(finding(
            "locked memory",
            Verdict::Good,
            format!("{soft} bytes; only kernels before 5.12 need it for io_uring"),
        ));
    }
    findings
}

/// Shows how a broker with default settings would divide the available memory.
fn memory(available: Option<u64>, meminfo: &str, cpus: u64) -> DoctorFinding {
    const NAME: &str = "memory";
    let Some(found) = available else { return finding(NAME, Verdict::Warn, "unknown: there is no /proc/meminfo") };
    let free = meminfo.lines().find_map(|line| line.strip_prefix("MemAvailable:"));
    let free = free.and_then(|rest| rest.split_whitespace().next()?.parse::<u64>().ok()).map(|kib| kib << 10);
    let mut settings = BrokerSettings::default();
    let plan = match memory::divide(&mut settings, available, cpus, cpus) {
        Ok(plan) => plan,
        Err(error) => return finding(NAME, Verdict::Bad, error.to_string()),
    };
    let (limit, shards) = (plan.limit(), plan.shards());
    let seen = format!("a broker of {shards} shards uses at most {} of {}", show_bytes(limit), show_bytes(found));
    match free {
        Some(free) if free < limit => {
            finding(NAME, Verdict::Warn, format!("{seen}, of which only {} is free now: {plan}", show_bytes(free)))
        }
        _ => finding(NAME, Verdict::Good, format!("{seen}: {plan}")),
    }
}

fn file_system(found: std::io::Result<FileSystem>) -> DoctorFinding {
    const NAME: &str = "file system";
    let found = match found {
        Ok(found) => found,
        Err(error) => return finding(NAME, Verdict::Warn, format!("unknown: {}", plain(&error))),
    };
    let (verdict, remark) = match found.medium() {
        Medium::Disk => (Verdict::Good, ""),
        Medium::CopyOnWrite => (Verdict::Good, "; every write needs free space, so keep snapshots from filling it"),
        Medium::Overlay => (Verdict::Warn, "; records are lost with the container, so use a volume"),
        Medium::Server => (Verdict::Warn, "; records are durable only if its server honours fsync"),
        Medium::Memory => (Verdict::Warn, "; it is in memory, so all records are lost when the machine stops"),
        Medium::Unknown => (Verdict::Warn, "; it is not known, and records are durable only if it honours fsync"),
    };
    let flushes = if found.flushes_as_a_whole() { "together (syncfs)" } else { "one by one (fsync)" };
    finding(NAME, verdict, format!("{found}, on which segments are flushed {flushes}{remark}"))
}

fn free_space(dir: &Path, free: std::io::Result<u64>) -> DoctorFinding {
    match free {
        Ok(free) => {
            let verdict = if free < FREE_WANTED { Verdict::Warn } else { Verdict::Good };
            finding("free space", verdict, format!("{} in {}", show_bytes(free), dir.display()))
        }
        Err(error) => finding("free space", Verdict::Warn, format!("unknown: {error}")),
    }
}

/// The measurements of the disk test.
#[derive(Clone, Debug, PartialEq)]
struct Disk {
    direct: bool,
    alignment: usize,
    bytes_per_second: f64,
    flush_median: Duration,
    flush_worst: Duration,
}

async fn test_disk(path: &Path, bar: &indicatif::ProgressBar) -> std::io::Result<Disk> {
    let options = rt::OpenOptions { direct: true, create: true, write: true, truncate: true, ..Default::default() };
    let file = rt::File::open(path, options).await?;
    file.allocate(0, TEST_BYTES).await?;
    let mut piece = rt::DmaBuf::new(PIECE_BYTES);
    piece.extend_from_slice(&vec![0xa5; PIECE_BYTES]);
    let start = rt::now();
    for offset in (0..TEST_BYTES).step_by(PIECE_BYTES) {
        let (written, back) = file.write_at(rt::IoClass::Background, offset, piece).await;
        written?;
        piece = back;
        bar.inc(1);
    }
    file.sync_data(rt::IoClass::Background).await?;
    let bytes_per_second = TEST_BYTES as f64 / (rt::now() - start).as_secs_f64();
    let mut flushes = Vec::with_capacity(FLUSHES);
    for place in 0..FLUSHES as u64 {
        flushes.push(time_flush(&file, place * 4096).await?);
        bar.inc(1);
    }
    flushes.sort();
    let disk = Disk {
        direct: file.is_direct(),
        alignment: file.alignment(),
        bytes_per_second,
        flush_median: flushes[FLUSHES / 2],
        flush_worst: flushes[FLUSHES - 1],
    };
    file.close().await?;
    Ok(disk)
}

async fn time_flush(file: &rt::File, offset: u64) -> std::io::Result<Duration> {
    let mut block = rt::DmaBuf::new(4096);
    block.extend_from_slice(&[0x5a; 4096]);
    let start = rt::now();
    file.write_at(rt::IoClass::Produce, offset, block).await.0?;
    file.sync_data(rt::IoClass::Produce).await?;
    Ok(rt::now() - start)
}

fn disk_findings(disk: &Disk) -> Vec<DoctorFinding> {
    let direct = match disk.direct {
        true => finding("direct I/O", Verdict::Good, format!("yes, in blocks of {} bytes", disk.alignment)),
        false => finding(
            "direct I/O",
            Verdict::Warn,
            "not supported by this file system; the log is written through the page cache and flushed",
        ),
    };
    let speed = format!(
        "{} per second in blocks of {}",
        show_bytes(disk.bytes_per_second as u64),
        show_bytes(PIECE_BYTES as u64)
    );
    let milliseconds = |time: Duration| format!("{:.2} ms", time.as_secs_f64() * 1e3);
    let flush =
        format!("{} at the median, {} at most", milliseconds(disk.flush_median), milliseconds(disk.flush_worst));
    let verdict = if disk.flush_median > FLUSH_SLOW { Verdict::Warn } else { Verdict::Good };
    vec![direct, finding("disk writes", Verdict::Good, speed), finding("disk flush of 4 KiB", verdict, flush)]
}

/// Connects to the advertised address as clients would. If no broker listens there, opens a
/// listener for the test.
async fn dial(advertised: &str, client: &ClientConfig) -> DoctorFinding {
    const NAME: &str = "advertised address";
    let (timeout, bootstrap) = (client.timeout, vec![advertised.to_owned()]);
    let (host, port) = match address::parse(advertised) {
        Ok(parsed) => parsed,
        Err(error) => return finding(NAME, Verdict::Bad, error.to_string()),
    };
    if is_nowhere(&host) {
        let seen = format!("{advertised} means all addresses of a machine; clients need a specific one");
        return finding(NAME, Verdict::Bad, seen);
    }
    let addrs = match address::resolve(&host, port).await {
        Ok(addrs) if !addrs.is_empty() => addrs,
        Ok(_) => return finding(NAME, Verdict::Bad, format!("{host} has no address")),
        Err(error) => return finding(NAME, Verdict::Bad, error.to_string()),
    };
    let addr = addrs[0];
    let advertised = match addr.to_string() {
        same if same == advertised => same,
        addr => format!("{advertised} ({addr})"),
    };
    if connects(addr, timeout).await {
        let config = ClientConfig { bootstrap, ..client.clone() };
        return match Client::new(config).metadata(Some(&[]), false).await {
            Ok(metadata) => {
                let seen = format!("a broker responds at {advertised}");
                match unreachable(&metadata.brokers, timeout).await {
                    None => finding(NAME, Verdict::Good, seen),
                    Some(lost) => finding(NAME, Verdict::Bad, format!("{seen}, but it advertises {lost}")),
                }
            }
            Err(error) if error.is_of_security() => {
                finding(NAME, Verdict::Warn, format!("a listener with TLS or SASL responds, but {error}"))
            }
            Err(error) => finding(
                NAME,
                Verdict::Bad,
                format!("{advertised} is in use by something that is not a broker: {error}"),
            ),
        };
    }
    match rt::Listener::bind(addr).await {
        // The kernel completes the connection, so nothing needs to accept it.
        Ok(listener) if connects(listener.local_addr(), timeout).await => {
            finding(NAME, Verdict::Good, format!("clients can connect to {advertised}, an address of this machine"))
        }
        Ok(_) => finding(NAME, Verdict::Bad, format!("this machine cannot connect to {advertised}")),
        Err(error) => {
            let seen = format!(
                "no broker responds at {advertised}, and this machine cannot listen on this address: {}",
                plain(&error)
            );
            finding(NAME, Verdict::Warn, seen)
        }
    }
}

async fn connects(addr: SocketAddr, timeout: Duration) -> bool {
    rt::timeout(timeout, rt::Conn::connect(addr)).await.is_ok_and(|conn| conn.is_ok())
}

/// Returns the first of `brokers` that cannot be reached from this machine. Clients need to reach
/// all of them. In shard-direct mode, each shard appears as a broker.
async fn unreachable(brokers: &[BrokerMetadata], timeout: Duration) -> Option<String> {
    for BrokerMetadata { id, host, port, .. } in brokers {
        let port = u16::try_from(*port).unwrap_or(0);
        let addrs = address::resolve(host, port).await.unwrap_or_default();
        let dialled = match addrs.first() {
            Some(addr) => connects(*addr, timeout).await,
            None => false,
        };
        if !dialled {
            return Some(format!("broker {id} at {host}:{port}, to which this machine cannot connect"));
        }
    }
    None
}

/// Returns the number of CPUs that this process may use at the same time, given its affinity and
/// the quota of its cgroup.
fn cpus_usable() -> u64 {
    rt::process::cgroup::cpus() as u64
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::session::on_one_shard;

    #[test]
    fn limits_are_read_from_proc() {
        let text = "Limit                     Soft Limit           Hard Limit           Units     \n\
                    Max open files            1024                 524288               files     \n\
                    Max locked memory         8388608              8388608              bytes     \n";
        let findings = limits(text);
        assert_eq!(findings[0].seen, "1024; a broker raises the limit to 524288 automatically");
        assert_eq!(findings[0].verdict, Verdict::Good);
        assert!(findings[1].seen.starts_with("8388608"));
        assert_eq!(limits("Max open files            256      512     files\n")[0].verdict, Verdict::Warn);
        assert!(limits("").is_empty());
    }

    #[test]
    fn an_unspecified_address_cannot_be_advertised() {
        on_one_shard(async || {
            for advertised in ["0.0.0.0:9092", "[::]:9092"] {
                assert_eq!(dial(advertised, &ClientConfig::default()).await.verdict, Verdict::Bad, "{advertised}");
            }
            Ok(())
        })
        .unwrap();
    }

    #[test]
    fn the_file_system_is_named() {
        for (magic, release, verdict, seen) in [
            (0xEF53, "6.1.0", Verdict::Good, "ext4, on which segments are flushed together"),
            (0xEF53, "5.4.0", Verdict::Good, "ext4, on which segments are flushed one by one"),
            (0x6573_5546, "6.1.0", Verdict::Warn, "FUSE or virtiofs, on which segments are flushed one by one"),
            (0x0102_1994, "6.1.0", Verdict::Warn, "tmpfs, "),
            (0x1234, "6.1.0", Verdict::Warn, "type 0x1234, on which segments are flushed one by one"),
        ] {
            let found = file_system(Ok(FileSystem::new(magic, release)));
            assert!(found.verdict == verdict && found.seen.starts_with(seen), "{found:?}");
        }
    }

    #[test]
    fn clocks() {
        assert_eq!(clock(0, "tsc".into()).verdict, Verdict::Bad);
        assert_eq!(clock(CLOCK_EARLIEST + 1, "tsc".into()).verdict, Verdict::Good);
        assert_eq!(clock(CLOCK_EARLIEST + 1, "hpet".into()).verdict, Verdict::Warn);
    }

    #[test]
    fn memory_of_a_container() {
        let found = memory(Some(1 << 30), "MemTotal: 9 kB\nMemAvailable:    2097152 kB\n", 2);
        assert!(
            found.seen.starts_with("a broker of 2 shards uses at most 896.0 MiB of 1.0 GiB: program "),
            "{found:?}"
        );
        assert_eq!(found.verdict, Verdict::Good);
        let found = memory(Some(1 << 30), "MemAvailable: 524288 kB", 8);
        assert!(found.seen.contains(", of which only 512.0 MiB is free now: program "), "{found:?}");
        assert_eq!((found.verdict, memory(None, "", 1).verdict), (Verdict::Warn, Verdict::Warn));
        assert_eq!(memory(Some(32 << 20), "", 1).verdict, Verdict::Bad);
    }

    #[test]
    fn doctor_removes_only_its_own_files() {
        let dir = std::env::temp_dir().join(format!("ailurus-doctor-{}", std::process::id()));
        on_one_shard(async move || {
            let (test_file, others) = (dir.join("doctor.tmp"), dir.join("ailurus.version"));
            let there = async |path: &Path| rt::fs::exists(path).await.unwrap();
            for (was_there, occupied, stays) in [(false, true, true), (true, false, true), (false, false, false)] {
                rt::fs::create_dir_all(&dir).await.unwrap();
                rt::fs::write_durably(&test_file, b"x").await.unwrap();
                if occupied {
                    rt::fs::write_durably(&others, b"1").await.unwrap();
                }
                tidy(&dir, &test_file, was_there).await.unwrap();
                assert!(!there(&test_file).await);
                assert_eq!((there(&dir).await, there(&others).await), (stays, occupied));
                if occupied {
                    rt::fs::remove_file(&others).await.unwrap();
                }
            }
            Ok(())
        })
        .unwrap();
    }

    #[test]
    fn slow_flushes_are_reported() {
        let ms = Duration::from_millis;
        let disk =
            Disk { direct: false, alignment: 1, bytes_per_second: 1e8, flush_median: ms(12), flush_worst: ms(99) };
        let findings = disk_findings(&disk);
        let verdicts: Vec<Verdict> = findings.iter().map(|finding| finding.verdict).collect();
        assert_eq!(verdicts, [Verdict::Warn, Verdict::Good, Verdict::Warn]);
        assert_eq!(findings[2].seen, "12.00 ms at the median, 99.00 ms at most");
    }
}
