//! Checks the content of source files.

use std::path::{Path, PathBuf};

use crate::repository::{files, no_complaints, read, short};

/// The maximum number of lines. A longer file contains more than one concept.
const LINES_MAX: usize = 900;

/// The maximum width of a comment, which is prose and therefore narrower than code.
const COMMENT_COLUMNS_MAX: usize = 100;

/// The crates that may contain unsafe code.
const UNSAFE_ALLOWED: [&str; 2] = ["crates/rt/", "crates/base/"];

/// The maximum distance in lines between unsafe code and its `SAFETY:` comment.
const PROOF_LINES: usize = 12;

fn generated(path: &Path) -> bool {
    short(path).contains("/generated/")
}

/// Returns all Rust files except those in this folder, which contain the forbidden words.
fn rust_files() -> Vec<PathBuf> {
    files(&[".rs"]).into_iter().filter(|path| !short(path).starts_with("xtask/tests/codebase/")).collect()
}

/// Returns the lines of code with their numbers, which begin at 1. Comments and documentation are
/// left out.
fn code(text: &str) -> impl Iterator<Item = (usize, &str)> {
    text.lines().enumerate().map(|(at, line)| (at + 1, line)).filter(|(_, line)| !line.trim_start().starts_with("//"))
}

fn complain_of(forbidden: &[&str], allowed: impl Fn(&Path) -> bool) -> Vec<String> {
    let mut complaints = Vec::new();
    for path in rust_files().into_iter().filter(|path| !allowed(path)) {
        for (number, line) in code(&read(&path)) {
            if let Some(found) = forbidden.iter().find(|word| line.contains(**word)) {
                complaints.push(format!("{}:{number}: {found}", short(&path)));
            }
        }
    }
    complaints
}

#[test]
fn only_two_crates_contain_unsafe_code() {
    let words = ["unsafe {", "unsafe fn", "unsafe impl", "unsafe extern", "unsafe(", "(unsafe_code"];
    let complaints = complain_of(&words, |path| UNSAFE_ALLOWED.iter().any(|folder| short(path).starts_with(folder)));
    no_complaints("only rt and base may hold unsafe code", &complaints);
}

#[test]
fn unsafe_code_has_a_safety_comment() {
    let mut complaints = Vec::new();
    let mut blocks = 0;
    for path in rust_files() {
        let text = read(&path);
        let lines: Vec<&str> = text.lines().collect();
        for (number, line) in code(&text) {
            // `unsafe fn` without a name is a function type.
            if !["unsafe {", "unsafe impl", "unsafe fn ", "unsafe extern"].iter().any(|word| line.contains(word)) {
                continue;
            }
            blocks += 1;
            let above = &lines[number.saturating_sub(PROOF_LINES + 1)..number];
            // The requirements of an unsafe function on its callers are in its documentation.
            if !above.iter().any(|line| line.contains("SAFETY:") || line.contains("/// # Safety")) {
                complaints.push(format!("{}:{number}", short(&path)));
            }
        }
    }
    assert!(blocks > 0, "rt has unsafe blocks: the test does not see them");
    no_complaints("unsafe code has a `SAFETY:` comment right above it", &complaints);
}

#[test]
fn only_rt_is_built_differently_for_the_simulation() {
    let words = ["feature = \"sim\"", "cfg(sim)"];
    let complaints = complain_of(&words, |path| short(path).starts_with("crates/rt/"));
    no_complaints("the same program runs on both machines: only rt is built differently", &complaints);
}

