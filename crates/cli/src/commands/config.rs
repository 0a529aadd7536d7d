//! `ailurus config`: shows and changes the settings of topics, brokers and groups.

use ailurus_client::ClientError;
use ailurus_client::admin::{ConfigUpdate, DescribedConfig, DescribedSource, Resource};
use ailurus_settings::{ConfigType, NoEffect, Setting, registry};
use clap::{Args, Subcommand, ValueEnum};
use serde_json::{Value, json};

use crate::args::flags::{hidden_connection, parse_pair};
use crate::args::units::counted;
use crate::args::{amounts, names};
use crate::commands::retention;
use crate::commands::start::check::CheckArgs;
use crate::output::activity;
use crate::output::consent::Consent;
use crate::output::error::{CommandError, Missing};
use crate::output::report::{Section, print, tell};
use crate::session::Session;

/// Commands for settings.
#[derive(Debug, Subcommand)]
pub(crate) enum Config {
    /// Show the settings of a topic, broker or group.
    #[command(visible_alias = "get")]
    Describe(DescribeConfigArgs),
    /// Change the settings of a topic, broker or group while it is in use.
    #[command(visible_alias = "set")]
    Alter(AlterConfigArgs),
    /// Check the settings of a broker without starting it, and show where each value comes from.
    Check(Box<CheckArgs>),
    /// Print an explanation of every setting, as Markdown; needs no broker.
    #[command(args(hidden_connection()), after_help = "Examples:\n  ailurus config reference | less")]
    Reference,
}

/// The type of a resource that has settings.
#[derive(Clone, Copy, Debug, ValueEnum)]
pub(crate) enum ConfigResourceKind {
    /// A topic, by name.
    #[value(alias = "topics")]
    Topic,
    /// A broker, by id, or `all` for all brokers.
    #[value(alias = "brokers")]
    Broker,
    /// A consumer group or a share group, by name.
    #[value(alias = "groups")]
    Group,
}

impl ConfigResourceKind {
    fn word(self) -> &'static str {
        match self {
            ConfigResourceKind::Topic => "topic",
            ConfigResourceKind::Broker => "broker",
            ConfigResourceKind::Group => "group",
        }
    }
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
    ailurus config describe topic orders\n  \
    ailurus config describe broker 1 retention --docs\n  \
    ailurus config describe broker all")]
pub(crate) struct DescribeConfigArgs {
    /// Type of the resource.
    kind: ConfigResourceKind,
    /// Name of the topic or group, or id of the broker [default: the controller].
    name: Option<String>,
    /// Only settings whose name contains this text.
    #[arg(value_name = "FILTER")]
    filter: Option<String>,
    /// Only settings that are set to a value, and do not have the built-in default.
    #[arg(long)]
    set: bool,
    /// Explain each setting.
    #[arg(short, long)]
    docs: bool,
}

#[derive(Debug, Args)]
#[command(override_usage = "ailurus config alter <KIND> <NAME> --set <NAME=VALUE> [OPTIONS]")]
#[command(after_help = "Examples:\n  \
    ailurus config alter topic orders --set retention.ms=7d\n  \
    ailurus config alter broker all --set message.max.bytes=8MiB\n  \
    ailurus config alter group jobs --set share.record.lock.duration.ms=1m\n  \
    ailurus config alter topic orders --delete retention.ms")]
pub(crate) struct AlterConfigArgs {
    /// Type of the resource.
    kind: ConfigResourceKind,
    /// Name of the topic or group, or id of the broker; `all` for all brokers.
    name: String,
    #[command(flatten)]
    change: ConfigEdits,
}

/// The changes of settings that a command line asks for.
#[derive(Clone, Debug, Args)]
#[command(group(clap::ArgGroup::new("changes").required(true).multiple(true).args(["set", "delete", "append", "subtract"])))]
pub(crate) struct ConfigEdits {
    /// Set a value; can be repeated. Times and sizes may have a unit: 7d, 64MiB.
    #[arg(short, long, value_name = "NAME=VALUE", value_parser = parse_pair)]
    set: Vec<(String, String)>,
    /// Remove a value that was set, so that the default applies again.
    #[arg(short, long, visible_alias = "unset", value_name = "NAME", value_delimiter = ',')]
    delete: Vec<String>,
    /// Add an element to a list.
    #[arg(long, value_name = "NAME=VALUE", value_parser = parse_pair)]
    append: Vec<(String, String)>,
    /// Remove an element from a list.
    #[arg(long, value_name = "NAME=VALUE", value_parser = parse_pair)]
    subtract: Vec<(String, String)>,
    #[command(flatten)]
    consent: Consent,
}

