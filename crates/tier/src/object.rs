//! Builds objects, and the roots that list them. Nothing here performs I/O.

use std::mem::{replace, take};

use ailurus_base::crc::crc32c;
use ailurus_model::{Offset, Term, TopicIdPartition};
use bytes::{BufMut, Bytes};

use crate::block::{BlockBuilder, RemoteBatch, SectionParts};
use crate::names::ObjectName;
use crate::root::{FORMAT_VERSION, TierRoot};
use crate::row::{BLOCK_HEIGHT, ObjectSection, SEGMENT_HEIGHT, TierRow, encode_rows, recount};

/// The last bytes of every object.
pub(crate) const MAGIC: &[u8; 7] = b"AILTIER";
/// The largest size at which an object is full. Larger objects would save few requests.
pub(crate) const OBJECT_BYTES_MAX: usize = 16 << 20;
/// The largest size at which a block is full. It is the default size of a fetch from a partition.
const BLOCK_BYTES_MAX: usize = 1 << 20;

/// The sizes of the parts of a tier. A reader needs none of them, so brokers may differ.
#[derive(Clone, Copy, Debug)]
pub struct ObjectSizes {
    /// Size at which an object is full.
    pub object_bytes: usize,
    /// Size at which a block is full.
    pub block_bytes: usize,
    /// Rows in a page.
    pub page_rows: usize,
    /// Shared rows in a root, after which their records are rewritten to an object of their own.
    pub shared_rows_max: usize,
}

impl ObjectSizes {
    /// Returns the sizes for objects of at most about `object_bytes`.
    pub fn within(object_bytes: usize) -> ObjectSizes {
        let object_bytes = object_bytes.min(OBJECT_BYTES_MAX);
        ObjectSizes {
            object_bytes,
            block_bytes: BLOCK_BYTES_MAX.min(object_bytes / 8),
            page_rows: 16,
            shared_rows_max: 48,
        }
    }

    /// Returns these sizes with objects and blocks of at most `bytes`.
    pub fn at_most(self, bytes: usize) -> ObjectSizes {
        ObjectSizes { object_bytes: self.object_bytes.min(bytes), block_bytes: self.block_bytes.min(bytes), ..self }
    }

    /// Returns sizes that are so small that tests reach them all the time.
    pub fn tiny() -> ObjectSizes {
        ObjectSizes { object_bytes: 4 << 10, block_bytes: 1 << 10, page_rows: 3, shared_rows_max: 4 }
    }
}

/// A block that is not part of an object yet.
struct FilledBlock {
    content: BlockContent,
    end: Offset,
    max_timestamp: i64,
    bytes: u64,
}

enum BlockContent {
    /// The section to write.
    New(SectionParts),
    /// A section of another object that could not be read.
    Lost(ObjectSection),
}

/// Consecutive batches of one partition on their way into an object.
pub struct RemoteSegmentBuilder {
    base: Offset,
    end: Offset,
    /// The end of the last batch. The next one may begin before `end`, in deleted records.
    batches_end: Offset,
    block_bytes: usize,
    filled: Vec<FilledBlock>,
    open: BlockBuilder,
    open_max_timestamp: i64,
    epochs: Vec<(Term, Offset)>,
    bytes: usize,
    /// When the records were first uploaded, in milliseconds since 1970.
    now_ms: i64,
    /// Whether the segment includes all records that were stable at `now_ms`.
    is_caught_up: bool,
}

impl RemoteSegmentBuilder {
    /// Begins a segment at `base`. A block is full when it has `block_bytes`.
    pub fn new(base: Offset, block_bytes: usize, now_ms: i64) -> RemoteSegmentBuilder {
        RemoteSegmentBuilder {
            base,
            end: base,
            batches_end: Offset::ZERO,
            block_bytes,
            filled: Vec::new(),
            open: BlockBuilder::default(),
            open_max_timestamp: -1,
            epochs: Vec::new(),
            bytes: 0,
            now_ms,
            is_caught_up: false,
        }
    }

    /// Returns the first offset.
    pub fn base(&self) -> Offset {
        self.base
    }

    /// Dates blocks without timestamps no earlier than the newest record of `row`.
    pub fn inherit_age(&mut self, row: &TierRow) {
        self.now_ms = self.now_ms.max(row.youngest_ms);
    }

    /// Returns the offset from which the segment continues.
    pub fn end(&self) -> Offset {
        self.end
    }

    /// Returns the size of the batches in bytes.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Returns whether the segment covers no offset.
    pub fn is_empty(&self) -> bool {
        self.base == self.end
    }

