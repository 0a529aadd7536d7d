//! Finds the commit that is being built, and passes it to `src/version.rs` as `BUILT_COMMIT`.
//!
//! The first of these sources that knows the commit is used:
//!
//! 1. the variable `BUILD_AILURUS_COMMIT`, for a copy of the sources without their history;
//! 2. this file, into which `git archive` writes the commit (see `.gitattributes`);
//! 3. the git repository whose root is the root of the workspace.
//!
//! Cargo runs this script again only if the commit may have changed, because each run compiles the
//! crate again. Changes that are not committed are therefore not detected.

#![allow(clippy::disallowed_methods, reason = "a build script")]

use std::path::{Path, PathBuf};
use std::process::Command;

/// The name does not begin with `AILURUS_`, because a broker takes such variables for settings.
const VARIABLE: &str = "BUILD_AILURUS_COMMIT";

/// The commit in an archive, and a placeholder elsewhere.
const ARCHIVED: &str = "$Format:%H$";

/// The repository, relative to this package. In a worktree it is a file that names the repository.
/// Git gets this path, because its own search could find a repository that surrounds the sources.
const GIT_DIR: &str = "../../.git";

/// The length of an abbreviated commit. The length that git chooses differs between clones.
const DIGITS: usize = 8;

fn main() {
    println!("cargo::rerun-if-env-changed={VARIABLE}");
    let commit = from_variable().or_else(|| abbreviate(ARCHIVED)).or_else(from_git);
    println!("cargo::rustc-env=BUILT_COMMIT={}", commit.as_deref().unwrap_or("unknown commit"));
}

/// Returns the first digits of `hash`, or `None` if it is not the hash of a commit.
fn abbreviate(hash: &str) -> Option<String> {
    let is_hash = hash.len() >= DIGITS && hash.bytes().all(|byte| byte.is_ascii_hexdigit());
    is_hash.then(|| hash[..DIGITS].to_ascii_lowercase())
}

fn from_variable() -> Option<String> {
    let value = std::env::var_os(VARIABLE).filter(|value| !value.is_empty())?;
    let commit = value.to_str().and_then(abbreviate);
    if commit.is_none() {
        println!("cargo::error={VARIABLE} is {value:?}, but a commit has at least {DIGITS} hexadecimal digits");
    }
    commit
}

fn from_git() -> Option<String> {
    if !Path::new(GIT_DIR).exists() {
        return None;
    }
    // The files are named first, so that the first commit of an empty repository is noticed.
    for path in paths_of_head() {
        println!("cargo::rerun-if-changed={}", path.display());
    }
    let commit = git(&["rev-parse", "--verify", "--quiet", "HEAD"]).and_then(|hash| abbreviate(&hash));
    if commit.is_none() {
        println!("cargo::warning=git is missing or does not know the commit; set {VARIABLE} to name it");
    }
    commit
}

/// Returns the files and folders of which one changes when `HEAD` leads to another commit. All of
/// them exist, because cargo runs a script in every build if it names a missing file.
fn paths_of_head() -> Vec<PathBuf> {
    let path_of = |name: &str| git(&["rev-parse", "--git-path", name]).map(PathBuf::from);
    // A packed branch has no file. Its next commit creates one below the nearest existing folder.
    let branch = git(&["symbolic-ref", "--quiet", "HEAD"]).and_then(|name| path_of(&name));
    let branch = branch.and_then(|file| file.ancestors().find(|path| path.exists()).map(Path::to_path_buf));
    // In the format "reftable", a worktree has tables for its `HEAD` and shares those for branches.
    let shared_tables = git(&["rev-parse", "--git-common-dir"]).map(|folder| Path::new(&folder).join("reftable"));
    let paths = [path_of("HEAD"), branch, path_of("reftable"), shared_tables];
    paths.into_iter().flatten().filter(|path| path.exists()).collect()
}

/// Returns the line that git prints, or `None` if git is missing or fails.
fn git(arguments: &[&str]) -> Option<String> {
    let output = Command::new("git").args(["--git-dir", GIT_DIR]).args(arguments).output().ok()?;
    let line = String::from_utf8(output.stdout).ok().filter(|_| output.status.success())?;
    Some(line.trim_end().to_owned())
}
