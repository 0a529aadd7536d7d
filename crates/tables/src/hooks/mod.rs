//! The tables as a service of the broker. Operators `describe` and `alter` them, and watch their
//! `health` and their `metrics`. `lookup` asks the committers and the catalog for these modules.

mod alter;
mod describe;
mod health;
mod lookup;
mod metrics;

use std::rc::Rc;

use ailurus_cluster::health::Finding;
use ailurus_cluster::upgrade::status::LevelGain;
use ailurus_model::FormatLevel;
use ailurus_rt::{BorrowingFuture, Lane, LocalBoxFuture};
use ailurus_service::metric::Family;
use ailurus_service::{Answering, HealthInquiry, MemoryPart, Service, ServiceRequest, answer_after_catch_up};
use ailurus_wire::ApiKey;

use crate::handle::Tables;
use crate::pool;
use crate::service::TableService;

impl Service for Tables {
    fn stop(&self) -> LocalBoxFuture<()> {
        self.close()
    }

    fn memory() -> Option<MemoryPart> {
        Some(pool::MEMORY)
    }

    fn gains(&self) -> &'static [LevelGain] {
        &[(FormatLevel::THIRD, "topics can be Iceberg tables")]
    }

    fn metrics(&self) -> LocalBoxFuture<Vec<Family>> {
        let parts = self.parts;
        Box::pin(async move {
            let of_shards = parts.map(Lane::Admin, |part: &Rc<TableService>| part.local_statuses()).await;
            metrics::families(&of_shards.into_iter().flatten().collect())
        })
    }

    fn example_metrics() -> Vec<Family> {
        metrics::examples()
    }

    fn findings<'a>(&'a self, _: HealthInquiry<'a>) -> BorrowingFuture<'a, Vec<Finding>> {
        Box::pin(async move {
            let service = self.parts.local();
            health::findings(&lookup::statuses(&service, service.topics()).await)
        })
    }

    fn serve<'a>(&self, api: ApiKey, request: &'a mut dyn ServiceRequest) -> Option<Answering<'a>> {
        match api {
            ApiKey::ReadCatalog => Some(self.parts.local().catalog.serve(request)),
            ApiKey::DescribeTables => {
                Some(answer_after_catch_up(self.parts.local(), request, describe::describe_tables))
            }
            ApiKey::AlterTable => Some(answer_after_catch_up(self.parts.local(), request, alter::alter_table)),
            _ => None,
        }
    }
}
