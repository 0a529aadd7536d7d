//! Decides which requests begin while earlier requests of their connection still wait.
//!
//! Kafka handles the requests of a connection one at a time, so clients take a later response for
//! the newer one. For example, a consumer overwrites the high watermark from a Fetch with the end
//! offset from a ListOffsets behind it. A request therefore begins only when the responses before
//! it are ready, unless [`may_overlap`] names it.

use ailurus_rt as rt;
use ailurus_wire::ApiKey;

use crate::api::fetch::STAY_WITHOUT_MEMORY;
use crate::connection::client_context::ClientContext;
use crate::connection::frame_reader::{ReadEnd, RequestFrame};
use crate::shard::KafkaShard;

/// Returns whether the request in `frame` may begin before the earlier responses are ready.
///
/// Fetches wait for these responses before they read records. The other requests are frequent or
/// urgent, and their responses report only their own outcome.
pub(super) fn may_overlap(frame: &[u8]) -> bool {
    let api = frame.first_chunk().and_then(|key| ApiKey::from_code(i16::from_be_bytes(*key)));
    matches!(
        api,
        Some(
            ApiKey::Produce
                | ApiKey::Fetch
                | ApiKey::ShareFetch
                | ApiKey::ShareAcknowledge
                | ApiKey::OffsetCommit
                | ApiKey::JoinGroup
                | ApiKey::SyncGroup
                | ApiKey::LeaveGroup
                | ApiKey::AddPartitionsToTxn
                | ApiKey::AddOffsetsToTxn
                | ApiKey::TxnOffsetCommit
                | ApiKey::GetTelemetrySubscriptions
                | ApiKey::PushTelemetry
        )
    )
}

/// Keeps a frame until the earlier responses are `ready`. Meanwhile the frame takes memory for
/// waits, because a fetch may wait for weeks, and other connections need the memory for frames.
/// Such frames leave half of the memory for waits to fetches.
///
/// # Errors
/// The frame has got no such memory, and has waited for [`STAY_WITHOUT_MEMORY`].
pub(super) async fn hold_back(
    shard: &KafkaShard,
    client: &ClientContext,
    (_, permit): &mut RequestFrame,
    ready: impl Future<Output = ()>,
) -> Result<(), ReadEnd> {
    let (memory, bytes) = (shard.admission().for_waits(), permit.bytes());
    // The largest permit is half of the memory.
    if memory.free() >= bytes + memory.largest()
        && let Some(kept) = memory.try_acquire(bytes)
    {
        *permit = kept;
        ready.await;
    } else if rt::timeout(STAY_WITHOUT_MEMORY, ready).await.is_err() {
        let reason =
            "a request has waited for 5 s behind earlier ones, and too little memory is free for a longer wait";
        shard.refusals().note(client.address().ip(), None, reason);
        return Err(ReadEnd::Gone);
    }
    Ok(())
}
