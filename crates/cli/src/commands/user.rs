//! `ailurus user`: creates, lists and deletes the users of SCRAM and PLAIN, and changes their
//! passwords. A password is never an argument, because other users of the machine can see those.

use std::io::{self, BufRead, IsTerminal};

use ailurus_client::admin::access::users::{Parameters, User as Stored};
use ailurus_client::error::plain;
use ailurus_rt as rt;
use ailurus_security::sasl::Mechanism;
use ailurus_security::users::{ITERATIONS, ScramHash};
use ailurus_settings::files::text;
use clap::{Args, Subcommand};
use serde_json::{Value, json};

use crate::args::client_options::warn_of_spaces;
use crate::output::activity;
use crate::output::consent::Consent;
use crate::output::error::CommandError;
use crate::output::report::{Section, tell};
use crate::session::Session;

/// The environment variable with the password to set.
pub(crate) const PASSWORD_VARIABLE: &str = "AILURUS_NEW_PASSWORD";

/// Commands for users.
#[derive(Debug, Subcommand)]
pub(crate) enum UserCommand {
    /// Create a user with a password.
    Create(CreateUserArgs),
    /// List the users with their mechanisms.
    #[command(visible_alias = "ls", after_help = "Examples:\n  ailurus user list")]
    List,
    /// Change the password of a user.
    Password(Password),
    /// Delete a user and its tokens; its open connections last until they must authenticate again.
    #[command(visible_alias = "rm")]
    Delete(DeleteUserArgs),
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
    ailurus user create alice\n  \
    ailurus user create billing --password-stdin < password.txt")]
pub(crate) struct CreateUserArgs {
    /// Name of the user.
    name: String,
    /// Mechanisms with which the user can authenticate, in addition to PLAIN.
    #[arg(long, value_delimiter = ',', value_parser = parse_hash, default_value = "SCRAM-SHA-256,SCRAM-SHA-512")]
    mechanism: Vec<ScramHash>,
    /// Number of times that the password is hashed, from 4096 to 16384.
    #[arg(long, value_name = "N", default_value_t = *ITERATIONS.start())]
    #[arg(value_parser = clap::value_parser!(u32).range(i64::from(*ITERATIONS.start())..=i64::from(*ITERATIONS.end())))]
    iterations: u32,
    /// If the user exists, set its password instead of failing.
    #[arg(long)]
    or_update: bool,
    #[command(flatten)]
    source: PasswordSource,
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  ailurus user password alice")]
pub(crate) struct Password {
    /// Name of the user.
    name: String,
    #[command(flatten)]
    source: PasswordSource,
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  ailurus user delete alice --yes")]
pub(crate) struct DeleteUserArgs {
    /// Name of the user.
    name: String,
    #[command(flatten)]
    consent: Consent,
}

#[derive(Clone, Copy, Debug, Args)]
struct PasswordSource {
    /// Read the new password from the first line of standard input [default: AILURUS_NEW_PASSWORD
    /// in the environment, else ask on the terminal].
    #[arg(long)]
    password_stdin: bool,
}

fn parse_hash(name: &str) -> Result<ScramHash, &'static str> {
    Mechanism::from_name(name).and_then(Mechanism::scram_hash).ok_or("write SCRAM-SHA-256 or SCRAM-SHA-512")
}

impl UserCommand {
    pub(crate) async fn run(self, session: &Session) -> Result<(), CommandError> {
        match self {
            UserCommand::Create(create) => create.run(session).await,
            UserCommand::List => list(session).await,
            UserCommand::Password(Password { name, source }) => {
                set_password(session, &name, &existing(session, &name).await?.credentials, source).await?;
                done(session, &name, "changed the password of")
            }
            UserCommand::Delete(delete) => delete.run(session).await,
        }
    }
}

impl CreateUserArgs {
    async fn run(self, session: &Session) -> Result<(), CommandError> {
        let name = &self.name;
        let stored = session.client.users(Some(name)).await?.pop();
        if stored.is_some() && !self.or_update {
            return Err(CommandError::refused(format!("user {name} exists already"))
                .hint(format!("`ailurus user password {name}` changes the password")));
        }
        let mut credentials: Vec<_> = self.mechanism.iter().map(|hash| (*hash, self.iterations)).collect();
        // The old password must not stay valid for another mechanism.
        credentials
            .extend(stored.iter().flat_map(|it| &it.credentials).filter(|(hash, _)| !self.mechanism.contains(hash)));
        set_password(session, name, &credentials, self.source).await?;
        if let Some(doubt) = doubt(name) {
            tell(&format!("warning: {doubt}"));
        }
        done(session, name, if stored.is_some() { "changed the password of" } else { "created" })
    }
}

/// Returns why a valid name is probably not the one that was meant.
pub(super) fn doubt(name: &str) -> Option<String> {
    match name.split_once(':') {
        Some((kind, meant)) if kind.eq_ignore_ascii_case("User") => Some(format!(
            "`{kind}:` is part of this user's name, so ACLs for User:{meant} do not apply to it; for the principal \
             User:{meant}, create the user {meant}",
            meant = meant.escape_debug()
        )),
        _ if name.contains(',') && !name.contains('=') => Some("this is one user, whose name has a comma".to_owned()),
        Some(_) if !name.contains('=') => Some("the colon is part of the name, and no password follows it".to_owned()),
        _ => (name.trim() != name).then(|| "the name begins or ends with a space, which is part of it".to_owned()),
    }
}

impl DeleteUserArgs {
    async fn run(self, session: &Session) -> Result<(), CommandError> {
        let Stored { name, credentials } = existing(session, &self.name).await?;
        if self.consent.dry_run {
            crate::commands::dry_run::change_of_cluster(session).await?;
            return done(session, &name, "would delete");
        }
        self.consent.ask(&format!("delete user {name}"), &[]).await?;
        for (hash, _) in credentials {
            session.client.delete_credential(&name, hash).await?;
        }
        done(session, &name, "deleted")
    }
}

async fn list(session: &Session) -> Result<(), CommandError> {
    let users = session.client.users(None).await?;
    let json = |user: &Stored| {
        let credential =
            |(hash, iterations): &Parameters| json!({ "mechanism": hash.name(), "iterations": iterations });
        json!({ "user": user.name, "credentials": user.credentials.iter().map(credential).collect::<Value>() })
    };
    let mut rows = Vec::new();
    for Stored { name, credentials } in &users {
        rows.extend(credentials.iter().map(|(hash, count)| vec![name.clone(), hash.name().into(), count.to_string()]));
    }
    let section = match rows.is_empty() {
        true => Section::line("no users"),
        false => Section::Table { headings: vec!["USER", "MECHANISM", "#ITERATIONS"], rows },
    };
    session.output.show(&users.iter().map(json).collect(), &[section])
}

async fn existing(session: &Session, name: &str) -> Result<Stored, CommandError> {
    let missing =
        || CommandError::refused(format!("user {name} does not exist")).hint("`ailurus user list` shows the users");
    session.client.users(Some(name)).await?.pop().ok_or_else(missing)
}

async fn set_password(
    session: &Session,
    name: &str,
    all: &[Parameters],
    source: PasswordSource,
) -> Result<(), CommandError> {
    let pause = activity::pause();
    let password = rt::run_blocking(move || source.read()).await?;
    drop(pause);
    for parameters in all {
        session.client.set_password(name, *parameters, &password).await?;
    }
    Ok(())
}

fn done(session: &Session, name: &str, action: &str) -> Result<(), CommandError> {
    session.output.show(&json!({ "user": name }), &[Section::line(format!("{action} user {name}"))])
}

impl PasswordSource {
    fn read(self) -> Result<String, CommandError> {
        let password = if self.password_stdin {
            first_line(io::stdin().lock()).inspect(|password| warn_of_spaces(password))?
        } else if let Some(value) = std::env::var_os(PASSWORD_VARIABLE) {
            value.into_string().map_err(|_| CommandError::usage(format!("{PASSWORD_VARIABLE} is not UTF-8")))?
        } else {
            ask_twice()?
        };
        if password.is_empty() { Err(CommandError::usage("the password is empty")) } else { Ok(password) }
    }
}

/// Reads the first line of a text. The input need not end after it, unless it is UTF-16.
pub(crate) fn first_line(mut input: impl BufRead) -> Result<String, CommandError> {
    let mut bytes = Vec::new();
    input.read_until(b'\n', &mut bytes).map_err(unreadable)?;
    if text::is_wide(&bytes) {
        input.read_to_end(&mut bytes).map_err(unreadable)?;
    }
    let text =
        text::decode(&bytes).map_err(|error| CommandError::usage(format!("cannot read the password: {error}")))?;
    Ok(text.lines().next().unwrap_or_default().to_owned())
}

fn ask_twice() -> Result<String, CommandError> {
    if !(io::stdin().is_terminal() && io::stderr().is_terminal()) {
        return Err(CommandError::usage("there is no terminal to ask for the password")
            .hint(format!("use --password-stdin, or set {PASSWORD_VARIABLE}")));
    }
    let terminal = console::Term::stderr();
    let ask = |prompt| terminal.write_str(prompt).and_then(|()| terminal.read_secure_line()).map_err(unreadable);
    let password = ask("New password: ")?;
    if ask("Repeat it: ")? == password { Ok(password) } else { Err(CommandError::usage("the passwords differ")) }
}

fn unreadable(error: io::Error) -> CommandError {
    CommandError::local(format!("cannot read the password: {}", plain(&error)))
}
