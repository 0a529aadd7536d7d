//! Starts programs in the environment of the developer's shell, rather than that of `cargo run`.
//!
//! `cargo run` describes the package `xtask` in variables such as `CARGO_MANIFEST_DIR`. The build
//! script of `ring` asks cargo to run it again whenever these variables change, and cargo compares
//! the values in its own environment. A build that inherited them would therefore compile `ring`
//! and all crates that depend on it again, and so would the next build from the shell.

use std::ffi::OsStr;
use std::process::Command;

/// The prefixes of the variables with which cargo describes the package that it runs.
const PACKAGE_VARIABLES: [&str; 2] = ["CARGO_MANIFEST_", "CARGO_PKG_"];

/// Returns a command for cargo, or for a program that may start cargo.
pub(crate) fn command(program: impl AsRef<OsStr>) -> Command {
    let mut command = Command::new(program);
    for (name, _) in std::env::vars_os() {
        if PACKAGE_VARIABLES.iter().any(|prefix| name.as_encoded_bytes().starts_with(prefix.as_bytes())) {
            command.env_remove(name);
        }
    }
    command
}

/// Runs a program until it ends and returns its standard output.
pub(crate) fn run(command: &mut Command) -> Result<String, String> {
    let program = command.get_program().to_string_lossy().into_owned();
    let output = command.stderr(std::process::Stdio::inherit()).output();
    let output = output.map_err(|error| format!("cannot run {program}: {error}"))?;
    match output.status.success() {
        true => Ok(String::from_utf8_lossy(&output.stdout).into_owned()),
        false => Err(format!("{program} failed: {}", output.status)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_child_does_not_inherit_the_description_of_this_package() {
        let names_in = |mut command: Command| -> Vec<String> {
            let output = command.output().expect("`env` runs").stdout;
            let output = String::from_utf8_lossy(&output);
            output.lines().filter_map(|line| Some(line.split_once('=')?.0.to_owned())).collect()
        };
        let (inherited, cleaned) = (names_in(Command::new("env")), names_in(command("env")));
        for name in ["CARGO_MANIFEST_DIR", "CARGO_PKG_NAME", "CARGO_PKG_VERSION_MAJOR"].map(str::to_owned) {
            assert!(inherited.contains(&name) && !cleaned.contains(&name), "{name}");
        }
        assert!(cleaned.contains(&"CARGO".to_owned()), "other variables stay");
    }
}
