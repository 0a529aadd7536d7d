//! The entries of one leaf before they are encoded.

use ailurus_iceberg::PrimitiveType;

use crate::cell::Scalar;

/// The size from which a block no longer grows. Such a block stays in the processor's cache while
/// it is encoded.
const BLOCK_BYTES: usize = 32 << 10;

/// The levels and values of consecutive rows.
#[derive(Clone, Default)]
pub(super) struct LeafBuffer {
    /// The definition level and the repetition level of each entry.
    pub(super) levels: Vec<(i16, i16)>,
    /// The values in the binary form of Iceberg's bounds. A decimal always has 16 bytes, and a
    /// value of variable length follows its length.
    pub(super) values: Vec<u8>,
}

impl LeafBuffer {
    /// Adds a value without its levels. Returns `false` if it is no value of `kind`.
    pub(super) fn push_value(&mut self, kind: PrimitiveType, value: Scalar<'_>) -> bool {
        use PrimitiveType as Type;
        match (kind, value) {
            (Type::Boolean, Scalar::Boolean(value)) => self.values.push(value.into()),
            (Type::Int | Type::Date, Scalar::Int(value)) => self.push_fixed(&value.to_le_bytes()),
            (Type::Long, Scalar::Int(value)) => self.push_fixed(&i64::from(value).to_le_bytes()),
            (Type::Long | Type::Time | Type::Timestamp | Type::Timestamptz, Scalar::Long(value)) => {
                self.push_fixed(&value.to_le_bytes());
            }
            (Type::Float, Scalar::Float(value)) => self.push_fixed(&value.to_le_bytes()),
            (Type::Double, Scalar::Float(value)) => self.push_fixed(&f64::from(value).to_le_bytes()),
            (Type::Double, Scalar::Double(value)) => self.push_fixed(&value.to_le_bytes()),
            (Type::Decimal { precision, .. }, Scalar::Decimal(value))
                if value.unsigned_abs() < 10u128.saturating_pow(precision.into()) =>
            {
                self.push_fixed(&value.to_be_bytes());
            }
            (Type::Uuid | Type::Fixed(_), Scalar::Bytes(value)) if width(kind) == Some(value.len()) => {
                self.push_fixed(value)
            }
            (Type::String | Type::Binary, Scalar::String(value)) => self.push_variable(value.as_bytes()),
            (Type::String, Scalar::Bytes(value)) if str::from_utf8(value).is_ok() => self.push_variable(value),
            (Type::Binary, Scalar::Bytes(value)) => self.push_variable(value),
            _ => return false,
        }
        true
    }

    fn push_fixed(&mut self, value: &[u8]) {
        self.values.extend_from_slice(value);
    }

    fn push_variable(&mut self, value: &[u8]) {
        self.push_fixed(&u32::try_from(value.len()).expect("the size of a row is limited").to_le_bytes());
        self.push_fixed(value);
    }

    fn has_room_for(&self, other: &LeafBuffer) -> bool {
        self.levels.len() + other.levels.len() <= self.levels.capacity()
            && self.values.len() + other.values.len() <= self.values.capacity()
    }

    /// Returns the allocated bytes.
    pub(super) fn memory(&self) -> usize {
        self.levels.capacity() * size_of::<(i16, i16)>() + self.values.capacity()
    }
}

/// One leaf of a row group, in blocks of whole rows. A single buffer would be copied as it grows.
#[derive(Clone, Default)]
pub(super) struct LeafBlocks {
    full: Vec<LeafBuffer>,
    last: LeafBuffer,
}

impl LeafBlocks {
    /// Adds the entries of a row, and returns the newly allocated bytes.
    pub(super) fn push(&mut self, row: &LeafBuffer) -> usize {
        let mut before = self.last.memory();
        if !self.last.has_room_for(row) && size_of_val(&*self.last.levels) + self.last.values.len() >= BLOCK_BYTES {
            let levels = Vec::with_capacity(self.last.levels.len().min(BLOCK_BYTES / size_of::<(i16, i16)>()) * 9 / 8);
            let values = Vec::with_capacity(self.last.values.len().min(BLOCK_BYTES) * 9 / 8);
            self.full.push(std::mem::replace(&mut self.last, LeafBuffer { levels, values }));
            before = 0;
        }
        extend_gently(&mut self.last.levels, &row.levels);
        extend_gently(&mut self.last.values, &row.values);
        self.last.memory() - before
    }

    /// Removes all blocks.
    pub(super) fn take(&mut self) -> impl Iterator<Item = LeafBuffer> {
        let LeafBlocks { full, last } = std::mem::take(self);
        full.into_iter().chain([last])
    }
}

/// Grows by a quarter instead of doubling, because all leaves tend to grow with the same row.
fn extend_gently<T: Copy>(items: &mut Vec<T>, more: &[T]) {
    if items.capacity() - items.len() < more.len() {
        items.reserve_exact(more.len() + items.len() / 4);
    }
    match more {
        // Most rows have one entry, which is not worth a call of `memcpy`.
        [only] => items.push(*only),
        _ => items.extend_from_slice(more),
    }
}

/// Splits [`LeafBuffer::values`] into single values.
pub(super) fn split_values(kind: PrimitiveType, mut values: &[u8]) -> impl Iterator<Item = &[u8]> {
    let width = width(kind);
    std::iter::from_fn(move || {
        let length = match width {
            Some(width) => width,
            None => u32::from_le_bytes(values.split_off(..size_of::<u32>())?.try_into().ok()?) as usize,
        };
        values.split_off(..length)
    })
}

/// Returns the size of a buffered value, unless it varies.
fn width(kind: PrimitiveType) -> Option<usize> {
    use PrimitiveType as Type;
    match kind {
        Type::Boolean => Some(1),
        Type::Int | Type::Date | Type::Float => Some(4),
        Type::Long | Type::Time | Type::Timestamp | Type::Timestamptz | Type::Double => Some(8),
        Type::Decimal { .. } | Type::Uuid => Some(16),
        Type::Fixed(length) => Some(length as usize),
        Type::String | Type::Binary => None,
    }
}
