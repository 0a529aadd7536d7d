//! Asks for confirmation before something is deleted or moved.

use std::io::{self, BufRead, IsTerminal, Write};
use std::sync::OnceLock;

use ailurus_base::text::escaped;
use ailurus_rt as rt;
use clap::Args;

use crate::output::activity;
use crate::output::error::CommandError;
use crate::output::report::{Section, tell_report};

/// The profile whose brokers the command of this process talks to.
static PROFILE: OnceLock<String> = OnceLock::new();

/// Makes all questions name the profile, because the command line may not show it.
pub(crate) fn name_profile(name: &str) {
    PROFILE.get_or_init(|| name.to_owned());
}

/// The flags of every command that deletes or moves something.
#[derive(Clone, Copy, Debug, Args)]
pub(crate) struct Consent {
    /// Do not ask for a confirmation.
    #[arg(short, long)]
    yes: bool,
    /// Only show what would happen.
    #[arg(long)]
    pub(crate) dry_run: bool,
}

impl Consent {
    /// Returns the consent of a command without a dry run, which asks only on a terminal.
    pub(crate) fn by_name(yes: bool) -> Consent {
        Consent { yes, dry_run: false }.for_explicit_names()
    }

    /// Returns whether [`Consent::ask`] will ask on the terminal.
    pub(crate) fn asks(self) -> bool {
        !self.yes && io::stdin().is_terminal() && io::stderr().is_terminal()
    }

    /// Returns the consent for a command that names its topics or groups one by one. In a script,
    /// the names are the confirmation. On a terminal the command still asks.
    pub(crate) fn for_explicit_names(self) -> Consent {
        Consent { yes: !self.asks(), ..self }
    }

    /// Returns once the user has agreed, with `--yes` or on the terminal. `action` continues the
    /// sentence "add --yes to ...".
    ///
    /// # Errors
    /// The user declined, or there is no terminal to ask on.
    pub(crate) async fn ask(self, action: &str, preview: &[Section]) -> Result<(), CommandError> {
        if self.yes {
            return Ok(());
        }
        let action = PROFILE.get().map_or(action.to_owned(), |name| format!("{action} (profile `{name}`)"));
        if !self.asks() {
            let sentence = format!("not confirmed: add --yes to {action}");
            return Err(CommandError::usage(sentence).hint("--dry-run shows what would happen"));
        }
        let _pause = activity::pause();
        // The question replaces the text lines of the preview, so only its tables are shown.
        let tables: Vec<Section> =
            preview.iter().filter(|section| !matches!(section, Section::Line(_))).cloned().collect();
        if !tables.is_empty() {
            tell_report(&tables);
        }
        let question = format!("{}{}? [y/N] ", action[..1].to_uppercase(), escaped(&action[1..]));
        match rt::run_blocking(move || answer(&question)).await {
            true => Ok(()),
            false => Err(CommandError::refused("nothing was changed")),
        }
    }
}

fn answer(question: &str) -> bool {
    let mut line = String::new();
    let asked = io::stderr().write_all(question.as_bytes());
    let read = asked.and_then(|()| io::stdin().lock().read_line(&mut line));
    read.is_ok() && is_yes(&line)
}

fn is_yes(line: &str) -> bool {
    matches!(line.trim().to_ascii_lowercase().as_str(), "y" | "yes")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_explicit_yes_is_consent() {
        for (line, yes) in
            [("y\n", true), ("YES\n", true), ("\n", false), ("", false), ("yep\n", false), ("n\n", false)]
        {
            assert_eq!(is_yes(line), yes, "{line:?}");
        }
    }
}