impl ConfigEdits {
    fn changes(&self, lookup: Lookup) -> Result<Vec<ConfigUpdate>, CommandError> {
        let pairs = |pairs: &[(String, String)], make: fn(String, String) -> ConfigUpdate| {
            pairs.iter().map(|(name, value)| make(name.clone(), value.clone())).collect::<Vec<_>>()
        };
        let mut changes = pairs(&in_units(lookup, &split_lists(lookup, &self.set))?, ConfigUpdate::Set);
        changes.extend(self.delete.iter().cloned().map(ConfigUpdate::Delete));
        changes.extend(pairs(&self.append, ConfigUpdate::Append));
        changes.extend(pairs(&self.subtract, ConfigUpdate::Subtract));
        Ok(changes)
    }
}

/// A function that finds a setting by its name.
type Lookup = fn(&str) -> Option<&'static Setting>;

/// Reads values as `kafka-configs --add-config` does: `a=1,b=[x,y]` is two settings. A comma
/// separates only if the name of a setting follows, and never within a secret, within brackets, or
/// between the conditions of a rule.
pub(crate) fn split_lists(lookup: Lookup, pairs: &[(String, String)]) -> Vec<(String, String)> {
    let mut all: Vec<(String, String)> = Vec::new();
    for (name, value) in pairs {
        let mut pieces = value.split(',');
        let mut pair = (name.clone(), pieces.next().unwrap_or_default().to_owned());
        for piece in pieces {
            let may_end = lookup(&pair.0).is_some_and(|setting| !setting.is_sensitive());
            let continues = |next: &str| match pair.1.starts_with('[') {
                true => !pair.1.contains(']'),
                false => pair.0 == "topic.rules.configs" && registry::topic(next).is_some(),
            };
            match parse_pair(piece).ok().filter(|(next, _)| may_end && lookup(next).is_some() && !continues(next)) {
                Some(next) => all.push(std::mem::replace(&mut pair, next)),
                None => pair.1 += &format!(",{piece}"),
            }
        }
        all.push(pair);
    }
    for (_, list) in all.iter_mut().filter(|(name, _)| lookup(name).is_some_and(|it| it.kind == ConfigType::List)) {
        if let Some(bare) =
            list.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')).filter(|it| !it.contains(':'))
        {
            *list = bare.to_owned();
        }
    }
    all
}

/// Warns of plain numbers that were probably meant in another unit.
pub(crate) fn warn_of_units(lookup: Lookup, pairs: &[(String, String)]) {
    names::remarks::warn(pairs.iter().filter_map(|(name, value)| amounts::on_setting(lookup(name)?, value)));
}

/// Converts times and sizes to the plain numbers that brokers accept. All other checks are left to
/// the broker, which may be another version or Apache Kafka.
///
/// # Errors
/// The unit of a value is ambiguous, or a setting is given twice.
pub(crate) fn in_units(lookup: Lookup, pairs: &[(String, String)]) -> Result<Vec<(String, String)>, CommandError> {
    let mut converted: Vec<(String, String)> = Vec::new();
    for (name, value) in pairs {
        if converted.iter().any(|(known, _)| known == name) {
            return Err(CommandError::usage(format!("{name} is specified twice")));
        }
        let value = lookup(name).map_or_else(|| Ok(value.clone()), |setting| setting.without_unit(value));
        converted.push((name.clone(), value.map_err(CommandError::usage)?));
    }
    Ok(converted)
}

impl Config {
    pub(crate) async fn run(self, session: &Session) -> Result<(), CommandError> {
        match self {
            Config::Describe(describe) => describe.run(session).await,
            Config::Check(_) => unreachable!("the check runs without a session"),
            Config::Reference => {
                // Skip the comment above the title, which is for readers of the repository.
                let page = ailurus_settings::reference::page();
                print(&page.as_bytes()[page.find("# ").unwrap_or(0)..])
            }
            Config::Alter(change) => {
                let resource = resource(change.kind, &change.name)?;
                alter(session, vec![resource], &change.change).await
            }
        }
    }
}

