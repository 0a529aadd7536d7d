//! Verifies the credentials of admin HTTP requests as the Kafka listeners do, checks their right,
//! and audits both. Monitoring must work while the audit log is stalled, so nothing waits for it.

use std::rc::Rc;
use std::sync::Arc;

use ailurus_admin::{AdminProtection, Admission, Unanswered, VisitCheck};
use ailurus_http::Anonymous;
use ailurus_kafka::KafkaShard;
use ailurus_kafka::listener::HttpListener;
use ailurus_kafka::sasl::http::{authenticate, record};
use ailurus_rt::{Outside, Sharded};
use ailurus_security::Principal;
use ailurus_security::acl::{CLUSTER_NAME, Caller, Operation, ResourceType};
use ailurus_security::audit::{AccessDecision, AuditAction};
use ailurus_security::http::{Credentials, Visit};
use ailurus_security::sasl::Failure;
use ailurus_settings::BrokerSettings;

use crate::admin::gather::ask_first;
use crate::error::StartError;
use crate::listen::certificates::Certificates;

/// Returns the protection that the settings ask for, and loads its certificates.
pub(crate) async fn protection(
    settings: &BrokerSettings,
    certificates: &Certificates,
) -> Result<AdminProtection, StartError> {
    let config = settings.of_listener(HttpListener::Admin.name()).config();
    let tls = match config.admin_tls_enable {
        true => Some(certificates.open(HttpListener::Admin.name(), &config, &[]).await.map_err(StartError::settings)?),
        false => None,
    };
    Ok(AdminProtection { anonymous: Anonymous::named(&config.admin_anonymous_access), tls })
}

/// Returns the guard of the admin server. Must be called on a shard.
pub(crate) fn guard(kafka: Sharded<KafkaShard>) -> VisitCheck {
    let outside = Outside::get();
    Box::new(move |visit| {
        let visit = Arc::new(visit);
        let asked = ask_first(outside.clone(), kafka, async move |shard: Rc<KafkaShard>| admit(&shard, &visit).await);
        Box::pin(async { asked.await? })
    })
}

async fn admit(shard: &KafkaShard, visit: &Visit) -> Result<Admission, Unanswered> {
    let (principal, verdict) = match &visit.credentials {
        Credentials::None if visit.may_be_anonymous => (Principal::ANONYMOUS, AccessDecision::Allowed),
        Credentials::None => (Principal::ANONYMOUS, AccessDecision::Denied),
        _ => {
            let principal = match authenticate(shard, HttpListener::Admin, visit).await {
                Ok(proven) => proven.principal,
                Err(failure @ Failure::NoKeys) => return Err(Unanswered(failure.to_string())),
                Err(_) => return Ok(Admission::Unauthenticated),
            };
            let verdict =
                authorize(shard, Caller { principal: principal.as_str(), host: visit.address.to_canonical() });
            (principal, verdict)
        }
    };
    let action = AuditAction::Authorization(Operation::Describe, ResourceType::Cluster, CLUSTER_NAME, verdict);
    record(shard, HttpListener::Admin, visit, &principal, action);
    Ok(match verdict {
        AccessDecision::Allowed | AccessDecision::WouldDeny => Admission::Granted,
        AccessDecision::Denied if principal.is_anonymous() => Admission::Unauthenticated,
        AccessDecision::Denied => Admission::Forbidden,
    })
}

fn authorize(shard: &KafkaShard, caller: Caller<'_>) -> AccessDecision {
    let cluster = shard.cluster();
    let is_granted = cluster.authorizer().is_none_or(|authorizer| {
        let state = cluster.state();
        authorizer.allows(state.security().acls(), caller, Operation::Describe, ResourceType::Cluster, CLUSTER_NAME)
    });
    match (is_granted, cluster.enforces_acls()) {
        (true, _) => AccessDecision::Allowed,
        (false, true) => AccessDecision::Denied,
        (false, false) => AccessDecision::WouldDeny,
    }
}
