//! An event of the audit log, and its fields as JSON.

use std::borrow::Cow;
use std::net::IpAddr;

use ailurus_base::text::escaped_json;
use serde::Serialize;
use serde_json::Value;

use super::category::Category;
use crate::acl::{Operation, ResourceType};
use crate::principal::Principal;

/// The part of a name or a message that is recorded, in bytes. Clients choose these texts. The
/// name of a topic is always shorter.
const TEXT_BYTES_MAX: usize = 512;

/// The part of a change's details that is recorded, in bytes of JSON. It keeps every event far
/// below the memory of its category.
const DETAILS_BYTES_MAX: usize = 16 << 10;

/// Something that a client did or attempted.
#[derive(Clone, Copy, Debug)]
pub struct AuditEvent<'a> {
    /// The client.
    pub actor: Actor<'a>,
    /// The action.
    pub action: AuditAction<'a>,
}

/// The client that caused an event. It has no port, so that the events of reconnects are equal.
#[derive(Clone, Copy, Debug)]
pub struct Actor<'a> {
    /// The proven identity.
    pub principal: &'a Principal,
    /// The address from which the client connects.
    pub address: IpAddr,
    /// The name of the listener.
    pub listener: &'a str,
    /// The name that the client gives itself.
    pub client_id: Option<&'a str>,
    /// The Kafka API, or the path of an HTTP request.
    pub api: Option<&'a str>,
}

/// The content of an event.
#[derive(Clone, Copy, Debug)]
pub enum AuditAction<'a> {
    /// An attempt to prove an identity.
    Authentication {
        /// The SASL mechanism, `TLS`, or the scheme of an HTTP request.
        mechanism: &'a str,
        /// The name that the client has claimed.
        user: Option<&'a str>,
        /// The reason, if the attempt has failed.
        failure: Option<&'a str>,
    },
    /// A decision about a right.
    Authorization(Operation, ResourceType, &'a str, AccessDecision),
    /// A step of a change. The number is the same in all steps of one change.
    Change(u64, &'a AuditedChange, ChangeStage<'a>),
}

/// The result of checking a right.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AccessDecision {
    /// The client has the right.
    Allowed,
    /// The client lacks the right.
    Denied,
    /// The client lacks the right, but the authorizer only observes.
    WouldDeny,
}

/// A change of one resource. It must not contain secrets.
#[derive(Clone, Debug, PartialEq)]
pub struct AuditedChange {
    /// The kind of change, for example `Create`.
    pub operation: &'static str,
    /// The kind of resource, for example `Topic`.
    pub resource_type: &'static str,
    /// The name of the resource.
    pub resource: String,
    /// Further facts as an object, or null.
    pub details: Value,
}

/// The state of a change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ChangeStage<'a> {
    /// The change is about to be made.
    Requested,
    /// The change has been made.
    Succeeded,
    /// The change was refused, for this reason.
    Failed(&'a str),
    /// The controller did not answer.
    Unknown,
}

impl AuditEvent<'_> {
    /// Returns the category of the event.
    pub fn category(&self) -> Category {
        match self.action {
            AuditAction::Authentication { failure: None, .. } => Category::Authentication,
            AuditAction::Authentication { .. } => Category::FailedAuthentication,
            AuditAction::Authorization(.., AccessDecision::Denied | AccessDecision::WouldDeny) => Category::Refusal,
            AuditAction::Authorization(Operation::Write, ResourceType::Subject, ..) => Category::Management,
            AuditAction::Authorization(operation, ..) => match operation {
                Operation::Read => Category::Consume,
                Operation::Write | Operation::IdempotentWrite | Operation::TwoPhaseCommit => Category::Produce,
                Operation::Describe | Operation::DescribeConfigs | Operation::DescribeTokens => Category::Describe,
                _ => Category::Management,
            },
            AuditAction::Change(..) => Category::Change,
        }
    }

    /// Returns the topic that the event is about.
    pub(super) fn topic(&self) -> Option<&str> {
        match self.action {
            AuditAction::Authorization(_, ResourceType::Topic, name, _) => Some(name),
            AuditAction::Change(_, AuditedChange { resource_type: "Topic", resource, .. }, _) => Some(resource),
            _ => None,
        }
    }

    /// Returns the party whose memory the event takes: the principal, or the address if there is
    /// none.
    pub(super) fn source(&self) -> Cow<'_, str> {
        match self.actor.principal.is_anonymous() {
            true => self.actor.address.to_canonical().to_string().into(),
            false => shortened(self.actor.principal.as_str()).into(),
        }
    }

    /// Replaces the content of `out` by the members of a JSON object, each with a comma before it.
    /// Events are equal if these bytes are.
    pub(super) fn encode(&self, out: &mut Vec<u8>) {
        out.clear();
        let (mut fields, actor) = (JsonFields(out), self.actor);
        let (kind, outcome) = self.action.kind_and_outcome();
        fields.value("type", kind).value("outcome", outcome);
        if self.category() != Category::FailedAuthentication {
            fields.text("principal", Some(actor.principal.as_str()));
        }
        self.action.encode(&mut fields);
        fields.value("address", &actor.address.to_canonical()).value("listener", actor.listener);
        fields.text("client_id", actor.client_id).text("api", actor.api);
    }
}

