//! A bundle carries the steady pulses of all shards of a broker to another broker in one message.
//!
//! ```text
//!  each shard        shard 0                 shard 0 of the other broker    each of its shards
//!  begins a round -> gathers the pulses, --> splits the bundle -----------> takes its pulses when
//!                    and sends one bundle                                   its next round begins
//! ```
//!
//! The calls between shards wake none of them, so an idle shard wakes once per round. A pulse has
//! the same content as on its own link, so a shard that is stuck is missed in the same way. If
//! bundles are late or lost, the pulses are no longer steady, and return to their links.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use ailurus_model::NodeId;
use ailurus_rpc::Content;
use ailurus_rt as rt;

use super::network::ShardAddress;
use super::pulses::BundledPulse;
use crate::format::fields::FieldWriter;

/// Bundles leave after this part of a round.
const GATHERING_SHARE: u32 = 5;

/// The way of bundled pulses from this shard to other brokers.
pub(crate) trait BundleNetwork {
    /// Returns whether a pulse for `to` may travel in a bundle.
    fn accepts(&self, to: ShardAddress) -> bool;

    /// Passes pulses to [`PulseBundles::add`] on shard 0. They may be lost.
    fn gather(&self, pulses: Vec<(NodeId, BundledPulse)>);

    /// Sends a bundle. It may be lost.
    fn send(&self, to: NodeId, bundle: Content);
}

/// The part of one shard in the bundles of its broker.
pub(crate) struct PulseBundles {
    pub(crate) network: Rc<dyn BundleNetwork>,
    interval: Duration,
    /// The bundles of this round. Only shard 0 has any.
    gathered: RefCell<BTreeMap<NodeId, FieldWriter>>,
}

impl PulseBundles {
    /// Creates the part of this shard, for rounds that last `interval`.
    pub(crate) fn new(network: Rc<dyn BundleNetwork>, interval: Duration) -> PulseBundles {
        PulseBundles { network, interval, gathered: RefCell::default() }
    }

    /// Returns the longest time for which a pulse waits for its bundle.
    pub(crate) fn gathering_time(&self) -> Duration {
        self.interval / GATHERING_SHARE
    }

    /// Returns whether a pulse that is gathered now is in time for the bundle of this round.
    pub(crate) fn is_gathering(&self) -> bool {
        self.time_in_round() < self.gathering_time() * 9 / 10
    }

    fn time_in_round(&self) -> Duration {
        Duration::from_nanos(rt::now().as_nanos() % self.interval.as_nanos() as u64)
    }

    /// Adds pulses to the bundles of this round.
    pub(crate) fn add(&self, pulses: Vec<(NodeId, BundledPulse)>) {
        let mut gathered = self.gathered.borrow_mut();
        pulses.into_iter().for_each(|(to, pulse)| pulse.write(gathered.entry(to).or_default()));
    }

    /// Sends the bundles of each round, until the future is dropped.
    pub(crate) async fn send_all(&self) {
        loop {
            let (passed, due) = (self.time_in_round(), self.gathering_time());
            rt::sleep(if passed < due { due - passed } else { self.interval + due - passed }).await;
            for (to, bundle) in self.gathered.take() {
                rt::rare!("replica: pulses travel in a bundle");
                self.network.send(to, bundle.finish());
            }
        }
    }
}
