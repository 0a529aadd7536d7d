//! Runs simulated clusters from the command line. `cargo xtask sim` calls this program.
#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "the program around the simulation runs on the developer's machine"
)]

use std::process::{Command, ExitCode};
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use ailurus_sim::Report;
use ailurus_sim::events::EventCounts;
use ailurus_sim::scenario::Scenario;
use clap::Parser;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Number of seeds that one process runs. A simulated crash leaks the memory that only an orderly
/// stop would free, a few megabytes per seed.
const SEEDS_PER_PROCESS: u64 = 100;

/// Runs whole clusters in one thread, each from a seed, and checks what their clients saw.
#[derive(Parser)]
struct Options {
    /// Replay one seed and print its scenario and a timeline.
    #[arg(long, conflicts_with_all = ["first", "count", "minutes"])]
    seed: Option<u64>,
    /// The first seed. The default is the number of seconds since 1970.
    #[arg(long)]
    first: Option<u64>,
    /// Number of seeds to run.
    #[arg(long, default_value_t = 100, conflicts_with = "minutes")]
    count: u64,
    /// Run new seeds for this long.
    #[arg(long)]
    minutes: Option<u64>,
    /// Run each seed twice, and compare the runs.
    #[arg(long)]
    twice: bool,
    /// Switch on the planted bug with this name, to see which seeds find it.
    #[arg(long)]
    plant: Option<String>,
    /// Run one cluster of 12 brokers with 64 shards each and so many partitions, and count its
    /// traffic.
    #[arg(long, value_name = "PARTITIONS", value_parser = 768..=10_000, conflicts_with_all = ["seed", "count", "minutes", "plant", "twice"])]
    large: Option<i64>,
    /// Run two clusters of which one mirrors the other.
    #[arg(long, conflicts_with = "large")]
    mirror: bool,
    /// Run a cluster with tiered topics whose operator makes mistakes.
    #[arg(long, conflicts_with_all = ["large", "mirror"])]
    mistakes: bool,
    /// Run only clusters with tiered topics.
    #[arg(long, conflicts_with_all = ["large", "mirror", "mistakes"])]
    tiered: bool,
    /// Run a share group with a dead-letter queue, and a streams group.
    #[arg(long, conflicts_with_all = ["large", "mirror", "mistakes", "tiered"])]
    groups: bool,
    /// Run topics with Iceberg tables, and count the faults and the work that they have had.
    #[arg(long, conflicts_with_all = ["large", "mirror", "mistakes", "tiered", "groups"])]
    tables: bool,
    /// Number of threads. The default is the number of CPU cores.
    #[arg(long)]
    threads: Option<usize>,
}

impl Options {
    /// Performs the run of a seed, of the kind that the options select.
    fn run(&self, seed: u64, bug: Option<&'static str>) -> Report {
        match self {
            Options { mirror: true, .. } => ailurus_sim::mirror::run(seed, bug),
            Options { mistakes: true, .. } => ailurus_sim::mistakes::run(seed, bug),
            Options { groups: true, .. } => ailurus_sim::groups::run(seed, bug),
            Options { tables: true, .. } => ailurus_sim::tables::run(seed, bug),
            _ => ailurus_sim::run_scenario(self.scenario(seed), bug),
        }
    }

    /// Returns the scenario of a seed in an ordinary run.
    fn scenario(&self, seed: u64) -> Scenario {
        if self.tiered { Scenario::draw_tiered(seed) } else { Scenario::draw(seed) }
    }

    /// Returns the flag that selects the kind of run, unless it is the ordinary one.
    fn kind(&self) -> Option<&'static str> {
        let kinds = [
            (self.mirror, "--mirror"),
            (self.mistakes, "--mistakes"),
            (self.tiered, "--tiered"),
            (self.groups, "--groups"),
            (self.tables, "--tables"),
        ];
        kinds.into_iter().find_map(|(is_chosen, flag)| is_chosen.then_some(flag))
    }
}

fn main() -> ExitCode {
    let options = Options::parse();
    let bug = options.plant.clone().map(|name| &*name.leak());
    let since_1970 = || std::time::UNIX_EPOCH.elapsed().map_or(0, |elapsed| elapsed.as_secs());
    let first = options.first.unwrap_or_else(since_1970);
    if let Some(partitions) = options.large {
        println!("seed {first}");
        return print_result(&ailurus_sim::large::run(first, partitions as i32));
    }
    match options.seed {
        Some(seed) => replay(&options, seed, bug),
        None if options.minutes.is_some() || options.count > SEEDS_PER_PROCESS => explore_in_processes(&options, first),
        None => explore(&options, first, bug),
    }
}

/// Runs one seed and prints everything about it.
fn replay(options: &Options, seed: u64, bug: Option<&'static str>) -> ExitCode {
    ailurus_sim::timeline::print();
    if options.mirror {
        println!("{:?}", ailurus_sim::mirror::MirrorRunPlan::draw(seed));
    } else if options.groups {
        println!("{}", ailurus_sim::groups::scenario(seed));
    } else if options.tables {
        let plan = ailurus_sim::tables::TablesRunPlan::draw(seed);
        println!("{plan:?}\n{}", plan.scenario());
    } else if !options.mistakes {
        println!("{}", options.scenario(seed));
    }
    let report = options.run(seed, bug);
    println!();
    print_result(&report)
}

/// Prints the result of a single run.
fn print_result(report: &Report) -> ExitCode {
    println!("{}", summary(report));
    verdict(report).map_or(ExitCode::SUCCESS, |verdict| {
        println!("{verdict}");
        ExitCode::FAILURE
    })
}

