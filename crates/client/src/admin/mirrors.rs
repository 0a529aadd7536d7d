//! Requests about the mirrors of an Ailurus cluster. Brokers do not advertise them.

use std::time::Duration;

use ailurus_base::HashMap;
use ailurus_rt as rt;
use ailurus_wire::ErrorCode;
use ailurus_wire::alter_mirror::{AlterMirrorRequest, AlterMirrorResponse};
use ailurus_wire::describe_mirrors::{DescribeMirrorsRequest, DescribedMirror};
use ailurus_wire::verify_mirror::{VerifyMirrorRequest, VerifyMirrorResponse};

use crate::error::check;
use crate::{Client, ClientError, Target};

/// In [`VerifyMirrorResponse::keys`], the flag of a record that the source has.
pub const IN_SOURCE: u8 = 1;
/// The flag of a record that the mirror has.
pub const IN_MIRROR: u8 = 2;
/// The flag of a record without a value.
pub const IS_TOMBSTONE: u8 = 4;
/// In [`VerifyMirrorResponse::check_state`]: the leader has yet to compare the sides by itself.
pub const CHECK_PENDING: i8 = 1;
/// The leader knows of no difference.
pub const CHECK_EQUAL: i8 = 2;
/// The leader knows that the sides differ.
pub const CHECK_DIFFERS: i8 = 3;

/// Time limit of a request that waits for the source, which may be large, slow or limited.
const SOURCE_TIME_MAX: Duration = Duration::from_secs(600);
/// Time after which a verification stops waiting for a copy that does not advance.
const STANDSTILL_MAX: Duration = Duration::from_secs(15);
/// The pause before a verification asks again whether the copy has advanced.
const LAG_PAUSE: Duration = Duration::from_millis(100);
/// The pause before a verification asks again for the outcome of the leader's comparison.
const CHECK_PAUSE: Duration = Duration::from_millis(500);
/// A verification waits for that outcome for this time, plus this multiple of its own duration.
const CHECK_WAIT: (Duration, u32) = (Duration::from_secs(20), 10);
/// Maximum number of differences that a verification describes for one partition.
const DIFFERENCES_MAX: usize = 5;

/// The result of comparing a mirrored partition with its source.
#[derive(Clone, Default, Debug)]
pub struct PartitionComparison {
    /// Whether the records were compared by key. The checksums may differ then.
    pub is_compacted: bool,
    /// The number of the source's batches that were compared.
    pub batches: i64,
    /// Their size.
    pub bytes: i64,
    /// The checksums of the source and of the mirror.
    pub checksums: (u64, u64),
    /// The offset up to which the partition was compared.
    pub end: i64,
    /// One sentence for each of the first differences. Empty if both sides are equal.
    pub differences: Vec<String>,
}

/// The keys of a compacted partition whose latest values differ so far, each with the sides that
/// have a value which the other side lacks.
#[derive(Default)]
struct UnsettledKeys(HashMap<u64, u8>);

impl UnsettledKeys {
    /// Takes the next part of [`VerifyMirrorResponse::keys`].
    fn add(&mut self, keys: &[u8]) {
        for [key @ .., flags] in keys.as_chunks::<9>().0 {
            let key = u64::from_be_bytes(*key);
            let after = unsettled_sides(self.0.remove(&key).unwrap_or(0), *flags);
            if after != 0 {
                self.0.insert(key, after);
            }
        }
    }
}

/// Returns the sides that have a value of a key which the other side lacks. They were `before`, and
/// the next record of the key has these `flags`.
pub fn unsettled_sides(before: u8, flags: u8) -> u8 {
    let sides = flags & (IN_SOURCE | IN_MIRROR);
    match (sides == IN_SOURCE | IN_MIRROR, flags & IS_TOMBSTONE != 0) {
        (true, _) => 0,
        // The other side may have removed the tombstone, but only with all older values.
        (false, true) => before & !sides,
        (false, false) => before | sides,
    }
}

impl Client {
    /// Creates, changes, promotes or removes a mirror. The request is sent once.
    ///
    /// # Errors
    /// The broker's refusal, or [`ClientError::Lost`] if it does not know the request.
    pub async fn alter_mirror(&self, request: &AlterMirrorRequest) -> Result<AlterMirrorResponse, ClientError> {
        let what = || format!("mirror {}", request.name);
        let attempt = async || self.call_unadvertised(Target::Any, 0, request).await;
        let response = self.retry_for(SOURCE_TIME_MAX, &what(), |_| false, attempt).await?;
        check(what, response.error_code, response.error_message.as_deref()).map(|()| response)
    }

    /// Describes the mirror with this name if it exists, or all mirrors.
    ///
    /// # Errors
    /// The broker's refusal, or [`ClientError::Lost`] if it does not know the request.
    pub async fn describe_mirrors(
        &self,
        name: Option<&str>,
        with_partitions: bool,
    ) -> Result<Vec<DescribedMirror>, ClientError> {
        let request = DescribeMirrorsRequest { name: name.map(Into::into), with_partitions };
        let attempt = async || self.call_unadvertised(Target::Any, 0, &request).await;
        let response = self.retry_if("the mirrors", |_| false, attempt).await?;
        check(|| "the mirrors".to_owned(), response.error_code, None).map(|()| response.mirrors)
    }

