//! The limits of schemas and of their data. They bound time, memory and the depth of the stack.

/// The length of one schema, as it is given and as it is stored. It must fit into one record.
pub const TEXT_BYTES_MAX: usize = 1 << 20;

/// The number of direct and indirect references of a schema.
pub const REFERENCES_MAX: usize = 1000;

/// The length of a schema with all its references.
pub const TOTAL_BYTES_MAX: usize = 8 << 20;

/// The levels of nesting in a JSON text, and in the JSON form of binary data. Parsers and codecs
/// recurse that deep.
pub const DEPTH_MAX: usize = 100;

/// The values in one record that is held as a tree, or in a schema with its references.
pub const VALUES_MAX: usize = 500_000;

/// The number of values as which an object or a message counts, because its table is that large.
pub const OBJECT_VALUES: usize = 8;

/// The length of the full name of a type or a field, and of the name of a reference.
pub const NAME_BYTES_MAX: usize = 1024;

/// The length of all full names and paths in a schema with its references. Each one repeats those
/// around it, so a short text can have many long ones.
pub const NAMES_BYTES_MAX: usize = 16 << 20;

/// The length of the result of a conversion to or from JSON.
pub const OUTPUT_BYTES_MAX: usize = 32 << 20;

/// The digits of a decimal, as in PostgreSQL. The time for its conversion is quadratic.
pub const DECIMAL_DIGITS_MAX: usize = 1000;

/// The length of a value in MessagePack. Its tree takes up to 70 times as much memory.
pub const MESSAGE_PACK_BYTES_MAX: usize = 1 << 20;

/// The reasons that a comparison returns.
pub const REASONS_MAX: usize = 20;

/// The steps of a comparison. A pair of types can be compared for each pair of union branches.
pub const COMPARISON_STEPS_MAX: usize = 8_000_000;

/// Typed values: the levels of types inside each other. Deeper values are JSON.
pub const TYPED_LEVELS_MAX: usize = 16;

/// Typed values: the fields on all levels. A schema with more gets fewer levels.
pub const TYPED_FIELDS_MAX: usize = 5000;

/// Typed values: the values in one record, including absent fields. Each takes 32 bytes.
pub const TYPED_VALUES_MAX: usize = 1 << 20;

/// Protobuf: the declarations, options and list items in a schema with its references. The
/// compiler needs about two kilobytes for each.
pub const DECLARATIONS_MAX: usize = 30_000;

/// Protobuf: the extensions and the defaults of enum fields in a schema with its references, the
/// fields of a oneof, and the ranges of a message or an enum. The library searches lists for these.
pub const LIST_ITEMS_MAX: usize = 1000;

/// Protobuf: the levels of messages that are declared inside each other, as in `protoc`.
pub const MESSAGE_LEVELS_MAX: usize = 31;

/// Protobuf: the ranges of extensions that share one list of options, which each range copies.
pub const SHARING_RANGES_MAX: usize = 4;

/// Protobuf: the parts of a package name, as in `protoc`.
pub const PACKAGE_PARTS_MAX: usize = 101;

/// Protobuf: the parts of an option name, and the levels of an option's value.
pub const PARTS_MAX: usize = 24;

/// Protobuf: the levels of groups, and of `Any` messages. Each level reads its content again.
pub const WRAPPERS_MAX: usize = 8;

/// JSON Schema: the subschemas that the root can reach.
pub const SUBSCHEMAS_MAX: usize = 30_000;

/// JSON Schema: the objects in `enum`, `const`, `default` and `examples`. Each has several copies.
pub const LITERAL_OBJECTS_MAX: usize = 10_000;

/// JSON Schema: the length of a chain of subschemas that apply to the same value, through `$ref`,
/// `allOf` and similar keywords.
pub const CHAIN_MAX: usize = 32;

/// JSON Schema: the subschemas that are applied inside each other. Validation recurses that deep.
pub const VALIDATION_DEPTH_MAX: usize = 600;

/// JSON Schema: the names of dynamic anchors times the resources, in each of which each name is
/// looked up.
pub const DYNAMIC_LOOKUPS_MAX: usize = 64;

/// JSON Schema: the number of different regular expressions.
pub const PATTERNS_MAX: usize = 500;

/// JSON Schema: the length of a regular expression.
pub const PATTERN_TEXT_BYTES_MAX: usize = 8 << 10;

/// JSON Schema: the levels of groups in a regular expression. Its compiler recurses for each.
pub const PATTERN_DEPTH_MAX: usize = 24;

/// JSON Schema: the compiled size of one regular expression.
pub const PATTERN_BYTES_MAX: usize = 1 << 20;

/// JSON Schema: the compiled size of all regular expressions, which share it equally.
pub const PATTERNS_BYTES_MAX: usize = 16 << 20;

/// JSON Schema: the backtracking steps of a match with lookaround or backreferences.
pub const BACKTRACKS_MAX: usize = 10_000;

/// Returns the length that a conversion of `input_bytes` may produce. Names of fields and default
/// values make the output longer than the input.
pub fn output_bytes_max(input_bytes: usize) -> usize {
    input_bytes.saturating_mul(64).saturating_add(1 << 20).min(OUTPUT_BYTES_MAX)
}

/// Returns the steps that Avro data of `input_bytes` may take. A value can have no bytes at all.
pub fn avro_steps_max(input_bytes: usize) -> usize {
    input_bytes.saturating_mul(32).saturating_add(100_000)
}

/// Returns the steps that the validation of `input_bytes` of JSON may take. Many subschemas can
/// apply to each value.
pub fn validation_steps_max(input_bytes: usize) -> usize {
    input_bytes.saturating_mul(64).saturating_add(200_000)
}
