//! Reads Avro's binary encoding, with work and memory in proportion to the input.

use super::shape::AvroShape;
use super::value::AvroNode;

/// The maximum number of values in one record. The metrics of a column take up to 18.
const RECORD_VALUES_MAX: usize = 1 << 19;

/// The maximum number of values for each byte. Nulls and records take no bytes of their own.
const VALUES_PER_BYTE_MAX: usize = 4;

/// Bytes that remain to be decoded. Each method returns `None` if they are not valid.
pub(super) struct AvroSource<'a> {
    rest: &'a [u8],
    values_left: usize,
    record_values_left: usize,
}

impl<'a> AvroSource<'a> {
    pub(super) fn new(bytes: &'a [u8]) -> AvroSource<'a> {
        AvroSource { rest: bytes, values_left: bytes.len() * VALUES_PER_BYTE_MAX, record_values_left: 0 }
    }

    pub(super) fn rest(&self) -> &'a [u8] {
        self.rest
    }

    /// Reads one outermost value.
    pub(super) fn record(&mut self, shape: &AvroShape) -> Option<AvroNode<'a>> {
        self.record_values_left = RECORD_VALUES_MAX;
        self.value(shape)
    }

    pub(super) fn fixed(&mut self, length: u64) -> Option<&'a [u8]> {
        self.rest.split_off(..usize::try_from(length).ok()?)
    }

    pub(super) fn bytes(&mut self) -> Option<&'a [u8]> {
        let length = self.count()?;
        self.fixed(length)
    }

    pub(super) fn count(&mut self) -> Option<u64> {
        self.long()?.try_into().ok()
    }

    fn long(&mut self) -> Option<i64> {
        let mut zigzag = 0;
        for group in 0..10 {
            let byte = *self.rest.split_off_first()?;
            zigzag |= u64::from(byte & 0x7f) << (7 * group);
            if byte < 0x80 {
                return Some((zigzag >> 1).cast_signed() ^ -(zigzag & 1).cast_signed());
            }
        }
        None
    }

    fn value(&mut self, shape: &AvroShape) -> Option<AvroNode<'a>> {
        self.values_left = self.values_left.checked_sub(1)?;
        self.record_values_left = self.record_values_left.checked_sub(1)?;
        Some(match shape {
            AvroShape::Null => AvroNode::Null,
            AvroShape::Boolean => AvroNode::Boolean(self.fixed(1)? != [0]),
            AvroShape::Int => AvroNode::Int(self.long()?.try_into().ok()?),
            AvroShape::Long => AvroNode::Long(self.long()?),
            AvroShape::Float => AvroNode::Float(f32::from_le_bytes(self.fixed(4)?.try_into().ok()?)),
            AvroShape::Double => AvroNode::Double(f64::from_le_bytes(self.fixed(8)?.try_into().ok()?)),
            AvroShape::String => AvroNode::String(str::from_utf8(self.bytes()?).ok()?),
            AvroShape::Bytes { fixed, is_decimal } => {
                let length = fixed.or_else(|| self.count())?;
                let bytes = self.fixed(length)?;
                if *is_decimal { AvroNode::Decimal(bytes) } else { AvroNode::Bytes(bytes) }
            }
            AvroShape::Array(item) => AvroNode::Array(self.items(item)?),
            AvroShape::Union(branches) => {
                let branch = branches.get(usize::try_from(self.count()?).ok()?)?;
                self.value(branch)?
            }
            AvroShape::Record(shapes) => {
                let mut fields = Vec::with_capacity(shapes.len());
                for (id, shape) in shapes {
                    fields.push((*id, self.value(shape)?));
                }
                AvroNode::Record(fields)
            }
        })
    }

    fn items(&mut self, shape: &AvroShape) -> Option<Vec<AvroNode<'a>>> {
        let mut items = Vec::new();
        loop {
            let count = self.long()?;
            if count == 0 {
                return Some(items);
            }
            // A negative count is followed by the size of its items.
            if count < 0 {
                self.count()?;
            }
            for _ in 0..count.unsigned_abs() {
                items.push(self.value(shape)?);
            }
        }
    }
}
