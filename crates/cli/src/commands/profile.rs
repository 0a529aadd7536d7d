//! `ailurus profile`: stores the options for a cluster under a name, and selects one of them.

use std::io;

use ailurus_client::address;
use ailurus_security::login::names::MSK_MECHANISM;
use ailurus_security::sasl::Mechanism;
use clap::builder::PossibleValuesParser;
use clap::{Args, Subcommand};
use serde_json::{Value, json};

use crate::args::admin_port::parse_admin_address;
use crate::args::client_options::warn_of_spaces;
use crate::args::connection::{explicit_profile, profile_properties};
use crate::args::flags::{Global, hidden_connection};
use crate::args::login::MECHANISMS;
use crate::args::profiles::{NO_PROFILE, OPTIONS, ProfileOptions, ProfileSet, SECRETS, check_name, store};
use crate::commands::user::first_line;
use crate::output::error::CommandError;
use crate::output::report::{Output, Section, tell};

/// The options that name files.
const FILES: [&str; 6] = ["command-config", "tls-ca", "tls-cert", "tls-key", "sasl-password-file", "sasl-token-file"];

/// Commands for profiles.
#[derive(Debug, Subcommand)]
pub(crate) enum ProfileCommand {
    /// Store the flags for a cluster under a name, and make that the current profile.
    #[command(after_help = "Examples:\n  \
        ailurus profile create dev -b localhost:9092\n  \
        ailurus profile create prod -b k:9094 --tls --sasl-user ann --password-stdin\n\n\
        Only flags are stored, not the environment. Of a file, the path is stored.")]
    Create {
        /// Name of the profile.
        name: String,
        #[command(flatten)]
        flags: ProfileFlags,
    },
    /// Make a profile the current one, which commands use by default.
    #[command(args(hidden_connection()))]
    #[command(after_help = "Examples:\n  ailurus profile use prod\n  ailurus profile use none")]
    Use {
        /// Name of the profile, or `none`.
        name: String,
    },
    /// List the profiles.
    #[command(args(hidden_connection()), visible_alias = "ls", after_help = "Examples:\n  ailurus profile list")]
    List,
    /// Show the options of a profile, without its secrets.
    #[command(args(hidden_connection()), visible_alias = "print", visible_alias = "describe")]
    #[command(after_help = "Examples:\n  ailurus profile show\n  ailurus profile show prod")]
    Show {
        /// Name of the profile [default: the one that commands use].
        name: Option<String>,
    },
    /// Change the options of a profile.
    #[command(after_help = "Examples:\n  \
        ailurus profile set prod -b kafka-1:9094,kafka-2:9094\n  \
        ailurus profile set prod --unset tls-cert,tls-key")]
    Set {
        /// Name of the profile [default: the one that commands use].
        name: Option<String>,
        #[command(flatten)]
        flags: ProfileFlags,
        /// Options to remove, separated by commas.
        #[arg(long, value_name = "OPTION", value_delimiter = ',', value_parser = PossibleValuesParser::new(OPTIONS))]
        unset: Vec<String>,
    },
    /// Delete a profile.
    #[command(args(hidden_connection()), visible_alias = "rm")]
    #[command(after_help = "Examples:\n  ailurus profile delete dev")]
    Delete {
        /// Name of the profile.
        name: String,
    },
}

/// The options of a profile for which other commands have no flag.
#[derive(Debug, Args)]
pub(crate) struct ProfileFlags {
    /// Admin ports for `probe` and `bundle`, separated by commas; https://HOST:PORT with TLS.
    #[arg(long, value_name = "HOST:PORT", value_delimiter = ',')]
    admin_addr: Vec<String>,
    /// Store the first line of standard input as the password of --sasl-user.
    #[arg(long, conflicts_with = "token_stdin")]
    password_stdin: bool,
    /// Store the first line of standard input as the token for OAUTHBEARER.
    #[arg(long)]
    token_stdin: bool,
}

