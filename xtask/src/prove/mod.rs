//! `cargo xtask prove`: the long tests, and the record of their results.
//!
//! A step consists of parts, which are commands. The result of each part is recorded as soon as the
//! part ends, together with a digest of the code that the step covers. A run skips the parts that
//! have passed with the same digest. The record is checked in, so another machine can continue.

mod coverage;
mod output;
mod page;
mod record;
mod steps;
#[cfg(test)]
mod tests;

use std::fs::{File, TryLockError};
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant, SystemTime};

use crate::process;
use coverage::Sources;
use record::{PartResult, Record};
use steps::Step;

const HELP: &str = "usage: cargo xtask prove [--status | --again] [--minutes N] [--from-part N] [STEP...]

Runs those parts of the long tests that have not passed on the current code, and records the results.

  --status       run nothing; list the steps, and fail unless each has passed on the current code
  --again        also run the parts that have passed
  --minutes N    start no further part after N minutes
  --from-part N  begin each step with its part N, so that two runs can share a long step";

/// The times of files come from a coarser clock, and may be this much too early.
const FILE_CLOCK_LAG: Duration = Duration::from_secs(1);

#[derive(Default)]
struct Options {
    names: Vec<String>,
    only_status: bool,
    repeats: bool,
    time_max: Option<Duration>,
    skipped_parts: usize,
}

impl Options {
    fn parse(arguments: &[String]) -> Option<Options> {
        let (mut options, mut words) = (Options::default(), arguments.iter());
        while let Some(word) = words.next() {
            match word.as_str() {
                "--status" => options.only_status = true,
                "--again" => options.repeats = true,
                "--minutes" => options.time_max = Some(Duration::from_secs(60) * words.next()?.parse::<u32>().ok()?),
                "--from-part" => options.skipped_parts = words.next()?.parse::<usize>().ok()?.checked_sub(1)?,
                flag if flag.starts_with('-') => return None,
                name => options.names.push(name.to_owned()),
            }
        }
        Some(options)
    }
}

/// Runs the long tests of the repository at `root`. `arguments` are those after `prove`. Fails
/// unless all chosen steps have passed on the current code.
pub fn prove(root: &Path, arguments: &[String]) -> Result<(), String> {
    let options = Options::parse(arguments).ok_or(HELP)?;
    let all = steps::read(root)?;
    let chosen = steps::choose(&all, &options.names)?;
    if !options.only_status {
        let began = Instant::now();
        let first = options.skipped_parts;
        let parts = chosen.iter().flat_map(|step| (first..step.parts.len()).map(move |part| (*step, part)));
        for (step, part) in parts.take_while(|_| options.time_max.is_none_or(|max| began.elapsed() < max)) {
            let Some(_claim) = claim(root, step, part)? else {
                eprintln!("{}, part {}: skipped, because another run works on it", step.name, part + 1);
                continue;
            };
            let digest = Sources::new(root).digest(step)?;
            if options.repeats || !Record::read(root)?.has_passed(step, &step.parts[part], &digest) {
                save(root, &all, run_part(root, step, part, digest)?)?;
            }
        }
    }
    report(root, &chosen)
}

/// A locked file that keeps other runs from a part.
struct PartClaim(File);

impl Drop for PartClaim {
    /// Closing the file is not enough while a child of another thread has yet to call `exec`.
    fn drop(&mut self) {
        _ = self.0.unlock();
    }
}

/// Claims a part, unless another run has it.
fn claim(root: &Path, step: &Step, part: usize) -> Result<Option<PartClaim>, String> {
    let folder = root.join("target/prove");
    let path = folder.join(format!("{}-{}.lock", step.name, part + 1));
    let failed = |error: std::io::Error| format!("{}: {error}", path.display());
    let file = std::fs::create_dir_all(&folder).and_then(|()| File::create(&path)).map_err(failed)?;
    match file.try_lock() {
        Ok(()) => Ok(Some(PartClaim(file))),
        Err(TryLockError::WouldBlock) => Ok(None),
        Err(TryLockError::Error(error)) => Err(failed(error)),
    }
}

