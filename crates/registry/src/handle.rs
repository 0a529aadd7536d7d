//! Access to the registry from any shard.

use std::rc::Rc;
use std::time::Duration;

use ailurus_cluster::ClusterShard;
use ailurus_model::TopicIdPartition;
use ailurus_record::{Limits, VerifiedBatch, verify_and_show};
use ailurus_rt::{self as rt, Lane, LocalBoxFuture, Sharded};
use ailurus_schema::{Schema, SchemaKey};
use ailurus_service::routing::{self, LeaderService};
use ailurus_service::{ForProducer, ValidationFailure};
use ailurus_settings::TopicConfig;
use ailurus_stm::StmError;
use bytes::Bytes;

use crate::api;
use crate::api::call::RegistryCall;
use crate::error::{RegistryError, RegistryRefusal};
use crate::service::RegistryService;
use crate::session::{RegistrySession, RegistryUser};
use crate::validation::accepted::NotAccepted;
use crate::validation::batch::{self, FirstLook};
use crate::validation::lookup::{LookupAnswer, SchemaLookup};
use crate::validation::rules::{CheckedPart, PartRule, SchemaRules};

/// Longest time for which the batches of a request wait for the registry. It is longer than a
/// failover usually takes.
const LOOKUP_TIME_MAX: Duration = Duration::from_secs(5);

/// The registry's answer to a request.
#[derive(Debug)]
pub(crate) struct RegistryAnswer {
    /// The body of the response, or the refusal.
    pub(crate) result: Result<Bytes, RegistryRefusal>,
    /// A subject that the request does not name, and on which the right to read was decisive. The
    /// caller audits that decision.
    pub(crate) read_subject: Option<String>,
}

/// A handle to the schema registry of the whole broker. It can be copied freely and used on any
/// shard.
#[derive(Clone, Copy)]
pub struct SchemaRegistry {
    pub(crate) parts: Sharded<RegistryService>,
}

impl SchemaRegistry {
    /// Starts the registry on every shard. It has no state until its topic exists.
    pub fn start(cluster: Sharded<ClusterShard>) -> LocalBoxFuture<Self> {
        Box::pin(async move {
            let parts = Sharded::start(move |_| RegistryService::new(cluster.local())).await;
            parts.map(Lane::Cluster, move |part: &Rc<RegistryService>| part.start(parts)).await;
            SchemaRegistry { parts }
        })
    }

    /// Returns the partition whose leader answers requests. `None` if `_schemas` does not exist, or
    /// belongs to another registry.
    pub(crate) fn partition(&self) -> Option<TopicIdPartition> {
        self.parts.local().partition()
    }

    /// Answers a request whose [`RegistryCall::right`] the caller has checked. `partition` is
    /// `None` if the topic is known not to exist; the request must then not
    /// [add](RegistryCall::adds).
    ///
    /// # Errors
    /// This broker does not lead the partition, or cannot answer at present.
    pub(crate) fn call(
        self,
        partition: Option<TopicIdPartition>,
        call: RegistryCall,
        user: RegistryUser,
        body: Bytes,
    ) -> LocalBoxFuture<Result<RegistryAnswer, StmError>> {
        Box::pin(async move {
            let local = self.parts.local();
            let Some(partition) = partition else {
                assert!(!call.adds(), "the topic is created before anything is added");
                return answer(local.empty_session(user), call, body).await;
            };
            let owner = local.cluster().shard_of(partition).ok_or(StmError::NotLeader)?;
            let serve = async move |part: Rc<RegistryService>| {
                let _pass = part.gate().enter().map_err(|_| StmError::NotLeader)?;
                answer(part.session(Some(user))?, call, body).await
            };
            self.parts.on_async(owner, Lane::Kafka, serve).await
        })
    }

    /// Verifies a batch as [`ailurus_record::verify_in`] does, and checks that its records meet the
    /// rules of their topic. Its request was `received` at this time.
    ///
    /// # Errors
    /// [`ValidationFailure`]
    pub(crate) async fn verify(
        self,
        rules: &SchemaRules,
        records: Bytes,
        limits: Limits,
        received: rt::Instant,
    ) -> Result<VerifiedBatch, ValidationFailure> {
        let local = self.parts.local();
        let mut look = FirstLook::new(&local.accepted, rules);
        let batch = verify_and_show(records, &limits, &ForProducer, |record| look.at(record)).await?;
        if !look.has_cleared(&batch) {
            let (ask, deadline) = (move |lookup| self.ask_leader(lookup), received + LOOKUP_TIME_MAX);
            Box::pin(batch::check(&local.accepted, &ask, rules, &batch, deadline, &ForProducer)).await?;
        }
        Ok(batch)
    }

    /// Returns the schema with `key` in the context of a topic, or the reason why there is no such
    /// schema. Returns `None` if the registry does not answer in time.
    pub fn find(self, config: &TopicConfig, key: SchemaKey) -> LocalBoxFuture<Option<Result<Schema, String>>> {
        // No subject is checked, so the name of the topic has no effect.
        let rule = PartRule::new("", CheckedPart::Value, config);
        Box::pin(async move {
            let (local, ask) = (self.parts.local(), move |lookup| self.ask_leader(lookup));
            match rt::timeout(LOOKUP_TIME_MAX, local.accepted.fetch(&ask, &rule, key)).await.ok()? {
                Ok((schema, _)) => Some(Ok(schema)),
                Err(NotAccepted::Refused(reason)) => Some(Err(reason)),
                Err(NotAccepted::Unavailable) => None,
            }
        })
    }

    fn ask_leader(self, lookup: SchemaLookup) -> LocalBoxFuture<LookupAnswer> {
        let local = self.parts.local();
        // A stop must wait for the question, even if no request waits for it any more.
        let pass = local.gate().enter();
        Box::pin(async move {
            let Ok(_pass) = pass else { return LookupAnswer::Unavailable };
            if self.partition().is_none() && !local.cluster().catch_up().await {
                return LookupAnswer::Unavailable;
            }
            let Some(partition) = self.partition() else {
                return LookupAnswer::Refused("the schema registry of this cluster has no schemas".to_owned());
            };
            routing::ask_leader(self.parts, partition, lookup).await.unwrap_or(LookupAnswer::Unavailable)
        })
    }
}

fn answer(
    session: RegistrySession,
    call: RegistryCall,
    body: Bytes,
) -> rt::LocalBoxFuture<Result<RegistryAnswer, StmError>> {
    Box::pin(async move {
        let result = match api::handle(&session, &call, body).await {
            Ok(body) => Ok(body),
            Err(RegistryError::Refused(refusal)) => Err(refusal),
            Err(RegistryError::Unavailable(error)) => return Err(error),
        };
        Ok(RegistryAnswer { result, read_subject: session.finish().await? })
    })
}
