//! Handles StreamsGroupTopologyDescriptionUpdate (KIP-1331), like a Kafka broker without a plug-in
//! for descriptions. No heartbeat asks for one, and one that arrives anyway is refused.

use ailurus_cluster::metadata::features::Feature;
use ailurus_security::acl::Operation;
use ailurus_wire::ErrorCode;
use ailurus_wire::streams_group_topology_description_update::{
    StreamsGroupTopologyDescriptionUpdateRequest as UpdateRequest,
    StreamsGroupTopologyDescriptionUpdateResponse as UpdateResponse,
};

use ailurus_kafka::errors;
use ailurus_kafka::request::RequestContext;

pub(crate) async fn update(request: &mut RequestContext, body: UpdateRequest) -> UpdateResponse {
    let check_right = |()| request.check_group(Operation::Read, &body.group_id).map_err(errors::explained);
    let (error_code, why) = match request.check_enabled(Feature::Streams).and_then(check_right) {
        Ok(()) => (ErrorCode::UnsupportedVersion, "the broker stores no descriptions of topologies".to_owned()),
        Err(refusal) => refusal,
    };
    UpdateResponse { error_code, error_message: Some(why.into()), ..Default::default() }
}