    /// Adds the next batch.
    pub fn push(&mut self, batch: &RemoteBatch) {
        let header = &batch.header;
        let follows = Offset(header.base_offset) >= self.batches_end;
        assert!(follows && header.next_offset() > self.end, "{header:?} does not follow offset {}", self.end);
        if self.open.bytes() >= self.block_bytes {
            self.close_block();
        }
        let term = Term(header.partition_leader_epoch);
        if self.epochs.last().is_none_or(|(latest, _)| *latest < term) {
            self.epochs.push((term, self.end));
        }
        self.open.push(batch);
        self.open_max_timestamp = self.open_max_timestamp.max(header.max_timestamp);
        self.bytes += batch.bytes.len();
        (self.end, self.batches_end) = (header.next_offset(), header.next_offset());
    }

    /// Continues at `offset`, because the log has no records before it.
    pub fn skip_to(&mut self, offset: Offset) {
        self.end = self.end.max(offset);
    }

    /// Records that the segment includes all records that were stable when it was begun.
    pub fn note_caught_up(&mut self) {
        self.is_caught_up = true;
    }

    /// Returns the segment without its leader epochs, for a caller that adds them to the root.
    pub(crate) fn without_epochs(self) -> RemoteSegmentBuilder {
        RemoteSegmentBuilder { epochs: Vec::new(), ..self }
    }

    /// Returns the root that follows `root` once this segment has led to `rows`.
    fn continued(&self, root: &TierRoot, rows: Vec<TierRow>) -> TierRoot {
        let mut next = root.with_rows(rows, &self.epochs);
        if self.is_caught_up {
            next.caught_up_ms = self.now_ms;
        }
        if root.own_and_shared().1.is_empty() {
            next.shared_since_ms = self.now_ms;
        }
        next
    }

    /// Continues after the block of `row`, which cannot be read. Its row is kept, so that readers
    /// of its offsets get an error instead of a gap.
    pub fn push_lost(&mut self, row: &TierRow) {
        assert!((row.base..row.end).contains(&self.end), "{row:?} does not follow offset {}", self.end);
        self.close_block();
        let TierRow { end, max_timestamp, bytes, section, .. } = *row;
        self.filled.push(FilledBlock { content: BlockContent::Lost(section), end, max_timestamp, bytes });
        self.end = end;
    }

    /// Ends the open block, unless it covers no offset.
    fn close_block(&mut self) {
        if self.end > self.filled.last().map_or(self.base, |last| last.end) {
            let (open, max_timestamp) = (take(&mut self.open), replace(&mut self.open_max_timestamp, -1));
            let (bytes, content) = (open.bytes() as u64, BlockContent::New(open.finish()));
            self.filled.push(FilledBlock { content, end: self.end, max_timestamp, bytes });
        }
    }
}

/// The sections of an object so far, and its directory.
struct ObjectWriter {
    name: ObjectName,
    parts: Vec<Bytes>,
    length: usize,
    directory: Vec<u8>,
}

impl ObjectWriter {
    fn new(name: ObjectName) -> ObjectWriter {
        ObjectWriter { name, parts: Vec::new(), length: 0, directory: Vec::new() }
    }

    fn add(&mut self, SectionParts { parts, length, crc }: SectionParts) -> ObjectSection {
        let narrow = |size: usize| u32::try_from(size).expect("an object and one batch are far below 4 GiB");
        let section = ObjectSection { object: self.name, position: narrow(self.length), length: narrow(length), crc };
        self.length += length;
        self.parts.extend(parts);
        section
    }

    /// Adds a node for `rows`, and returns the row that refers to it.
    fn add_node(&mut self, rows: &[TierRow], height: u8) -> TierRow {
        TierRow::above(rows, height, self.add(SectionParts::default().with(encode_rows(rows))))
    }

    /// Appends the `row` of a segment to `rows`, and adds the pages that it completes.
    fn add_pages(&mut self, rows: &mut Vec<TierRow>, row: TierRow, sizes: ObjectSizes) {
        rows.push(row);
        let level = |row: &TierRow| row.height.max(SEGMENT_HEIGHT);
        // Like a carry in a counter: enough rows of one level become one row of the next level.
        while let Some(first) = rows.len().checked_sub(sizes.page_rows)
            && rows[first..].iter().all(|row| level(row) == level(&rows[first]))
        {
            let page = self.add_node(&rows[first..], level(&rows[first]) + 1);
            rows.splice(first.., [page]);
        }
    }