/// The places where an effect (time, randomness, disk, network) may be used without `rt`, which
/// `clippy.toml` forbids elsewhere. Tests, examples and development tasks may also do so. Each
/// place states its reason.
const EFFECTS_ALLOWED: &[&str] = &[
    "crates/rt/src/",
    "crates/base/src/hash.rs",
    // A thread beside the shards, and the tests of its server.
    "crates/admin/src/server.rs",
    "crates/http/src/thread.rs",
    // The threads of the real object store, which `rt` replaces in a simulation.
    "crates/objects/src/credentials.rs",
    "crates/http-client/src/pool.rs",
    "crates/objects/src/link.rs",
    "crates/objects/src/folder.rs",
    // A lock around the current certificates, which the shards share with that thread.
    "crates/security/src/tls/shared.rs",
    // Code that runs before the reactor, or uses system information that `rt` does not provide.
    "crates/cli/src/commands/start/dev_cluster.rs",
    "crates/broker/src/metrics/process.rs",
    "crates/broker/src/metrics/tests.rs",
    "crates/cli/src/commands/start/rescue/stand_in.rs",
    "crates/cli/src/commands/start/data_dir.rs",
    "crates/cli/src/commands/start/sources.rs",
    // The thread of an application, which starts and stops brokers from outside.
    "crates/broker/src/embedded/mod.rs",
    // Commands that run on a terminal, and a lookup of the users of the machine.
    "crates/broker/src/data_dir.rs",
    "crates/cli/src/args/secret_files.rs",
    "crates/cli/src/args/profiles/store.rs",
    "crates/cli/src/args/providers.rs",
    "crates/cli/src/commands/apply/files.rs",
    "crates/cli/src/commands/bundle/files.rs",
    "crates/cli/src/commands/pages.rs",
    "crates/cli/src/commands/security/store.rs",
    // The program around the simulated machines.
    "sim/src/main.rs",
    "crates/cli/src/commands/produce/mod.rs",
    "xtask/",
    // A test that writes the OpenAPI document.
    "crates/console/src/api/document.rs",
    // It asks git for the commit, and is not part of the program.
    "crates/cli/build.rs",
];

#[test]
fn effects_bypass_rt_only_in_listed_files() {
    let test = |path: &Path| short(path).contains("/tests/") || short(path).contains("/examples/");
    let known = |path: &Path| test(path) || EFFECTS_ALLOWED.iter().any(|place| short(path).starts_with(place));
    let outside = |path: &Path| ["bench/", "compat/", "fuzz/"].iter().any(|folder| short(path).starts_with(folder));
    let complaints = complain_of(&["clippy::disallowed_"], |path| known(path) || outside(path));
    no_complaints("a place that uses an effect without `rt` is listed in EFFECTS_ALLOWED", &complaints);
}

#[test]
fn files_are_not_too_long() {
    let sources = files(&[".rs", ".py", ".sh", ".go", ".java", ".js", ".mjs", ".ts", "run"]);
    let long = sources.iter().filter(|path| !generated(path)).map(|path| (read(path).lines().count(), path));
    let complaints: Vec<String> = long
        .filter(|(lines, _)| *lines > LINES_MAX)
        .map(|(lines, path)| format!("{}: {lines} lines", short(path)))
        .collect();
    no_complaints(&format!("a file has at most {LINES_MAX} lines"), &complaints);
}

#[test]
fn no_stubs_and_no_ignored_tests() {
    let words = ["todo!(", "unimplemented!(", "#[ignore", "dbg!("];
    no_complaints("no stub, no ignored test, no traces", &complain_of(&words, |_| false));
}

/// Returns the comment in `line`, with its marks, if there is nothing else.
fn comment(line: &str) -> Option<&str> {
    Some(line.trim_start()).filter(|line| line.starts_with("//"))
}

#[test]
fn comments_are_at_most_100_columns_wide() {
    let mut complaints = Vec::new();
    for path in files(&[".rs"]) {
        let mut is_figure = false;
        for (number, line) in read(&path).lines().enumerate() {
            let Some(comment) = comment(line) else { continue };
            // Tables and figures may be as wide as code.
            is_figure ^= comment.contains("```");
            if !is_figure && line.chars().count() > COMMENT_COLUMNS_MAX {
                complaints.push(format!("{}:{}", short(&path), number + 1));
            }
        }
    }
    no_complaints(&format!("a comment has at most {COMMENT_COLUMNS_MAX} columns"), &complaints);
}

#[test]
fn every_file_has_a_head_comment() {
    let has_head = |path: &PathBuf| read(path).starts_with("//! ");
    let complaints: Vec<String> =
        files(&[".rs"]).iter().filter(|path| !has_head(path)).map(|path| short(path)).collect();
    no_complaints("a file begins with `//!` and a sentence about what it is", &complaints);
}

#[test]
fn no_function_is_allowed_to_be_too_long() {
    no_complaints("a function that is too long is split", &complain_of(&["clippy::too_many_lines"], |_| false));
}
