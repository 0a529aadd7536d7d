//! Reports the results on the screen and in docs/benchmarks.md.

use std::path::Path;
use std::process::Command;

const PAGE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/benchmarks.md");
const BEGIN: &str = "<!-- broker: generated -->";
const END: &str = "<!-- broker: end -->";
const TITLES: &str = "| name | figure | goal | measured | result | commit and machine |\n|---|---|---|---|---|---|";

/// The figures that the page takes from the comparison with other brokers. They are only printed.
const COMPARED: [&str; 3] = ["first-ack", "idle", "restart"];

/// One row of the table.
pub(crate) struct Row {
    what: String,
    goal: String,
    result: String,
    /// Whether the goal is reached. True if there is no goal.
    pub(crate) met: bool,
    /// Whether the result is a count or a size. These are the same on every machine and can be
    /// judged on all of them, unlike times.
    pub(crate) counted: bool,
}

impl Row {
    /// Creates a row for a result that depends on the machine and its load.
    pub(crate) fn timed(what: impl Into<String>, goal: &str, result: String, met: bool) -> Row {
        Row { what: what.into(), goal: goal.to_owned(), result, met, counted: false }
    }

    /// Creates a row for a result that does not depend on the machine.
    pub(crate) fn counted(what: impl Into<String>, goal: &str, result: String, met: bool) -> Row {
        Row { counted: true, ..Row::timed(what, goal, result, met) }
    }

    fn verdict(&self) -> &'static str {
        match (self.goal.is_empty(), self.met) {
            (true, _) => "",
            (false, true) => "reached",
            (false, false) => "not reached",
        }
    }
}

/// Prints the table on standard output.
pub(crate) fn print(rows: &[(&str, Row)]) {
    for (figure, row) in rows {
        println!("{figure:10}  {}\n            {}   goal: {} {}", row.what, row.result, row.goal, row.verdict());
    }
}

/// Writes these rows to the page. Rows of benchmarks that did not run remain unchanged.
pub(crate) fn write(rows: &[(&str, Row)]) -> Result<(), String> {
    let page = std::fs::read_to_string(PAGE).map_err(|error| format!("{PAGE}: {error}"))?;
    let (head, rest) = page.split_once(BEGIN).ok_or(format!("{PAGE} has no line {BEGIN}"))?;
    let (table, tail) = rest.split_once(END).ok_or(format!("{PAGE} has no line {END}"))?;
    let mut lines: Vec<String> = table.lines().filter(|line| line.starts_with("| `")).map(str::to_owned).collect();
    lines.retain(|line| !rows.iter().any(|(figure, _)| line.starts_with(&format!("| `{figure}`"))));
    let provenance = format!("{} on {}", said("git", &["describe", "--always", "--dirty"]), machine());
    for (figure, row) in rows.iter().filter(|(figure, _)| !COMPARED.contains(figure)) {
        let Row { what, goal, result, .. } = row;
        let verdict = if row.met { row.verdict() } else { "**missed**" };
        lines.push(format!("| `{figure}` | {what} | {goal} | {result} | {verdict} | <sub>{provenance}</sub> |"));
    }
    let page = format!("{head}{BEGIN}\n{TITLES}\n{}\n{END}{tail}", lines.join("\n"));
    std::fs::write(PAGE, page).map_err(|error| format!("{PAGE}: {error}"))
}

/// Describes the machine: processor, cores, memory, kernel, file system.
fn machine() -> String {
    let read = |path: &str| std::fs::read_to_string(path).unwrap_or_default();
    let cpu = read("/proc/cpuinfo");
    let model = cpu.lines().find_map(|line| line.strip_prefix("model name")).unwrap_or("unknown processor");
    let memory = read("/proc/meminfo");
    let kibibytes: u64 = memory
        .lines()
        .find_map(|line| line.strip_prefix("MemTotal:"))
        .and_then(|rest| rest.split_whitespace().next()?.parse().ok())
        .unwrap_or_default();
    let cores = std::thread::available_parallelism().map_or(0, usize::from);
    let file_system = said("stat", &["-f", "-c", "%T", "."]);
    format!(
        "{} x {}, {} GiB, Linux {}, {}",
        cores,
        model.trim_start_matches(['\t', ' ', ':']),
        kibibytes >> 20,
        said("uname", &["-r"]),
        file_system,
    )
}

/// Returns the output of a program, or a question mark if it fails.
fn said(program: &str, arguments: &[&str]) -> String {
    let out = Command::new(program).args(arguments).current_dir(Path::new(env!("CARGO_MANIFEST_DIR"))).output();
    out.ok()
        .filter(|out| out.status.success())
        .map_or("?".to_owned(), |out| String::from_utf8_lossy(&out.stdout).trim().to_owned())
}
