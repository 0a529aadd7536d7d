//! Which brokers accept each other, and what they tell those that they refuse.

use std::rc::Rc;
use std::time::Duration;

use ailurus_model::{DirectoryId, NodeId, Revision, ShardId};
use ailurus_rpc::{Channel, Content, PeerAddress, PeerIdentity, Registration, RemoteBroker, Rpc};
use ailurus_rt::{self as rt, Lane};
use rt::sim::{NetworkFaults, World};

use crate::brokers::{PORT, Running, SECOND, host, identity, small_limits, start, world};

async fn for_ever(running: Running) {
    let _running = running;
    std::future::pending::<()>().await;
}

/// Starts broker 2, and runs `test` on broker 1 of the same world.
fn with_broker_2<F: Future<Output = ()> + 'static>(test: impl FnOnce(Running) -> F + 'static) -> World {
    with_prepared_broker_2(|_| {}, test)
}

/// Like [`with_broker_2`]. `prepare` runs on each shard of broker 2.
fn with_prepared_broker_2<F: Future<Output = ()> + 'static>(
    prepare: fn(&Rc<Rpc>),
    test: impl FnOnce(Running) -> F + 'static,
) -> World {
    let (mut world, machines) = world(1, 2, NetworkFaults::default());
    world.start(machines[1], move || async move {
        for_ever(start(2, 2, small_limits(), prepare).await).await;
    });
    let run = world.start(machines[0], || async { test(start(1, 2, small_limits(), |_| {}).await).await });
    let deadline = world.now() + 60 * SECOND;
    assert!(world.run_until(deadline, || !run.is_running()), "the test ends");
    run.outcome().expect("it has ended").finished();
    world
}

/// Waits until `condition` is true.
async fn until(mut condition: impl FnMut() -> bool) {
    while !condition() {
        rt::sleep(Duration::from_millis(5)).await;
    }
}

#[test]
fn the_reason_of_a_refusal_reaches_the_other_end() {
    with_broker_2(|running| async move {
        let rpc = running.shards.local();
        let peer = rpc.peer(NodeId(2), ShardId(0));
        until(|| peer.connection().is_some()).await;
        let cases = [
            (
                PeerIdentity { cluster: Some("blue".into()), ..identity(1) },
                "belongs to cluster blue, and broker 2 to cluster red",
            ),
            (PeerIdentity { node: Some(NodeId(2)), ..identity(1) }, "two brokers have the id 2"),
            (identity(2), "leads back to the broker that connects"),
        ];
        for (identity, part) in cases {
            rpc.set_identity(identity);
            until(|| peer.problem().is_some_and(|problem| problem.contains(part))).await;
        }
        rpc.set_identity(identity(1));
        until(|| peer.connection().is_some()).await;
        running.stop().await;
    });
}

#[test]
fn a_broker_that_joins_knows_only_an_address() {
    with_broker_2(|running| async move {
        let rpc = running.shards.local();
        let registration = Registration { directory: DirectoryId(77), revision: Revision(0) };
        rpc.set_identity(PeerIdentity { cluster: None, node: None, registration });
        let peer = rpc.peer_at(PeerAddress { host: host(2), port: PORT });
        until(|| peer.connection().is_some()).await;
        let remote = peer.connection().expect("it is open").remote().clone();
        assert_eq!((remote.broker, remote.shard), (identity(2), ShardId(0)));
        let large = ailurus_rpc::Content::head(vec![0; 1 << 20]);
        assert_eq!(peer.send(ailurus_rpc::Channel::Raft, large), Err(ailurus_rpc::Unsent::TooLarge));
        running.stop().await;
    });
}

#[test]
fn the_address_of_a_broker_is_resolved_at_each_attempt() {
    with_broker_2(|running| async move {
        let rpc = running.shards.local();
        let broker =
            |host: &str| RemoteBroker { address: PeerAddress { host: host.into(), port: PORT }, registration: None };
        let peer = rpc.peer(NodeId(2), ShardId(1));
        rpc.set_broker(NodeId(2), broker("nowhere"));
        until(|| peer.problem().is_some_and(|problem| problem.contains("host `nowhere` cannot be resolved"))).await;
        rpc.set_broker(NodeId(2), broker(&host(2)));
        until(|| peer.connection().is_some()).await;
        // A broker that leaves the cluster is no longer connected, and no longer found.
        rpc.remove_broker(NodeId(2));
        until(|| peer.problem().is_some_and(|problem| problem.contains("broker 2 is not known"))).await;
        running.stop().await;
    });
}

#[test]
fn the_earlier_directory_of_a_broker_is_shut_out() {
    with_broker_2(|running| async move {
        let rpc = running.shards.local();
        let peer = rpc.peer(NodeId(2), ShardId(0));
        until(|| peer.connection().is_some()).await;
        let newer = Registration { directory: DirectoryId(99), revision: Revision(99) };
        let address = PeerAddress { host: host(2), port: PORT };
        rpc.set_broker(NodeId(2), RemoteBroker { address, registration: Some(newer) });
        assert!(peer.connection().is_none());
        until(|| peer.problem().is_some_and(|problem| problem.contains("of broker 2 was replaced by another one")))
            .await;
        running.stop().await;
    });
}

