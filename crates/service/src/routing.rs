//! Calls to the leaders of partitions, on whichever broker and shard they are.
//!
//! The requests for one shard travel together, and are served at the same time. Between brokers
//! they are encoded with postcard, so new variants may only be added at the end.
//!
//! A request without a response may or may not have been served, and may still be served later.
//! Services must be prepared for requests that arrive twice or late.

use std::collections::BTreeMap;
use std::future::poll_fn;
use std::pin::pin;
use std::rc::Rc;
use std::task::Poll;
use std::time::Duration;

use ailurus_cluster::ClusterShard;
use ailurus_model::{NodeId, ShardId, TopicIdPartition};
use ailurus_rpc::{Channel, Content, Received};
use ailurus_rt::{self as rt, Lane, LocalBoxFuture, Sharded};
use serde::Serialize;
use serde::de::DeserializeOwned;

/// Limit for the time in which one request is served. It is longer than a failover usually takes.
const SERVE_TIME_MAX: Duration = Duration::from_secs(3);
/// Limit for the time of a call to another broker. It leaves time for the way there and back.
const CALL_TIME_MAX: Duration = Duration::from_secs(4);

/// The part of a service on one shard.
pub trait LeaderService: Sized + 'static {
    /// The channel between brokers that this service uses alone.
    const CHANNEL: Channel;
    /// Maximum size of one encoded response, in bytes. A connection reserves this much for each
    /// request, out of 8 MiB.
    const RESPONSE_BYTES_MAX: u32;
    /// A request for one partition.
    type Request: Serialize + DeserializeOwned + Send + 'static;
    /// The response to a request.
    type Response: Serialize + DeserializeOwned + Send + 'static;

    /// Returns this shard's view of the cluster.
    fn cluster(&self) -> &Rc<ClusterShard>;

    /// Returns the gate that the service closes when it stops. No request is served afterwards.
    fn gate(&self) -> &rt::Gate;

    /// Serves a request on the shard that has a replica of `partition`. The replica may not lead.
    /// The future may be dropped at any await.
    fn serve(self: Rc<Self>, partition: TopicIdPartition, request: Self::Request) -> LocalBoxFuture<Self::Response>;
}

type Requests<S> = Vec<(TopicIdPartition, <S as LeaderService>::Request)>;

/// The responses in the order of the requests. `None` if there was no leader or no response.
type Responses<S> = Vec<Option<<S as LeaderService>::Response>>;

/// Serves the requests of other brokers that arrive at this shard, until the service's gate closes.
pub fn listen<S: LeaderService>(parts: Sharded<S>) {
    let local = parts.local();
    let service = Rc::downgrade(&local);
    local.cluster().rpc().on_requests(S::CHANNEL, move |connection, request, _| {
        let is_member = connection.remote().broker.cluster.is_some();
        let pass = service.upgrade().filter(|_| is_member).and_then(|service| service.gate().enter().ok());
        Box::pin(async move {
            let Some(_pass) = pass else { return Content::default() };
            serve_encoded(parts, request).await.unwrap_or_default()
        })
    });
}

/// Stops the service on all shards, whose gates must be closed.
pub async fn stop<S: LeaderService>(parts: Sharded<S>) {
    // The calls of dropped requests may still be in the queues between shards. A call from each
    // shard to all shards in the same lane arrives behind them.
    parts.map_async(Lane::Cluster, move |_| async move { parts.map(Lane::Kafka, |_| ()).await }).await;
    parts.stop().await;
}

/// Sends one request to the leader of `partition`. Does not try again.
pub async fn ask_leader<S: LeaderService>(
    parts: Sharded<S>,
    partition: TopicIdPartition,
    request: S::Request,
) -> Option<S::Response> {
    ask_leaders(parts, vec![(partition, request)]).await.pop().flatten()
}

/// Sends each request to the broker that this shard knows as the leader of its partition. Does not
/// try again.
pub async fn ask_leaders<S: LeaderService>(parts: Sharded<S>, requests: Requests<S>) -> Responses<S> {
    let cluster = parts.local().cluster().clone();
    let mut responses: Responses<S> = requests.iter().map(|_| None).collect();
    let mut by_leader: BTreeMap<_, (Vec<usize>, Requests<S>)> = BTreeMap::new();
    for (place, (partition, request)) in requests.into_iter().enumerate() {
        if let Some(leader) = leader_of(&cluster, partition) {
            let (places, requests) = by_leader.entry(leader).or_default();
            places.push(place);
            requests.push((partition, request));
        }
    }
    let call = |((node, shard), (places, requests))| {
        let call: LocalBoxFuture<Responses<S>> = match node == cluster.node() {
            true => Box::pin(ask_here(parts, requests)),
            false => Box::pin(ask_broker::<S>(cluster.clone(), node, shard, requests)),
        };
        match rt::stuck_call() {
            None => (places, call),
            Some(delay) => (places, make_later(parts, delay, call)),
        }
    };
    let (places, calls): (Vec<Vec<usize>>, Vec<_>) = by_leader.into_iter().map(call).unzip();
    for (places, answered) in places.into_iter().zip(join_all(calls).await) {
        places.into_iter().zip(answered).for_each(|(place, response)| responses[place] = response);
    }
    responses
}