impl AuditAction<'_> {
    fn kind_and_outcome(&self) -> (&'static str, &'static str) {
        match self {
            AuditAction::Authentication { failure: None, .. } => ("authentication", "succeeded"),
            AuditAction::Authentication { .. } => ("authentication", "failed"),
            AuditAction::Authorization(.., AccessDecision::Allowed) => ("authorization", "allowed"),
            AuditAction::Authorization(.., AccessDecision::Denied) => ("authorization", "denied"),
            AuditAction::Authorization(.., AccessDecision::WouldDeny) => ("authorization", "would_deny"),
            AuditAction::Change(.., ChangeStage::Requested) => ("change", "requested"),
            AuditAction::Change(.., ChangeStage::Succeeded) => ("change", "succeeded"),
            AuditAction::Change(.., ChangeStage::Failed(_)) => ("change", "failed"),
            AuditAction::Change(.., ChangeStage::Unknown) => ("change", "unknown"),
        }
    }

    fn encode(&self, fields: &mut JsonFields<'_>) {
        match *self {
            AuditAction::Authentication { mechanism, user, failure } => {
                fields.text("mechanism", Some(mechanism)).text("user", user).text("reason", failure);
            }
            AuditAction::Authorization(operation, resource_type, name, _) => {
                fields.value("operation", &operation).value("resource_type", &resource_type);
                fields.text("resource", Some(name));
            }
            AuditAction::Change(number, change, progress) => {
                fields.value("operation", change.operation).value("resource_type", change.resource_type);
                fields.text("resource", Some(&change.resource)).details(&change.details);
                if let ChangeStage::Failed(reason) = progress {
                    fields.text("reason", Some(reason));
                }
                fields.value("change", &format_args!("{number:016x}"));
            }
        }
    }
}

/// Appends members of a JSON object, each with a comma before it.
pub(super) struct JsonFields<'a>(pub(super) &'a mut Vec<u8>);

impl JsonFields<'_> {
    pub(super) fn value(&mut self, name: &str, value: &(impl Serialize + ?Sized)) -> &mut Self {
        for part in [",\"", name, "\":"] {
            self.0.extend_from_slice(part.as_bytes());
        }
        let start = self.0.len();
        serde_json::to_writer(&mut *self.0, value).expect("plain data is written to memory");
        if let Ok(Cow::Owned(safe)) = str::from_utf8(&self.0[start..]).map(escaped_json) {
            self.0.truncate(start);
            self.0.extend_from_slice(safe.as_bytes());
        }
        self
    }

    /// Appends the beginning of a text that a client may have chosen, if there is one.
    pub(super) fn text(&mut self, name: &str, text: Option<&str>) -> &mut Self {
        match text {
            Some(text) => self.value(name, shortened(text)),
            None => self,
        }
    }

    fn details(&mut self, details: &Value) {
        if details.is_null() {
            return;
        }
        let text = escaped_json(&details.to_string()).into_owned();
        match text.len() <= DETAILS_BYTES_MAX {
            true => self.value("details", details),
            false => self.value("details_cut", &text[..text.floor_char_boundary(DETAILS_BYTES_MAX)]),
        };
    }
}

fn shortened(text: &str) -> &str {
    &text[..text.floor_char_boundary(TEXT_BYTES_MAX)]
}