/// Runs one part of a step, whose code has `digest`.
fn run_part(root: &Path, step: &Step, part: usize, digest: String) -> Result<PartResult, String> {
    let commit = Sources::new(root).commit(step)?;
    let (command, log) = (&step.parts[part], format!("target/prove/{}-{}.log", step.name, part + 1));
    eprintln!("{}, part {} of {}\n  $ {command}\n  > {log}", step.name, part + 1, step.parts.len());
    let (began, began_at) = (Instant::now(), SystemTime::now());
    let (code, output) = execute(root, command, step.time_max, &root.join(&log))
        .map_err(|error| format!("cannot run `{command}` with its output in {log}: {error}"))?;
    let (seconds, outcome) = (began.elapsed().as_secs(), output::judge(code, &output));
    match &outcome {
        Ok(summary) => eprintln!("  passed: {summary}"),
        Err(reason) => {
            eprintln!("{}\n  failed: {reason}", output::tail(&output));
            let folder = log.trim_end_matches(".log");
            match keep_suite_logs(root, began_at, &root.join(folder)) {
                Ok(0) => {}
                Ok(count) => eprintln!("  {count} logs of suites are copied to {folder}"),
                Err(error) => eprintln!("  the logs of suites cannot be copied to {folder}: {error}"),
            }
        }
    }
    if Sources::new(root).digest(step)? != digest {
        return Err(format!("the code of {} has changed during the run, so the result is not recorded", step.name));
    }
    let date = process::run(Command::new("date").args(["-u", "+%F"]))?.trim().to_owned();
    Ok(PartResult { step: step.name.clone(), command: command.clone(), outcome, seconds, commit, date, digest })
}

/// Runs a command with its output written to `log`. Returns the exit code and the output. A pipe
/// would stay open as long as any process that the command left running, but a file does not.
fn execute(root: &Path, command: &str, time_max: Duration, log: &Path) -> std::io::Result<(Option<i32>, String)> {
    std::fs::create_dir_all(log.parent().expect("a log is in a folder"))?;
    let (out, mut child) = (File::create(log)?, process::command("setpriv"));
    // `timeout` has its own process group, which Ctrl-C does not reach.
    child.args(["--pdeathsig", "TERM", "timeout"]);
    // A variable that is left over from the replay of one seed would shorten the test.
    for (name, _) in std::env::vars_os().filter(|(name, _)| name.as_encoded_bytes().starts_with(b"AILURUS_")) {
        child.env_remove(name);
    }
    // `timeout` does not accept variables before its command, but `env` does.
    child.args(["--kill-after=30", &time_max.as_secs_f64().to_string(), "env"]).args(command.split_whitespace());
    let status = child.current_dir(root).stdin(Stdio::null()).stdout(out.try_clone()?).stderr(out).status()?;
    Ok((status.code(), String::from_utf8_lossy(&std::fs::read(log)?).into_owned()))
}

/// Copies the logs of `compat/run` that have changed `since` to `folder`, because the next part may
/// overwrite them. Returns their number.
fn keep_suite_logs(root: &Path, since: SystemTime, folder: &Path) -> std::io::Result<usize> {
    let (logs, mut count) = (root.join("target/compat/logs"), 0);
    if !logs.exists() {
        return Ok(0);
    }
    for entry in std::fs::read_dir(logs)? {
        let entry = entry?;
        let metadata = entry.metadata()?;
        if metadata.is_file() && metadata.modified()? + FILE_CLOCK_LAG >= since {
            std::fs::create_dir_all(folder)?;
            std::fs::copy(entry.path(), folder.join(entry.file_name()))?;
            count += 1;
        }
    }
    Ok(count)
}

/// Adds a result to the record and to the page. Several runs may do so at the same time.
fn save(root: &Path, steps: &[Step], result: PartResult) -> Result<(), String> {
    let path = root.join("target/prove/lock");
    let lock = File::create(&path).and_then(|file| file.lock().map(|()| file));
    let _held = lock.map_err(|error| format!("{}: {error}", path.display()))?;
    let mut record = Record::read(root)?;
    record.add(result);
    replace(&root.join(record::FILE), &record.text(steps))?;
    replace(&root.join(page::FILE), &page::text(root, steps, &record)?)
}

/// Replaces a file in one step, so that neither an interruption nor a reader sees a part of it.
fn replace(path: &Path, text: &str) -> Result<(), String> {
    let new = path.with_extension("new");
    let replaced = std::fs::write(&new, text).and_then(|()| std::fs::rename(&new, path));
    replaced.map_err(|error| format!("{}: {error}", path.display()))
}

/// Prints the state of each step. The error names those that have not passed on the current code.
fn report(root: &Path, steps: &[&Step]) -> Result<(), String> {
    let (record, mut sources, mut open) = (Record::read(root)?, Sources::new(root), Vec::new());
    for step in steps {
        let digest = sources.digest(step)?;
        let outdated = record.of(step).find(|result| result.digest != digest);
        let note = outdated.map(|result| format!(", but its code has changed since {}", result.commit));
        println!("{:24} {}{}", step.name, record.progress(step), note.unwrap_or_default());
        if !step.parts.iter().all(|command| record.has_passed(step, command, &digest)) {
            open.push(step.name.as_str());
        }
    }
    if open.is_empty() { Ok(()) } else { Err(format!("not passed on the current code: {}", open.join(", "))) }
}