impl ProfileCommand {
    pub(crate) fn run(self, global: &Global) -> Result<(), CommandError> {
        let (json, sections) = match self {
            ProfileCommand::Create { name, flags } => create(&name, global, &flags)?,
            ProfileCommand::Use { name } => select(&name, global)?,
            ProfileCommand::List => list_report(&store::load()?),
            ProfileCommand::Show { name } => {
                let set = store::load()?;
                show_report(&set, &chosen(&set, name, global)?)?
            }
            ProfileCommand::Set { name, flags, unset } => change(name, global, &flags, &unset)?,
            ProfileCommand::Delete { name } => delete(&name)?,
        };
        Output::new(global.format).show(&json, &sections)
    }
}

fn create(name: &str, global: &Global, flags: &ProfileFlags) -> Result<(Value, Vec<Section>), CommandError> {
    check_name(name)?;
    if name == NO_PROFILE {
        return Err(CommandError::usage(format!("the name `{NO_PROFILE}` is reserved: it selects no profile")));
    }
    let options = flags.options(global)?;
    store::update(|set| {
        if set.profiles.insert(name.to_owned(), options).is_some() {
            let exists = CommandError::usage(format!("profile `{name}` already exists"));
            return Err(exists.hint("`ailurus profile set` changes it"));
        }
        set.current = Some(name.to_owned());
        Ok(())
    })?;
    warn_of_override(name, global);
    Ok(done(Some(name), format!("created profile {name}; it is the current profile")))
}

fn select(name: &str, global: &Global) -> Result<(Value, Vec<Section>), CommandError> {
    let chosen = Some(name).filter(|name| *name != NO_PROFILE);
    store::update(|set| {
        chosen.map(|name| set.named(name)).transpose()?;
        set.current = chosen.map(str::to_owned);
        Ok(())
    })?;
    warn_of_override(name, global);
    Ok(done(chosen, chosen.map_or("no profile is current".to_owned(), |name| format!("the current profile is {name}"))))
}

/// Warns if the environment keeps commands from using the current profile.
fn warn_of_override(current: &str, global: &Global) {
    if let Some(other) = explicit_profile(global).filter(|other| other != current && global.profile.is_none()) {
        tell(&format!("warning: AILURUS_PROFILE selects `{other}`, and takes precedence"));
    }
    if current != NO_PROFILE && std::env::var_os("AILURUS_BOOTSTRAP").is_some_and(|value| !value.is_empty()) {
        tell(&"warning: AILURUS_BOOTSTRAP is set, and takes precedence");
    }
}

fn change(
    name: Option<String>,
    global: &Global,
    flags: &ProfileFlags,
    unset: &[String],
) -> Result<(Value, Vec<Section>), CommandError> {
    name.as_deref().map(check_name).transpose()?;
    let new = flags.options(global)?;
    if new.is_empty() && unset.is_empty() {
        return Err(CommandError::usage("there is nothing to change").hint("see `ailurus profile set --help`"));
    }
    store::update(|set| {
        let name = chosen(set, name, global)?;
        let mut options = set.named(&name)?.clone();
        // A secret and the file with that secret replace each other.
        let subject = |option: &str| option.trim_end_matches("-file").to_owned();
        options.retain(|old, _| !unset.contains(old) && new.keys().all(|new| subject(new) != subject(old)));
        options.extend(new);
        set.profiles.insert(name.clone(), options);
        Ok(done(Some(&name), format!("changed profile {name}")))
    })
}

fn delete(name: &str) -> Result<(Value, Vec<Section>), CommandError> {
    store::update(|set| {
        set.named(name)?;
        set.profiles.remove(name);
        let rest = set.current.take_if(|current| current == name).map_or("", |_| "; no profile is current");
        Ok(done(Some(name), format!("deleted profile {name}{rest}")))
    })
}

fn done(name: Option<&str>, line: String) -> (Value, Vec<Section>) {
    (json!({ "profile": name }), vec![Section::line(line)])
}

/// Returns `name`, or else the name of the profile that commands use.
fn chosen(set: &ProfileSet, name: Option<String>, global: &Global) -> Result<String, CommandError> {
    let name = name.or_else(|| explicit_profile(global)).or(set.current.clone()).filter(|name| name != NO_PROFILE);
    name.ok_or_else(|| CommandError::usage("no profile is selected").hint("name one; `ailurus profile list` shows all"))
}

