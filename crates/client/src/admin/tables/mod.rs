//! Requests about the Iceberg tables of an Ailurus cluster. Brokers do not advertise them.

mod engines;

use ailurus_wire::alter_table::{AlterTableRequest, AlterTableResponse};
use ailurus_wire::describe_tables::{DescribeTablesRequest, DescribeTablesResponse, DescribedTable};
use ailurus_wire::read_catalog::{ReadCatalogRequest, ReadCatalogResponse};

pub use self::engines::{QueryEngine, TableQuery};
use crate::error::check;
use crate::{Client, ClientError, Target};

impl Client {
    /// Describes the table of `topic` if it has one, or the tables of all topics that the client
    /// may describe.
    ///
    /// # Errors
    /// The broker's refusal, or [`ClientError::Lost`] if it does not know the request.
    pub async fn describe_tables(&self, topic: Option<&str>) -> Result<DescribeTablesResponse, ClientError> {
        let what = || topic.map_or("the tables".to_owned(), |topic| format!("the table of {topic}"));
        let request = DescribeTablesRequest { topic: topic.map(Into::into) };
        let attempt = async || self.call_unadvertised(Target::Any, 0, &request).await;
        let response = self.retry_if(&what(), |_| false, attempt).await?;
        check(what, response.error_code, None).map(|()| response)
    }

    /// Lists or loads the tables of the built-in catalog. A refusal is a part of the response.
    ///
    /// # Errors
    /// No broker answers, or [`ClientError::Lost`] if it does not know the request.
    pub async fn read_catalog(&self, request: &ReadCatalogRequest) -> Result<ReadCatalogResponse, ClientError> {
        self.call_unadvertised(Target::Any, 0, request).await
    }

    /// Drops or registers a table, or converts its rejected records again. The request is sent
    /// once, because a second `drop` could hit the table that replaces the dropped one.
    ///
    /// # Errors
    /// The broker's refusal, or [`ClientError::Lost`] if it does not know the request.
    pub async fn alter_table(&self, request: &AlterTableRequest) -> Result<AlterTableResponse, ClientError> {
        let what = || format!("the table of {}", request.topic);
        let attempt = async || self.call_unadvertised(Target::Any, 0, request).await;
        let response = self.retry_if(&what(), |_| false, attempt).await?;
        check(what, response.error_code, response.error_message.as_deref()).map(|()| response)
    }
}

/// Returns one of the numbers of a table, unless the broker has not loaded the table.
pub fn known(table: &DescribedTable, number: i64) -> Option<i64> {
    (!table.metadata_location.is_empty() && number >= 0).then_some(number)
}

/// Returns the share of the topic's offsets that a table covers, if it is known.
pub fn progress(table: &DescribedTable) -> Option<f64> {
    let (covered, lag) = (known(table, table.covered_offsets)? as f64, known(table, table.lag_offsets)? as f64);
    Some(if lag > 0.0 { covered / (covered + lag) } else { 1.0 })
}

/// Returns the operator's next step for a table that gets no rows, or lacks some.
pub fn advice(table: &DescribedTable) -> Option<String> {
    let topic = &table.topic;
    Some(match &*table.state {
        "stopped" => format!(
            "the table continues when the cause is gone; `ailurus table drop {topic}` replaces it with a new one that \
             has the topic's present records"
        ),
        "waiting" => "the brokers keep trying, and the records wait in the topic".to_owned(),
        "unknown" => "the leader of partition 0 does not answer; see `ailurus cluster health`".to_owned(),
        "detached" => format!(
            "the topic is deleted, or its iceberg.mode is none; `ailurus table drop {topic}` removes the table from \
             the catalog"
        ),
        _ if table.rejected_rows > 0 && !table.is_retrying => format!(
            "the column `reason` of {}.{} explains each rejected record; `ailurus table retry {topic}` converts them \
             again",
            table.rejected_namespace, table.name
        ),
        _ => return None,
    })
}
