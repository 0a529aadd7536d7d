//! The rights to delegation tokens. They depend on the kind of login and on the token's parties, as
//! well as on ACLs.
//!
//! These ACLs are enforced even if `authorizer.mode` is `observe`, because a token that was
//! obtained then would still act for its owner afterwards.

use ailurus_security::Principal;
use ailurus_security::acl::{Operation, ResourceType};
use ailurus_security::audit::{AccessDecision, AuditAction};
use ailurus_security::delegation::DelegationToken;
use ailurus_wire::ErrorCode;

use crate::request::RequestContext;
use crate::sasl::verify::is_deleted_user;

impl RequestContext {
    /// Checks that the connection may make requests about tokens. A refusal is audited as a denial
    /// of `operation` on the client's own user.
    pub fn check_token_requests(&self, operation: Operation) -> Result<(), ErrorCode> {
        let client = self.client();
        let reason = if client.is_relayed() || client.principal().is_anonymous() {
            "requests about delegation tokens need a login with SASL or a certificate on a Kafka listener"
        } else if client.has_sasl() && client.session().delegation().is_some() {
            "a client that has logged in with a delegation token makes a request about tokens"
        } else if client.has_sasl() && is_deleted_user(self.shard(), client) {
            "a deleted user makes a request about delegation tokens"
        } else {
            return Ok(());
        };
        self.log_refusal(reason);
        self.audit_on_user(operation, client.principal().as_str(), AccessDecision::Denied);
        Err(ErrorCode::DelegationTokenRequestNotAllowed)
    }

    /// Checks that the client may create a token for `owner`, which is written `TYPE:NAME`.
    pub fn check_token_owner(&self, owner: &str) -> Result<(), ErrorCode> {
        if self.client().principal().as_str() == owner {
            return Ok(());
        }
        self.require(Operation::CreateTokens, ResourceType::User, owner)?;
        if self.is_granted(Operation::CreateTokens, ResourceType::User, owner) {
            return Ok(());
        }
        self.audit_on_user(Operation::CreateTokens, owner, AccessDecision::Denied);
        Err(ErrorCode::DelegationTokenAuthorizationFailed)
    }

    /// Returns whether a response may have this token with its HMAC. Unlike the entries of other
    /// lists, a token that is revealed is audited.
    pub fn may_reveal(&self, token: &DelegationToken) -> bool {
        let owner = Principal::user(&token.parties.owner);
        let is_party = token.parties.iter().any(|user| user == self.client().principal().name());
        if is_party || self.is_granted(Operation::DescribeTokens, ResourceType::User, owner.as_str()) {
            return self.audit_on_user(Operation::DescribeTokens, owner.as_str(), AccessDecision::Allowed);
        }
        let id = token.id.to_string();
        self.is_granted(Operation::Describe, ResourceType::DelegationToken, &id)
            && self.allows(Operation::Describe, ResourceType::DelegationToken, &id)
    }

    /// Returns the user who has requested the token with which the client has logged in.
    pub fn token_requester(&self) -> Option<String> {
        let id = self.client().has_sasl().then(|| self.client().session().delegation())??;
        Some(self.cluster().state().delegation_tokens().get(id)?.parties.requester.clone())
    }

    /// Audits an attempt to change a token with an unknown HMAC, and returns its error.
    pub fn refuse_unknown_token(&self) -> ErrorCode {
        if let Some(audit_handle) = self.audit_handle() {
            let (kind, decision) = (ResourceType::DelegationToken, AccessDecision::Denied);
            audit_handle.note(AuditAction::Authorization(Operation::Alter, kind, "*", decision));
        }
        ErrorCode::DelegationTokenNotFound
    }

    /// Records a decision. Returns false if its record is required and cannot be written.
    fn audit_on_user(&self, operation: Operation, user: &str, decision: AccessDecision) -> bool {
        let action = AuditAction::Authorization(operation, ResourceType::User, user, decision);
        self.audit_handle().is_none_or(|audit_handle| audit_handle.note(action))
    }
}
