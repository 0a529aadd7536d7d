//! Reads the outcome of a part from its exit code and its output.

/// The exit code of `timeout` after it has ended its command.
const TIMED_OUT: i32 = 124;
/// The number of lines that are shown of a part that has failed.
const TAIL_LINES: usize = 60;
/// The number of lines that are recorded of the log of a suite that has failed.
const CAUSE_LINES: usize = 4;
/// The number of characters that are recorded of the cause of a failure.
const CAUSE_CHARS_MAX: usize = 1500;

/// Returns the summary of a part that has passed, or else the reason.
pub(super) fn judge(code: Option<i32>, output: &str) -> Result<String, String> {
    match code {
        // `cargo test` succeeds if its filter matches no test.
        Some(0) if passed_tests(output) == Some(0) => Err("no test has run".to_owned()),
        // Maven prints a colour reset without a newline, even in batch mode.
        Some(0) => Ok(summary(&output.replace("\x1b[0m", ""))),
        Some(TIMED_OUT) => Err("the time limit was reached".to_owned()),
        Some(code) => Err(match cause(output) {
            Some(cause) => format!("exit code {code}: {cause}"),
            None => format!("exit code {code}"),
        }),
        None => Err("ended by a signal".to_owned()),
    }
}

/// Returns the last lines of an output.
pub(super) fn tail(output: &str) -> &str {
    let output = output.trim_end();
    output.rmatch_indices('\n').nth(TAIL_LINES - 1).map_or(output, |(at, _)| &output[at + 1..])
}

/// Returns the lines that say what has failed. The record outlives the logs, and a rare failure
/// may not happen again.
fn cause(output: &str) -> Option<String> {
    let is_failed_test = |line: &&str| line.starts_with("test ") && line.ends_with("... FAILED");
    let lines = failed_suites(output)
        .or_else(|| joined(output.lines().filter(is_failed_test)))
        .or_else(|| joined(output.lines().rfind(|line| !line.trim().is_empty()).into_iter()))?;
    Some(without_folders(&lines).chars().take(CAUSE_CHARS_MAX).collect())
}

/// Returns the line of each suite of `compat/run` that has failed, and the end of its log.
fn failed_suites(output: &str) -> Option<String> {
    let (mut lines, mut found) = (output.lines(), Vec::new());
    while let Some(suite) = lines.find(|line| line.split(' ').nth(1) == Some("failed,")) {
        let log: Vec<&str> = lines.clone().map_while(|line| line.strip_prefix("  | ")).collect();
        // A traceback indents its frames, but not its error.
        let log: Vec<&str> = log.into_iter().filter(|line| line.starts_with(|first| first != ' ')).collect();
        found.push(suite);
        found.extend(&log[log.len().saturating_sub(CAUSE_LINES)..]);
    }
    joined(found.into_iter())
}

/// Shortens absolute paths to their last names, because the folders are those of one machine.
fn without_folders(text: &str) -> String {
    let shorten = |word: &str| {
        let path = word.trim_start_matches(['"', '\'', '`', '(']);
        match path.rsplit_once('/') {
            Some((_, name)) if path.starts_with('/') => [&word[..word.len() - path.len()], name].concat(),
            _ => word.to_owned(),
        }
    };
    text.split(' ').map(shorten).collect::<Vec<_>>().join(" ")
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