/// Makes a call after `delay`, and returns a call without responses in its place. Only the
/// simulator causes this.
fn make_later<S: LeaderService>(
    parts: Sharded<S>,
    delay: Duration,
    call: LocalBoxFuture<Responses<S>>,
) -> LocalBoxFuture<Responses<S>> {
    if let Ok(pass) = parts.local().gate().enter() {
        let late = async move {
            rt::sleep(delay).await;
            call.await;
            drop(pass);
        };
        rt::spawn(rt::TaskClass::Kafka, late).detach();
    }
    Box::pin(std::future::ready(Vec::new()))
}

/// Sends each request to the shard of this broker that has a replica of its partition.
pub async fn ask_here<S: LeaderService>(parts: Sharded<S>, requests: Requests<S>) -> Responses<S> {
    let cluster = parts.local().cluster().clone();
    cluster.until_relocated(|paused| requests.iter().any(|(partition, _)| *partition == paused)).await;
    let mut responses: Responses<S> = requests.iter().map(|_| None).collect();
    let owned = requests.into_iter().enumerate();
    let owned = owned.filter_map(|(place, request)| Some((cluster.shard_of(request.0)?, place, request)));
    for (places, call) in parts.on_owners(Lane::Kafka, owned, serve_all) {
        places.into_iter().zip(call.await).for_each(|(place, response)| responses[place] = response);
    }
    responses
}

/// Returns the broker that leads `partition`, and the shard that probably owns it there.
fn leader_of(cluster: &ClusterShard, partition: TopicIdPartition) -> Option<(NodeId, ShardId)> {
    let (node, _) = cluster.leader(partition)?;
    Some((node, cluster.status(partition).and_then(|status| status.shard_on(node)).unwrap_or_default()))
}

async fn ask_broker<S: LeaderService>(
    cluster: Rc<ClusterShard>,
    node: NodeId,
    shard: ShardId,
    requests: Requests<S>,
) -> Responses<S> {
    let count = u32::try_from(requests.len()).unwrap_or(u32::MAX);
    // The list has a length, and each response a tag.
    let bytes_max = count.saturating_mul(S::RESPONSE_BYTES_MAX + 1).saturating_add(8);
    let peer = cluster.rpc().peer(node, shard);
    let mut call = pin!(peer.call(S::CHANNEL, encode(&requests), bytes_max, CALL_TIME_MAX));
    // A broker that has failed would be waited for until the time limit.
    let leads = |(partition, _): &(_, _)| cluster.leader(*partition).is_some_and(|(leader, _)| leader == node);
    let mut replaced = pin!(cluster.changed().until(|| (!requests.iter().any(leads)).then_some(())));
    let response = poll_fn(|context| match call.as_mut().poll(context) {
        Poll::Ready(response) => Poll::Ready(response.ok()),
        Poll::Pending => replaced.as_mut().poll(context).map(|()| None),
    });
    response.await.and_then(|response| postcard::from_bytes(&response.head).ok()).unwrap_or_default()
}

async fn serve_encoded<S: LeaderService>(parts: Sharded<S>, request: Received) -> Option<Content> {
    let requests = postcard::from_bytes(&request.head).ok()?;
    drop(request);
    Some(encode(&ask_here(parts, requests).await))
}

async fn serve_all<S: LeaderService>(service: Rc<S>, requests: Requests<S>) -> Responses<S> {
    let Ok(_pass) = service.gate().enter() else { return Vec::new() };
    let serve = |(partition, request)| -> LocalBoxFuture<_> {
        let served = service.clone().serve(partition, request);
        Box::pin(async { rt::timeout(SERVE_TIME_MAX, served).await.ok() })
    };
    join_all(requests.into_iter().map(serve).collect()).await
}

/// Runs the futures at the same time, and returns their outputs in order.
async fn join_all<T: 'static>(futures: Vec<LocalBoxFuture<T>>) -> Vec<T> {
    let mut outputs = Vec::with_capacity(futures.len());
    let mut futures = futures.into_iter();
    let Some(first) = futures.next() else { return outputs };
    let others: Vec<_> = futures.map(|future| rt::spawn(rt::TaskClass::Kafka, future)).collect();
    outputs.push(first.await);
    for task in others {
        outputs.push(task.await);
    }
    outputs
}

fn encode(value: &impl Serialize) -> Content {
    Content::head(postcard::to_vec(value).expect("messages are plain data"))
}
