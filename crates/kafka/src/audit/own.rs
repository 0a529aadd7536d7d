//! Records the changes that the broker makes by itself, with the principal `Node:ailurus`.

use std::net::Ipv4Addr;

use ailurus_cluster::controller::Unavailable;
use ailurus_cluster::controller::command::{Command, Reply};
use ailurus_cluster::controller::delegation::EndedTokens;
use ailurus_cluster::shard::auditor::BrokerAuditor;
use ailurus_rt as rt;
use ailurus_security::Principal;
use ailurus_security::audit::{AuditAction, ChangeStage};
use ailurus_service::ServiceList;
use ailurus_service::audit::change;
use serde_json::json;

use super::handle::AuditHandle;
use super::recorder::Recorder;
use crate::connection::client_context::ClientContext;
use crate::listener::{ClientListener, HttpListener};

/// Number of tokens in one record. The ids of so many fit into its details without a cut.
const TOKENS_PER_RECORD: usize = 500;

impl BrokerAuditor for Recorder {
    fn submit(&self, command: Command) -> rt::BorrowingFuture<'_, Result<Reply, Unavailable>> {
        Box::pin(async move {
            AuditHandle::new(self, &broker_context(), None).submit(command, &ServiceList::new(Vec::new())).await
        })
    }

    fn note_ended(&self, tokens: &EndedTokens) {
        for (operation, ids) in [("DeleteExpired", &tokens.expired), ("Revoke", &tokens.revoked)] {
            for part in ids.chunks(TOKENS_PER_RECORD) {
                let details = json!({ "tokens": Vec::from_iter(part.iter().map(ToString::to_string)) });
                let ended = change(operation, "DelegationToken", "*", details);
                let action = AuditAction::Change(rt::random_u64(), &ended, ChangeStage::Succeeded);
                AuditHandle::new(self, &broker_context(), None).note(action);
            }
        }
    }
}

/// Returns the broker as a client. No connection comes from its address.
fn broker_context() -> ClientContext {
    let address = (Ipv4Addr::UNSPECIFIED, 0).into();
    ClientContext::relayed(address, Principal::broker(), HttpListener::Admin, ClientListener::plaintext().into())
}
