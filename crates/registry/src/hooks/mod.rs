//! The registry as a service of the broker: its `request`, its `memory` and its `metrics`.

mod memory;
mod metrics;
mod request;

use std::rc::Rc;

use ailurus_cluster::upgrade::status::LevelGain;
use ailurus_model::FormatLevel;
use ailurus_record::{Limits, VerifiedBatch};
use ailurus_rt::{self as rt, BorrowingFuture, Lane, LocalBoxFuture};
use ailurus_service::metric::Family;
use ailurus_service::{Answering, BatchCheck, MemoryPart, Service, ServiceRequest, ValidationFailure, answer, routing};
use ailurus_settings::TopicConfig;
use ailurus_wire::ApiKey;
use bytes::Bytes;

use crate::handle::SchemaRegistry;
use crate::service::RegistryService;
use crate::state::RegistryCounts;
use crate::validation::rules::SchemaRules;

impl Service for SchemaRegistry {
    fn stop(&self) -> LocalBoxFuture<()> {
        let parts = self.parts;
        Box::pin(async move {
            parts.map_async(Lane::Cluster, async |part: Rc<RegistryService>| part.close().await).await;
            routing::stop(parts).await;
        })
    }

    fn memory() -> Option<MemoryPart> {
        Some(memory::PART)
    }

    fn gains(&self) -> &'static [LevelGain] {
        &[(FormatLevel::SECOND, "the schema registry can store schemas, and topics can require them")]
    }

    fn metrics(&self) -> LocalBoxFuture<Vec<Family>> {
        let parts = self.parts;
        Box::pin(async move { metrics::families(parts.map(Lane::Admin, |part| part.counts()).await) })
    }

    fn example_metrics() -> Vec<Family> {
        metrics::families(vec![Some(RegistryCounts::default())])
    }

    fn serve<'a>(&self, api: ApiKey, request: &'a mut dyn ServiceRequest) -> Option<Answering<'a>> {
        match api {
            ApiKey::SchemaRegistry => Some(answer(*self, request, request::schema_registry)),
            _ => None,
        }
    }

    fn batch_check(&self, topic: &str, config: &TopicConfig) -> Option<Box<dyn BatchCheck>> {
        Some(Box::new(SchemaCheck { registry: *self, rules: SchemaRules::new(topic, config) }))
    }
}

/// The check that the records of a topic meet its rules.
struct SchemaCheck {
    registry: SchemaRegistry,
    rules: SchemaRules,
}

impl BatchCheck for SchemaCheck {
    fn verify(
        &self,
        records: Bytes,
        limits: Limits,
        received: rt::Instant,
    ) -> BorrowingFuture<'_, Result<VerifiedBatch, ValidationFailure>> {
        Box::pin(self.registry.verify(&self.rules, records, limits, received))
    }
}
