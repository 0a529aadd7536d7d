//! `ailurus schema compatibility`, `alias`, `mode` and `take-over`.

use ailurus_client::admin::{ConfigUpdate, Resource};
use ailurus_registry_client::{Registry, RegistrySetting, SoftDeleted, context_of, qualified};
use clap::Args;
use serde_json::json;

use crate::args::names::nearest;
use crate::args::registry::RegistryFlags;
use crate::args::subjects::parse_subject;
use crate::output::consent::Consent;
use crate::output::error::CommandError;
use crate::output::report::{Section, tell};
use crate::session::Session;

const LEVELS: [&str; 7] =
    ["NONE", "BACKWARD", "BACKWARD_TRANSITIVE", "FORWARD", "FORWARD_TRANSITIVE", "FULL", "FULL_TRANSITIVE"];
const POLICIES: [&str; 2] = ["STRICT", "LENIENT"];
const MODES: [&str; 3] = ["READWRITE", "READONLY", "IMPORT"];

/// The topic in which a registry keeps its state.
const TOPIC: &str = "_schemas";
/// The setting of that topic that says whether the brokers write it.
const MANAGED: &str = "registry.managed";

#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
    ailurus schema compatibility                    the level of the registry\n  \
    ailurus schema compatibility orders-value --set full\n  \
    ailurus schema compatibility orders-value --unset")]
