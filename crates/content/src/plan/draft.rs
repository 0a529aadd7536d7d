//! A plan while it is made, with its inputs.

use ailurus_settings::{ConfigType, Setting};

use super::change::{ContentPlan, PlanOptions, PlannedChange};
use crate::model::{ClusterContent, ContentKind};
use crate::observed::ObservedCluster;

/// The text that a plan shows in place of a secret.
pub(super) const HIDDEN: &str = "[hidden]";

pub(super) struct PlanDraft<'a> {
    pub(super) content: &'a ClusterContent,
    pub(super) cluster: &'a ObservedCluster,
    pub(super) options: PlanOptions,
    pub(super) plan: ContentPlan,
}

impl PlanDraft<'_> {
    /// Adds a change, unless it destroys and no confirmation is possible.
    pub(super) fn add(&mut self, change: PlannedChange) {
        if change.destroys && self.options.is_at_start {
            let object = change.object();
            return self
                .note(format!("a start does not change the {object}, as records could be lost; use `ailurus apply`"));
        }
        self.plan.changes.push(change);
    }

    pub(super) fn note(&mut self, sentence: String) {
        self.plan.notes.push(sentence);
    }

    /// Says why pruning spares the objects of a promoted mirror, and how to proceed.
    pub(super) fn spare_promoted(&mut self, objects: &str, mirror: &str) {
        if self.options.prunes {
            self.note(format!(
                "{objects} are not pruned while mirror {mirror} exists; add the copied ones to the files \
                 (`ailurus export` writes them) before you run `ailurus mirror remove {mirror}`"
            ));
        }
    }

    /// Counts an object that the files lack, and returns whether it is to be deleted.
    pub(super) fn prunes(&mut self, kind: ContentKind) -> bool {
        let prunes = self.options.prunes && !self.options.is_at_start;
        if !prunes {
            *self.plan.unlisted.entry(kind).or_default() += 1;
        }
        prunes
    }

    /// Deletes an object that the files lack, unless there is a reason to keep it.
    pub(super) fn prune(&mut self, deletion: PlannedChange, reason_to_keep: Option<String>) {
        match reason_to_keep {
            Some(why) if self.options.prunes => self.note(format!("{} is not pruned: {why}", deletion.object())),
            None if self.prunes(deletion.kind) => self.add(deletion),
            _ => {}
        }
    }
}

/// Returns whether two texts are the same value of a setting.
pub(super) fn is_same_value(row: Option<&Setting>, one: &str, other: &str) -> bool {
    let is_same = |row: &Setting| match row.kind {
        ConfigType::Double => one.parse::<f64>().is_ok_and(|number| other.parse() == Ok(number)),
        _ => row.check(one).is_ok_and(|checked| row.check(other).is_ok_and(|other| other == checked)),
    };
    one == other || row.is_some_and(is_same)
}
