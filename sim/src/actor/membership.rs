//! The membership of an actor in a group, with either protocol. A group whose members differ
//! migrates between the protocols.

use ailurus_client::admin::groups::Committer;
use ailurus_client::{Client, ClientError, ConsumerMember, Member, MemberConfig, Sign};

use super::any;
use crate::history::TopicPartition;
use crate::scenario::GroupProtocol;

/// A member that has joined its group. The methods are those of [`Member`].
pub(super) enum Membership {
    Classic(Member),
    Consumer(ConsumerMember),
}

impl Membership {
    /// Joins a group with one of these protocols.
    pub(super) async fn start(
        client: Client,
        config: MemberConfig,
        protocols: &[GroupProtocol],
    ) -> Result<Membership, ClientError> {
        let protocol = if let [only] = protocols { only } else { any(protocols) };
        Ok(match protocol {
            GroupProtocol::Classic => Membership::Classic(Member::start(client, config).await?),
            GroupProtocol::Consumer => Membership::Consumer(ConsumerMember::start(client, config).await?),
        })
    }

    /// Returns the assigned partitions.
    pub(super) fn partitions(&self) -> Vec<TopicPartition> {
        let topics = match self {
            Membership::Classic(member) => member.assignment().iter(),
            Membership::Consumer(member) => member.assignment().iter(),
        };
        topics.flat_map(|(topic, numbers)| numbers.iter().map(|number| (topic.clone(), *number))).collect()
    }

    pub(super) fn committer(&self) -> Committer<'_> {
        match self {
            Membership::Classic(member) => member.committer(),
            Membership::Consumer(member) => member.committer(),
        }
    }

    pub(super) async fn join(&mut self) -> Result<(), ClientError> {
        match self {
            Membership::Classic(member) => member.join().await,
            Membership::Consumer(member) => member.join().await,
        }
    }

    pub(super) async fn heartbeat(&mut self) -> Result<Sign, ClientError> {
        match self {
            Membership::Classic(member) => member.heartbeat().await,
            Membership::Consumer(member) => member.heartbeat().await,
        }
    }

    pub(super) async fn leave(self) -> Result<(), ClientError> {
        match self {
            Membership::Classic(member) => member.leave().await,
            Membership::Consumer(member) => member.leave().await,
        }
    }
}
