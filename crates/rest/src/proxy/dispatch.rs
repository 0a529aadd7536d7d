//! The proxy's state on the first shard, and the handler of each route.

use std::rc::Rc;

use ailurus_rt::{LocalBoxFuture, Sharded};
use serde_json::json;

use super::context::{ProxyContext, ProxyResources};
use super::input::UrlQuery;
use super::instances::InstanceRouter;
use super::metadata;
use super::read::stateless;
use super::request::{ProxyReply, ProxyRequest};
use super::route::ProxyRoute;
use super::write::producers::ProducerPool;
use super::write::{v2, v3};
use crate::error::RestError;
use crate::memory::ByteBudget;
use crate::shard::RestShard;

/// The proxy's part on one shard. Only that of the first shard gets work.
pub(crate) struct ProxyShard {
    resources: Rc<ProxyResources>,
    producers: ProducerPool,
    instances: Rc<InstanceRouter>,
}

impl ProxyShard {
    /// Must be called on shard 0.
    pub(crate) async fn start(
        shards: Sharded<RestShard>,
        responses: ByteBudget,
        instances_max: usize,
    ) -> Sharded<Self> {
        let create = move |_| {
            let resources = ProxyResources::new(shards.local(), responses.clone());
            let instances = InstanceRouter::new(resources.clone(), instances_max);
            ProxyShard { resources, producers: ProducerPool::default(), instances }
        };
        let all = Sharded::start(create).await;
        all.local().instances.listen();
        all
    }

    /// Lets all instances leave their groups.
    pub(crate) async fn close_instances(&self) {
        self.instances.close_all().await;
    }

    pub(super) fn handle(self: Rc<Self>, request: ProxyRequest) -> LocalBoxFuture<Result<ProxyReply, RestError>> {
        Box::pin(async move {
            let context = &ProxyContext {
                notation: UrlQuery(&request.query).notation()?,
                ..self.resources.context(&request.user)
            };
            let (request, producers) = (&request, &self.producers);
            match &request.route {
                ProxyRoute::Root => Ok(ProxyReply::json(&json!({}))),
                ProxyRoute::Brokers => metadata::brokers(context).await,
                ProxyRoute::Topics => metadata::topics(context).await,
                ProxyRoute::Topic(topic) => metadata::topic(context, topic).await,
                ProxyRoute::Partitions(topic) => metadata::partitions(context, topic).await,
                ProxyRoute::Partition(topic, partition) => metadata::partition(context, topic, *partition).await,
                ProxyRoute::PartitionOffsets(topic, partition) => metadata::offsets(context, topic, *partition).await,
                ProxyRoute::Clusters => Ok(metadata::clusters(context, &request.base_url)),
                ProxyRoute::Cluster(id) => metadata::cluster(context, &request.base_url, id),
                ProxyRoute::Produce(topic, partition) => {
                    v2::produce(context, producers, request, topic, *partition).await
                }
                ProxyRoute::ProduceStream { cluster, topic } => {
                    metadata::check_cluster(context, cluster)?;
                    v3::produce_stream(context, producers, request.body.clone(), topic).await
                }
                ProxyRoute::ProduceBatch { cluster, topic } => {
                    metadata::check_cluster(context, cluster)?;
                    v3::produce_batch(context, producers, request.body.clone(), topic).await
                }
                ProxyRoute::Read(topic, partition) => stateless::read(context, request, topic, *partition).await,
                ProxyRoute::Follow(topic) => stateless::follow(context, request, topic).await,
                ProxyRoute::CreateConsumer(group) => self.instances.create_consumer(request, group).await,
                ProxyRoute::Instance { group, name, action } => {
                    self.instances.route(request, group, name, *action).await
                }
            }
        })
    }
}
