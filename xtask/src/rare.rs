//! Checks that simulated runs reach every path in the code that is marked with `rt::rare!`.
//!
//! The source code is the list of all marks. Each simulated run appends the marks that it has
//! reached to the file that the variable `AILURUS_SIM_REACHED` names.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use crate::process;

/// The commands whose simulated runs are examined by default: all tests, and whole clusters.
const COMMANDS: [&str; 2] = ["cargo test --tests", "cargo xtask sim --count 300"];

/// Runs a command, or [`COMMANDS`] if `command` is empty. The error names the marks that none of
/// the simulated runs has reached.
pub fn rare(command: &[String]) -> Result<(), String> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let marks = marks_below(&root.join("crates"))?;
    let ledger = root.join("target").join("reached");
    std::fs::write(&ledger, "").map_err(|error| format!("{}: {error}", ledger.display()))?;

    match command {
        [] => COMMANDS.iter().try_for_each(|command| run(&command.split(' ').collect::<Vec<_>>(), &ledger))?,
        command => run(&command.iter().map(|word| &**word).collect::<Vec<_>>(), &ledger)?,
    }
    let reached = read(&ledger)?;
    for (mark, runs) in count(&marks, &reached) {
        println!("{runs:>8} runs: {mark}");
    }
    let missing: Vec<&str> =
        count(&marks, &reached).into_iter().filter(|(_, runs)| *runs == 0).map(|(mark, _)| mark).collect();
    if missing.is_empty() {
        println!("{} rare paths, all reached", marks.len());
        Ok(())
    } else {
        Err(format!("never reached:\n  {}", missing.join("\n  ")))
    }
}

/// Runs a command whose simulated runs add the marks that they reach to `ledger`.
fn run(command: &[&str], ledger: &Path) -> Result<(), String> {
    let status = process::command(command[0]).args(&command[1..]).env("AILURUS_SIM_REACHED", ledger).status();
    match status.map_err(|error| format!("{}: {error}", command[0]))? {
        status if status.success() => Ok(()),
        status => Err(format!("{}: {status}", command.join(" "))),
    }
}

/// Returns for each mark the number of runs that have reached it.
fn count<'a>(marks: &'a BTreeSet<String>, reached: &str) -> BTreeMap<&'a str, usize> {
    let mut runs: BTreeMap<&str, usize> = marks.iter().map(|mark| (&**mark, 0)).collect();
    for name in reached.lines() {
        if let Some(runs) = runs.get_mut(name) {
            *runs += 1;
        }
    }
    runs
}

/// Returns the marks in the production code of all crates below `folder`.
fn marks_below(folder: &Path) -> Result<BTreeSet<String>, String> {
    let mut marks = BTreeSet::new();
    let entries = std::fs::read_dir(folder).map_err(|error| format!("{}: {error}", folder.display()))?;
    for entry in entries {
        let path = entry.map_err(|error| format!("{}: {error}", folder.display()))?.path();
        let found = if path.is_dir() && !path.ends_with("tests") {
            marks_below(&path)?.into_iter().collect()
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            marks_in(&read(&path)?)
        } else {
            continue;
        };
        for mark in found {
            if !marks.insert(mark.clone()) {
                return Err(format!("two rare paths are called {mark:?}"));
            }
        }
    }
    Ok(marks)
}

fn marks_in(source: &str) -> Vec<String> {
    let code = source.lines().filter(|line| !line.trim_start().starts_with("//"));
    let marks = code.flat_map(|line| line.split("rare!(\"").skip(1));
    marks.filter_map(|mark| Some(mark.split_once('"')?.0.to_owned())).collect()
}

fn read(path: &Path) -> Result<String, String> {
    std::fs::read_to_string(path).map_err(|error| format!("{}: {error}", path.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn marks_are_found_in_code_and_counted() {
        let source = "    rt::rare!(\"one\");\n// rare!(\"comment\")\nif full { rare!(\"two\") }\n";
        let marks: BTreeSet<String> = marks_in(source).into_iter().collect();
        let runs = count(&marks, "two\nof a test\ntwo\n");
        assert_eq!(runs.into_iter().collect::<Vec<_>>(), [("one", 0), ("two", 2)]);
    }

    #[test]
    fn each_mark_has_its_own_name() {
        marks_below(&Path::new(env!("CARGO_MANIFEST_DIR")).join("../crates")).expect("no two marks are equal");
    }
}
