//! Selects the events that are recorded.

use std::collections::BTreeSet;

use super::TOPIC;
use super::category::Category;
use super::event::{AuditAction, AuditEvent};

/// The operator's choice of events.
///
/// Invariant: changes of the audit topic and of brokers are always selected. The settings of the
/// audit log belong to brokers, so each change of them has a record.
#[derive(Debug)]
pub struct AuditPolicy {
    selected: [bool; Category::ALL.len()],
    excluded_principals: BTreeSet<String>,
    excluded_topics: BTreeSet<String>,
    excluded_prefixes: Vec<String>,
}

impl AuditPolicy {
    /// Creates the policy from the values of the settings. A topic that ends with `*` is a prefix.
    pub fn new<'a>(classes: &[String], principals: impl Iterator<Item = &'a str>, topics: &[String]) -> AuditPolicy {
        let is_selected = |category: Category| classes.iter().any(|class| category.classes().contains(&&**class));
        AuditPolicy {
            selected: Category::ALL.map(is_selected),
            excluded_principals: principals.map(str::to_owned).collect(),
            excluded_topics: topics.iter().cloned().collect(),
            excluded_prefixes: topics.iter().filter_map(|topic| topic.strip_suffix('*')).map(str::to_owned).collect(),
        }
    }

    /// Returns whether `event` is recorded.
    pub fn selects(&self, event: &AuditEvent<'_>) -> bool {
        if let AuditAction::Change(_, change, _) = event.action
            && (change.resource_type == "Broker" || event.topic() == Some(TOPIC))
        {
            return true;
        }
        let category = event.category();
        // A client that has failed to authenticate has no principal yet.
        let is_excluded = || {
            category != Category::FailedAuthentication
                && self.excluded_principals.contains(event.actor.principal.as_str())
        };
        self.selected[category as usize] && !is_excluded() && !event.topic().is_some_and(|topic| self.excludes(topic))
    }

    fn excludes(&self, topic: &str) -> bool {
        self.excluded_topics.contains(topic) || self.excluded_prefixes.iter().any(|prefix| topic.starts_with(prefix))
    }
}