fn resource(kind: ConfigResourceKind, name: &str) -> Result<Resource, CommandError> {
    Ok(match (kind, name) {
        (ConfigResourceKind::Topic, name) => Resource::Topic(name.to_owned()),
        (ConfigResourceKind::Group, name) => Resource::Group(name.to_owned()),
        (ConfigResourceKind::Broker, "all") => Resource::Brokers,
        (ConfigResourceKind::Broker, id) => {
            let bad = |_| {
                let sentence = format!("`{id}` is not a broker id: write a number, or all");
                CommandError::usage(sentence).hint("`ailurus cluster info` shows the ids of the brokers")
            };
            Resource::Broker(id.parse().map_err(bad)?)
        }
    })
}

/// Changes the settings of resources of one type. If one change fails, the others are still made.
pub(crate) async fn alter(session: &Session, of: Vec<Resource>, change: &ConfigEdits) -> Result<(), CommandError> {
    let lookup = match of.first() {
        Some(Resource::Topic(_)) => registry::topic,
        Some(Resource::Broker(_) | Resource::Brokers) => registry::broker,
        Some(Resource::Group(_)) => registry::group,
        Some(Resource::Loggers(_)) | None => |_: &str| None,
    };
    let (changes, dry_run) = (change.changes(lookup)?, change.consent.dry_run);
    warn_of_units(lookup, &split_lists(lookup, &change.set));
    let mut losers = Vec::new();
    for resource in &of {
        // The change itself reports brokers that do not answer.
        let misses = warn_of_misses(session, resource, &change.delete);
        _ = ailurus_rt::timeout(retention::time_limit(&session.client), misses).await;
        losers.extend(retention::warn_of_losses(&session.client, resource, &changes).await);
    }
    if !losers.is_empty() && !dry_run {
        let action = format!("let the brokers delete records of {}", counted(losers.len() as i64, "topic"));
        change.consent.for_explicit_names().ask(&action, &[]).await?;
    }
    let verb = if dry_run { "could change" } else { "changed" };
    let (mut outcomes, mut warnings) = (Vec::new(), Vec::new());
    for resource in of {
        activity::set(format!("changing {resource}"));
        let outcome = session.client.alter_configs(&resource, &changes, dry_run).await;
        if outcome.is_ok() {
            warnings =
                change.set.iter().chain(&change.append).filter_map(|(name, _)| no_effect(&resource, name)).collect();
        }
        let list: Vec<String> = changes.iter().map(show_change).collect();
        let line = format!("{verb} {resource}: {}", list.join(", "));
        outcomes
            .push((json!({ "resource": resource.to_string() }), outcome.map(|()| line).map_err(CommandError::from)));
    }
    warn(warnings);
    session.show_outcomes(outcomes).await
}

/// Warns of a change that brokers accept although it misses its goal: the settings of a group that
/// does not exist, and the removal of a value that is not set. Without the right to look, the
/// change is made as it was typed.
async fn warn_of_misses(session: &Session, resource: &Resource, deleted: &[String]) {
    let client = &session.client;
    if let Resource::Group(name) = resource
        && client.list_groups().await.is_ok_and(|groups| groups.iter().all(|group| group.id != *name))
    {
        let near = names::instead_of(client, Missing::Group(name.clone())).await;
        tell(&format!("note: group `{name}` does not exist yet, and gets these settings when it does{near}"));
    }
    let own = match resource {
        _ if deleted.is_empty() => return,
        Resource::Topic(_) => DescribedSource::Topic,
        Resource::Group(_) => DescribedSource::Group,
        Resource::Broker(_) => DescribedSource::DynamicBroker,
        Resource::Brokers => DescribedSource::DynamicDefault,
        Resource::Loggers(_) => return,
    };
    let Ok(entries) = client.describe_configs(resource, false).await else { return };
    let set = || entries.iter().filter(|entry| entry.source == own).map(|entry| &entry.name[..]);
    for name in deleted.iter().filter(|name| set().all(|known| known != *name)) {
        let near = names::nearest(name, set()).map_or(String::new(), |near| format!("; did you mean {near}?"));
        tell(&format!("warning: {name} is not set for {resource}, so its removal changes nothing{near}"));
    }
}

/// Writes the warnings about settings without effect to standard error.
pub(crate) fn warn(warnings: impl IntoIterator<Item = NoEffect>) {
    warnings.into_iter().for_each(|warning| tell(&format!("warning: {warning}")));
}

fn no_effect(resource: &Resource, name: &str) -> Option<NoEffect> {
    match resource {
        Resource::Topic(_) => NoEffect::of_topic(name),
        Resource::Broker(_) | Resource::Brokers => NoEffect::of_broker(name),
        Resource::Group(_) => NoEffect::of_group(name),
        Resource::Loggers(_) => None,
    }
}

