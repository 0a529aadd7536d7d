//! The long test run. It runs long forms of the checks of CI, and records the results with the
//! commit in `docs/proof.md`. The output of each step is in `target/prove/STEP.log`, during the run
//! and afterwards.
//!
//! The page has one generated row for each step. A result belongs to the command that produced it,
//! so a step whose command changes has no recorded run.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

/// A step of the test run.
struct Step {
    name: &'static str,
    about: &'static str,
    /// The program and its arguments, which may be preceded by `NAME=value` variables.
    command: &'static str,
    /// Minutes after which the step counts as hanging and is ended with all its processes. This is
    /// several times the duration on a small machine.
    minutes_max: u64,
    /// Extracts the summary from the output.
    summary: fn(&str) -> String,
}

const STEPS: &[Step] = &[
    Step {
        name: "seeds",
        about: "every test, the simulated ones with a hundred times as many seeds (thousands each), property tests with 10,000 cases",
        command: "AILURUS_SIM_TIMES=100 PROPTEST_CASES=10000 cargo test --release --tests",
        minutes_max: 240,
        summary: tests,
    },
    Step {
        name: "sim",
        about: "whole clusters with their clients in the simulator, from new seeds for an hour; no property is violated",
        command: "cargo xtask sim --minutes 60",
        minutes_max: 90,
        summary: last_line,
    },
    Step {
        name: "clusters",
        about: "10,000 seeds of simulated clusters of one, three and five brokers; no property is violated",
        command: "cargo xtask sim --first 0 --count 10000",
        minutes_max: 240,
        summary: last_line,
    },
    Step {
        name: "large",
        about: "12 simulated brokers with 64 shards each lose one broker; their traffic follows the number of partitions",
        command: "cargo xtask sim --first 0 --large 768",
        minutes_max: 60,
        summary: last_line,
    },
    Step {
        name: "raft",
        about: "the consensus core under attack for 10^10 steps, without a violation; all planted bugs are found",
        command: "AILURUS_RAFT_STEPS=10000000000 AILURUS_RAFT_BUGS=all AILURUS_RAFT_THREADS=2 cargo test --release -p ailurus-raft --test attack --test planted -- --nocapture --skip search::",
        minutes_max: 240,
        summary: raft,
    },
    Step {
        name: "raft-search",
        about: "every state of three replicas of the consensus core within bounds, without a violation",
        command: "AILURUS_RAFT_SEARCH=all cargo test --release -p ailurus-raft --test search --test planted -- --nocapture --skip attack::",
        minutes_max: 60,
        summary: raft,
    },
    Step {
        name: "raft-rs",
        about: "the consensus core and raft-rs agree after every event",
        command: "cargo run --release --locked --manifest-path compat/raft-rs/Cargo.toml -- 10000000",
        minutes_max: 240,
        summary: raft,
    },
    Step {
        name: "replica",
        about: "replicated logs on simulated disks under attack from 20,000 seeds, without a violation; all planted bugs are found",
        command: "AILURUS_SIM_TIMES=4000 cargo test --profile sim -p ailurus-partition --test partition attack -- --nocapture",
        minutes_max: 300,
        summary: raft,
    },
    Step {
        name: "rare",
        about: "every path in the code that is marked as rare is reached by the tests and the simulator",
        command: "cargo xtask rare",
        minutes_max: 90,
        summary: last_line,
    },
    Step {
        name: "crash",
        about: "100 times kill -9 under idempotent producers and a group; every acknowledged record once, in order, with its content",
        command: "compat/run --full crash crash-shards",
        minutes_max: 120,
        summary: last_line,
    },
    Step {
        name: "faults",
        about: "500 faults of a cluster under three clients",
        command: "compat/run --full faults",
        minutes_max: 300,
        summary: last_line,
    },
    Step {
        name: "torn",
        about: "an hour of transactions on three brokers, with kills, pauses, zombies and late requests; none is torn",
        command: "compat/run --full --brokers 3 torn",
        minutes_max: 90,
        summary: last_suite,
    },
    Step {
        name: "upgrade",
        about: "the previous release is upgraded, restored and finalized under transactions, in order and ten times with kills",
        command: "compat/run --full upgrade",
        minutes_max: 90,
        summary: last_suite,
    },
    Step {
        name: "pods",
        about: "the Helm chart's pods are rolled and scaled under a client, also by mistaken commands",
        command: "compat/run --full helm helm-pods",
        minutes_max: 60,
        summary: last_suite,
    },
    Step {
        name: "kubelet",
        about: "the chart's manual is followed under a client, on three nodes with real kubelets",
        command: "compat/run helm-kubelet",
        minutes_max: 90,
        summary: last_suite,
    },
    Step {
        name: "compose",
        about: "the Compose files run under Docker's engine, with restarts, kills and removed volumes",
        command: "compat/run compose",
        minutes_max: 60,
        summary: last_suite,
    },
    Step {
        name: "aarch64",
        about: "the program and the images are built for aarch64, and a broker restarts under qemu-user",
        command: "compat/run aarch64",
        minutes_max: 90,
        summary: last_suite,
    },
    Step {
        name: "install",
        about: "`cargo install --git` builds a program that runs a broker outside the checkout",
        command: "compat/run --full install",
        minutes_max: 60,
        summary: last_suite,
    },
    Step {
        name: "sarama",
        about: "sarama's own test of UpdateFeatures",
        command: "compat/run sarama",
        minutes_max: 10,
        summary: last_suite,
    },
    Step {
        name: "exactly-once",
        about: "Kafka Streams, Flink and Kafka's tools for transactions, while they and their broker are killed",
        command: "compat/run --full copier transactions-tool streams streams-eos flink",
        minutes_max: 120,
        summary: last_line,
    },
    Step {
        name: "exactly-once-cluster",
        about: "Kafka Streams, Flink and Kafka's tools for transactions, while they and three brokers are killed in turn",
        command: "compat/run --full --brokers 3 copier transactions-tool streams streams-eos flink",
        minutes_max: 120,
        summary: last_line,
    },
    Step {
        name: "integration",
        about: "all integration tests of Kafka Streams, Connect and MirrorMaker",
        command: "compat/run --full streams-tests connect-tests mirror-tests",
        minutes_max: 480,
        summary: last_line,
    },
    Step {
        name: "integration-cluster",
        about: "the integration tests of Kafka Streams, Connect and MirrorMaker that use transactions, with three brokers",
        command: "compat/run --brokers 3 streams-tests connect-tests mirror-tests",
        minutes_max: 240,
        summary: last_line,
    },
    Step {
        name: "streams-groups",
        about: "the smoke and exactly-once tests of Kafka Streams in streams groups, while they and three brokers are killed in turn",
        command: "compat/run --full streams-groups streams-groups-smoke streams-groups-eos",
        minutes_max: 90,
        summary: last_line,
    },
    Step {
        name: "streams-groups-tests",
        about: "the integration tests of Kafka Streams that use streams groups, with three brokers",
        command: "compat/run --brokers 3 streams-groups-tests",
        minutes_max: 240,
        summary: last_line,
    },
    Step {
        name: "streams-groups-oracle",
        about: "300 seeds of requests to streams groups get the same answers as from Apache Kafka",
        command: "compat/run --full streams-groups-oracle",
        minutes_max: 60,
        summary: last_line,
    },
    Step {
        name: "clients",
        about: "the main Kafka clients, unmodified",
        command: "compat/run kcat confluent kafka-python aiokafka kafkajs franz-go rdkafka java",
        minutes_max: 60,
        summary: last_line,
    },
    Step {
        name: "librdkafka",
        about: "librdkafka's own tests, one process each",
        command: "compat/run --full librdkafka",
        minutes_max: 120,
        summary: last_suite,
    },
    Step {
        name: "librdkafka-cluster",
        about: "librdkafka's own tests with three brokers and replicated topics",
        command: "compat/run --full --brokers 3 librdkafka",
        minutes_max: 120,
        summary: last_suite,
    },
    Step {
        name: "kgo",
        about: "franz-go's own tests, with transactions, KIP-848 groups and share groups",
        command: "compat/run --full kgo",
        minutes_max: 90,
        summary: last_suite,
    },
    Step {
        name: "kgo-cluster",
        about: "franz-go's own tests with three brokers and replicated topics",
        command: "compat/run --full --brokers 3 kgo",
        minutes_max: 90,
        summary: last_suite,
    },
    Step {
        name: "security",
        about: "five clients, and the security tests that clients publish, with three secured brokers",
        command: "compat/run --full --brokers 3 security security-tests secure-rollout",
        minutes_max: 60,
        summary: last_line,
    },
    Step {
        name: "kerberos",
        about: "three clients and a mirror log in with Kerberos, and the command line also to Apache Kafka",
        command: "compat/run --full kerberos",
        minutes_max: 20,
        summary: last_line,
    },
    Step {
        name: "tables",
        about: "four engines read from Iceberg tables what a consumer reads, after ten kills and a backfill",
        command: "compat/run --full tables",
        minutes_max: 30,
        summary: last_line,
    },
    Step {
        name: "tables-debezium",
        about: "Debezium copies PostgreSQL to compacted topics, whose tables equal the database's, also after kills",
        command: "compat/run tables-debezium",
        minutes_max: 30,
        summary: last_line,
    },
    Step {
        name: "tables-catalogs",
        about: "tables in both kinds of catalogs, with logins, lost replies, a rescue, and Spark as maintainer",
        command: "compat/run tables-catalogs",
        minutes_max: 30,
        summary: last_line,
    },
    Step {
        name: "balance",
        about: "200 times, brokers and shards come and go under real clients",
        command: "compat/run --full balance",
        minutes_max: 60,
        summary: last_suite,
    },
    Step {
        name: "tiered",
        about: "a tiered topic with a folder, MinIO, SeaweedFS and Azurite, while brokers and the store fail",
        command: "compat/run --full tiered",
        minutes_max: 30,
        summary: last_suite,
    },
    Step {
        name: "procedures",
        about: "the procedures of the manual with tiered topics in MinIO, compared with a ledger",
        command: "compat/run procedures",
        minutes_max: 30,
        summary: last_suite,
    },
    Step {
        name: "tiered-faults",
        about: "120 faults of a cluster under real clients, with a tiered topic in MinIO",
        command: "compat/run --full tiered-faults",
        minutes_max: 60,
        summary: last_suite,
    },
    Step {
        name: "tiered-oracle",
        about: "offsets and error codes of tiered topics, compared with Apache Kafka",
        command: "compat/run tiered-oracle",
        minutes_max: 10,
        summary: last_suite,
    },
    Step {
        name: "schemas",
        about: "four clients use the schema registry, and schemas are registered during 100 kills, pauses and cuts of its leader",
        command: "compat/run --full schemas",
        minutes_max: 60,
        summary: last_line,
    },
    Step {
        name: "schemas-avro",
        about: "the verdicts on 10,000 random pairs of Avro schemas, compared with Apache Avro's Java library",
        command: "compat/run --full schemas-avro",
        minutes_max: 20,
        summary: last_line,
    },
    Step {
        name: "schemas-oracles",
        about: "3,000 random schemas of each format, compared with Avro's Java parser, protoc and everit-json-schema",
        command: "compat/run --full schemas-oracles",
        minutes_max: 60,
        summary: last_line,
    },
    Step {
        name: "sim-tiers",
        about: "1,000 seeds of simulated clusters with tiered topics; no property is violated",
        command: "cargo xtask sim --tiered --first 0 --count 1000",
        minutes_max: 60,
        summary: last_line,
    },
    Step {
        name: "sim-mistakes",
        about: "1,000 seeds of a simulated operator who makes mistakes; no uploaded record is lost",
        command: "cargo xtask sim --mistakes --first 0 --count 1000",
        minutes_max: 60,
        summary: last_line,
    },
    Step {
        name: "sim-groups",
        about: "1,000 seeds of simulated share and streams groups with kills; no dead letter is lost, and no task is active twice",
        command: "cargo xtask sim --groups --first 0 --count 1000",
        minutes_max: 60,
        summary: last_line,
    },
    Step {
        name: "sim-tables",
        about: "1,000 seeds of simulated Iceberg tables with kills, lost replies and another engine; the rows equal the committed records",
        command: "cargo xtask sim --tables --first 0 --count 1000",
        minutes_max: 60,
        summary: last_line,
    },
    Step {
        name: "sim-mirrors",
        about: "1,000 seeds of two simulated clusters of which one mirrors the other; no property is violated",
        command: "cargo xtask sim --mirror --first 0 --count 1000",
        minutes_max: 60,
        summary: last_line,
    },
    Step {
        name: "mirrors",
        about: "mirrors of Apache Kafka 4.4 and 2.8, while brokers of both sides are killed",
        command: "compat/run --full mirror mirror-old",
        minutes_max: 40,
        summary: last_line,
    },
    Step {
        name: "admin",
        about: "100 seeds of administrative requests and regular expressions, compared with Apache Kafka",
        command: "compat/run --full admin",
        minutes_max: 90,
        summary: last_suite,
    },
    Step {
        name: "fuzz",
        about: "each fuzz target for ten minutes",
        command: "fuzz/smoke 600",
        minutes_max: 100,
        summary: fuzzed,
    },
];

