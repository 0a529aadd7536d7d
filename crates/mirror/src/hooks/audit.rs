//! Describes the orders of mirrors for the audit log, without their credentials.

use ailurus_cluster::controller::mirrors::{MirrorAlteration, MirrorOrder};
use ailurus_cluster::metadata::mirrors::MirrorId;
use ailurus_cluster::metadata::state::ClusterState;
use ailurus_security::audit::AuditedChange;
use ailurus_service::audit::{change, created, name_by_id, of_acl, of_partition};
use serde_json::{Value, json};

pub(super) fn describe(order: &MirrorOrder, state: &ClusterState) -> AuditedChange {
    let of_mirror = |operation, id: &MirrorId, details| match state.mirrors().get(*id) {
        Some(mirror) => change(operation, "Mirror", &mirror.definition.name, details),
        None => change(operation, "Mirror", id.0, details),
    };
    match order {
        MirrorOrder::Create(mirror) => {
            let details = json!({ "source": mirror.source.addresses, "topics": mirror.selection.included });
            change("Create", "Mirror", &mirror.name, details)
        }
        MirrorOrder::Alter(id, alteration) => {
            let details = match alteration {
                MirrorAlteration::Source(source) => json!({ "source": source.addresses }),
                MirrorAlteration::Selection(it) => json!({ "topics": it.included, "excluded": it.excluded }),
                MirrorAlteration::Limit(bytes_per_second) => json!({ "limit": bytes_per_second }),
                MirrorAlteration::Paused(is_paused) => json!({ "paused": is_paused }),
            };
            of_mirror("Alter", id, details)
        }
        MirrorOrder::Follow(_, followed) => AuditedChange { operation: "Mirror", ..created(&followed.topic) },
        MirrorOrder::FollowAcl(_, acl, is_present) => of_acl(if *is_present { "Create" } else { "Delete" }, acl),
        MirrorOrder::Note(id, _) => of_mirror("Alter", id, Value::Null),
        MirrorOrder::Promote(id, promotion) => {
            let topics: Vec<_> = promotion.topics.iter().map(|(topic, _)| name_by_id(*topic, state)).collect();
            of_mirror("Promote", id, json!({ "forced": promotion.is_forced, "topics": topics }))
        }
        MirrorOrder::Recopy(_, partition) => of_partition("Recopy", *partition, &[], state),
        MirrorOrder::Remove { name, deletes_topics, .. } => {
            change("Delete", "Mirror", name, json!({ "deletes_topics": deletes_topics }))
        }
    }
}