pub(crate) struct CompatibilityArgs {
    /// A subject [default: the whole registry].
    #[arg(value_parser = parse_subject)]
    subject: Option<String>,
    /// The new level: none, backward, forward or full; the last three also with -transitive.
    #[arg(long, value_name = "LEVEL", value_parser = |text: &str| one_of(&LEVELS, text))]
    set: Option<String>,
    /// The new policy for JSON Schema: strict, or lenient, which lets open objects gain properties.
    #[arg(long, value_name = "POLICY", value_parser = |text: &str| one_of(&POLICIES, text))]
    policy: Option<String>,
    /// Let the subject follow the registry again.
    #[arg(long, requires = "subject", conflicts_with_all = ["set", "policy"])]
    unset: bool,
    #[command(flatten)]
    registry: RegistryFlags,
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
    ailurus schema alias orders-eu-value --set orders-value\n  \
    ailurus schema alias orders-eu-value --unset")]
pub(crate) struct SubjectAliasArgs {
    /// The name that stands for another subject.
    #[arg(value_parser = parse_subject)]
    name: String,
    /// The subject for which it stands.
    #[arg(long, value_name = "SUBJECT", value_parser = parse_subject)]
    set: Option<String>,
    /// Make the name an ordinary subject again.
    #[arg(long, conflicts_with = "set")]
    unset: bool,
    #[command(flatten)]
    registry: RegistryFlags,
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
    ailurus schema mode\n  \
    ailurus schema mode orders-value --set readonly")]
pub(crate) struct RegistryModeArgs {
    /// A subject [default: the whole registry].
    #[arg(value_parser = parse_subject)]
    subject: Option<String>,
    /// The new mode: readwrite, readonly, or import, in which clients choose ids and versions.
    #[arg(long, value_name = "MODE", value_parser = parse_mode)]
    set: Option<String>,
    /// Set the mode import although schemas exist.
    #[arg(long, requires = "set")]
    force: bool,
    /// Let the subject follow the registry again.
    #[arg(long, requires = "subject", conflicts_with = "set")]
    unset: bool,
    #[command(flatten)]
    registry: RegistryFlags,
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
    ailurus schema take-over\n  \
    ailurus schema take-over --give-back\n\n\
    Stop the other registry first. Afterwards it cannot write the topic _schemas.")]
pub(crate) struct TakeOverArgs {
    /// Stop serving the topic, so that another registry can write it again.
    #[arg(long)]
    give_back: bool,
    #[command(flatten)]
    consent: Consent,
}

pub(super) fn parse_mode(text: &str) -> Result<String, String> {
    one_of(&MODES, text)
}

/// Returns the name in the API's spelling. The text may have any case and any separators.
fn one_of(names: &[&str], text: &str) -> Result<String, String> {
    let letters = |text: &str| text.replace(['-', '_'], "").to_ascii_uppercase();
    let found = names.iter().find(|name| letters(name) == letters(text));
    found.map(|name| (*name).to_owned()).ok_or_else(|| format!("use one of {}", names.join(", ")))
}

/// Fails if `name` is an alias. A deletion would hit its subject, and a setting would have no
/// effect.
pub(super) async fn refuse_alias(registry: &Registry, name: &str) -> Result<(), CommandError> {
    let subject = match registry.own(RegistrySetting::Alias, name).await {
        // Other registries have separate rights for settings.
        Err(failure) if failure.status() == 403 => None,
        subject => subject?.filter(|subject| !subject.is_empty()),
    };
    subject.map_or(Ok(()), |subject| {
        let refusal = CommandError::refused(format!("{name} is an alias of subject {subject}"));
        Err(refusal.hint("name that subject, or remove the alias with `ailurus schema alias --unset`"))
    })
}

/// Warns of a subject without versions. It may have settings, but its name is often a slip.
async fn warn_of_unknown(registry: &Registry, subject: &str) {
    let Ok(known) = registry.subjects(context_of(subject), SoftDeleted::Hidden).await else { return };
    if subject == context_of(subject) || known.iter().any(|name| name == subject) {
        return;
    }
    let of_topic = known.iter().find(|name| name.strip_suffix("-value") == Some(subject)).map(String::as_str);
    let tip = match of_topic.or_else(|| nearest(subject, known.iter().map(String::as_str))) {
        _ if one_of(&LEVELS, subject).or(one_of(&MODES, subject)).is_ok() => format!("; did you mean --set {subject}?"),
        near => near.map_or(String::new(), |near| format!("; did you mean {near}?")),
    };
    tell(&format!("note: subject {subject} has no versions{tip}"));
}

/// A request to show a setting of the registry, after an optional change.
struct SettingRequest {
    setting: RegistrySetting,
    subject: Option<String>,
    set: Option<String>,
    is_forced: bool,
    unset: bool,
}

impl CompatibilityArgs {
    pub(super) async fn run(self, session: &Session) -> Result<(), CommandError> {
        let CompatibilityArgs { subject, set, policy, unset, registry } = self;
        if let Some(subject) = subject.as_ref().filter(|_| policy.is_some()) {
            refuse_alias(&registry.open(session)?, subject).await?;
        }
        if let Some(policy) = policy {
            registry.open(session)?.set(RegistrySetting::Policy, subject.as_deref(), &policy, false).await?;
            tell(&format!("the policy for JSON Schema is {policy}"));
        }
        let setting = RegistrySetting::Compatibility;
        SettingRequest { setting, subject, set, is_forced: false, unset }.run(session, &registry).await
    }
}

impl SubjectAliasArgs {
    pub(super) async fn run(self, session: &Session) -> Result<(), CommandError> {
        let (registry, name) = (self.registry.open(session)?, &self.name);
        if let Some(subject) = &self.set {
            registry.stored(&qualified(context_of(name), subject), None).await?;
            if registry.subjects(name, SoftDeleted::Hidden).await?.contains(name) {
                tell(&format!("warning: the versions of subject {name} are hidden until `--unset`"));
            }
        }
        let before = registry.own(RegistrySetting::Alias, name).await?.filter(|subject| !subject.is_empty());
        let subject = if self.unset { None } else { self.set.or(before.clone()) };
        if subject != before {
            registry.set(RegistrySetting::Alias, Some(name), subject.as_deref().unwrap_or_default(), false).await?;
        }
        let line = subject
            .as_ref()
            .map_or(format!("{name} is no alias"), |subject| format!("{name} stands for subject {subject}"));
        session.output.show(&json!({ "alias": name, "subject": subject }), &[Section::line(line)])
    }
}

impl RegistryModeArgs {
    pub(super) async fn run(self, session: &Session) -> Result<(), CommandError> {
        let RegistryModeArgs { subject, set, force, unset, registry } = self;
        let setting = RegistrySetting::Mode;
        SettingRequest { setting, subject, set, is_forced: force, unset }.run(session, &registry).await
    }
}

impl SettingRequest {
    async fn run(self, session: &Session, flags: &RegistryFlags) -> Result<(), CommandError> {
        let (registry, setting, subject) = (flags.open(session)?, self.setting, self.subject.as_deref());
        if let Some(subject) = subject {
            if self.set.is_some() {
                refuse_alias(&registry, subject).await?;
            }
            warn_of_unknown(&registry, subject).await;
        }
        let (value, is_inherited) = match (self.set, subject) {
            (Some(value), _) => {
                registry.set(setting, subject, &value, self.is_forced).await.map(|()| (value, false))?
            }
            (None, None) => (registry.global(setting).await?, false),
            (None, Some(subject)) => {
                if self.unset {
                    registry.unset(setting, subject).await?;
                }
                (registry.effective(setting, subject).await?, registry.own(setting, subject).await?.is_none())
            }
        };
        let name = if setting == RegistrySetting::Mode { "mode" } else { "compatibility" };
        let owner = subject.map_or("the registry".to_owned(), |subject| format!("subject {subject}"));
        let remark = if is_inherited { ", which it inherits" } else { "" };
        let line = Section::line(format!("{owner} has the {name} {value}{remark}"));
        session.output.show(&json!({ "subject": subject, name: value, "inherited": is_inherited }), &[line])
    }
}

impl TakeOverArgs {
    pub(super) async fn run(self, session: &Session) -> Result<(), CommandError> {
        let (topic, is_managed) = (Resource::Topic(TOPIC.to_owned()), !self.give_back);
        let change = [ConfigUpdate::Set(MANAGED.to_owned(), is_managed.to_string())];
        let action = match is_managed {
            true => format!("take the topic {TOPIC} over, so that no other registry can write it"),
            false => format!("give the topic {TOPIC} back, so that the brokers serve no schemas"),
        };
        session.client.alter_configs(&topic, &change, true).await?;
        let line = if self.consent.dry_run {
            format!("would {action}")
        } else {
            self.consent.ask(&action, &[]).await?;
            session.client.alter_configs(&topic, &change, false).await?;
            format!("the topic {TOPIC} belongs to {}", if is_managed { "the brokers" } else { "another registry" })
        };
        let json = json!({ "topic": TOPIC, "managed": is_managed, "dry_run": self.consent.dry_run });
        session.output.show(&json, &[Section::Line(line)])
    }
}