/// The line of the page before the generated table.
const TABLE_BEGIN: &str = "<!-- results: written by cargo xtask prove -->\n";
/// The line of the page after the generated table.
const TABLE_END: &str = "<!-- end of results -->\n";
const TABLE_HEAD: &str = "| step | what it checks | command | result | took | commit | date |\n\
                          |---|---|---|---|---|---|---|\n";
/// The cells for result, duration, commit and date of a step without a recorded run.
const NO_RUN: &str = "no recorded run | | | |";

/// Runs the steps with these names, or all steps, and updates the page. The error names the steps
/// that failed.
pub fn prove(docs: &Path, names: &[String]) -> Result<(), String> {
    if let Some(unknown) = names.iter().find(|name| STEPS.iter().all(|step| step.name != **name)) {
        let known: Vec<&str> = STEPS.iter().map(|step| step.name).collect();
        return Err(format!("no step {unknown}; there are: {}", known.join(", ")));
    }
    // Determine the commit before the page is written, because that changes the working tree.
    let commit = commit(&repository())?;
    let mut failed = Vec::new();
    for step in STEPS.iter().filter(|step| names.is_empty() || names.iter().any(|name| name == step.name)) {
        let log = logs()?.join(format!("{}.log", step.name));
        // `timeout` does not accept variables before its command, but `env` does.
        let command = format!("timeout --kill-after=30 {}m env {}", step.minutes_max, step.command);
        eprintln!("{}: {}\n  $ {}\n  > {}", step.name, step.about, step.command, log.display());
        let began = Instant::now();
        let (code, output) = run(&command, &log)?;
        let result = result(step, code, &output);
        eprintln!("  {result}");
        write(&docs.join("proof.md"), step, &result, began.elapsed(), &commit)?;
        if code != Some(0) {
            eprintln!("{output}");
            failed.push(step.name);
        }
    }
    if failed.is_empty() { Ok(()) } else { Err(format!("failed: {}", failed.join(", "))) }
}

