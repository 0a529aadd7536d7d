//! Checks that a client uses only its own producer ids. Without an authorizer, it may use all ids.
//!
//! - The id of an idempotent producer belongs to the principal whose tag it carries.
//! - The id of a transactional producer belongs to its transactional id, on which each request
//!   needs the right to write. The coordinator confirms this pair once for each connection.
//!
//! A refusal is reported as a denial of IdempotentWrite on the topic or the transactional id.

use ailurus_coordinator::transaction::{
    AddMode, AddPartitionsToTxn, ProducerIdAndEpoch, TransactionError, TransactionPartitions, is_protected_serial,
    producer_id_of,
};
use ailurus_model::TopicId;
use ailurus_partition::producers::ids::ProducerOwner;
use ailurus_record::BatchHeader;
use ailurus_security::acl::{Caller, Operation, ResourceType};
use ailurus_security::audit::{AccessDecision, AuditAction};

use crate::authorization::denials::Denial;
use crate::request::RequestContext;

impl RequestContext {
    /// Checks the owner that the producer id of a batch shows, and returns the reason of a refusal.
    /// A transactional batch also needs [`RequestContext::check_transactional_producer`].
    #[inline]
    pub(crate) fn check_producer(&self, header: &BatchHeader, topic: TopicId) -> Result<(), String> {
        match ProducerOwner::split(header.producer_id).0 {
            ProducerOwner::Nobody => Ok(()),
            ProducerOwner::TransactionalId if header.is_transactional() => Ok(()),
            _ if self.client().own_producers().has_idempotent(header.producer_id) => Ok(()),
            _ => self.check_new_producer(header.producer_id, topic),
        }
    }

    #[cold]
    fn check_new_producer(&self, id: i64, topic: TopicId) -> Result<(), String> {
        let (cluster, (owner, serial)) = (self.cluster(), ProducerOwner::split(id));
        let is_of_principal = matches!(owner, ProducerOwner::Principal(_));
        let is_unbound = is_of_principal && !cluster.settings().producer_id_principal_binding_enable;
        if is_unbound || !self.has_authorizer() || !is_protected_serial(cluster, serial) {
            return Ok(());
        }
        if id == producer_id_of(&self.client().principal(), serial) {
            self.client().own_producers().set_idempotent(Some(id));
            return Ok(());
        }
        let reason = match is_of_principal {
            true => format!("the producer id {id} belongs to another principal"),
            false => format!("the producer id {id} belongs to a transactional id, but the batch is not transactional"),
        };
        let name = cluster.state().topic_by_id(topic).map(|topic| topic.name.to_string()).unwrap_or_default();
        let is_enforced = cluster.enforces_acls();
        let is_recorded = self.report_foreign_producer(ResourceType::Topic, &name, &reason, is_enforced);
        if is_recorded && !is_enforced { Ok(()) } else { Err(reason) }
    }

    /// Checks that `producer` belongs to the transactional id. The caller checks the right on `id`.
    ///
    /// # Errors
    /// The coordinator knows another producer id or epoch, or cannot answer.
    pub async fn check_transactional_producer(
        &self,
        id: &str,
        producer: ProducerIdAndEpoch,
    ) -> Result<(), TransactionError> {
        if self.is_own_producer(id, producer.id) {
            return Ok(());
        }
        let partitions = TransactionPartitions::new();
        let question = AddPartitionsToTxn { id: id.to_owned(), producer, how: AddMode::Verify, partitions };
        let answer = match Box::pin(self.transactions().add_partitions(question)).await {
            // The coordinator checks the producer before it looks for an open transaction.
            Ok(_) | Err(TransactionError::PartitionNotAdded) => Ok(()),
            Err(error) => Err(error),
        };
        self.note_verification(id, producer.id, answer);
        answer
    }

    /// Remembers or reports the coordinator's answer about a producer of the transactional id.
    ///
    /// [`TransactionError::Fenced`] proves nothing, because InitProducerId lets a client name any
    /// producer id as the previous one of a new transactional id.
    pub(crate) fn note_verification(&self, id: &str, producer_id: i64, answer: Result<(), TransactionError>) {
        match answer {
            _ if self.is_own_producer(id, producer_id) => {}
            Ok(()) => self.client().own_producers().set_transactional(id, producer_id),
            Err(TransactionError::UnknownProducer) => {
                let reason = format!("the transactional id has expired, or its producer id is not {producer_id}");
                self.report_foreign_producer(ResourceType::TransactionalId, id, &reason, true);
            }
            Err(_) => {}
        }
    }

    fn is_own_producer(&self, id: &str, producer_id: i64) -> bool {
        !self.has_authorizer() || self.client().own_producers().has_transactional(id, producer_id)
    }

    /// Counts, logs and audits a denial. Returns false if its record is required and cannot be
    /// written.
    fn report_foreign_producer(
        &self,
        resource_type: ResourceType,
        name: &str,
        reason: &str,
        is_enforced: bool,
    ) -> bool {
        let (operation, principal) = (Operation::IdempotentWrite, self.client().principal());
        let caller = Caller { principal: principal.as_str(), host: self.client_host() };
        let denial = Denial { caller, operation, resource_type, name, is_enforced };
        self.shard().denials().note(&denial, self.header(), || reason.to_owned());
        let decision = if is_enforced { AccessDecision::Denied } else { AccessDecision::WouldDeny };
        let action = AuditAction::Authorization(operation, resource_type, name, decision);
        self.audit_handle().is_none_or(|audit_handle| audit_handle.note(action))
    }
}
