//! Requests about replicas: their placement, their health, their balance, and the recovery of a
//! lost majority. Only Ailurus brokers support the last three, and they do not advertise them.

use ailurus_wire::ErrorCode;
use ailurus_wire::alter_balance::AlterBalanceRequest;
use ailurus_wire::alter_partition_reassignments::{
    AlterPartitionReassignmentsRequest, ReassignablePartition, ReassignableTopic,
};
use ailurus_wire::describe_balance::{DescribeBalanceRequest, DescribeBalanceResponse};
use ailurus_wire::describe_health::{DescribeHealthRequest, DescribeHealthResponse};
use ailurus_wire::list_partition_reassignments::ListPartitionReassignmentsRequest;
use ailurus_wire::recover_partition::{RecoverPartitionRequest, RecoverPartitionResponse};

use crate::error::check;
use crate::{Client, ClientError, Target};

impl Client {
    /// Sets the replicas of a partition. The first one is the preferred leader. `None` cancels
    /// the move that is under way. With `shard.direct`, a broker chooses the shard of a new
    /// replica.
    pub async fn reassign(&self, topic: &str, partition: i32, replicas: Option<&[i32]>) -> Result<(), ClientError> {
        let partitions =
            vec![ReassignablePartition { partition_index: partition, replicas: replicas.map(<[i32]>::to_vec) }];
        let request = AlterPartitionReassignmentsRequest {
            timeout_ms: self.config().timeout_ms(),
            topics: vec![ReassignableTopic { name: topic.into(), partitions }],
            brokers_choose_shards: true,
            ..Default::default()
        };
        let what = || format!("{topic} partition {partition}");
        let attempt = async || {
            let response = self.call(Target::Controller, &request).await?;
            check(what, response.error_code, response.error_message.as_deref())?;
            let mut answers = response.responses.iter().flat_map(|topic| &topic.partitions);
            answers.try_for_each(|answer| check(what, answer.error_code, answer.error_message.as_deref()))
        };
        self.retry(&what(), attempt).await
    }

    /// Returns the partitions of a topic whose replicas are moving.
    pub async fn moving_partitions(&self, topic: &str) -> Result<Vec<i32>, ClientError> {
        let what = || format!("topic {topic}");
        let attempt = async || {
            let response = self.call(Target::Controller, &ListPartitionReassignmentsRequest::default()).await?;
            check(what, response.error_code, response.error_message.as_deref())?;
            let of_topic = response.topics.iter().filter(|listed| &*listed.name == topic);
            Ok(of_topic.flat_map(|listed| &listed.partitions).map(|partition| partition.partition_index).collect())
        };
        self.retry(&what(), attempt).await
    }

    /// Returns the cluster as one broker sees it, with the replicas of `topic`. Returns `None` if
    /// the broker closes the connection, as brokers do that do not know the request.
    pub async fn describe_health(&self, topic: Option<&str>) -> Result<Option<DescribeHealthResponse>, ClientError> {
        let request = DescribeHealthRequest { topic: topic.map(Into::into) };
        let what = || "the health of the cluster".to_owned();
        let attempt = async || match self.call_unadvertised(Target::Any, 0, &request).await {
            Ok(response) => check(what, response.error_code, None).map(|()| Some(response)),
            Err(ClientError::Lost { .. }) => Ok(None),
            Err(error) => Err(error),
        };
        self.retry(&what(), attempt).await
    }

    /// Returns the load of the brokers, with the partitions of `topic` or else those that move or
    /// should move. With `is_forced`, the planner ignores `balance.enable`.
    pub async fn describe_balance(
        &self,
        topic: Option<&str>,
        is_forced: bool,
    ) -> Result<DescribeBalanceResponse, ClientError> {
        let request = DescribeBalanceRequest { topic: topic.map(Into::into), is_forced, ..Default::default() };
        let what = || topic.map_or_else(|| "the balance of the cluster".to_owned(), |topic| format!("topic {topic}"));
        self.ask_planner(&what(), &request).await
    }

    /// Returns the moves that a decommission of `broker` would cause or could not make. Returns
    /// `None` if the controller is too old to tell.
    ///
    /// # Errors
    /// Also the refusal that the decommission would get.
    pub async fn foresee_decommission(&self, broker: i32) -> Result<Option<DescribeBalanceResponse>, ClientError> {
        let request = DescribeBalanceRequest { leaving_broker_id: broker, ..Default::default() };
        let response = self.ask_planner("the balance of the cluster", &request).await?;
        match &response.refusal {
            Some(why) => Err(ClientError::refused("decommission", ErrorCode::InvalidRequest, Some(why))),
            None => Ok(Some(response).filter(|response| response.leaving_broker_id == broker)),
        }
    }

    async fn ask_planner(
        &self,
        what: &str,
        request: &DescribeBalanceRequest,
    ) -> Result<DescribeBalanceResponse, ClientError> {
        let attempt = async || {
            let response = self.call_unadvertised(Target::Controller, 0, request).await?;
            check(|| what.to_owned(), response.error_code, None).map(|()| response)
        };
        self.retry(what, attempt).await
    }

    /// Sends a command to the planner.
    pub async fn alter_balance(&self, request: &AlterBalanceRequest) -> Result<(), ClientError> {
        let attempt = async || {
            let response = self.call_unadvertised(Target::Controller, 0, request).await?;
            check(|| request.action.to_string(), response.error_code, response.error_message.as_deref())
        };
        self.retry(&request.action, attempt).await
    }

    /// Returns the plan by which a partition would continue after the loss of its majority. If this
    /// plan is passed as `accepted`, the broker performs it. The request is never repeated.
    pub async fn recover_partition(
        &self,
        topic: &str,
        partition: i32,
        accepted: Option<&RecoverPartitionResponse>,
    ) -> Result<RecoverPartitionResponse, ClientError> {
        let (survivor_id, log_end_offset) = accepted.map_or((-1, -1), |plan| (plan.survivor_id, plan.log_end_offset));
        let request =
            RecoverPartitionRequest { topic: topic.into(), partition_index: partition, survivor_id, log_end_offset };
        let what = || format!("{topic} partition {partition}");
        let attempt = async || self.call_unadvertised(Target::Controller, 0, &request).await;
        let response = self.retry_if(&what(), |_| false, attempt).await?;
        check(what, response.error_code, response.error_message.as_deref())?;
        Ok(response)
    }
}