/// Returns the text about a step in the page.
fn result(step: &Step, code: Option<i32>, output: &str) -> String {
    match code {
        Some(0) => (step.summary)(output),
        Some(124 | 137) => format!("**failed**: it was not done after {} min", step.minutes_max),
        _ => "**failed**".to_owned(),
    }
}

fn repository() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

fn logs() -> Result<PathBuf, String> {
    let dir = repository().join("target").join("prove");
    std::fs::create_dir_all(&dir).map_err(|error| format!("{}: {error}", dir.display()))?;
    Ok(dir)
}

/// Returns the checked-out commit, and whether the working tree has changes other than the page
/// itself.
fn commit(repository: &Path) -> Result<String, String> {
    let git = |arguments: &[&str]| {
        let out = Command::new("git").args(arguments).current_dir(repository).output();
        let out = out.map_err(|error| format!("git: {error}"))?;
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).trim().to_owned();
        if out.status.success() { Ok(text(&out.stdout)) } else { Err(text(&out.stderr)) }
    };
    let commit = git(&["describe", "--always"])?;
    let changed = git(&["status", "--porcelain", "--untracked-files=no", "--", ".", ":!docs/proof.md"])?;
    Ok(if changed.is_empty() { commit } else { format!("{commit}-dirty") })
}

