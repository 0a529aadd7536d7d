//! A member of a classic consumer group. It joins the group, computes the assignment if it is the
//! leader, sends heartbeats, commits offsets and leaves.

use std::collections::BTreeMap;
use std::time::Duration;

use ailurus_wire::heartbeat::HeartbeatRequest;
use ailurus_wire::join_group::{JoinGroupRequest, JoinGroupRequestProtocol, JoinGroupResponse};
use ailurus_wire::leave_group::{LeaveGroupRequest, MemberIdentity};
use ailurus_wire::sync_group::{SyncGroupRequest, SyncGroupRequestAssignment};
use ailurus_wire::{ApiKey, ErrorCode};

use crate::admin::groups::{Committed, Committer};
use crate::client::incomplete;
use crate::consumer::assignor::{
    Assignment, RANGE, assign, decode_assignment, decode_subscription, encode_assignment, encode_subscription,
};
use crate::consumer::offsets::TopicPartition;
use crate::error::check;
use crate::{Client, ClientError, Target};

/// Additional time that the client waits for the response to a join. The coordinator answers by the
/// end of the rebalance timeout.
const JOIN_GRACE: Duration = Duration::from_secs(5);

/// Configuration of a member.
#[derive(Clone, Debug)]
pub struct MemberConfig {
    /// The group id.
    pub group: String,
    /// The topics to subscribe to.
    pub topics: Vec<String>,
    /// The static member id (KIP-345), if any.
    pub instance_id: Option<String>,
    /// The time without heartbeats after which the coordinator removes the member.
    pub session_timeout: Duration,
    /// The time that the coordinator waits for the member to rejoin during a rebalance.
    pub rebalance_timeout: Duration,
}

impl Default for MemberConfig {
    fn default() -> Self {
        MemberConfig {
            group: String::new(),
            topics: Vec::new(),
            instance_id: None,
            session_timeout: Duration::from_secs(45),
            rebalance_timeout: Duration::from_secs(60),
        }
    }
}

/// The result of a heartbeat.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sign {
    /// The assignment is still valid.
    Steady,
    /// The group is rebalancing. Commit offsets, then call [`Member::join`] again.
    Rebalance,
    /// The group has removed this member. Other members will read the records since its last commit
    /// again. Call [`Member::join`] again.
    Lost,
}

/// A member that has joined its group.
pub struct Member {
    client: Client,
    config: MemberConfig,
    id: String,
    generation: i32,
    assignment: Assignment,
}

impl Member {
    /// Joins the group and waits for an assignment. If this fails, the member leaves the group
    /// again, so that the other members need not wait until its session times out.
    pub async fn start(client: Client, config: MemberConfig) -> Result<Member, ClientError> {
        let mut member = Member { client, config, id: String::new(), generation: -1, assignment: Assignment::new() };
        match member.join().await {
            Ok(()) => Ok(member),
            Err(error) => {
                if !member.id.is_empty() {
                    // The error that the caller gets is the reason why the member leaves.
                    let _ = member.leave().await;
                }
                Err(error)
            }
        }
    }

    /// Returns the partitions assigned to this member by the last join.
    pub fn assignment(&self) -> &Assignment {
        &self.assignment
    }

    /// Returns the member id and the generation of the group.
    pub fn identity(&self) -> (&str, i32) {
        (&self.id, self.generation)
    }

    /// Returns the interval at which to send heartbeats.
    pub fn heartbeat_interval(&self) -> Duration {
        (self.config.session_timeout / 3).min(Duration::from_secs(3))
    }

    /// Joins or rejoins the group, and computes the assignment if this member is elected leader.
    ///
    /// This may take longer than [`ClientConfig::timeout`], because the group waits for its other
    /// members: for a member that has failed until its session times out, and for a slow one up to
    /// the rebalance timeout.
    ///
    /// [`ClientConfig::timeout`]: crate::ClientConfig::timeout
    pub async fn join(&mut self) -> Result<(), ClientError> {
        let client = self.client.clone();
        let what = format!("joining group {}", self.config.group);
        let retriable = |error: &ClientError| {
            let again = [
                ErrorCode::MemberIdRequired,
                ErrorCode::UnknownMemberId,
                ErrorCode::IllegalGeneration,
                ErrorCode::RebalanceInProgress,
            ];
            error.is_retriable() || error.code().is_some_and(|code| again.contains(&code))
        };
        let after = client.config().timeout.max(self.config.rebalance_timeout + JOIN_GRACE);
        client.retry_for(after, &what, retriable, async || self.join_once(&what).await).await
    }

    async fn join_once(&mut self, what: &str) -> Result<(), ClientError> {
        let joined = self.ask_to_join(what).await?;
        self.generation = joined.generation_id;
        self.id = joined.member_id.to_string();
        let assignments = if joined.leader == joined.member_id { self.lead(&joined).await? } else { Vec::new() };
        let request = SyncGroupRequest {
            group_id: (&self.config.group).into(),
            generation_id: self.generation,
            member_id: (&self.id).into(),
            group_instance_id: self.config.instance_id.as_ref().map(Into::into),
            protocol_type: Some("consumer".into()),
            protocol_name: joined.protocol_name.clone(),
            assignments,
        };
        let response = self.client.call(Target::Coordinator(&self.config.group), &request).await?;
        self.check(what, response.error_code)?;
        let assignment = decode_assignment(&response.assignment);
        self.assignment = assignment.ok_or_else(|| incomplete(ApiKey::SyncGroup, "a readable assignment"))?;
        Ok(())
    }

