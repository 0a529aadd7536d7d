//! Reads the outcome of a part from its exit code and its output.

/// The exit code of `timeout` after it has ended its command.
const TIMED_OUT: i32 = 124;
/// The number of lines that are shown of a part that has failed.
const TAIL_LINES: usize = 60;

/// Returns the summary of a part that has passed, or else the reason.
pub(super) fn judge(code: Option<i32>, output: &str) -> Result<String, String> {
    match code {
        // `cargo test` succeeds if its filter matches no test.
        Some(0) if passed_tests(output) == Some(0) => Err("no test has run".to_owned()),
        // Maven prints a colour reset without a newline, even in batch mode.
        Some(0) => Ok(summary(&output.replace("\x1b[0m", ""))),
        Some(TIMED_OUT) => Err("the time limit was reached".to_owned()),
        Some(code) => Err(format!("exit code {code}")),
        None => Err("ended by a signal".to_owned()),
    }
}

/// Returns the last lines of an output.
pub(super) fn tail(output: &str) -> &str {
    let output = output.trim_end();
    output.rmatch_indices('\n').nth(TAIL_LINES - 1).map_or(output, |(at, _)| &output[at + 1..])
}

/// Returns the lines in which the project's test programs state their results.
fn summary(output: &str) -> String {
    let last_line = output.lines().map(str::trim).rfind(|line| !line.is_empty()).unwrap_or_default();
    let tests = passed_tests(output).filter(|_| last_line.starts_with("test result: "));
    let executions = total(output, "stat::number_of_executed_units:");
    joined(output.lines().filter_map(|line| Some(line.split_once("raft result: ")?.1)))
        .or_else(|| tests.map(|count| format!("{count} tests passed")))
        .or_else(|| executions.map(|count| format!("{count} executions, no finding")))
        .or_else(|| suites(output))
        .unwrap_or_else(|| last_line.to_owned())
}

/// Returns the line of each suite of `compat/run`, and the indented results below it.
fn suites(output: &str) -> Option<String> {
    let is_suite = |line: &str| line.split(' ').nth(1) == Some("ok,");
    joined(output.lines().skip_while(|line| !is_suite(line)).filter(|line| is_suite(line) || line.starts_with("  ")))
}

fn joined<'a>(lines: impl Iterator<Item = &'a str>) -> Option<String> {
    Some(lines.map(str::trim).collect::<Vec<_>>().join("; ")).filter(|text| !text.is_empty())
}

fn passed_tests(output: &str) -> Option<u64> {
    total(output, "test result: ok.")
}

/// Returns the sum of the numbers that follow `prefix` at the start of a line, if there are any.
fn total(output: &str, prefix: &str) -> Option<u64> {
    let number = |line: &str| line.strip_prefix(prefix)?.split_whitespace().next()?.parse::<u64>().ok();
    output.lines().filter_map(number).reduce(|sum, number| sum + number)
}