    /// Compares a mirrored partition with all records that its source has at the call. Waits for a
    /// copy that is behind, as long as it advances.
    ///
    /// # Errors
    /// One of the two sides cannot be read.
    pub async fn verify_mirror(&self, topic: &str, partition_index: i32) -> Result<PartitionComparison, ClientError> {
        let mut request = VerifyMirrorRequest { topic: topic.into(), partition_index, ..Default::default() };
        let (mut found, mut keys) = (PartitionComparison::default(), UnsettledKeys::default());
        let (mut goal, mut extensions, mut advanced_at, began) = (None, 3, rt::now(), rt::now());
        loop {
            let part = self.verify_part(&request).await?;
            keys.add(&part.keys);
            found.add(&part);
            let goal = goal.get_or_insert(part.source_end_offset);
            *goal = part.source_end_offset.min(*goal);
            if part.next_offset >= *goal && !keys.0.is_empty() && part.source_end_offset > *goal && extensions > 0 {
                // The source may have compacted a key for a record that it got meanwhile.
                (*goal, extensions) = (part.source_end_offset, extensions - 1);
            }
            if part.next_offset >= *goal {
                break;
            } else if part.is_final
                || advanced_at.elapsed() >= STANDSTILL_MAX && part.next_offset <= request.from_offset
            {
                found.differences.push(format!(
                    "the mirror lacks the offsets from {} to {}",
                    part.next_offset,
                    *goal - 1
                ));
                return Ok(found);
            } else if part.next_offset > request.from_offset {
                advanced_at = rt::now();
            } else {
                rt::sleep(LAG_PAUSE).await;
            }
            (request.from_offset, request.wants_keys) = (part.next_offset, !keys.0.is_empty());
        }
        (request.from_offset, request.wants_keys) = (i64::MAX, false);
        if !keys.0.is_empty() && !self.leader_finds_equal(request, began.elapsed()).await? {
            found.differences.push(format!("keys with another latest value: {}", keys.0.len()));
        }
        Ok(found)
    }

    /// Lets the leader compare the partition by itself. It can tell a difference from a compaction
    /// during the verification, and records it for `recopy`. `request` is for an empty part.
    async fn leader_finds_equal(&self, mut request: VerifyMirrorRequest, taken: Duration) -> Result<bool, ClientError> {
        let deadline = rt::now() + CHECK_WAIT.0 + CHECK_WAIT.1 * taken;
        request.starts_check = true;
        loop {
            let state = self.verify_part(&request).await?.check_state;
            if state != CHECK_PENDING || rt::now() >= deadline {
                return Ok(state == CHECK_EQUAL);
            }
            request.starts_check = false;
            rt::sleep(CHECK_PAUSE).await;
        }
    }

    async fn verify_part(&self, request: &VerifyMirrorRequest) -> Result<VerifyMirrorResponse, ClientError> {
        let (topic, index, deadline) = (&*request.topic, request.partition_index, rt::now() + self.config().timeout);
        let what = || format!("{topic} partition {index}");
        let may_pass = |error: &ClientError| {
            error.is_retriable() && error.code() != Some(ErrorCode::UnknownTopicOrPartition) && rt::now() < deadline
        };
        let attempt = async || {
            let response = self.call_unadvertised(Target::Leader(topic, index), 0, request).await?;
            check(what, response.error_code, response.error_message.as_deref()).map(|()| response)
        };
        self.retry_for(SOURCE_TIME_MAX, &what(), may_pass, attempt).await
    }
}

impl PartitionComparison {
    fn add(&mut self, part: &VerifyMirrorResponse) {
        (self.is_compacted, self.end) = (part.is_compacted, part.next_offset);
        self.batches += part.batches;
        self.bytes += part.size_bytes;
        self.checksums.0 = self.checksums.0.wrapping_add(part.source_checksum.cast_unsigned());
        self.checksums.1 = self.checksums.1.wrapping_add(part.mirror_checksum.cast_unsigned());
        for text in part.differences.iter().map(ToString::to_string) {
            if self.differences.len() < DIFFERENCES_MAX && !self.differences.contains(&text) {
                self.differences.push(text);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_record_on_one_side_is_a_difference_unless_a_later_one_replaces_it() {
        let both = IN_SOURCE | IN_MIRROR;
        let cases: [(&[u8], bool); 6] = [
            (&[IN_MIRROR, both], true),
            (&[IN_MIRROR, IN_SOURCE, both | IS_TOMBSTONE], true),
            (&[IN_SOURCE, IN_SOURCE | IS_TOMBSTONE], true),
            (&[both, IN_SOURCE], false),
            (&[IN_MIRROR], false),
            (&[IN_MIRROR, IN_SOURCE | IS_TOMBSTONE], false),
        ];
        for (flags, is_equal) in cases {
            let mut keys = UnsettledKeys::default();
            flags.iter().for_each(|flags| keys.add(&[0, 0, 0, 0, 0, 0, 0, 7, *flags]));
            assert_eq!(keys.0.is_empty(), is_equal, "{flags:?}");
        }
    }
}
