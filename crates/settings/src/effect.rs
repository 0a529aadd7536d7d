//! Tells users about settings that are accepted, but have no effect.

use std::fmt;

use crate::registry;
use crate::resources::overrides::row_of;
use crate::schema::setting::Setting;

/// The warning about a setting without effect.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NoEffect {
    /// The name of the setting.
    pub name: String,
    /// What the broker does instead, in sentences without the last full stop.
    pub reason: &'static str,
}

impl NoEffect {
    /// Returns the warning for a topic setting, unless the setting has an effect or does not exist.
    pub fn of_topic(name: &str) -> Option<NoEffect> {
        NoEffect::of(name, registry::topic(name)?)
    }

    /// Like [`NoEffect::of_topic`], for a setting of a group.
    pub fn of_group(name: &str) -> Option<NoEffect> {
        NoEffect::of(name, registry::group(name)?)
    }

    /// Like [`NoEffect::of_topic`], for a setting of a broker or of one of its listeners.
    pub fn of_broker(name: &str) -> Option<NoEffect> {
        let of_topics = registry::topic_settings().find(|row| row.broker.iter().any(|(default, _)| *default == name));
        NoEffect::of(name, of_topics.or_else(|| row_of(name))?)
    }

    fn of(name: &str, row: &'static Setting) -> Option<NoEffect> {
        let reason = row.doc.split_once("; the value ").map_or(row.doc, |(reason, _)| reason).trim_end_matches('.');
        (!row.active).then(|| NoEffect { name: name.to_owned(), reason })
    }
}

impl fmt::Display for NoEffect {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&sentence(&[&self.name], self.reason))
    }
}

/// Returns the warning about settings that have no effect for the same reason.
pub(crate) fn sentence(names: &[&str], reason: &str) -> String {
    let verb = if names.len() == 1 { "has" } else { "have" };
    format!("{} {verb} no effect in Ailurus. {reason}", names.join(", ").escape_default())
}
