//! The case of a connection between brokers. Two brokers share a simulated machine with one shard.

use std::net::{Ipv4Addr, SocketAddr};
use std::rc::Rc;
use std::time::Duration;

use ailurus_model::{DirectoryId, NodeId, Revision, ShardId};
use ailurus_rpc::{Channel, Content, PeerAddress, PeerIdentity, Registration, RemoteBroker, Rpc, RpcConfig, Server};
use ailurus_rt::{self as rt, Listener, Sharded};
use bytes::Bytes;

use crate::broker::on_machine;
use crate::{count_begins, count_ends};

/// Length of the head of a message, as of an append to a log.
const HEAD_BYTES: usize = 100;

async fn start(node: i32) -> (Rc<Rpc>, Server) {
    let registration = Registration { directory: DirectoryId(node as u128), revision: Revision(1) };
    let identity = PeerIdentity { cluster: None, node: Some(NodeId(node)), registration };
    let shards = Sharded::start(move |_| Rpc::new(RpcConfig::default(), identity.clone())).await;
    let listener = Listener::bind(SocketAddr::from((Ipv4Addr::LOCALHOST, 0))).await.expect("a free port");
    (shards.local(), Server::start(shards, listener))
}

/// Sends messages with `bytes` of payload to another broker, `together` of them in one turn, until
/// they have arrived.
pub(crate) fn messages(together: u64, bytes: usize) -> u64 {
    const COUNTED: u64 = 6_400;
    on_machine(1, move || async move {
        let (first, second) = (start(1).await, start(2).await);
        let address = PeerAddress { host: "localhost".to_owned(), port: second.1.local_addr().port() };
        first.0.set_broker(NodeId(2), RemoteBroker { address, registration: None });
        let arrived = Rc::new(ailurus_base::sync::Watch::new(0));
        let arrives = arrived.clone();
        second.0.on_messages(Channel::Raft, move |_, _| arrives.set(arrives.get() + 1));
        let peer = first.0.peer(NodeId(2), ShardId(0));
        while peer.connection().is_none() {
            rt::sleep(Duration::from_millis(1)).await;
        }
        let (head, payload) = (Bytes::from(vec![1; HEAD_BYTES]), Bytes::from(vec![2; bytes]));
        let round = async || {
            for _ in 0..together {
                let message = Content { head: head.clone(), payload: vec![payload.clone()] };
                peer.send(Channel::Raft, message).expect("there is space in the queue");
            }
            let expected = arrived.get() + together;
            arrived.until(|arrived| arrived == expected).await;
        };
        for _ in 0..10 {
            round().await;
        }
        count_begins();
        for _ in 0..COUNTED / together {
            round().await;
        }
        count_ends();
        COUNTED
    })
}
