//! Writes Avro's binary encoding.

/// Encoded values.
#[derive(Default)]
pub(crate) struct AvroSink(pub(crate) Vec<u8>);

impl AvroSink {
    /// Writes a `long` or an `int`.
    pub(crate) fn long(&mut self, value: i64) {
        let mut rest = ((value << 1) ^ (value >> 63)).cast_unsigned();
        while rest >= 0x80 {
            self.0.push(rest as u8 | 0x80);
            rest >>= 7;
        }
        self.0.push(rest as u8);
    }

    /// Writes a size or a number of items as a `long`.
    pub(crate) fn count(&mut self, value: u64) {
        self.long(value.try_into().unwrap_or(i64::MAX));
    }

    pub(crate) fn boolean(&mut self, value: bool) {
        self.0.push(value.into());
    }

    pub(crate) fn fixed(&mut self, bytes: &[u8]) {
        self.0.extend_from_slice(bytes);
    }

    /// Writes `bytes` or a `string`.
    pub(crate) fn bytes(&mut self, bytes: &[u8]) {
        self.count(bytes.len() as u64);
        self.fixed(bytes);
    }

    /// Writes a union of null and one other type.
    pub(crate) fn optional<T>(&mut self, value: Option<T>, write: impl FnOnce(&mut AvroSink, T)) {
        self.long(value.is_some().into());
        if let Some(value) = value {
            write(self, value);
        }
    }

    /// Writes an array or a map.
    pub(crate) fn array<T>(&mut self, items: &[T], write: fn(&mut AvroSink, &T)) {
        if !items.is_empty() {
            self.count(items.len() as u64);
            items.iter().for_each(|item| write(self, item));
        }
        self.count(0);
    }

    /// Writes a union of null and an array, with null for no items.
    pub(crate) fn array_or_null<T>(&mut self, items: &[T], write: fn(&mut AvroSink, &T)) {
        self.optional((!items.is_empty()).then_some(items), |out, items| out.array(items, write));
    }
}
