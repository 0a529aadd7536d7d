//! Splits one nested row into the entries of its leaves.

use super::buffer::LeafBuffer;
use super::fanout::PartitionedFiles;
use super::layout::{FieldSlot, ParquetLayout, ROOT};
use crate::cell::{Scalar, TableCell};
use crate::error::{ColumnsError, ColumnsResult};

/// The maximum size of a row: its texts and bytes, and 32 bytes for each value or null in a leaf.
/// A short record can describe a huge row, such as a long list of structs whose fields are null.
pub const ROW_BYTES_MAX: usize = 64 << 20;

/// The memory that an entry takes while it is encoded or read.
const ENTRY_BYTES: usize = 32;

/// The largest buffer of a leaf that is kept for the next row.
const REUSED_BYTES_MAX: usize = 16 << 10;

/// The buffers of the current row, which all rows of a writer reuse.
pub(super) struct RowDraft {
    leaves: Vec<LeafBuffer>,
    /// For each slot, whether the open struct or item has the field already.
    is_written: Vec<bool>,
    /// The open fields around the innermost one.
    outer: Vec<OpenField>,
}

impl RowDraft {
    pub(super) fn new(layout: &ParquetLayout) -> RowDraft {
        let leaves = vec![LeafBuffer::default(); layout.leaves.len()];
        RowDraft { leaves, is_written: vec![false; layout.fields.len()], outer: Vec::new() }
    }

    fn clear(&mut self) {
        for leaf in &mut self.leaves {
            if leaf.memory() > REUSED_BYTES_MAX {
                *leaf = LeafBuffer::default();
            }
            leaf.levels.clear();
            leaf.values.clear();
        }
        self.is_written.fill(false);
        self.outer.clear();
    }
}

/// A struct or collection that has begun and not ended.
#[derive(Clone, Copy)]
struct OpenField {
    slot: FieldSlot,
    /// The repetition level of each leaf's first entry in this struct or item.
    repetition: i16,
    /// Whether this is a collection that has no item yet.
    is_empty: bool,
}

/// A row that is being written. Dropping the builder discards the row, and the caller must do so
/// after an error.
///
/// The fields of a struct may come in any order, each at most once. Omitted fields are null. The
/// list `[1, 2]` is written with `begin`, `item`, `value`, `item`, `value` and `end`.
pub struct RowBuilder<'a> {
    layout: &'a ParquetLayout,
    draft: &'a mut RowDraft,
    files: &'a mut PartitionedFiles,
    open: OpenField,
    bytes: usize,
}

impl<'a> RowBuilder<'a> {
    pub(super) fn new(layout: &'a ParquetLayout, draft: &'a mut RowDraft, files: &'a mut PartitionedFiles) -> Self {
        RowBuilder { layout, draft, files, open: OpenField { slot: ROOT, repetition: 0, is_empty: false }, bytes: 0 }
    }

    /// Writes a primitive field.
    pub fn value(&mut self, slot: FieldSlot, value: Scalar<'_>) -> ColumnsResult<()> {
        self.claim(slot)?;
        let field = &self.layout[slot];
        self.require(field.children.is_empty(), slot, "does not take a single value")?;
        let variable_bytes = match value {
            Scalar::String(text) => text.len(),
            Scalar::Bytes(bytes) => bytes.len(),
            _ => 0,
        };
        self.grow(slot, ENTRY_BYTES + variable_bytes)?;
        let (kind, leaf) = (self.layout.leaves[field.leaves.start].kind, &mut self.draft.leaves[field.leaves.start]);
        leaf.levels.push((field.definition, self.open.repetition));
        if !leaf.push_value(kind, value) {
            return Err(self.refusal(slot, &format!("has the type {kind}, which cannot hold the value")));
        }
        Ok(())
    }

    /// Writes null to a field of any type.
    pub fn null(&mut self, slot: FieldSlot) -> ColumnsResult<()> {
        self.claim(slot)?;
        self.require(!self.layout[slot].is_required, slot, "must not be null")?;
        self.push_levels(slot, self.layout[slot].definition - 1)
    }

    /// Opens a struct, a list or a map.
    pub fn begin(&mut self, slot: FieldSlot) -> ColumnsResult<()> {
        self.claim(slot)?;
        self.require(!self.layout[slot].children.is_empty(), slot, "takes only a single value")?;
        self.draft.outer.push(self.open);
        self.open = OpenField { slot, is_empty: self.layout[slot].is_collection, ..self.open };
        Ok(())
    }

