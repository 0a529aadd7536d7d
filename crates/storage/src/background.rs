//! Background tasks that read stored records: their memory for decompression, from the shard's
//! budget, and their pauses.

use ailurus_record::Workspace;
use ailurus_rt as rt;

/// The workspace for reading records in the background, when no producer waits for the result.
/// Background work has its own part of the memory budget. Producers use that part only for very
/// large or very long batches.
#[derive(Clone, Copy, Debug)]
pub struct Background;

impl Workspace for Background {
    type Permit = rt::Permit;

    async fn memory(&self, bytes: u64) -> Option<rt::Permit> {
        rt::decompression_memory().acquire_background(bytes).await
    }

    async fn pause(&self) {
        rt::yield_if_needed().await;
    }
}