    async fn ask_to_join(&mut self, what: &str) -> Result<JoinGroupResponse, ClientError> {
        let metadata = encode_subscription(&self.config.topics);
        let mut request = JoinGroupRequest {
            group_id: (&self.config.group).into(),
            session_timeout_ms: self.config.session_timeout.as_millis() as i32,
            rebalance_timeout_ms: self.config.rebalance_timeout.as_millis() as i32,
            member_id: (&self.id).into(),
            group_instance_id: self.config.instance_id.as_ref().map(Into::into),
            protocol_type: "consumer".into(),
            protocols: vec![JoinGroupRequestProtocol { name: RANGE.into(), metadata }],
            ..Default::default()
        };
        let coordinator = Target::Coordinator(&self.config.group);
        let mut response = self.client.call(coordinator, &request).await?;
        if response.error_code == ErrorCode::MemberIdRequired {
            // KIP-394: the coordinator first assigns a member id, with which the member then joins.
            self.id = response.member_id.to_string();
            request.member_id = response.member_id;
            response = self.client.call(coordinator, &request).await?;
        }
        self.check(what, response.error_code)?;
        Ok(response)
    }

    /// Converts an error code to a result. Clears the member id if the coordinator does not know
    /// it.
    fn check(&mut self, what: &str, code: ErrorCode) -> Result<(), ClientError> {
        if code == ErrorCode::UnknownMemberId {
            self.id.clear();
        }
        check(|| what.to_owned(), code, None)
    }

    async fn lead(&self, joined: &JoinGroupResponse) -> Result<Vec<SyncGroupRequestAssignment>, ClientError> {
        let mut members = BTreeMap::new();
        for member in &joined.members {
            let topics = decode_subscription(&member.metadata);
            let topics = topics.ok_or_else(|| incomplete(ApiKey::JoinGroup, "readable subscriptions"))?;
            members.insert(member.member_id.to_string(), topics);
        }
        let mut topics: Vec<String> = members.values().flatten().cloned().collect();
        topics.sort();
        topics.dedup();
        // Topics that do not exist have no partitions to assign.
        let metadata = self.client.metadata(Some(&topics), false).await?;
        let existing = metadata.topics.iter().filter(|topic| topic.error.is_none());
        let partitions = existing.map(|topic| (topic.name.clone(), topic.partitions.len() as i32)).collect();
        let assigned = assign(&members, &partitions);
        let assignment = |(id, assignment): (&String, &Assignment)| SyncGroupRequestAssignment {
            member_id: id.into(),
            assignment: encode_assignment(assignment),
        };
        Ok(assigned.iter().map(assignment).collect())
    }

    /// Sends a heartbeat to the coordinator.
    pub async fn heartbeat(&mut self) -> Result<Sign, ClientError> {
        let request = HeartbeatRequest {
            group_id: (&self.config.group).into(),
            generation_id: self.generation,
            member_id: (&self.id).into(),
            group_instance_id: self.config.instance_id.as_ref().map(Into::into),
        };
        let what = format!("the heartbeat of group {}", self.config.group);
        let group = self.config.group.clone();
        let client = self.client.clone();
        let final_codes = [ErrorCode::RebalanceInProgress, ErrorCode::UnknownMemberId, ErrorCode::IllegalGeneration];
        let code = client
            .retry(&what, async || {
                let response = client.call(Target::Coordinator(&group), &request).await?;
                if final_codes.contains(&response.error_code) {
                    return Ok(response.error_code);
                }
                check(|| what.clone(), response.error_code, None)?;
                Ok(ErrorCode::None)
            })
            .await?;
        Ok(match code {
            ErrorCode::None => Sign::Steady,
            ErrorCode::RebalanceInProgress => Sign::Rebalance,
            code => {
                // Called for its side effect: it clears an unknown member id.
                let _ = self.check(&what, code);
                Sign::Lost
            }
        })
    }

    /// Returns all committed offsets of the group.
    pub async fn committed(&self) -> Result<BTreeMap<TopicPartition, Committed>, ClientError> {
        self.client.committed(&self.config.group).await
    }

    /// Commits offsets as this member in its current generation. The coordinator refuses the commit
    /// if the group has a newer generation or has removed this member.
    pub async fn commit(&self, offsets: &BTreeMap<TopicPartition, i64>) -> Result<(), ClientError> {
        self.client.commit_as(&self.config.group, &self.committer(), offsets).await
    }

    /// Returns the identity under which this member commits offsets in its current generation.
    pub fn committer(&self) -> Committer<'_> {
        Committer { generation: self.generation, member_id: &self.id, instance_id: self.config.instance_id.as_deref() }
    }

    /// Leaves the group, so that the other members take over the partitions immediately. A static
    /// member does not leave (KIP-345).
    pub async fn leave(self) -> Result<(), ClientError> {
        if self.config.instance_id.is_some() {
            return Ok(());
        }
        let members = vec![MemberIdentity { member_id: (&self.id).into(), ..Default::default() }];
        let group_id = (&self.config.group).into();
        let request = LeaveGroupRequest { group_id, members, ..Default::default() };
        let what = format!("leaving group {}", self.config.group);
        // No retries: without this request, the coordinator removes the member after the session
        // timeout.
        self.client
            .retry_if(
                &what,
                |_| false,
                async || {
                    // From version 3 on, the request holds a list of members.
                    let coordinator = Target::Coordinator(&self.config.group);
                    let response = self.client.call_in(coordinator, 3..=5, &request).await?;
                    check(|| what.clone(), response.error_code, None)
                },
            )
            .await
    }
}
