//! `cargo xtask bench NAME`: the entry point of all benchmarks.
//!
//! This module only finds the program for a name. Each program builds what it needs and describes
//! its own arguments. Arguments that do not begin with a name from [`BENCHMARKS`] go to
//! `bench/measure`, which finds the benchmarks with a `benchmark.toml` and the workloads of the
//! comparison with other brokers.

use std::path::{Path, PathBuf};
use std::process::Command;

use crate::process;

const HELP: &str = "usage: cargo xtask bench NAME [ARGUMENT...]

`cargo xtask bench --list` lists the names, and `cargo xtask bench NAME --help` the arguments. bench/README.md describes
the methods, and docs/benchmarks.md has the results. Without a name, the comparison with other brokers runs:
";

/// A benchmark with its own program.
struct Benchmark {
    name: &'static str,
    /// The approximate duration on two cores, without builds.
    minutes: u32,
    about: &'static str,
    program: Program,
}

/// The program of a benchmark.
#[derive(Clone, Copy)]
enum Program {
    /// A script, by its path in the repository.
    Script(&'static str),
    /// An example of a crate, by the crate's folder in `crates/`. It runs in a release build.
    Example { folder: &'static str, name: &'static str },
}

/// The program for all names that [`BENCHMARKS`] does not have.
const OTHERS: Program = Program::Script("bench/measure");

/// The benchmarks that `bench/measure` does not find.
const BENCHMARKS: [Benchmark; 14] = [
    Benchmark {
        name: "broker",
        minutes: 10,
        about: "one broker against fixed limits: flushes, commits, waiting consumers, start",
        program: Program::Script("bench/run"),
    },
    Benchmark {
        name: "cluster",
        minutes: 30,
        about: "three brokers: failover, restarts, catch-up, balancing",
        program: Program::Script("bench/cluster"),
    },
    Benchmark {
        name: "transactions",
        minutes: 5,
        about: "latency, throughput and failover of transactions, beside Apache Kafka",
        program: Program::Script("bench/transactions"),
    },
    Benchmark {
        name: "security",
        minutes: 4,
        about: "TLS and storms of SCRAM connections, beside Apache Kafka",
        program: Program::Script("bench/security"),
    },
    Benchmark {
        name: "instructions",
        minutes: 2,
        about: "instructions per operation, checked against docs/benchmarks.md",
        program: Program::Script("bench/micro/run"),
    },
    Benchmark {
        name: "consensus",
        minutes: 1,
        about: "CPU time and memory of the consensus core",
        program: Program::Example { folder: "raft", name: "cost" },
    },
    Benchmark {
        name: "planner",
        minutes: 1,
        about: "the time to plan the balancing of 100,000 partitions",
        program: Program::Example { folder: "cluster", name: "planning" },
    },
    Benchmark {
        name: "assignors",
        minutes: 1,
        about: "the time to assign 10,000 partitions to 1,000 members",
        program: Program::Example { folder: "coordinator", name: "assigning" },
    },
    Benchmark {
        name: "acls",
        minutes: 1,
        about: "the time to check a right against 10,000 ACLs",
        program: Program::Example { folder: "security", name: "acl_check" },
    },
    Benchmark {
        name: "shard-calls",
        minutes: 1,
        about: "calls between shards of the runtime, awake and asleep",
        program: Program::Example { folder: "rt", name: "crossing" },
    },
    Benchmark {
        name: "footprint",
        minutes: 1,
        about: "memory and CPU time of the idle runtime",
        program: Program::Example { folder: "rt", name: "footprint" },
    },
    Benchmark {
        name: "simulator",
        minutes: 1,
        about: "steps per second of the simulated machine",
        program: Program::Example { folder: "rt", name: "simulated" },
    },
    Benchmark {
        name: "flame",
        minutes: 4,
        about: "a flame graph of the broker with large batches",
        program: Program::Script("bench/flame"),
    },
    Benchmark {
        name: "load-generator",
        minutes: 1,
        about: "checks that the load generator counts each record once",
        program: Program::Script("bench/load/smoke"),
    },
];

/// Runs the benchmark that these arguments name. The error describes how it ended.
pub fn bench(arguments: &[String]) -> Result<(), String> {
    match arguments.first().map(String::as_str) {
        Some("--list") => {
            for Benchmark { name, minutes, about, .. } in BENCHMARKS {
                println!("{name:17} {minutes:4} min  {:4}  {about}", "");
            }
        }
        Some("--help" | "-h") => println!("{HELP}"),
        _ => {}
    }
    let mut command = command(arguments);
    let status = command.status().map_err(|error| format!("{}: {error}", command.get_program().display()))?;
    if status.success() { Ok(()) } else { Err(format!("the bench ended with {status}")) }
}

/// Returns the command that runs the benchmark.
fn command(arguments: &[String]) -> Command {
    let named = BENCHMARKS.iter().find(|benchmark| arguments.first().is_some_and(|first| first == benchmark.name));
    let mut command = match named.map_or(OTHERS, |benchmark| benchmark.program) {
        Program::Script(path) => process::command(repository().join(path)),
        Program::Example { folder, name } => {
            let mut cargo = process::command("cargo");
            cargo.args(["run", "--locked", "--release", "--package", &format!("ailurus-{folder}")]);
            cargo.args(["--example", name, "--"]).current_dir(repository());
            cargo
        }
    };
    command.args(&arguments[usize::from(named.is_some())..]);
    command
}

fn repository() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("xtask lies in the repository").to_path_buf()
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    #[test]
    fn each_benchmark_has_its_program() {
        for program in BENCHMARKS.iter().map(|benchmark| benchmark.program).chain([OTHERS]) {
            match program {
                Program::Script(path) => {
                    let found = repository().join(path).metadata().expect("the script is part of the repository");
                    assert!(found.is_file() && found.permissions().mode() & 0o111 == 0o111, "{path}");
                }
                Program::Example { folder, name } => {
                    let path = repository().join(format!("crates/{folder}/examples/{name}"));
                    assert!(path.with_extension("rs").is_file() || path.is_dir(), "{}", path.display());
                }
            }
        }
    }

    #[test]
    fn the_first_argument_selects_the_program() {
        let cases = [
            ("", "bench/measure"),
            ("cpu memory --quick", "bench/measure cpu memory --quick"),
            ("--out cluster W8", "bench/measure --out cluster W8"),
            ("broker --smoke", "bench/run --smoke"),
            ("cluster failover --ours", "bench/cluster failover --ours"),
            ("consensus", "cargo run --locked --release --package ailurus-raft --example cost --"),
        ];
        for (arguments, expected) in cases {
            let command = command(&arguments.split_whitespace().map(str::to_owned).collect::<Vec<_>>());
            let program = Path::new(command.get_program());
            let program = program.strip_prefix(repository()).unwrap_or(program).as_os_str();
            let words: Vec<_> =
                [program].into_iter().chain(command.get_args()).map(|word| word.to_string_lossy()).collect();
            assert_eq!(words.join(" "), expected);
        }
    }

    #[test]
    fn each_benchmark_is_documented() {
        let pages = [include_str!("../../docs/benchmarks.md"), include_str!("../../bench/README.md")];
        for Benchmark { name, .. } in BENCHMARKS {
            assert!(pages.iter().any(|page| page.contains(&format!("cargo xtask bench {name}"))), "{name}");
        }
    }
}