/// Returns whether a described setting has an effect. The broker may be Apache Kafka or another
/// version, so its documentation must confirm that there is none.
fn has_effect(resource: &Resource, entry: &DescribedConfig) -> bool {
    let is_confirmed = |(warning, text): (NoEffect, &str)| text.contains(warning.reason) || text.contains("no effect");
    !no_effect(resource, &entry.name).zip(entry.documentation.as_deref()).is_some_and(is_confirmed)
}

fn show_change(change: &ConfigUpdate) -> String {
    match change {
        ConfigUpdate::Set(name, value) => format!("{name}={value}"),
        ConfigUpdate::Delete(name) => format!("{name} has its default value again"),
        ConfigUpdate::Append(name, value) => format!("{value} added to {name}"),
        ConfigUpdate::Subtract(name, value) => format!("{value} removed from {name}"),
    }
}

impl DescribeConfigArgs {
    async fn run(self, session: &Session) -> Result<(), CommandError> {
        let name = match (self.kind, self.name) {
            (_, Some(name)) => name,
            (ConfigResourceKind::Broker, None) => {
                let metadata = session.client.metadata(Some(&[]), false).await?;
                metadata.broker(metadata.controller).or(metadata.brokers.first()).map_or(-1, |it| it.id).to_string()
            }
            (kind, None) => return Err(missing_name(kind)),
        };
        let resource = resource(self.kind, &name)?;
        let entries = match session.client.describe_configs(&resource, true).await {
            Err(ClientError::Unsupported { .. }) if !self.docs => {
                session.client.describe_configs(&resource, false).await
            }
            described => described,
        }?;
        let filter = self.filter.unwrap_or_default();
        let wanted = |entry: &&DescribedConfig| {
            entry.name.contains(&filter) && (!self.set || entry.source != DescribedSource::Default)
        };
        let entries: Vec<DescribedConfig> = entries.iter().filter(wanted).cloned().collect();
        let (json, sections) = report(&resource, &entries, self.docs);
        session.output.show(&json, &sections)
    }
}

fn missing_name(kind: ConfigResourceKind) -> CommandError {
    CommandError::usage(format!("missing name: `ailurus config describe {} NAME`", kind.word()))
}

fn report(resource: &Resource, entries: &[DescribedConfig], docs: bool) -> (Value, Vec<Section>) {
    let json = json!({
        "resource": resource.to_string(),
        "configs": entries.iter().map(|entry| {
            let mut value = json!({
                "name": entry.name, "value": entry.value, "source": entry.source.name(),
                "read_only": entry.read_only, "sensitive": entry.sensitive, "has_effect": has_effect(resource, entry),
            });
            if let Some(text) = entry.documentation.as_ref().filter(|_| docs) {
                value["documentation"] = json!(text);
            }
            value
        }).collect::<Vec<_>>(),
    });
    if entries.is_empty() {
        return (json, vec![Section::line(format!("no setting of {resource} matches"))]);
    }
    let value = |entry: &DescribedConfig| match &entry.value {
        _ if entry.sensitive => "(hidden)".to_owned(),
        value => value.clone().unwrap_or_default(),
    };
    if docs {
        let page = entries.iter().flat_map(|entry| {
            let documentation = entry.documentation.as_deref().unwrap_or("(the broker does not explain it)");
            [Section::line(format!("{} = {}", entry.name, value(entry))), Section::Text(documentation.to_owned())]
        });
        return (json, page.collect());
    }
    let rows = entries.iter().map(|entry| {
        let change = match (has_effect(resource, entry), entry.read_only) {
            (false, _) => "no effect",
            (true, true) => "at restart",
            (true, false) => "at once",
        };
        vec![entry.name.clone(), value(entry), source(entry.source).to_owned(), change.to_owned()]
    });
    (json, vec![Section::Table { headings: vec!["SETTING", "VALUE", "SET BY", "CHANGES APPLY"], rows: rows.collect() }])
}

