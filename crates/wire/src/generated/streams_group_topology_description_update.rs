//! StreamsGroupTopologyDescriptionUpdate (API 93), versions 0 to 0.
//!
//! Written by `cargo xtask codegen` from `messages/streams_group_topology_description_update.txt`.

use crate::{ApiKey, ErrorCode, Message, Reader, Request, Response, Str, WireError, Writer};

impl Message for StreamsGroupTopologyDescriptionUpdateRequest {
    const API: ApiKey = ApiKey::StreamsGroupTopologyDescriptionUpdate;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Request for StreamsGroupTopologyDescriptionUpdateRequest {
    type Response = StreamsGroupTopologyDescriptionUpdateResponse;
}

/// Sends the description of a topology to a broker that has asked for it (KIP-1331).
#[derive(Debug, Clone, PartialEq, Default)]
pub struct StreamsGroupTopologyDescriptionUpdateRequest {
    /// The group's id.
    pub group_id: Str,
    /// The member's id.
    pub member_id: Str,
    /// The epoch of the described topology.
    pub topology_epoch: i32,
    /// The nodes of the topology.
    pub topology_description: TopologyDescription,
}

impl StreamsGroupTopologyDescriptionUpdateRequest {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.group_id = r.str()?;
        m.member_id = r.str()?;
        m.topology_epoch = r.i32()?;
        m.topology_description = TopologyDescription::read_fields(r, version)?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.str(&self.group_id);
        w.str(&self.member_id);
        w.i32(self.topology_epoch);
        self.topology_description.write_fields(w, version);
        w.tags(0);
    }
}

/// The nodes of the topology.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct TopologyDescription {
    /// One entry per subtopology.
    pub subtopologies: Vec<TopologyDescriptionSubtopology>,
    /// The stores of which each process has a full copy.
    pub global_stores: Vec<TopologyDescriptionGlobalStore>,
}

impl TopologyDescription {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.subtopologies = r.array(2, |r| TopologyDescriptionSubtopology::read_fields(r, version))?;
        m.global_stores = r.array(12, |r| TopologyDescriptionGlobalStore::read_fields(r, version))?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.array(&self.subtopologies, |w, x| x.write_fields(w, version));
        w.array(&self.global_stores, |w, x| x.write_fields(w, version));
        w.tags(0);
    }
}

/// One entry per subtopology.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct TopologyDescriptionSubtopology {
    /// The subtopology's id, which is unique in its topology.
    pub subtopology_id: Str,
    /// The sources, processors and sinks.
    pub nodes: Vec<TopologyDescriptionNode>,
}

impl TopologyDescriptionSubtopology {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.subtopology_id = r.str()?;
        m.nodes = r.array(6, |r| TopologyDescriptionNode::read_fields(r, version))?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.str(&self.subtopology_id);
        w.array(&self.nodes, |w, x| x.write_fields(w, version));
        w.tags(0);
    }
}

/// The sources, processors and sinks.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct TopologyDescriptionNode {
    /// The name of the node.
    pub name: Str,
    /// 1 = source, 2 = processor, 3 = sink.
    pub node_type: i8,
    /// The topics that a source reads.
    pub source_topics: Vec<Str>,
    /// The topic that a sink writes, or null.
    pub sink_topic: Option<Str>,
    /// The state stores that a processor uses.
    pub stores: Vec<Str>,
    /// The nodes that get the output of this one.
    pub successors: Vec<Str>,
}

impl TopologyDescriptionNode {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.name = r.str()?;
        m.node_type = r.i8()?;
        m.source_topics = r.array(1, |r| r.str())?;
        m.sink_topic = r.opt_str()?;
        m.stores = r.array(1, |r| r.str())?;
        m.successors = r.array(1, |r| r.str())?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.str(&self.name);
        w.i8(self.node_type);
        w.array(&self.source_topics, |w, x| w.str(x));
        w.opt_str(&self.sink_topic);
        w.array(&self.stores, |w, x| w.str(x));
        w.array(&self.successors, |w, x| w.str(x));
        w.tags(0);
    }
}

/// The stores of which each process has a full copy.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct TopologyDescriptionGlobalStore {
    /// The node that reads the topic of the store.
    pub source: TopologyDescriptionNode,
    /// The node that updates the store.
    pub processor: TopologyDescriptionNode,
}

impl TopologyDescriptionGlobalStore {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.source = TopologyDescriptionNode::read_fields(r, version)?;
        m.processor = TopologyDescriptionNode::read_fields(r, version)?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        self.source.write_fields(w, version);
        self.processor.write_fields(w, version);
        w.tags(0);
    }
}

impl Message for StreamsGroupTopologyDescriptionUpdateResponse {
    const API: ApiKey = ApiKey::StreamsGroupTopologyDescriptionUpdate;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Response for StreamsGroupTopologyDescriptionUpdateResponse {
    fn throttle_time_ms(&self) -> i32 {
        self.throttle_time_ms
    }

    fn set_throttle_time_ms(&mut self, time: i32) {
        self.throttle_time_ms = time;
    }
}

/// The answer to [`StreamsGroupTopologyDescriptionUpdateRequest`].
#[derive(Debug, Clone, PartialEq, Default)]
pub struct StreamsGroupTopologyDescriptionUpdateResponse {
    /// The time in ms for which a quota delayed the request.
    pub throttle_time_ms: i32,
    /// The error, or `None`.
    pub error_code: ErrorCode,
    /// The error message for users; null if there is no error.
    pub error_message: Option<Str>,
}

impl StreamsGroupTopologyDescriptionUpdateResponse {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.throttle_time_ms = r.i32()?;
        m.error_code = r.error_code()?;
        m.error_message = r.opt_str()?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.i32(self.throttle_time_ms);
        w.error_code(self.error_code);
        w.opt_str(&self.error_message);
        w.tags(0);
    }
}
