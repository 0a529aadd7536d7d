//! Judges one pair of a name and a value, in whichever form it was written.

use crate::files::providers;
use crate::resources::overrides::row_of;
use crate::schema::value::list;
use crate::startup::{tolerated, unknown_names};
use crate::{BrokerSettings, Layer, StartupError, Valid};

pub(super) const ZOOKEEPER: &str = "zookeeper.connect";
pub(super) const VOTERS: &str = "controller.quorum.voters";
pub(super) const CONTROLLERS: &str = "controller.quorum.bootstrap.servers";

/// The syntax in which a setting was written.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum SettingSyntax {
    Toml,
    Properties,
    KafkaEnvironment,
    Environment,
    Flag,
}

impl SettingSyntax {
    fn layer(self) -> Layer {
        match self {
            SettingSyntax::Toml | SettingSyntax::Properties => Layer::File,
            SettingSyntax::KafkaEnvironment => Layer::KafkaEnvironment,
            SettingSyntax::Environment => Layer::Environment,
            SettingSyntax::Flag => Layer::Flags,
        }
    }
}

impl BrokerSettings {
    /// Sets a setting, or notes one of Kafka's settings that this broker does not have. `place` is
    /// the line, variable or flag that has the pair.
    pub(super) fn apply(
        &mut self,
        form: SettingSyntax,
        name: &str,
        value: &str,
        place: &str,
    ) -> Result<(), StartupError> {
        if providers::is_declaration(name) {
            return self.note_declaration(name, value.trim());
        }
        let Some(resolved) = self.resolve(name, value)? else { return self.apply_text(form, name, value, place) };
        // A secret that is not filled yet must not switch a protection off.
        if resolved.trim().is_empty() && unknown_names::protects(name) {
            return Err(StartupError::unsupported(name, "the value from the config provider is empty"));
        }
        if let Some(row) = row_of(name).filter(|row| row.check_human(&resolved).is_err()) {
            let allowed = if row.valid == Valid::Any { String::new() } else { format!(" ({})", row.valid) };
            let reason = format!("the value from the config provider is not a valid {}{allowed}", row.kind);
            return Err(StartupError::unsupported(name, &reason));
        }
        self.apply_text(form, name, &resolved, place)?;
        self.mark_provided(form.layer(), name);
        Ok(())
    }

    fn apply_text(&mut self, form: SettingSyntax, name: &str, value: &str, place: &str) -> Result<(), StartupError> {
        let value = value.trim();
        if let Some(reason) = refusal(form, name, value) {
            return Err(StartupError::unsupported(name, reason));
        }
        if row_of(name).is_none() {
            return self.apply_foreign(form, name, value);
        }
        if let Some(warning) = tolerated::warning(name, value) {
            self.remarks.push(format!("{place}: {warning}"));
            return Ok(());
        }
        let earlier = self.layer(Layer::File).get(name).cloned();
        self.set_from(form.layer(), name, value, place)?;
        if earlier.is_some() && earlier.as_ref() != self.layer(Layer::File).get(name) {
            let name = name.escape_default();
            self.remarks.push(format!("{name} is in the file more than once; only the last value has an effect"));
        }
        Ok(())
    }

    fn apply_foreign(&mut self, form: SettingSyntax, name: &str, value: &str) -> Result<(), StartupError> {
        if unknown_names::is_without_effect(name) {
            match unknown_names::typo_of(name) {
                None => {}
                // Kafka's files may have the settings of any version and of any plugin.
                Some(near)
                    if (form == SettingSyntax::Properties && !unknown_names::protects(near))
                        || tolerated::is_lenient(near) =>
                {
                    self.remarks.push(format!("{} (ignored)", StartupError::unknown(name)));
                    return Ok(());
                }
                Some(_) => return Err(StartupError::unknown(name)),
            }
        } else if unknown_names::advice(name).is_some()
            || !(unknown_names::is_of_security(name) || unknown_names::needs_java(name))
        {
            return Err(StartupError::unknown(name));
        } else if !value.is_empty() {
            return Err(match unknown_names::needs_java(name) {
                true => StartupError::unsupported(name, "Ailurus cannot load Java classes; remove the setting"),
                false => StartupError::unknown_security(name),
            });
        }
        // Other values are not needed, and may be secrets.
        let kept = if [ZOOKEEPER, VOTERS, CONTROLLERS].contains(&name) { value } else { "" };
        self.foreign.insert(name.to_owned(), kept.to_owned());
        Ok(())
    }
}

/// Returns why a value of one of Kafka's settings stops every start. The settings of a Kafka
/// cluster that pass here stop only a first start: see `membership`.
fn refusal(form: SettingSyntax, name: &str, value: &str) -> Option<&'static str> {
    match name {
        "process.roles" if form == SettingSyntax::Properties && !list(value).any(|role| role == "broker") => {
            Some("this is the file of a controller; Ailurus needs none, use the file of the broker")
        }
        VOTERS | CONTROLLERS if form != SettingSyntax::Environment && list(value).count() > 1 => Some(
            "brokers find each other through cluster.listener and cluster.seeds; set them, and remove this setting",
        ),
        _ if unknown_names::is_of_policy(name) && !value.is_empty() => Some(
            "Ailurus cannot load Java classes; remove the setting, and set the rules topic.rules.* instead (see \
             docs/operations/topic-rules.md)",
        ),
        "remote.log.storage.system.enable" if value.eq_ignore_ascii_case("true") => {
            Some("Ailurus loads no plug-ins for tiered storage; set remote.storage.url, and remove this setting")
        }
        _ => None,
    }
}