fn summary(report: &Report) -> String {
    let Report { fingerprint, steps, stored, committed, faults, .. } = report;
    let seconds = fingerprint.time.as_secs_f64();
    format!(
        "{seconds:.1} s, {steps} steps, {faults} faults, {stored} records stored, {committed} transactions committed"
    )
}

/// Returns a description of the problems of a run, if there are any.
fn verdict(report: &Report) -> Option<String> {
    (!report.violations.is_empty()).then(|| report.violations.join("\n"))
}

/// The totals of all runs so far.
#[derive(Default)]
struct Totals {
    runs: AtomicUsize,
    steps: AtomicU64,
    stored: AtomicUsize,
    committed: AtomicUsize,
    disks_lost: AtomicUsize,
    decommissions: AtomicUsize,
    events: Mutex<EventCounts>,
    failed: Mutex<Vec<u64>>,
}

/// Runs any number of seeds, in one new process after the other.
fn explore_in_processes(options: &Options, first: u64) -> ExitCode {
    let (start, mut done, mut is_clean) = (Instant::now(), 0, true);
    let total = if options.minutes.is_some() { u64::MAX } else { options.count };
    let program = std::env::current_exe().expect("the program has a path");
    while done < total && options.minutes.is_none_or(|minutes| start.elapsed().as_secs() < 60 * minutes) {
        let count = SEEDS_PER_PROCESS.min(total - done);
        let status = Command::new(&program)
            .args([format!("--first={}", first + done), format!("--count={count}")])
            .args(options.twice.then_some("--twice"))
            .args(options.kind())
            .args(options.threads.map(|threads| format!("--threads={threads}")))
            .args(options.plant.as_ref().map(|bug| format!("--plant={bug}")))
            .status();
        is_clean &= status.expect("the program can start itself").success();
        done += count;
    }
    println!("{done} seeds from {first} on in all, {}", if is_clean { "no violation" } else { "some have failed" });
    if is_clean { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// Runs many seeds on all cores.
fn explore(options: &Options, first: u64, bug: Option<&'static str>) -> ExitCode {
    let start = Instant::now();
    println!("the first seed is {first}");
    let next = AtomicU64::new(first);
    let totals = Totals::default();
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    std::thread::scope(|scope| {
        for _ in 0..options.threads.unwrap_or(cores) {
            scope.spawn(|| {
                loop {
                    let seed = next.fetch_add(1, Ordering::Relaxed);
                    if seed >= first + options.count {
                        return;
                    }
                    try_seed(options, seed, bug, &totals);
                }
            });
        }
    });
    conclude(options, first, start.elapsed(), totals)
}

/// Runs one seed and adds the result to the totals.
fn try_seed(options: &Options, seed: u64, bug: Option<&'static str>, totals: &Totals) {
    let outcome = std::panic::catch_unwind(|| {
        let report = options.run(seed, bug);
        let repeated = options.twice.then(|| options.run(seed, bug).fingerprint);
        (report, repeated)
    });
    let problem = match &outcome {
        Err(_) => Some("a task panicked".to_owned()),
        Ok((report, Some(repeated))) if *repeated != report.fingerprint => {
            Some(format!("two runs differ: {:?} and {repeated:?}", report.fingerprint))
        }
        Ok((report, _)) => verdict(report),
    };
    if let Ok((report, _)) = &outcome {
        totals.events.lock().unwrap_or_else(std::sync::PoisonError::into_inner).merge(&report.events);
        totals.steps.fetch_add(report.steps, Ordering::Relaxed);
        totals.disks_lost.fetch_add(report.disks_lost, Ordering::Relaxed);
        totals.decommissions.fetch_add(report.decommissions, Ordering::Relaxed);
        totals.committed.fetch_add(report.committed, Ordering::Relaxed);
        totals.stored.fetch_add(report.stored, Ordering::Relaxed);
    }
    totals.runs.fetch_add(1, Ordering::Relaxed);
    if let Some(problem) = problem {
        println!("seed {seed}: {problem}");
        totals.failed.lock().unwrap_or_else(std::sync::PoisonError::into_inner).push(seed);
    }
}

fn conclude(options: &Options, first: u64, took: Duration, totals: Totals) -> ExitCode {
    if options.tables {
        let events = totals.events.into_inner().unwrap_or_else(std::sync::PoisonError::into_inner);
        events.iter().for_each(|(event, count)| println!("{count:>8} {event}"));
    }
    let runs = totals.runs.into_inner();
    let per = |count: f64, unit: f64| count / took.as_secs_f64() * unit;
    println!(
        "{runs} seeds from {first} on, {} records stored, {} transactions committed, {} disks lost, \
         {} decommissions, {:.0} steps a second, {:.0} seeds an hour",
        totals.stored.into_inner(),
        totals.committed.into_inner(),
        totals.disks_lost.into_inner(),
        totals.decommissions.into_inner(),
        per(totals.steps.into_inner() as f64, 1.0),
        per(runs as f64, 3600.0),
    );
    let failed = totals.failed.into_inner().unwrap_or_else(std::sync::PoisonError::into_inner);
    match failed.first() {
        None => ExitCode::SUCCESS,
        Some(seed) => {
            let kind = options.kind().map_or_else(String::new, |flag| format!(" {flag}"));
            println!("{} seeds failed. Repeat one with `cargo xtask sim{kind} --seed {seed}`.", failed.len());
            ExitCode::FAILURE
        }
    }
}
