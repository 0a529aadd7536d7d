//! Shell completions and manual pages, both generated from the argument parser.

use std::io;
use std::path::{Path, PathBuf};

use ailurus_client::error::plain;
use clap::Args;
use clap_complete::Shell;

use crate::args::flags::hidden_connection;
use crate::output::error::CommandError;
use crate::output::report::print;

/// Print the completion script for a shell.
#[derive(Debug, Args)]
#[command(args(hidden_connection()))]
#[command(after_help = "Examples:\n  \
    ailurus completions bash > /etc/bash_completion.d/ailurus\n  \
    ailurus completions zsh > ~/.zfunc/_ailurus\n  \
    ailurus completions fish > ~/.config/fish/completions/ailurus.fish")]
pub(crate) struct Completions {
    /// The shell.
    #[arg(value_parser = clap::builder::PossibleValuesParser::new(["bash", "zsh", "fish"]))]
    shell: String,
}

impl Completions {
    /// Prints the script for `program`, the parser of the whole command line.
    pub(crate) fn run(&self, mut program: clap::Command) -> Result<(), CommandError> {
        let shell = match &self.shell[..] {
            "bash" => Shell::Bash,
            "zsh" => Shell::Zsh,
            _ => Shell::Fish,
        };
        let mut script = Vec::new();
        clap_complete::generate(shell, &mut program, "ailurus", &mut script);
        print(&script)
    }
}

/// Write the manual pages, one for each command, into a directory.
#[derive(Debug, Args)]
#[command(args(hidden_connection()))]
#[command(after_help = "Examples:\n  ailurus man /usr/share/man/man1")]
pub(crate) struct Man {
    /// The directory; it is created if it does not exist.
    #[arg(value_name = "DIR", value_hint = clap::ValueHint::DirPath)]
    dir: PathBuf,
}

impl Man {
    /// Writes the pages of `program`, the parser of the whole command line.
    pub(crate) fn run(&self, program: clap::Command) -> Result<(), CommandError> {
        let mut program = program.disable_help_subcommand(true);
        program.build();
        #[allow(clippy::disallowed_methods, reason = "a directory of the user's, written without a reactor")]
        let created = std::fs::create_dir_all(&self.dir);
        let written = created.and_then(|()| write_pages(&self.dir, &program));
        written
            .map_err(|error| CommandError::local(format!("cannot write to {}: {}", self.dir.display(), plain(&error))))
    }
}

/// Writes the manual pages of a command and its subcommands.
fn write_pages(dir: &Path, command: &clap::Command) -> io::Result<()> {
    let page = clap_mangen::Man::new(command.clone());
    let mut text = Vec::new();
    page.render(&mut text)?;
    // Put the examples under the standard heading of manual pages, with their line breaks.
    let text = String::from_utf8_lossy(&text).replace(".SH EXTRA\nExamples:\n", ".SH EXAMPLES\n.nf\n");
    #[allow(clippy::disallowed_methods, reason = "a file of the user's, written without a reactor")]
    std::fs::write(dir.join(page.get_filename()), text)?;
    command.get_subcommands().filter(|below| !below.is_hide_set()).try_for_each(|below| write_pages(dir, below))
}