    /// Starts the next element of the open list, or the next entry of the open map.
    pub fn item(&mut self) -> ColumnsResult<()> {
        let field = &self.layout[self.open.slot];
        self.require(field.is_collection, self.open.slot, "is neither a list nor a map")?;
        if !std::mem::take(&mut self.open.is_empty) {
            self.complete_children()?;
            self.open.repetition = field.repetition;
        }
        Ok(())
    }

    /// Closes the innermost open field.
    pub fn end(&mut self) -> ColumnsResult<()> {
        if self.open.is_empty {
            self.push_levels(self.open.slot, self.layout[self.open.slot].definition)?;
        } else {
            self.complete_children()?;
        }
        self.open = self.draft.outer.pop().ok_or_else(|| ColumnsError::Row("no column is open".to_owned()))?;
        Ok(())
    }

    /// Writes a whole field of any type.
    pub fn cell(&mut self, slot: FieldSlot, cell: &TableCell) -> ColumnsResult<()> {
        match (cell, self.layout[slot].children.as_slice()) {
            (TableCell::Null, _) => return self.null(slot),
            (TableCell::Value(datum), _) => return self.value(slot, datum.into()),
            (TableCell::Struct(cells), _) => {
                self.begin(slot)?;
                self.fields(cells)?;
            }
            (TableCell::List(elements), &[element_slot]) => {
                self.begin(slot)?;
                for element in elements {
                    self.item()?;
                    self.cell(element_slot, element)?;
                }
            }
            (TableCell::Map(entries), &[key_slot, value_slot]) => {
                self.begin(slot)?;
                for (key, value) in entries {
                    self.item()?;
                    self.cell(key_slot, key)?;
                    self.cell(value_slot, value)?;
                }
            }
            _ => return Err(self.refusal(slot, "does not take this kind of collection")),
        }
        self.end()
    }

    /// Writes all fields of the open struct.
    pub(super) fn fields(&mut self, cells: &[TableCell]) -> ColumnsResult<()> {
        let slots = &self.layout[self.open.slot].children;
        self.require(slots.len() == cells.len(), self.open.slot, "has another number of fields")?;
        slots.iter().zip(cells).try_for_each(|(slot, cell)| self.cell(*slot, cell))
    }

    /// Adds the row to the file of its table partition.
    pub fn finish(mut self) -> ColumnsResult<()> {
        self.require(self.open.slot == ROOT, self.open.slot, "is not complete")?;
        self.complete_children()?;
        self.files.append(self.layout, &self.draft.leaves)
    }

    /// Marks a field of the open struct or item as written.
    #[inline]
    fn claim(&mut self, slot: FieldSlot) -> ColumnsResult<()> {
        let is_expected = self.layout[slot].parent == self.open.slot && !self.open.is_empty;
        self.require(is_expected, slot, "is outside the open struct or item")?;
        let is_first = !std::mem::replace(&mut self.draft.is_written[slot.0], true);
        self.require(is_first, slot, "has two values")
    }

    /// Writes null to the omitted fields of the open struct or item, and prepares for the next one.
    fn complete_children(&mut self) -> ColumnsResult<()> {
        for &child in &self.layout[self.open.slot].children {
            if !self.draft.is_written[child.0] {
                self.null(child)?;
            }
            self.draft.is_written[child.0] = false;
        }
        Ok(())
    }

    /// Adds an entry to each leaf of a field.
    fn push_levels(&mut self, slot: FieldSlot, definition: i16) -> ColumnsResult<()> {
        let leaves = self.layout[slot].leaves.clone();
        self.grow(slot, leaves.len() * ENTRY_BYTES)?;
        for leaf in &mut self.draft.leaves[leaves] {
            leaf.levels.push((definition, self.open.repetition));
        }
        Ok(())
    }

    fn grow(&mut self, slot: FieldSlot, bytes: usize) -> ColumnsResult<()> {
        self.bytes += bytes;
        self.require(self.bytes <= ROW_BYTES_MAX, slot, "makes the row larger than 64 MiB")
    }

    fn require(&self, condition: bool, slot: FieldSlot, complaint: &str) -> ColumnsResult<()> {
        if condition { Ok(()) } else { Err(self.refusal(slot, complaint)) }
    }

    #[cold]
    fn refusal(&self, slot: FieldSlot, complaint: &str) -> ColumnsError {
        ColumnsError::Row(match slot {
            ROOT => format!("the table {complaint}"),
            _ => format!("the column {:?} {complaint}", self.layout.path(slot)),
        })
    }
}

impl Drop for RowBuilder<'_> {
    fn drop(&mut self) {
        self.draft.clear();
    }
}
