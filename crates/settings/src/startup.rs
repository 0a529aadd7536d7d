//! Reads the configuration file, the environment and flags into layers. Errors name the place of
//! the mistake, and suggest a similar name for an unknown setting.

use toml::Spanned;
use toml::de::{DeTable, DeValue};

use crate::{BrokerSettings, Invalid, Layer, StartupError, TopicOverrides, group, listeners, overrides};

/// The prefix of environment variables that hold settings.
const PREFIX: &str = "AILURUS_";

impl BrokerSettings {
    /// Applies a `NAME=VALUE` argument of `--set`.
    pub fn set_pair(&mut self, pair: &str) -> Result<(), StartupError> {
        let (name, value) = pair.split_once('=').ok_or_else(|| StartupError::NotAPair(pair.to_owned()))?;
        self.set(Layer::Flags, name.trim(), value)
    }

    /// Applies environment variables that begin with `AILURUS_`: `AILURUS_NUM_PARTITIONS` sets
    /// `num.partitions`. Variables in `others` are skipped, because they belong to flags of the
    /// command line.
    ///
    /// Returns an error with a suggestion for each variable that names no setting. Such a variable
    /// may be a typo, but Kubernetes also defines names such as `AILURUS_PORT` for every service
    /// called `ailurus`.
    ///
    /// # Errors
    /// A setting does not accept its value.
    pub fn load_environment(
        &mut self,
        variables: impl IntoIterator<Item = (String, String)>,
        others: &[&str],
    ) -> Result<Vec<StartupError>, StartupError> {
        let mut strangers = Vec::new();
        for (variable, value) in variables {
            if let Some(name) = variable.strip_prefix(PREFIX).filter(|_| !others.contains(&&*variable)) {
                let name = name.to_ascii_lowercase().replace('_', ".");
                let may_be_foreign = !name.starts_with(overrides::PREFIX);
                match self.set(Layer::Environment, &name, &value) {
                    Err(unknown @ StartupError::Unknown { .. }) if may_be_foreign => {
                        strangers.push(unknown.at(&variable))
                    }
                    set => set.map_err(|error| error.at(&variable))?,
                }
            }
        }
        Ok(strangers)
    }

    /// Applies a configuration file in TOML. `num.partitions = 4`, `"num.partitions" = 4` and
    /// `[num]` with `partitions = 4` are equivalent. `file` is the name of the file for error
    /// messages.
    pub fn load_file(&mut self, file: &str, bytes: &[u8]) -> Result<(), StartupError> {
        let text = std::str::from_utf8(bytes).map_err(|error| {
            let line = line_of(bytes, error.valid_up_to());
            StartupError::Syntax { message: "the text is not UTF-8".into(), hint: "" }.at(format!("{file}:{line}"))
        })?;
        let table = DeTable::parse(text).map_err(|error| {
            let line = line_of(bytes, error.span().map_or(0, |span| span.start));
            syntax(error.message()).at(format!("{file}:{line}"))
        })?;
        let mut found = Vec::new();
        flatten("", table.get_ref(), &mut found);
        found.sort_by_key(|(_, value)| value.span().start);
        for (name, value) in found {
            let line = line_of(bytes, value.span().start);
            text_of(&name, value.get_ref())
                .and_then(|text| self.set(Layer::File, &name, &text))
                .map_err(|error| error.at(format!("{file}:{line}")))?;
        }
        Ok(())
    }

    /// Checks rules that concern several settings, possibly of different layers. Called at the end
    /// of startup.
    pub fn check(&self) -> Result<(), StartupError> {
        let config = self.config();
        if config.group_min_session_timeout_ms > config.group_max_session_timeout_ms {
            let (min, max) = (config.group_min_session_timeout_ms, config.group_max_session_timeout_ms);
            let reason = format!("is {min}, which is more than group.max.session.timeout.ms ({max})");
            return Err(Invalid { name: "group.min.session.timeout.ms".into(), reason }.into());
        }
        let (heartbeat, election) = (config.raft_heartbeat_interval_ms, config.raft_election_timeout_ms);
        if heartbeat > election / 3 {
            let reason = format!("is {heartbeat}, which is more than a third of raft.election.timeout.ms ({election})");
            return Err(Invalid { name: "raft.heartbeat.interval.ms".into(), reason }.into());
        }
        if config.group_consumer_assignors.is_empty() {
            return Err(Invalid { name: "group.consumer.assignors".into(), reason: "must have a value".into() }.into());
        }
        let (sessions, size) = (config.group_share_max_share_sessions, config.group_share_max_size);
        if sessions < size {
            let reason = format!("is {sessions}, which is less than group.share.max.size ({size})");
            return Err(Invalid { name: "group.share.max.share.sessions".into(), reason }.into());
        }
        listeners::check(self, &config)?;
        group::check_defaults(self)?;
        TopicOverrides::default().check_with(self).map_err(StartupError::from)
    }
}

/// Converts a syntax error of the TOML parser. TOML reads `a.b = 1` and `a.b.c = 2` as one key that
/// is both a number and a table, and Kafka has such names.
fn syntax(message: &str) -> StartupError {
    let clash = message.contains("duplicate key") || message.contains("dotted key");
    let properties = "; if this is a server.properties of Apache Kafka, its name must end in .properties";
    let hint =
        if clash { r#"; where one name begins another, quote them: "max.connections" = 100"# } else { properties };
    StartupError::Syntax { message: message.to_owned(), hint }
}

/// Collects the values of the file, each under its full dotted name.
fn flatten<'t, 'i>(prefix: &str, table: &'t DeTable<'i>, found: &mut Vec<(String, &'t Spanned<DeValue<'i>>)>) {
    for (key, value) in table.iter() {
        let name = if prefix.is_empty() { key.get_ref().to_string() } else { format!("{prefix}.{}", key.get_ref()) };
        match value.get_ref() {
            DeValue::Table(inner) if !inner.is_empty() => flatten(&name, inner, found),
            _ => found.push((name, value)),
        }
    }
}

/// Converts a TOML value to the text that its setting checks.
fn text_of(name: &str, value: &DeValue<'_>) -> Result<String, StartupError> {
    let shape = |kind| StartupError::Shape { name: name.to_owned(), kind };
    Ok(match value {
        DeValue::String(text) => text.to_string(),
        DeValue::Integer(number) => match i64::from_str_radix(number.as_str(), number.radix()) {
            Ok(number) => number.to_string(),
            Err(_) => number.as_str().to_owned(),
        },
        DeValue::Float(number) => number.as_str().to_owned(),
        DeValue::Boolean(truth) => truth.to_string(),
        DeValue::Array(items) => {
            let items: Result<Vec<_>, _> = items.iter().map(|item| text_of(name, item.get_ref())).collect();
            items?.join(",")
        }
        DeValue::Datetime(_) => return Err(shape("a date")),
        // `flatten` passes only empty tables. An error reports a section whose name is misspelt.
        DeValue::Table(_) => return Err(StartupError::unknown(name)),
    })
}

fn line_of(bytes: &[u8], at: usize) -> usize {
    bytes[..at.min(bytes.len())].iter().filter(|&&byte| byte == b'\n').count() + 1
}
