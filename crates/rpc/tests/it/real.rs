//! Two brokers in one process on the sockets of the operating system.

use std::net::{Ipv4Addr, SocketAddr};
use std::rc::Rc;
use std::time::Duration;

use ailurus_model::{NodeId, ShardId};
use ailurus_rpc::{Channel, Content, PeerAddress, RemoteBroker, Rpc, RpcConfig, Server};
use ailurus_rt::{self as rt, Backend, Lane, Listener, Sharded, TaskClass};
use bytes::Bytes;

use crate::brokers::{SECOND, identity};

/// Starts broker `node` on all shards of this process.
async fn start_broker(node: i32) -> (Sharded<Rpc>, Server) {
    let shards = Sharded::start(move |_| Rpc::new(RpcConfig::default(), identity(node))).await;
    let listener = Listener::bind(SocketAddr::from((Ipv4Addr::LOCALHOST, 0))).await.expect("a free port");
    (shards, Server::start(shards, listener))
}

/// Runs `test` with two brokers. The first one knows the second.
fn with_two_brokers<F: Future<Output = ()> + 'static>(
    test: impl FnOnce(Sharded<Rpc>, Sharded<Rpc>) -> F + Clone + Send + 'static,
) {
    for backend in [Backend::Auto, Backend::Epoll] {
        let test = test.clone();
        let run = rt::run(rt::RuntimeConfig { backend, ..rt::RuntimeConfig::small() }, || async move {
            let (first, second) = (start_broker(1).await, start_broker(2).await);
            let address = PeerAddress { host: "localhost".to_owned(), port: second.1.local_addr().port() };
            let introduce = move |rpc: &Rc<Rpc>| {
                rpc.set_broker(NodeId(2), RemoteBroker { address: address.clone(), registration: None });
            };
            first.0.map(Lane::Raft, introduce).await;
            test(first.0, second.0).await;
            for (shards, server) in [first, second] {
                server.stop().await;
                shards.map_async(Lane::Raft, |rpc| async move { rpc.close().await }).await;
                shards.stop().await;
            }
        });
        run.expect("the machine runs");
    }
}

#[test]
fn requests_reach_the_shard_that_they_are_for() {
    with_two_brokers(|first, second| async move {
        let serve = |rpc: &Rc<Rpc>| {
            rpc.on_requests(Channel::CatchUp, |from, request, _| {
                let places = [from.remote().shard.0 as u8, rt::this_shard().0 as u8];
                Box::pin(
                    async move { Content { head: Bytes::copy_from_slice(&places), payload: vec![request.payload] } },
                )
            });
        };
        second.map(Lane::Raft, serve).await;
        let ask = |rpc: Rc<Rpc>| async move {
            for shard in [0, 1, 0, 1] {
                let payload = Bytes::from(vec![shard as u8; 3_000_000]);
                let request = Content { head: Bytes::new(), payload: vec![payload.clone()] };
                let peer = rpc.peer(NodeId(2), ShardId(shard));
                let response = peer.call(Channel::CatchUp, request, 4_000_000, 20 * SECOND);
                let response = response.await.expect("broker 2 serves it");
                assert_eq!(response.head[..], [rt::this_shard().0 as u8, shard as u8]);
                assert_eq!(response.payload, payload);
            }
        };
        first.map_async(Lane::Raft, ask).await;
    });
}

#[test]
fn messages_of_one_turn_leave_in_one_frame() {
    with_two_brokers(|first, _| async move {
        let rpc = first.local();
        let peer = rpc.peer(NodeId(2), ShardId(1));
        while peer.connection().is_none() {
            rt::sleep(Duration::from_millis(1)).await;
        }
        // The connection sends a first frame for its confirmations.
        let (frames, items) = (rpc.stats().frames_sent.get(), rpc.stats().items_sent.get());
        let callers: Vec<_> = (0..100)
            .map(|_| {
                let peer = peer.clone();
                rt::spawn(TaskClass::Raft, async move { peer.send(Channel::Raft, Content::head("x")) })
            })
            .collect();
        for caller in callers {
            caller.await.expect("the connection is open");
        }
        while rpc.stats().items_sent.get() < items + 100 {
            rt::sleep(Duration::from_millis(1)).await;
        }
        let frames = rpc.stats().frames_sent.get() - frames;
        assert!(frames <= 3, "100 messages left in {frames} frames");
    });
}
