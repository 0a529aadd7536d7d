//! Copies the sources of the consensus core into `OUT_DIR`, and plants the bugs of `bugs.rs`.

#![allow(clippy::disallowed_methods, reason = "a build script")]

mod bugs;

use std::path::{Path, PathBuf};
use std::{env, fs, io};

use bugs::{BUGS, Bug};

/// The sources of the core, relative to this package.
const SOURCES: &str = "../../../src";

fn main() -> io::Result<()> {
    println!("cargo::rerun-if-changed={SOURCES}");
    let out = PathBuf::from(env::var_os("OUT_DIR").expect("cargo sets OUT_DIR"));
    let copy = out.join("src");
    // A file that the core has lost must not stay in the copy.
    if copy.exists() {
        fs::remove_dir_all(&copy)?;
    }
    copy_folder(Path::new(SOURCES), &copy)?;
    remove_head(&copy.join("lib.rs"))?;
    BUGS.iter().try_for_each(|bug| plant(bug, &copy))?;
    let names: Vec<&str> = BUGS.iter().map(|bug| bug.name).collect();
    fs::write(out.join("names.rs"), format!("{names:?}"))
}

fn copy_folder(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let target = to.join(entry.file_name());
        if entry.file_type()?.is_dir() {
            copy_folder(&entry.path(), &target)?;
        } else {
            fs::write(target, fs::read(entry.path())?)?;
        }
    }
    Ok(())
}

/// Removes the head comment of a file, because `include!` does not accept one.
fn remove_head(path: &Path) -> io::Result<()> {
    let text = fs::read_to_string(path)?;
    fs::write(path, text.split_inclusive('\n').skip_while(|line| line.starts_with("//!")).collect::<String>())
}

/// Puts the expression of `bug` behind a switch. Fails the build unless it occurs exactly once.
fn plant(bug: &Bug, copy: &Path) -> io::Result<()> {
    let Bug { name, file, correct, wrong } = bug;
    let path = copy.join(file);
    let text = if path.exists() { fs::read_to_string(&path)? } else { String::new() };
    let count = text.matches(correct).count();
    if count != 1 {
        println!(
            "cargo::error=the planted bug {name:?} needs `{correct}` exactly once in crates/raft/src/{file}, \
             but it occurs {count} times; update crates/raft/tests/planted/core/bugs.rs"
        );
        return Ok(());
    }
    fs::write(path, text.replace(correct, &format!("switch!({name:?}, {correct}, {wrong})")))
}
