//! Idle connections send almost nothing, and still end when the other end is silent.

use std::cell::OnceCell;
use std::rc::Rc;

use ailurus_model::{FormatLevel, NodeId, ShardId};
use ailurus_rpc::{Channel, Connection, Content, Rpc, RpcConfig};
use ailurus_rt::sim::{MachineId, NetworkFaults, World};

use crate::brokers::{SECOND, small_limits, start, world};

/// Two brokers with an idle connection that shard 0 of the first one has opened.
struct IdlePair {
    world: World,
    machines: Vec<MachineId>,
    rpc: Rc<Rpc>,
    connection: Rc<Connection>,
}

impl IdlePair {
    /// The second broker supports `level_max`.
    fn new(level_max: FormatLevel) -> IdlePair {
        let (mut world, machines) = world(1, 2, NetworkFaults::default());
        world.start(machines[1], move || async move {
            let _running = start(2, 2, RpcConfig { level_max, ..small_limits() }, |_| {}).await;
            std::future::pending::<()>().await;
        });
        let opened = Rc::new(OnceCell::new());
        let opens = opened.clone();
        world.start(machines[0], move || async move {
            let running = start(1, 2, small_limits(), |_| {}).await;
            let connection = running.shards.local().peer(NodeId(2), ShardId(1)).until_connected().await;
            opens.get_or_init(|| (Rc::downgrade(&running.shards.local()), connection));
            drop(opens);
            std::future::pending::<()>().await;
        });
        world.run_for(5 * SECOND);
        let (rpc, connection) = Rc::into_inner(opened).and_then(OnceCell::into_inner).expect("it is open");
        IdlePair { world, machines, rpc: rpc.upgrade().expect("the broker runs"), connection }
    }

    fn send(&mut self) {
        let sent =
            self.world.enter(self.machines[0], ShardId(0), || self.connection.send(Channel::Raft, Content::head("x")));
        assert_eq!(sent, Some(Ok(())));
    }

    /// Returns the number of frames in both directions within `seconds`.
    fn frames(&mut self, seconds: u32) -> u64 {
        let count = |rpc: &Rpc| rpc.stats().frames_sent.get() + rpc.stats().frames_received.get();
        let before = count(&self.rpc);
        self.world.run_for(seconds * SECOND);
        count(&self.rpc) - before
    }

    /// Drops the values of the first broker on their shard, and returns whether the connection had
    /// ended.
    fn finish(self) -> bool {
        let IdlePair { mut world, machines, rpc, connection } = self;
        let is_ended = connection.is_ended();
        world.enter(machines[0], ShardId(0), move || drop((rpc, connection))).expect("the broker runs");
        is_ended
    }
}

#[test]
fn a_connection_stays_open_without_frames_unless_one_end_is_of_an_older_release() {
    for (level, frames) in [(FormatLevel::THIRD, 0..1), (FormatLevel::SECOND, 70..90)] {
        let mut pair = IdlePair::new(level);
        pair.send();
        pair.world.run_for(3 * SECOND);
        assert!(frames.contains(&pair.frames(20)), "level {level}");
        assert!(pair.frames(100) > 0);
        assert!(!pair.finish());
    }
}

#[test]
fn a_cut_in_either_direction_is_noticed_after_a_message_or_a_probe_or_a_long_time() {
    for (from, to) in [(0, 1), (1, 0)] {
        for (cause, seconds) in [("message", 3), ("probe", 3), ("time", 33)] {
            let mut pair = IdlePair::new(FormatLevel::THIRD);
            pair.world.network().cut_one_way(pair.machines[from], pair.machines[to]);
            match cause {
                "message" => pair.send(),
                "probe" => {
                    pair.world.enter(pair.machines[0], ShardId(0), || pair.rpc.probe(NodeId(2))).expect("it runs")
                }
                _ => {}
            }
            pair.world.run_for(seconds * SECOND);
            assert!(pair.finish(), "{cause}, cut from {from}");
        }
    }
}

#[test]
fn a_late_confirmation_of_an_earlier_message_does_not_hide_a_lost_one() {
    let mut pair = IdlePair::new(FormatLevel::THIRD);
    let (first, second) = (pair.machines[0], pair.machines[1]);
    // The first message arrives, and its confirmation is held back.
    pair.world.network().cut_one_way(second, first);
    pair.send();
    pair.world.run_for(SECOND / 10);
    pair.world.network().cut_one_way(first, second);
    pair.send();
    pair.world.run_for(SECOND);
    pair.world.network().heal();
    pair.world.network().cut_one_way(first, second);
    pair.world.run_for(5 * SECOND);
    assert!(pair.finish());
}