/// Runs a program with its output written to `log`. Returns the exit code and the output. A pipe
/// would stay open as long as any process that the program left running, but a file does not.
fn run(command: &str, log: &Path) -> Result<(Option<i32>, String), String> {
    let mut words = command.split(' ');
    let program = words.next().unwrap_or_default();
    let failed = |error: std::io::Error| format!("{}: {error}", log.display());
    let out = File::create(log).map_err(failed)?;
    let mut child = crate::process::command(program);
    child.args(words).current_dir(repository()).stdin(Stdio::null());
    child.stdout(out.try_clone().map_err(failed)?).stderr(out);
    let status = child.status().map_err(|error| format!("{program}: {error}"))?;
    let said = std::fs::read(log).map_err(failed)?;
    Ok((status.code(), String::from_utf8_lossy(&said).into_owned()))
}

/// Records a run of `step` in the page.
fn write(path: &Path, step: &Step, result: &str, took: Duration, commit: &str) -> Result<(), String> {
    let failed = |error: std::io::Error| format!("{}: {error}", path.display());
    let minutes = took.as_secs().div_ceil(60);
    let cells = format!("{} | {minutes} min | {commit} | {} |", result.replace('|', "\\|"), today()?);
    let page = std::fs::read_to_string(path).map_err(failed)?;
    std::fs::write(path, with_table(&page, Some((step.name, &cells)))?).map_err(failed)
}

