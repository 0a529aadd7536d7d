//! The fields of a schema with their levels and leaves, and the options of the Parquet library.

use std::collections::BTreeMap;
use std::ops::{Index, Range};
use std::sync::Arc;

use ailurus_iceberg::{ColumnType, PrimitiveType, TableField};
use parquet::basic::{Compression, ZstdLevel};
use parquet::file::properties::{DEFAULT_CREATED_BY, EnabledStatistics, WriterProperties, WriterPropertiesPtr};
use parquet::schema::types::{SchemaDescriptor, TypePtr};

use super::message::message_type;
use crate::checksums::WRITER_MARK;
use crate::error::{ColumnsError, ColumnsResult};

/// The size of a page before compression. A reader holds one page of each leaf. With its last
/// block, a page stays below 256 KiB, up to which zstd also searches for shorter matches.
const PAGE_BYTES: usize = 208 << 10;

/// The size at which a leaf gives up its dictionary. Hashing is wasted on unique values.
const DICTIONARY_BYTES: usize = 64 << 10;

/// The place of a field in a schema. All writers of one schema have the same slots.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FieldSlot(pub(super) usize);

/// The slot of the struct that has the top-level fields.
pub(super) const ROOT: FieldSlot = FieldSlot(0);

/// The structure that all files of a writer share.
pub(super) struct ParquetLayout {
    pub(super) fields: Vec<SlottedField>,
    pub(super) leaves: Vec<LeafColumn>,
    pub(super) message: TypePtr,
    pub(super) properties: WriterPropertiesPtr,
    slots: BTreeMap<i32, FieldSlot>,
}

/// A field at any depth.
pub(super) struct SlottedField {
    pub(super) name: String,
    pub(super) parent: FieldSlot,
    /// The fields of a struct, or of one item of a collection. A primitive field has none.
    pub(super) children: Vec<FieldSlot>,
    pub(super) leaves: Range<usize>,
    pub(super) is_required: bool,
    /// Whether the field is a list or a map.
    pub(super) is_collection: bool,
    /// The definition level at which the field is not null.
    pub(super) definition: i16,
    /// The number of collections on the path, including this field.
    pub(super) repetition: i16,
}

/// A column of the Parquet file.
#[derive(Clone, Copy)]
pub(super) struct LeafColumn {
    pub(super) field_id: i32,
    pub(super) kind: PrimitiveType,
    /// The definition level of the entries that have a value.
    pub(super) definition: i16,
    /// Whether the leaf is inside a list or a map.
    pub(super) is_repeated: bool,
}

impl ParquetLayout {
    pub(super) fn new(fields: &[TableField]) -> ColumnsResult<ParquetLayout> {
        let message = message_type(fields).map_err(|error| ColumnsError::Schema(error.to_string()))?;
        let (properties, slots) = (Arc::default(), BTreeMap::new());
        let mut layout = ParquetLayout { fields: Vec::new(), leaves: Vec::new(), message, properties, slots };
        layout.add(&TableField::required(-1, "", ColumnType::Struct(fields.to_vec())), ROOT, 0, 0)?;
        layout.properties = Arc::new(layout.choose_properties());
        Ok(layout)
    }

    pub(super) fn slot(&self, field_id: i32) -> Option<FieldSlot> {
        self.slots.get(&field_id).copied()
    }

    /// Returns the names that lead to a field, with dots between them.
    pub(super) fn path(&self, slot: FieldSlot) -> String {
        match &self[slot] {
            SlottedField { parent: ROOT, name, .. } => name.clone(),
            SlottedField { parent, name, .. } => format!("{}.{name}", self.path(*parent)),
        }
    }

    /// Adds `field` and its descendants. The levels are those that apply inside `parent`.
    fn add(
        &mut self,
        field: &TableField,
        parent: FieldSlot,
        definition: i16,
        repetition: i16,
    ) -> ColumnsResult<FieldSlot> {
        let (slot, first_leaf) = (FieldSlot(self.fields.len()), self.leaves.len());
        let is_collection = matches!(field.kind, ColumnType::List(_) | ColumnType::Map { .. });
        let (definition, repetition) = (definition + i16::from(!field.required), repetition + i16::from(is_collection));
        self.fields.push(SlottedField {
            name: field.name.clone(),
            parent,
            children: Vec::new(),
            leaves: first_leaf..first_leaf,
            is_required: field.required,
            is_collection,
            definition,
            repetition,
        });
        if let ColumnType::Primitive(kind) = field.kind {
            self.leaves.push(LeafColumn { field_id: field.id, kind, definition, is_repeated: repetition > 0 });
        }
        for child in field.kind.children() {
            let child_slot = self.add(child, slot, definition + i16::from(is_collection), repetition)?;
            self.fields[slot.0].children.push(child_slot);
            self.slots.insert(child.id, child_slot);
        }
        self.fields[slot.0].leaves.end = self.leaves.len();
        if self[slot].leaves.is_empty() || field.kind == PrimitiveType::Fixed(0).into() {
            return Err(ColumnsError::Schema(format!("Parquet cannot store the empty type of {:?}", self.path(slot))));
        }
        Ok(slot)
    }

    fn choose_properties(&self) -> WriterProperties {
        let mut properties = WriterProperties::builder()
            .set_created_by(format!("{DEFAULT_CREATED_BY}{WRITER_MARK}"))
            .set_compression(Compression::ZSTD(ZstdLevel::default()))
            .set_data_page_size_limit(PAGE_BYTES)
            .set_dictionary_page_size_limit(DICTIONARY_BYTES)
            .set_statistics_enabled(EnabledStatistics::Chunk)
            .set_offset_index_disabled(true);
        for (leaf, column) in self.leaves.iter().zip(SchemaDescriptor::new(self.message.clone()).columns()) {
            // Engines disagree on the order of NaN and of UUIDs, and would skip matching rows.
            if matches!(leaf.kind, PrimitiveType::Float | PrimitiveType::Double | PrimitiveType::Uuid) {
                properties = properties.set_column_statistics_enabled(column.path().clone(), EnabledStatistics::None);
            }
        }
        properties.build()
    }
}

impl Index<FieldSlot> for ParquetLayout {
    type Output = SlottedField;

    fn index(&self, slot: FieldSlot) -> &SlottedField {
        &self.fields[slot.0]
    }
}
