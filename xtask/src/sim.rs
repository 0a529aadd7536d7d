//! Runs whole clusters in the simulator. The program is `sim`; its options are passed on.

use crate::process;

/// Builds the simulator and runs it with these options.
pub fn sim(options: &[String]) -> Result<(), String> {
    let arguments = ["run", "--quiet", "--profile", "sim", "--package", "ailurus-sim", "--"];
    let status = process::command("cargo").args(arguments).args(options).status();
    match status.map_err(|error| format!("cargo: {error}"))?.success() {
        true => Ok(()),
        false => Err("the simulator has found a violation, which its output describes".to_owned()),
    }
}
