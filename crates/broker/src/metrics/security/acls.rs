//! The metrics of authorization.

use std::rc::Rc;

use ailurus_admin::{Family, Gather};
use ailurus_cluster::ClusterShard;
use ailurus_kafka::{DenialCounts, KafkaShard};
use ailurus_rt::{Outside, Sharded};
use ailurus_security::acl::ResourceType;

use crate::admin::gather::gather;

/// The types of the resources that requests name.
const CHECKED: [ResourceType; 5] = [
    ResourceType::Topic,
    ResourceType::Group,
    ResourceType::Cluster,
    ResourceType::TransactionalId,
    ResourceType::Subject,
];

/// The numbers of one shard. Only the denials differ between shards.
#[derive(Default)]
pub(crate) struct Numbers {
    denials: DenialCounts,
    acls: usize,
    memberships: usize,
    is_enforcing: bool,
}

pub(crate) fn gather_all(
    outside: Outside,
    cluster: Sharded<ClusterShard>,
    kafka: Sharded<KafkaShard>,
) -> Gather<Vec<Family>> {
    let ask = async move |kafka: Rc<KafkaShard>| {
        let cluster = cluster.local();
        let state = cluster.state();
        Numbers {
            denials: kafka.denial_counts(),
            acls: state.security().acls().all().len(),
            memberships: state.security().acls().memberships().len(),
            is_enforcing: cluster.authorizer().is_some() && cluster.enforces_acls(),
        }
    };
    gather(outside, kafka, ask, families)
}

pub(crate) fn families(shards: Vec<Numbers>) -> Vec<Family> {
    let mut denials = Family::counter(
        "ailurus_authorization_denials_total",
        "Operations for which a client lacked the right. They are not enforced if `authorizer.mode` is `observe`.",
    );
    for resource_type in CHECKED {
        let enforced = shards.iter().map(|shard| shard.denials.enforced[resource_type.position()]).sum();
        let observed = shards.iter().map(|shard| shard.denials.observed[resource_type.position()]).sum();
        denials = denials
            .count(&[("resource", &resource_type), ("enforced", &true)], enforced)
            .count(&[("resource", &resource_type), ("enforced", &false)], observed);
    }
    let first = shards.into_iter().next().unwrap_or_default();
    let gauge = |name, help, value: usize| Family::gauge(name, help).level(&[], value as f64);
    vec![
        denials,
        gauge("ailurus_authorization_enforced", "1 if this broker enforces the ACLs.", first.is_enforcing.into()),
        gauge("ailurus_acls", "ACLs of the cluster.", first.acls),
        gauge("ailurus_role_members", "Members of all roles of the cluster.", first.memberships),
    ]
}
