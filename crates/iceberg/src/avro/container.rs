//! Writes and reads container files.
//!
//! ```text
//! "Obj" 1 | metadata | marker | ( count | size | compressed records | marker )*
//! ```
//!
//! Files are written with deflate, the one codec that all readers have.

use std::io::{Read, Write};

use flate2::{Compression, Crc};

use super::input::AvroSource;
use super::output::AvroSink;
use super::shape::AvroShape;
use super::value::AvroNode;
use crate::error::{IcebergError, IcebergResult, invalid};

const MAGIC: &[u8] = b"Obj\x01";

/// The marker of our files. Only readers that split a file need a random one, and no reader
/// splits a manifest.
const MARKER: &[u8; 16] = b"ailurus-manifest";

/// The size at which a block is closed.
const BLOCK_BYTES: usize = 64 << 10;

/// The maximum size of a decompressed block. Some writers put a whole manifest into one.
const BLOCK_BYTES_MAX: usize = 64 << 20;

/// The maximum size of all decompressed blocks. Engines aim at manifests of 8 MiB, compressed.
const CONTENT_BYTES_MAX: usize = 256 << 20;

/// The maximum size of the Avro schema, which takes about 4 KiB in a manifest.
const SCHEMA_BYTES_MAX: usize = 256 << 10;

/// A container file that is being written.
pub(crate) struct ContainerWriter {
    /// The header and the closed blocks.
    file: AvroSink,
    block: AvroSink,
    block_records: u64,
}

impl ContainerWriter {
    pub(crate) fn new(schema: String, mut metadata: Vec<(&str, String)>) -> ContainerWriter {
        metadata.extend([("avro.schema", schema), ("avro.codec", "deflate".to_owned())]);
        let mut header = AvroSink(MAGIC.to_vec());
        header.array(&metadata, |out, (key, value)| {
            out.bytes(key.as_bytes());
            out.bytes(value.as_bytes());
        });
        header.fixed(MARKER);
        ContainerWriter { file: header, block: AvroSink::default(), block_records: 0 }
    }

    /// Begins a record, which the caller writes to the result.
    pub(crate) fn record(&mut self) -> &mut AvroSink {
        if self.block.0.len() >= BLOCK_BYTES {
            self.close_block();
        }
        self.block_records += 1;
        &mut self.block
    }

    pub(crate) fn finish(mut self) -> Vec<u8> {
        if self.block_records > 0 {
            self.close_block();
        }
        self.file.0
    }

    fn close_block(&mut self) {
        let mut encoder = flate2::write::DeflateEncoder::new(Vec::new(), Compression::fast());
        let compressed = encoder.write_all(&self.block.0).and_then(|()| encoder.finish());
        self.file.count(std::mem::take(&mut self.block_records));
        self.file.bytes(&compressed.expect("a vector accepts all bytes"));
        self.file.fixed(MARKER);
        self.block.0.clear();
    }
}

/// Passes each record of `file` to `visit`. Only one block is decompressed at a time.
pub(crate) fn read_container(
    file: &[u8],
    visit: &mut dyn FnMut(&AvroNode<'_>) -> IcebergResult<()>,
) -> IcebergResult<()> {
    let parts = ContainerParts::split(file).ok_or_else(|| invalid("the file is damaged, or is not an Avro file"))?;
    let shape = AvroShape::parse(parts.schema)?;
    let bad_records = || invalid("the file's records do not match its Avro schema, or have too many values");
    let mut bytes_left = CONTENT_BYTES_MAX;
    for (records, compressed) in parts.blocks {
        let block = decompress(parts.codec, compressed, bytes_left.min(BLOCK_BYTES_MAX))?;
        bytes_left -= block.len();
        let mut source = AvroSource::new(&block);
        for _ in 0..records {
            visit(&source.record(&shape).ok_or_else(bad_records)?)?;
        }
        if !source.rest().is_empty() {
            return Err(bad_records());
        }
    }
    Ok(())
}

struct ContainerParts<'a> {
    schema: &'a [u8],
    codec: &'a [u8],
    /// The number of records and the compressed bytes of each block.
    blocks: Vec<(u64, &'a [u8])>,
}

impl<'a> ContainerParts<'a> {
    /// Finds the parts, and checks the markers.
    fn split(file: &'a [u8]) -> Option<ContainerParts<'a>> {
        let mut source = AvroSource::new(file.strip_prefix(MAGIC)?);
        let metadata = source.record(&AvroShape::map(AvroShape::Bytes { fixed: None, is_decimal: false }))?;
        let (marker, mut blocks) = (source.fixed(MARKER.len() as u64)?, Vec::new());
        while !source.rest().is_empty() {
            blocks.push((source.count()?, source.bytes()?));
            source.fixed(MARKER.len() as u64).filter(|repeated| *repeated == marker)?;
        }
        let value_of = |name| {
            let mut pairs = metadata.as_array()?.iter().filter_map(AvroNode::as_pair);
            pairs.find(|(key, _)| key.as_text() == Some(name))?.1.as_bytes()
        };
        let schema = value_of("avro.schema").filter(|schema| schema.len() <= SCHEMA_BYTES_MAX)?;
        Some(ContainerParts { schema, codec: value_of("avro.codec").unwrap_or(b"null"), blocks })
    }
}

fn decompress(codec: &[u8], mut compressed: &[u8], bytes_max: usize) -> IcebergResult<Vec<u8>> {
    let read_all = |reader: &mut dyn Read| {
        let mut block = Vec::new();
        (reader.take(bytes_max as u64 + 1).read_to_end(&mut block).ok()? <= bytes_max).then_some(block)
    };
    let block = match codec {
        b"null" => read_all(&mut compressed),
        b"deflate" => read_all(&mut flate2::bufread::DeflateDecoder::new(compressed)),
        b"zstandard" => zstd::Decoder::with_buffer(compressed).ok().and_then(|mut decoder| read_all(&mut decoder)),
        b"snappy" => decompress_snappy(compressed, bytes_max),
        _ => return Err(IcebergError::Unsupported(format!("the Avro codec {:?}", String::from_utf8_lossy(codec)))),
    };
    block.ok_or_else(|| invalid(format!("a block of the file is damaged, or has more than {bytes_max} bytes")))
}

fn decompress_snappy(compressed: &[u8], bytes_max: usize) -> Option<Vec<u8>> {
    let (compressed, sum) = compressed.split_last_chunk()?;
    snap::raw::decompress_len(compressed).ok().filter(|length| *length <= bytes_max)?;
    let block = snap::raw::Decoder::new().decompress_vec(compressed).ok()?;
    let mut crc = Crc::new();
    crc.update(&block);
    (crc.sum() == u32::from_be_bytes(*sum)).then_some(block)
}
