//! One data file, from its first row to its footer.

use ailurus_base::crc::crc32c;
use ailurus_iceberg::{DataFile, PartitionValues};
use bytes::Bytes;
use parquet::errors::Result;
use parquet::file::writer::SerializedFileWriter;

use super::buffer::{LeafBlocks, LeafBuffer};
use super::encode::encode_block;
use super::layout::ParquetLayout;
use super::metrics::LeafMetrics;
use crate::checksums;

/// An estimate of the memory that describes one leaf of one row group.
const CHUNK_METADATA_BYTES: usize = 640;

/// The number of leaves with metrics in manifests, as in Iceberg's library.
const MEASURED_LEAVES_MAX: usize = 100;

/// A complete Parquet file.
#[derive(Debug)]
pub struct EncodedFile {
    /// The content, in consecutive pieces.
    pub parts: Vec<Bytes>,
    /// The entry for a manifest. The caller sets the path.
    pub file: DataFile,
}

impl EncodedFile {
    /// Returns a copy of the content in one piece.
    pub fn bytes(&self) -> Bytes {
        self.parts.concat().into()
    }
}

/// A file that takes further rows.
pub(super) struct OpenDataFile {
    /// The rows of the next row group.
    leaves: Vec<LeafBlocks>,
    buffered_bytes: usize,
    /// The metrics of the encoded rows, each with the index of its leaf.
    metrics: Vec<(usize, LeafMetrics)>,
    /// Created with the first row group, because a writer may have thousands of tiny files.
    encoder: Option<Box<SerializedFileWriter<Vec<u8>>>>,
    parts: Vec<Bytes>,
    chunk_checksums: Vec<u32>,
}

impl OpenDataFile {
    pub(super) fn new(layout: &ParquetLayout) -> OpenDataFile {
        let measured = layout.leaves.iter().enumerate().filter(|(_, leaf)| !leaf.is_repeated).take(MEASURED_LEAVES_MAX);
        OpenDataFile {
            leaves: vec![LeafBlocks::default(); layout.leaves.len()],
            buffered_bytes: 0,
            metrics: measured.map(|(index, leaf)| (index, LeafMetrics::new(*leaf))).collect(),
            encoder: None,
            parts: Vec::new(),
            chunk_checksums: Vec::new(),
        }
    }

    /// Returns the memory that a row group takes in addition to its rows.
    pub(super) fn metadata_bytes(layout: &ParquetLayout) -> usize {
        layout.fields.len() * CHUNK_METADATA_BYTES
    }

    pub(super) fn buffered_bytes(&self) -> usize {
        self.buffered_bytes
    }

    /// Adds a row, and returns the bytes by which the buffers have grown.
    pub(super) fn append(&mut self, row: &[LeafBuffer]) -> usize {
        let grown = self.leaves.iter_mut().zip(row).map(|(leaf, entries)| leaf.push(entries)).sum();
        self.buffered_bytes += grown;
        grown
    }

    /// Encodes and frees the buffered rows. Returns the encoded size.
    pub(super) fn end_row_group(&mut self, layout: &ParquetLayout) -> Result<usize> {
        let encoder = match &mut self.encoder {
            Some(encoder) => encoder,
            absent => {
                let encoder = SerializedFileWriter::new(Vec::new(), layout.message.clone(), layout.properties.clone())?;
                absent.insert(Box::new(encoder))
            }
        };
        // Most rows shrink to less than half, so the output is not copied as it grows.
        encoder.inner_mut().reserve(self.buffered_bytes / 2);
        let mut group = encoder.next_row_group()?;
        for (index, blocks) in self.leaves.iter_mut().enumerate() {
            let mut column = group.next_column()?.expect("the file has a column for each leaf");
            let mut measured = self.metrics.iter_mut().find(|(leaf, _)| *leaf == index);
            for block in blocks.take() {
                if let Some((_, metrics)) = &mut measured {
                    metrics.add(&block);
                }
                encode_block(column.untyped(), layout.leaves[index], block)?;
            }
            column.close()?;
        }
        let (group, part) = (group.close()?, take_output(encoder)?);
        let part_start = encoder.bytes_written() - part.len();
        for (start, length) in group.columns().iter().map(|chunk| chunk.byte_range()) {
            self.chunk_checksums.push(crc32c(&part[start as usize - part_start..][..length as usize]));
        }
        self.parts.push(part);
        self.buffered_bytes = 0;
        Ok(group.compressed_size().try_into()?)
    }

    pub(super) fn finish(
        mut self,
        layout: &ParquetLayout,
        spec_id: i32,
        partition: PartitionValues,
    ) -> Result<EncodedFile> {
        if self.buffered_bytes > 0 {
            self.end_row_group(layout)?;
        }
        let mut encoder = self.encoder.expect("a file has at least one row");
        encoder.append_key_value_metadata(checksums::footer_entry(&self.chunk_checksums));
        let (footer, tail) = (encoder.finish()?, take_output(&mut encoder)?);
        self.parts.push([&checksums::of_footer(&tail), &tail[..]].concat().into());
        let groups = footer.row_groups();
        let leaf_bytes = |index| groups.iter().map(|group| group.column(index).byte_range().1).sum();
        let file = DataFile {
            spec_id,
            partition,
            record_count: footer.file_metadata().num_rows().try_into()?,
            size_bytes: self.parts.iter().map(|part| part.len() as u64).sum(),
            columns: self.metrics.iter().map(|(index, metrics)| metrics.describe(leaf_bytes(*index))).collect(),
            split_offsets: groups.iter().map(|group| group.column(0).byte_range().0.cast_signed()).collect(),
            ..DataFile::default()
        };
        Ok(EncodedFile { parts: self.parts, file })
    }
}

/// Returns the bytes since the last call, without spare capacity.
fn take_output(encoder: &mut SerializedFileWriter<Vec<u8>>) -> Result<Bytes> {
    encoder.flush()?;
    Ok(std::mem::take(encoder.inner_mut()).into_boxed_slice().into())
}
