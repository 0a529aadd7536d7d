//! Compresses batches with the codec that their topic's `compression.type` names, on the shard that
//! received them.
//!
//! The new batches of one request may be far larger than the request. So the caller passes each
//! batch to its owner before the next one is compressed, together with the permit that covers it.

use ailurus_cluster::ClusterShard;
use ailurus_cluster::metadata::state::Topic;
use ailurus_record::{Codec, Compression, RecordError, Workspace};
use ailurus_rt::{self as rt, Permit};
use ailurus_service::ForProducer;
use ailurus_settings::{CompressionType, TopicConfig};
use ailurus_wire::ErrorCode;

use super::response::AppendFailure;
use super::verify::{ProduceItem, batch_bytes_max, too_large};

/// Returns how the batches of a topic are compressed; `None` if they stay as they were sent.
pub(crate) fn compression_of(topic: &Topic, config: &TopicConfig) -> Option<Compression> {
    let (codec, level) = match config.compression_type {
        CompressionType::Producer => return None,
        // As in Kafka, the broker's default does not apply to the state of coordinators.
        _ if topic.is_internal() => return None,
        CompressionType::Uncompressed => (Codec::None, None),
        CompressionType::Gzip => (Codec::Gzip, Some(config.compression_gzip_level)),
        CompressionType::Snappy => (Codec::Snappy, None),
        CompressionType::Lz4 => (Codec::Lz4, Some(config.compression_lz4_level)),
        CompressionType::Zstd => (Codec::Zstd, Some(config.compression_zstd_level)),
    };
    Some(Compression { codec, level })
}

/// Gives the batch of `item` the codec of its topic. Returns the permit for the new batch; `None`
/// if the batch has that codec already.
pub(super) async fn recompress(
    cluster: &ClusterShard,
    item: &mut ProduceItem,
) -> Result<Option<Permit>, AppendFailure> {
    let (to, bytes_max) = {
        let state = cluster.state();
        let topic =
            state.topic_by_id(item.target.topic).ok_or(AppendFailure::of(ErrorCode::UnknownTopicOrPartition))?;
        let config = cluster.topic_config(topic);
        if config.cleanup_policy.compact && item.batch.first_null_key.is_some() {
            // The owner refuses the batch, and names the records without a key.
            item.has_own_codec = false;
            return Ok(None);
        }
        (compression_of(topic, &config), batch_bytes_max(topic, &config))
    };
    let Some(to) = to.filter(|to| to.codec != item.batch.codec) else { return Ok(None) };
    let recompressed = ailurus_record::recompress(&item.batch, to, bytes_max.0, &ForRecompression).await;
    let (batch, permit) = recompressed.map_err(|error| match error {
        RecordError::Grown { .. } => {
            too_large(bytes_max, format_args!("the batch with the topic's compression.type ({})", to.codec.name()))
        }
        error => AppendFailure::from(error),
    })?;
    item.batch = batch;
    Ok(permit.map(|mut permit| permit.split(item.batch.bytes.len() as u64)))
}

/// Provides memory and pauses for [`recompress`]. A batch may wait long for its owner, so it never
/// takes the memory of small decoders, which all other compressed batches need.
struct ForRecompression;

impl Workspace for ForRecompression {
    type Permit = Permit;

    async fn memory(&self, bytes: u64) -> Option<Permit> {
        rt::decompression_memory().acquire_large(bytes).await
    }

    async fn memory_for_long(&self, bytes: u64) -> Option<Permit> {
        ForProducer.memory_for_long(bytes).await
    }

    async fn pause(&self) {
        rt::yield_if_needed().await;
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use ailurus_rt::sim::{Sim, SimConfig};

    use super::*;

    #[test]
    fn other_batches_do_not_wait_for_a_long_one() {
        let test = async || {
            let bytes = rt::decompression_memory().largest() / 2;
            let _long = ForRecompression.memory_for_long(bytes).await.unwrap();
            assert!(rt::timeout(Duration::from_secs(1), ForRecompression.memory(bytes)).await.is_ok());
        };
        Sim::new(1, SimConfig::default()).run(test).finished();
    }
}
