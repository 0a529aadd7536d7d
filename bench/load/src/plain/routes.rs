//! Divides the partitions among the connections.

use crate::client::{self, Plain};
use crate::{Target, create};
use clap::Args;
use rdkafka::admin::AdminClient;
use std::collections::BTreeMap;

/// The partitions that a load uses, and its number of connections.
#[derive(Args)]
pub(super) struct Spread {
    #[command(flatten)]
    target: Target,
    /// Use this number of topics, named T-0, T-1 and so on [default: one topic with the given
    /// name].
    #[arg(long)]
    topics: Option<usize>,
    /// Number of connections to all brokers together. Each topic has the same number on each of
    /// its leaders, and at least one.
    #[arg(long, default_value_t = 4)]
    connections: usize,
}

/// The partitions of one topic that one connection uses, and the address of their leader.
pub(super) struct Route {
    pub(super) address: String,
    pub(super) topic: String,
    pub(super) partitions: Vec<i32>,
}

impl Spread {
    /// Returns a route for each connection, with at least `partitions_min` partitions.
    pub(super) fn routes(&self, settings: &[(String, String)], partitions_min: usize) -> Result<Vec<Route>, String> {
        let led = self.leaders(settings)?;
        let each = (self.connections / led.len().max(1)).max(1);
        let mut routes = Vec::new();
        for ((address, topic), partitions) in led {
            if partitions.len() < partitions_min {
                let count = partitions.len();
                return Err(format!("{address} leads {count} partitions of {topic}; a request needs {partitions_min}"));
            }
            for partitions in divide(&partitions, each, partitions_min) {
                routes.push(Route { address: address.clone(), topic: topic.clone(), partitions });
            }
        }
        Ok(routes)
    }

    /// Returns the partitions by the address of their leader and by their topic.
    fn leaders(&self, settings: &[(String, String)]) -> Result<BTreeMap<(String, String), Vec<i32>>, String> {
        let admin: AdminClient<Plain> = client::config(&self.target, &[], settings)
            .create_with_context(Plain)
            .map_err(|error| format!("cannot start a client: {error}"))?;
        let mut led = BTreeMap::<_, Vec<i32>>::new();
        for name in create::names(&self.target.topic, self.topics) {
            let metadata = admin.inner().fetch_metadata(Some(&name), client::patience());
            let metadata = metadata.map_err(|error| format!("cannot fetch metadata: {error}"))?;
            let partitions = metadata.topics().first().map_or(&[][..], |topic| topic.partitions());
            if partitions.len() != self.target.partitions as usize {
                return Err(format!(
                    "{name} has {} partitions instead of {}",
                    partitions.len(),
                    self.target.partitions
                ));
            }
            for partition in partitions {
                let leader = metadata.brokers().iter().find(|broker| broker.id() == partition.leader());
                let leader = leader.ok_or_else(|| format!("partition {} of {name} has no leader", partition.id()))?;
                let address = format!("{}:{}", leader.host(), leader.port());
                led.entry((address, name.clone())).or_default().push(partition.id());
            }
        }
        led.values_mut().for_each(|partitions| partitions.sort_unstable());
        Ok(led)
    }
}

/// Divides `partitions` into `count` ranges. A range that is shorter than `length_min` overlaps
/// the next ones.
fn divide(partitions: &[i32], count: usize, length_min: usize) -> Vec<Vec<i32>> {
    let range = |number: usize| {
        let (from, to) = (number * partitions.len() / count, (number + 1) * partitions.len() / count);
        partitions.iter().copied().cycle().skip(from).take((to - from).max(length_min)).collect()
    };
    (0..count).map(range).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn connections_share_partitions_only_if_there_are_too_few() {
        assert_eq!(divide(&[0, 1, 2, 3, 4], 2, 1), [vec![0, 1], vec![2, 3, 4]]);
        assert_eq!(divide(&[0, 1], 4, 1), [[0], [0], [1], [1]]);
        assert_eq!(divide(&[0, 1, 2, 3], 2, 3), [[0, 1, 2], [2, 3, 0]]);
        assert_eq!(divide(&[7], 2, 0), [vec![], vec![7]]);
    }
}