#[test]
fn a_stopped_broker_has_no_connections() {
    with_broker_2(|running| async move {
        let shards = running.shards;
        let connect = |rpc: Rc<Rpc>| async move {
            let peers = [0, 1].map(|shard| rpc.peer(NodeId(2), ShardId(shard)));
            until(|| peers.iter().all(|peer| peer.connection().is_some())).await;
            rpc.connection_count()
        };
        assert_eq!(shards.map_async(Lane::Raft, connect).await, [2, 2]);
        running.stop().await;
        until(|| rt::connection_count() == 0).await;
    });
}

#[test]
fn a_change_during_the_handshake_applies_to_its_connection() {
    let changes: [fn(&Rpc); 3] = [
        |rpc| rpc.set_identity(PeerIdentity { cluster: Some("blue".into()), ..identity(1) }),
        |rpc| rpc.set_broker(NodeId(2), with_new_directory(2)),
        |rpc| rpc.remove_broker(NodeId(2)),
    ];
    for change in changes {
        for micros in (0..1500).step_by(100) {
            with_broker_2(move |running| async move {
                rt::sleep(SECOND).await;
                let rpc = running.shards.local();
                let peer = rpc.peer(NodeId(2), ShardId(0));
                rt::sleep(Duration::from_micros(micros)).await;
                change(&rpc);
                rt::sleep(SECOND).await;
                assert!(peer.connection().is_none(), "a change after {micros} us");
                running.stop().await;
            });
        }
    }
}

fn with_new_directory(node: i32) -> RemoteBroker {
    let registration = Some(Registration { directory: DirectoryId(99), revision: Revision(99) });
    RemoteBroker { address: PeerAddress { host: host(node), port: PORT }, registration }
}

#[test]
fn a_shard_refuses_an_earlier_directory_before_the_listener_knows_of_it() {
    let prepare = |rpc: &Rc<Rpc>| {
        if rt::this_shard() == ShardId(1) {
            rpc.set_broker(NodeId(1), with_new_directory(1));
        }
    };
    with_prepared_broker_2(prepare, |running| async move {
        let peer = running.shards.local().peer(NodeId(2), ShardId(1));
        until(|| peer.problem().is_some_and(|problem| problem.contains("of broker 1 was replaced"))).await;
        running.stop().await;
    });
}

#[test]
fn a_broker_that_is_removed_and_added_again_has_one_connection() {
    with_broker_2(|running| async move {
        let rpc = running.shards.local();
        let kept = rpc.peer(NodeId(2), ShardId(0));
        rpc.remove_broker(NodeId(2));
        rpc.set_broker(
            NodeId(2),
            RemoteBroker { address: PeerAddress { host: host(2), port: PORT }, registration: None },
        );
        let peers = [kept, rpc.peer(NodeId(2), ShardId(0))];
        for _ in 0..50 {
            peers.iter().for_each(|peer| drop(peer.connection()));
            rt::sleep(SECOND / 10).await;
        }
        assert_eq!(rpc.stats().opened.get(), 1);
        running.stop().await;
    });
}

/// Lets broker 2 respond to each message with a request.
fn call_back(rpc: &Rc<Rpc>) {
    rpc.on_messages(Channel::Raft, |connection, _| {
        let connection = connection.clone();
        let call = async move { _ = connection.call(Channel::Controller, Content::default(), 0).await };
        rt::spawn(rt::TaskClass::Raft, call).detach();
    });
}

#[test]
fn a_request_that_ends_its_connection_does_not_block_the_stop() {
    with_prepared_broker_2(call_back, |running| async move {
        let (shards, rpc) = (running.shards, running.shards.local());
        rpc.on_requests(Channel::Controller, move |_, _, _| {
            shards.local().set_identity(identity(1));
            Box::pin(std::future::pending())
        });
        let peer = rpc.peer(NodeId(2), ShardId(0));
        until(|| peer.send(Channel::Raft, Content::default()).is_ok()).await;
        until(|| rpc.stats().ended.get() > 0).await;
        running.stop().await;
    });
}

#[test]
fn a_host_name_may_get_another_address() {
    let (mut world, machines) = world(1, 3, NetworkFaults::default());
    let ips = [2, 3].map(|node| {
        let run = world.start(machines[0], move || async move { rt::resolve(&host(node), PORT).await });
        world.run_for(SECOND);
        run.outcome().expect("it has ended").finished().expect("the name exists")[0].ip()
    });
    world.network().set_name(&host(2), vec![ips[1]]);
    world.start(machines[1], || async { for_ever(start(2, 2, small_limits(), |_| {}).await).await });
    let run = world.start(machines[0], || async {
        let running = start(1, 2, small_limits(), |_| {}).await;
        let peer = running.shards.local().peer(NodeId(2), ShardId(0));
        until(|| peer.connection().is_some()).await;
        running.stop().await;
    });
    world.run_for(5 * SECOND);
    assert!(run.is_running(), "the name leads to a machine without a broker");
    world.network().set_name(&host(2), vec![ips[0]]);
    world.run_for(5 * SECOND);
    run.outcome().expect("it has connected").finished();
}
