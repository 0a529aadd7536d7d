//! The ways in which a key or a value is turned into JSON.

use ailurus_record::Record;
use ailurus_schema::PlainFormat;

/// Returns the JSON of a key and of a value, for a format in which the key says what the value is.
pub type RecordConversion = fn(&[u8], Option<&[u8]>) -> Result<[String; 2], String>;

/// The format of the keys, or of the values, of some records.
#[derive(Clone, Copy, Debug)]
pub enum FieldFormat {
    /// The bytes stay as they are.
    Stored,
    /// A key or a value that names a schema is decoded with it. Others stay as they are.
    Schema,
    /// Each key or value has this format.
    Plain(PlainFormat),
    /// The records are those of `__consumer_offsets`, which this function converts.
    Offsets(RecordConversion),
}

impl FieldFormat {
    /// The topic whose records have the format `offsets`.
    pub const OFFSETS_TOPIC: &str = "__consumer_offsets";

    /// Returns the names of all formats.
    pub fn names() -> Vec<&'static str> {
        ["stored", "schema"].into_iter().chain(PlainFormat::NAMED.map(|(name, _)| name)).chain(["offsets"]).collect()
    }

    /// Returns the format with this name. The codec of `offsets` belongs to a higher layer.
    pub fn named(name: &str, offsets: RecordConversion) -> Option<FieldFormat> {
        match name {
            "stored" => Some(FieldFormat::Stored),
            "schema" => Some(FieldFormat::Schema),
            "offsets" => Some(FieldFormat::Offsets(offsets)),
            _ => PlainFormat::NAMED.into_iter().find(|it| it.0 == name).map(|(_, format)| FieldFormat::Plain(format)),
        }
    }

    /// Returns whether the format needs a registry.
    pub fn is_schema(self) -> bool {
        matches!(self, FieldFormat::Schema)
    }

    /// Returns the standard notation of a key or a value that is converted to the readable one.
    pub(crate) fn standard(self, bytes: Option<&[u8]>) -> Option<String> {
        if let FieldFormat::Plain(format) = self { format.standard(bytes?) } else { None }
    }

    /// Converts the key (`place` 0) or the value (1), unless it is null or the format needs a
    /// schema.
    pub(crate) fn convert(self, record: &Record, place: usize) -> Option<Result<String, String>> {
        let bytes = [&record.key, &record.value][place].as_ref()?;
        match self {
            FieldFormat::Stored | FieldFormat::Schema => None,
            FieldFormat::Plain(format) => Some(format.decode(bytes).map_err(|error| error.to_string())),
            FieldFormat::Offsets(convert) => {
                let both = convert(record.key.as_deref().unwrap_or_default(), record.value.as_deref());
                Some(both.map(|mut both| std::mem::take(&mut both[place])))
            }
        }
    }
}