/// Returns the source of a value as text for people. The JSON output has Kafka's names.
pub(crate) fn source(source: DescribedSource) -> &'static str {
    match source {
        DescribedSource::Topic => "topic",
        DescribedSource::Group => "group",
        DescribedSource::DynamicBroker => "broker, at run time",
        DescribedSource::DynamicDefault => "all brokers, at run time",
        DescribedSource::Static => "broker, at start",
        DescribedSource::Default => "default",
        DescribedSource::Other(_) => "unknown",
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::output::report::render;

    #[test]
    fn an_empty_description_is_a_sentence() {
        let (_, sections) = report(&Resource::Broker(1), &[], false);
        assert_eq!(render(&sections), "no setting of broker 1 matches\n");
    }

    #[test]
    fn describe_is_a_table_with_sources() {
        let entry = |name: &str, value: Option<&str>, source, read_only, sensitive| DescribedConfig {
            name: name.into(),
            value: value.map(Into::into),
            source,
            read_only,
            sensitive,
            documentation: None,
        };
        let entries = [
            entry("num.partitions", Some("4"), DescribedSource::Static, true, false),
            entry("retention.ms", Some("60000"), DescribedSource::DynamicBroker, false, false),
            entry("ssl.key", None, DescribedSource::Default, false, true),
        ];
        let expected = "\
SETTING         VALUE     SET BY               CHANGES APPLY
num.partitions  4         broker, at start     at restart
retention.ms    60000     broker, at run time  at once
ssl.key         (hidden)  default              at once
";
        let (json, sections) = report(&Resource::Broker(1), &entries, false);
        assert_eq!(render(&sections), expected);
        assert_eq!(json["configs"][0]["value"], "4");
    }

    #[test]
    fn a_setting_has_an_effect_unless_the_broker_denies_it() {
        let ours = registry::topic("preallocate").unwrap().doc;
        for (documentation, expected) in [(Some(ours), false), (Some("What Kafka does."), true), (None, true)] {
            let entry = DescribedConfig {
                name: "preallocate".into(),
                value: None,
                source: DescribedSource::Default,
                read_only: false,
                sensitive: false,
                documentation: documentation.map(Into::into),
            };
            assert_eq!(has_effect(&Resource::Topic("t".into()), &entry), expected, "{documentation:?}");
        }
    }

    #[test]
    fn resources() {
        assert_eq!(resource(ConfigResourceKind::Broker, "7").unwrap(), Resource::Broker(7));
        assert_eq!(resource(ConfigResourceKind::Broker, "all").unwrap(), Resource::Brokers);
        assert!(resource(ConfigResourceKind::Broker, "x").is_err());
    }

    #[test]
    fn a_missing_name_shows_the_whole_command() {
        assert_eq!(
            missing_name(ConfigResourceKind::Topic).sentence(),
            "missing name: `ailurus config describe topic NAME`"
        );
    }

    #[test]
    fn lists_of_settings_are_split() {
        for (typed, expected) in [
            ("retention.ms=1,segment.ms=2", "retention.ms=1 segment.ms=2"),
            ("cleanup.policy=[compact,delete],retention.ms=1", "cleanup.policy=compact,delete retention.ms=1"),
            ("cleanup.policy=compact,delete", "cleanup.policy=compact,delete"),
            ("preferred.leader.racks=a,b=c", "preferred.leader.racks=a,b=c"),
            ("not.of.ours=1,segment.ms=2", "not.of.ours=1,segment.ms=2"),
        ] {
            let pairs = split_lists(registry::topic, &[parse_pair(typed).unwrap()]);
            assert_eq!(
                pairs.iter().map(|(name, value)| format!("{name}={value}")).collect::<Vec<_>>().join(" "),
                expected
            );
        }
    }

    #[test]
    fn values_with_units_become_numbers() {
        let convert = |name: &str, value: &str| {
            let pairs = in_units(registry::topic, &[(name.to_owned(), value.to_owned())]);
            pairs.map(|mut pairs| pairs.remove(0).1).map_err(|fault| fault.sentence().to_owned())
        };
        let cases = [
            ("retention.ms", "7d", "604800000"),
            ("retention.ms", "-1", "-1"),
            ("segment.bytes", "64MiB", "67108864"),
            ("cleanup.policy", "compact", "compact"),
            ("not.of.ours", "7d", "7d"),
        ];
        for (name, value, expected) in cases {
            assert_eq!(convert(name, value).as_deref(), Ok(expected), "{name}={value}");
        }
        assert!(convert("segment.bytes", "64MB").unwrap_err().contains("64MiB"));
        let twice = [("a".to_owned(), "1".to_owned()), ("a".to_owned(), "2".to_owned())];
        assert_eq!(in_units(registry::topic, &twice).unwrap_err().sentence(), "a is specified twice");
    }
}