impl ProfileFlags {
    /// Returns the checked options that the command line names.
    fn options(&self, global: &Global) -> Result<ProfileOptions, CommandError> {
        let mut options = global.security.named();
        if options.values().any(String::is_empty) {
            return Err(CommandError::usage("an option of a profile cannot be empty").hint("--unset removes one"));
        }
        for (name, value) in &mut options {
            if FILES.contains(&&name[..]) {
                *value = store::lasting_path(value)?;
            }
        }
        if let Some(name) = options.get("sasl-mechanism")
            && Mechanism::from_name(&name.to_ascii_uppercase()).is_none()
            && !name.eq_ignore_ascii_case(MSK_MECHANISM)
        {
            return Err(CommandError::usage(format!("the SASL mechanism {name} is not supported")).hint(MECHANISMS));
        }
        profile_properties(&options)?;
        global.flagged_brokers().iter().try_for_each(|broker| check_broker(broker))?;
        self.admin_addr.iter().try_for_each(|address| parse_admin_address(address).map(drop))?;
        for (name, addresses) in [("bootstrap", global.flagged_brokers()), ("admin-addr", &self.admin_addr)] {
            options.extend((!addresses.is_empty()).then(|| (name.to_owned(), addresses.join(","))));
        }
        for (name, is_asked) in [("sasl-password", self.password_stdin), ("sasl-token", self.token_stdin)] {
            if is_asked && options.contains_key(&format!("{name}-file")) {
                return Err(CommandError::usage(format!("the secret comes from --{name}-file or from standard input")));
            }
            options.extend(is_asked.then(read_secret).transpose()?.map(|secret| (name.to_owned(), secret)));
        }
        Ok(options)
    }
}

fn check_broker(broker: &str) -> Result<(), CommandError> {
    if broker.contains('@') {
        return Err(CommandError::usage("the address of a broker has no user or password").hint("use --sasl-user"));
    }
    Ok(address::parse(broker).map(drop)?)
}

fn read_secret() -> Result<String, CommandError> {
    let secret = first_line(io::stdin().lock()).inspect(|secret| warn_of_spaces(secret))?;
    if secret.is_empty() { Err(CommandError::usage("the first line of standard input is empty")) } else { Ok(secret) }
}

fn list_report(set: &ProfileSet) -> (Value, Vec<Section>) {
    let (mut values, mut rows) = (Vec::new(), Vec::new());
    for (name, options) in &set.profiles {
        let is_current = set.current.as_ref() == Some(name);
        let [brokers, user] = ["bootstrap", "sasl-user"].map(|option| options.get(option));
        values.push(json!({ "profile": name, "current": is_current, "bootstrap": brokers, "user": user }));
        let cell = |value: Option<&String>| value.map_or("-", String::as_str).to_owned();
        rows.push(vec![name.clone(), if is_current { "yes" } else { "no" }.to_owned(), cell(brokers), cell(user)]);
    }
    let section = match rows.is_empty() {
        true => Section::line("no profiles; `ailurus profile create` makes one"),
        false => Section::Table { headings: vec!["PROFILE", "CURRENT", "BOOTSTRAP", "USER"], rows },
    };
    (values.into(), vec![section])
}

fn show_report(set: &ProfileSet, name: &str) -> Result<(Value, Vec<Section>), CommandError> {
    let (stored, is_current) = (set.named(name)?, set.current.as_deref() == Some(name));
    let shown = |option: &'static str| {
        stored.get(option).map(|value| (option, if SECRETS.contains(&option) { "[hidden]" } else { value }.to_owned()))
    };
    let options: Vec<(&str, String)> = OPTIONS.into_iter().filter_map(shown).collect();
    let file = store::path().unwrap_or_default().display().to_string();
    let fields: serde_json::Map<_, _> = options.iter().map(|(name, value)| ((*name).into(), json!(value))).collect();
    let json = json!({ "profile": name, "current": is_current, "file": file, "options": fields });
    let current = if is_current { "yes" } else { "no" }.to_owned();
    let facts = [("profile", name.to_owned()), ("current", current), ("file", file)].into_iter().chain(options);
    Ok((json, vec![Section::Facts(facts.collect())]))
}