    /// Adds the blocks of a segment, and returns its row.
    fn add_segment(
        &mut self,
        partition: TopicIdPartition,
        mut bytes_before: u64,
        segment: &mut RemoteSegmentBuilder,
    ) -> TierRow {
        assert!(!segment.is_empty(), "a row covers at least one offset");
        segment.close_block();
        let (mut base, mut rows) = (segment.base, Vec::new());
        for FilledBlock { content, end, max_timestamp, bytes } in segment.filled.drain(..) {
            let section = match content {
                BlockContent::New(parts) => self.add(parts),
                BlockContent::Lost(section) => section,
            };
            let youngest_ms = if max_timestamp < 0 { segment.now_ms } else { max_timestamp };
            let (oldest_ms, height) = (youngest_ms, BLOCK_HEIGHT);
            rows.push(TierRow {
                base,
                end,
                max_timestamp,
                youngest_ms,
                oldest_ms,
                bytes_before,
                bytes,
                height,
                section,
            });
            (base, bytes_before) = (end, bytes_before + bytes);
        }
        let row = match rows[..] {
            [only] if only.object() == self.name => only,
            _ => self.add_node(&rows, SEGMENT_HEIGHT),
        };
        self.directory.put_u128_le(partition.topic.0);
        self.directory.put_i32_le(partition.partition.0);
        row.encode(&mut self.directory);
        row
    }

    /// Ends the object with its directory, which makes it readable without any list.
    fn finish(mut self) -> Vec<Bytes> {
        let (length, crc) = (self.directory.len() as u32, crc32c(&self.directory));
        self.directory.put_u32_le(length);
        self.directory.put_u32_le(crc);
        self.directory.put_u8(FORMAT_VERSION);
        self.directory.put_slice(MAGIC);
        self.parts.push(self.directory.into());
        self.parts
    }
}

/// Returns the name and the content of an object for `segment`, and the root that lists it. The
/// segment begins at [`TierRoot::own_end`], and replaces all shared rows.
pub fn own_object(
    root: &TierRoot,
    mut segment: RemoteSegmentBuilder,
    id: u128,
    sizes: ObjectSizes,
) -> (ObjectName, Vec<Bytes>, TierRoot) {
    assert_eq!(segment.base, root.own_end(), "an object begins exactly where the list ends");
    let name = ObjectName::Own { partition: root.partition(), base: segment.base, id };
    let (mut object, mut rows) = (ObjectWriter::new(name), root.own_and_shared().0.to_vec());
    let row = object.add_segment(root.partition(), bytes_through(&rows), &mut segment);
    object.add_pages(&mut rows, row, sizes);
    (name, object.finish(), segment.continued(root, rows))
}

/// Like [`own_object`], for a segment that replaces whole segments of the partition's own objects.
/// `root` must be [unfolded](crate::TierTree::unfolded) at both ends of the segment, and may
/// start within it.
pub fn replacing_object(
    root: &TierRoot,
    mut segment: RemoteSegmentBuilder,
    id: u128,
    sizes: ObjectSizes,
) -> (ObjectName, Vec<Bytes>, TierRoot) {
    let (before, rest) = root.rows().split_at(root.rows().partition_point(|row| row.end <= segment.base));
    let (replaced, after) = rest.split_at(rest.partition_point(|row| row.base < segment.end));
    let is_whole = replaced.last().is_some_and(|last| last.end == segment.end && !last.object().is_shared());
    assert!(is_whole, "{root:?} has no own segment that ends at {}", segment.end);
    let name = ObjectName::Own { partition: root.partition(), base: segment.base, id };
    let (mut object, mut rows, mut after) = (ObjectWriter::new(name), before.to_vec(), after.to_vec());
    let row = object.add_segment(root.partition(), replaced[0].bytes_before, &mut segment);
    object.add_pages(&mut rows, row, sizes);
    recount(&mut after, row.bytes_through());
    (name, object.finish(), root.with_rows([rows, after].concat(), &[]))
}

fn bytes_through(rows: &[TierRow]) -> u64 {
    rows.last().map_or(0, TierRow::bytes_through)
}

/// An object that collects the recent records of several partitions.
pub struct SharedObject(ObjectWriter);

impl SharedObject {
    /// Begins an empty object.
    pub fn new(id: u128) -> SharedObject {
        SharedObject(ObjectWriter::new(ObjectName::Shared(id)))
    }

    /// Returns the name of the object.
    pub fn name(&self) -> ObjectName {
        self.0.name
    }

    /// Returns the size so far in bytes.
    pub fn bytes(&self) -> usize {
        self.0.length
    }

    /// Adds a segment that begins at [`TierRoot::end`], and returns the root that lists it.
    pub fn add(&mut self, root: &TierRoot, mut segment: RemoteSegmentBuilder) -> TierRoot {
        assert_eq!(segment.base, root.end(), "an object begins exactly where the list ends");
        let row = self.0.add_segment(root.partition(), bytes_through(root.rows()), &mut segment);
        segment.continued(root, [root.rows(), &[row]].concat())
    }

    /// Returns the content of the object.
    pub fn finish(self) -> Vec<Bytes> {
        self.0.finish()
    }
}
