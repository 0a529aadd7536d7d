//! A complete small service, which `docs/developing.md` explains. It reports a risk while
//! partitions have no records.

use std::rc::Rc;

use ailurus_broker::BrokerCore;
use ailurus_cluster::ClusterShard;
use ailurus_cluster::health::{Diagnosis, Finding};
use ailurus_model::Offset;
use ailurus_rt::{BorrowingFuture, Lane, LocalBoxFuture, Sharded};
use ailurus_service::metric::Family;
use ailurus_service::{HealthInquiry, Service};

/// The handle to the service, for any shard.
#[derive(Clone, Copy)]
pub(super) struct EmptyPartitions(Sharded<EmptyPartitionsShard>);

/// The state of the service on one shard.
struct EmptyPartitionsShard {
    cluster: Rc<ClusterShard>,
}

impl EmptyPartitions {
    pub(super) fn start(core: BrokerCore) -> LocalBoxFuture<Self> {
        let make = move |_| EmptyPartitionsShard { cluster: core.cluster.local() };
        Box::pin(async move { EmptyPartitions(Sharded::start(make).await) })
    }

    /// Returns the number of partitions that this broker leads, and that never had a record.
    async fn count(self) -> usize {
        let count_here = |shard: &Rc<EmptyPartitionsShard>| {
            shard.cluster.partitions().iter().filter(|it| it.high_watermark() == Some(Offset::ZERO)).count()
        };
        self.0.map(Lane::Admin, count_here).await.into_iter().sum()
    }
}

impl Service for EmptyPartitions {
    fn stop(&self) -> LocalBoxFuture<()> {
        Box::pin(self.0.stop())
    }

    fn metrics(&self) -> LocalBoxFuture<Vec<Family>> {
        let service = *self;
        Box::pin(async move { families(service.count().await) })
    }

    fn example_metrics() -> Vec<Family> {
        families(0)
    }

    fn findings<'a>(&'a self, _: HealthInquiry<'a>) -> BorrowingFuture<'a, Vec<Finding>> {
        Box::pin(async move {
            let count = self.count().await;
            let diagnosis = Diagnosis {
                is_problem: false,
                what: "partitions are empty".to_owned(),
                why: "no producer has written to them".to_owned(),
                next: "check the producers",
            };
            Vec::from_iter((count > 0).then_some(Finding { diagnosis, age: None, count, partitions: Vec::new() }))
        })
    }
}

fn families(count: usize) -> Vec<Family> {
    vec![Family::gauge("ailurus_empty_partitions", "Partitions that never had a record.").level(&[], count as f64)]
}