/// Returns the page with a new table. `run` is the name of a step and the cells of its new result.
/// All other steps keep the results that the page has.
fn with_table(page: &str, run: Option<(&str, &str)>) -> Result<String, String> {
    let missing = |line: &str| format!("docs/proof.md lacks the line {}", line.trim_end());
    let (before, rest) = page.split_once(TABLE_BEGIN).ok_or_else(|| missing(TABLE_BEGIN))?;
    let (table, after) = rest.split_once(TABLE_END).ok_or_else(|| missing(TABLE_END))?;
    let row = |step: &Step| {
        let cells = match run {
            Some((name, cells)) if name == step.name => cells,
            _ => recorded(table, step).unwrap_or(NO_RUN),
        };
        format!("| {} | {} | `{}` | {cells}\n", step.name, step.about, step.command)
    };
    let rows: String = STEPS.iter().map(row).collect();
    Ok([before, TABLE_BEGIN, TABLE_HEAD, &rows, TABLE_END, after].concat())
}

/// Returns the cells of the result that the table has for the step with its current command.
fn recorded<'a>(table: &'a str, step: &Step) -> Option<&'a str> {
    let row = table.lines().find(|row| row.starts_with(&format!("| {} |", step.name)))?;
    row.split_once(&format!("| `{}` | ", step.command)).map(|(_, cells)| cells)
}

fn today() -> Result<String, String> {
    let out = Command::new("date").args(["-u", "+%F"]).output().map_err(|error| format!("date: {error}"))?;
    Ok(String::from_utf8_lossy(&out.stdout).trim().to_owned())
}

/// Returns the total number of passed tests in the output of `cargo test`.
fn tests(output: &str) -> String {
    let passed = |line: &str| line.strip_prefix("test result: ok. ")?.split(' ').next()?.parse::<u64>().ok();
    format!("{} tests passed", output.lines().filter_map(passed).sum::<u64>())
}

fn last_line(output: &str) -> String {
    output.lines().rfind(|line| !line.trim().is_empty()).unwrap_or_default().trim().to_owned()
}

/// Returns the results of an attack on the consensus core or on the replicated log.
fn raft(output: &str) -> String {
    let results = output.lines().filter_map(|line| line.split_once("raft result: ").map(|(_, result)| result));
    results.collect::<Vec<_>>().join("; ")
}

/// Returns the last line about a test suite. It is more useful than the number of suites, which
/// follows it.
fn last_suite(output: &str) -> String {
    output.lines().rfind(|line| line.contains(" ok, ")).map_or_else(|| last_line(output), |line| line.trim().to_owned())
}

