//! Finds a group of any type, with its members and offsets.

use std::collections::BTreeMap;

use ailurus_client::admin::groups::GroupDescription;
use ailurus_client::{Client, ClientError, TopicPartition};
use ailurus_cluster::OFFSETS_TOPIC;
use ailurus_wire::ErrorCode;
use serde::Deserialize;

use crate::http::ApiError;
use crate::shard::WorkContext;

/// Maximum length of a group's id in bytes, as in Kafka.
const ID_BYTES_MAX: usize = 32_767;

/// The group that a request is about.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams), into_params(parameter_in = Query))]
pub(super) struct GroupId {
    /// The group's id.
    #[cfg_attr(test, param(max_length = 32767))]
    pub(super) id: String,
}

/// A group that exists.
pub(super) struct FoundGroup {
    pub(super) description: GroupDescription,
    /// The committed offsets. A share group has start offsets in their place.
    pub(super) offsets: BTreeMap<TopicPartition, i64>,
    /// The lag of a share group. It can be less than the offsets suggest, because records after the
    /// start offset may be finished.
    pub(super) share_lags: BTreeMap<TopicPartition, i64>,
}

impl FoundGroup {
    /// Asks the group's coordinator. Offsets in topics that the user may not describe are left out.
    pub(super) async fn ask(context: &WorkContext, id: &str) -> Result<FoundGroup, ApiError> {
        check_possible(context, id)?;
        let client = &context.client;
        match Box::pin(client.describe_group(id)).await {
            Err(error) if error.code() == Some(ErrorCode::GroupIdNotFound) => {
                match Box::pin(share_group(client, id)).await {
                    Err(error) if is_no_share_group(&error) => Err(missing()),
                    found => Ok(found?),
                }
            }
            description => {
                let description = description?;
                let offsets =
                    Box::pin(client.committed(id)).await?.into_iter().map(|(place, it)| (place, it.offset)).collect();
                Ok(FoundGroup { description, offsets, share_lags: BTreeMap::new() })
            }
        }
    }

    pub(super) fn is_share(&self) -> bool {
        self.description.group_type == "share"
    }
}

/// Refuses an id that no group can have. This also keeps the search for a coordinator from creating
/// the topic of offsets in a cluster that never had a group.
pub(super) fn check_possible(context: &WorkContext, id: &str) -> Result<(), ApiError> {
    if id.len() > ID_BYTES_MAX {
        return Err(ApiError::invalid(format!("a group's id has at most {ID_BYTES_MAX} bytes")));
    }
    context.shard.cluster().state().topic(OFFSETS_TOPIC).map(drop).ok_or_else(missing)
}

fn missing() -> ApiError {
    ApiError::not_found("there is no group with this id")
}

/// Returns whether the group is missing, or the cluster has no share groups at all.
fn is_no_share_group(error: &ClientError) -> bool {
    matches!(error, ClientError::Unsupported { .. })
        || matches!(error.code(), Some(ErrorCode::GroupIdNotFound | ErrorCode::UnsupportedVersion))
}

async fn share_group(client: &Client, id: &str) -> Result<FoundGroup, ClientError> {
    let description = client.describe_share_group(id).await?;
    let (mut offsets, mut share_lags) = (BTreeMap::new(), BTreeMap::new());
    for (place, offset) in client.share_offsets(id).await? {
        share_lags.extend(offset.lag.map(|lag| (place.clone(), lag)));
        offsets.insert(place, offset.start);
    }
    Ok(FoundGroup { description, offsets, share_lags })
}