/// Returns the total number of executions of all fuzz targets. The text "no finding" is correct
/// because only successful steps are summarised.
fn fuzzed(output: &str) -> String {
    let executed = |line: &str| line.strip_prefix("stat::number_of_executed_units:")?.trim().parse::<u64>().ok();
    format!("{} executions, no finding", output.lines().filter_map(executed).sum::<u64>())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn summaries_contain_the_result_line() {
        assert_eq!(tests("test result: ok. 3 passed; 0 failed\nx\ntest result: ok. 4 passed;"), "7 tests passed");
        assert_eq!(last_line("a\n8 passed, 0 failed\n\n"), "8 passed, 0 failed");
        assert_eq!(
            last_suite("librdkafka ok, 60 s: 70 of 80 tests\n1 passed, 0 failed\n"),
            "librdkafka ok, 60 s: 70 of 80 tests"
        );
        assert_eq!(raft("raft result: 5 steps\ntest a ... raft result: 3 bugs\n"), "5 steps; 3 bugs");
        let output = "stat::number_of_executed_units: 5\nstat::number_of_executed_units: 6\n";
        assert_eq!(fuzzed(output), "11 executions, no finding");
    }

    #[test]
    fn a_failed_or_hanging_step_is_reported() {
        let fuzz = STEPS.iter().find(|step| step.name == "fuzz").expect("it is a step");
        let output = "stat::number_of_executed_units: 5\n==1== ERROR: libFuzzer: deadly signal\n";
        assert_eq!(result(fuzz, Some(0), output), "5 executions, no finding");
        assert_eq!(result(fuzz, Some(1), output), "**failed**");
        assert_eq!(result(fuzz, Some(124), output), "**failed**: it was not done after 100 min");
        assert_eq!(result(fuzz, None, output), "**failed**");
    }

    #[test]
    fn the_page_has_a_row_for_each_step() {
        let path = repository().join("docs/proof.md");
        let read = || std::fs::read_to_string(&path).expect("the page is checked in");
        let expected = with_table(&read(), None).expect("the page has a table");
        if std::env::var_os("AILURUS_WRITE_PAGES").is_some() {
            std::fs::write(&path, &expected).expect("the page can be written");
        }
        assert_eq!(read(), expected, "`AILURUS_WRITE_PAGES=1 cargo test -p xtask --lib prove` writes the table");
    }

    #[test]
    fn a_result_stays_until_its_step_runs_again_or_changes_its_command() {
        let record = |page: &str, name, cells| with_table(page, Some((name, cells))).expect("it has a table");
        let steps_without_run = |page: &str| page.matches(NO_RUN).count();
        let empty = format!("before\n{TABLE_BEGIN}{TABLE_END}after\n");
        let page = record(&record(&empty, "fuzz", "first |"), "rare", "second |");
        let page = record(&page, "rare", "third |");
        assert!(page.starts_with("before\n") && page.ends_with("after\n"), "{page}");
        assert!(page.contains("| `fuzz/smoke 600` | first |\n"), "{page}");
        assert!(page.contains("| `cargo xtask rare` | third |\n"), "{page}");
        assert_eq!(steps_without_run(&page), STEPS.len() - 2);

        let page = with_table(&page.replace("fuzz/smoke 600", "fuzz/smoke 5"), None).expect("it has a table");
        assert!(page.contains(&format!("| `fuzz/smoke 600` | {NO_RUN}\n")), "{page}");
        assert_eq!(steps_without_run(&page), STEPS.len() - 1);
    }

    #[test]
    fn a_page_without_a_table_is_refused() {
        for (page, lacking) in [("text\n", TABLE_BEGIN), (TABLE_BEGIN, TABLE_END)] {
            let refused = with_table(page, None).expect_err("a line is missing");
            assert!(refused.ends_with(lacking.trim_end()), "{refused}");
        }
    }

    fn folder(name: &str) -> PathBuf {
        let dir = std::env::temp_dir().join(format!("ailurus-prove-{}-{name}", std::process::id()));
        std::fs::create_dir_all(&dir).expect("a folder for the test");
        dir
    }

    #[test]
    fn a_command_may_begin_with_variables_and_has_a_limit() {
        let dir = folder("run");
        let (code, output) = run("timeout 60 env A=1 B=2 env", &dir.join("log")).expect("env is everywhere");
        assert!(code == Some(0) && output.contains("A=1\n") && output.contains("B=2\n"));
        let (code, _) = run("timeout 0.1 env sleep 60", &dir.join("log")).expect("so is sleep");
        assert_eq!(code, Some(124));
        let (code, _) = run("false", &dir.join("log")).expect("so is false");
        assert_eq!(code, Some(1));
        std::fs::remove_dir_all(dir).expect("it is ours");
    }

    #[test]
    fn the_page_itself_does_not_count_as_a_change() {
        let dir = folder("commit");
        let git = |words: &str| {
            let done = Command::new("git").args(words.split(' ')).current_dir(&dir).output().expect("git is here");
            assert!(done.status.success(), "{words}: {done:?}");
        };
        std::fs::create_dir_all(dir.join("docs")).expect("a folder");
        let write = |name: &str, text: &str| std::fs::write(dir.join(name), text).expect("a file");
        write("docs/proof.md", "a");
        write("code", "a");
        for words in ["init -q", "add .", "-c user.name=a -c user.email=a@b commit -q -m a"] {
            git(words);
        }
        write("docs/proof.md", "b");
        let clean = commit(&dir).expect("it is a repository");
        assert!(!clean.ends_with("-dirty"), "{clean}");
        write("code", "b");
        assert_eq!(commit(&dir).expect("as before"), format!("{clean}-dirty"));
        std::fs::remove_dir_all(dir).expect("it is ours");
    }

    #[test]
    fn an_unknown_step_is_named_with_the_known_ones() {
        let refused = prove(Path::new("nowhere"), &["seed".to_owned()]).expect_err("there is no such step");
        assert!(refused.starts_with("no step seed; there are: seeds, sim, clusters, large, "), "{refused}");
    }
}
