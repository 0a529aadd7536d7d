//! The bounds of a tree of types, and of a tree of values.

use super::model::{TypedField, TypedKind, TypedValue};
use crate::budget::InputBudget;
use crate::error::Checked;
use crate::limits::{TYPED_FIELDS_MAX, TYPED_LEVELS_MAX, TYPED_VALUES_MAX, output_bytes_max};

/// The bytes of a name that count as one more field.
const NAME_BYTES_PER_FIELD: usize = 128;

/// The state of turning a schema's graph of types into a tree.
///
/// A type becomes [`TypedKind::Json`] inside itself, and below the last level.
pub(crate) struct TypeExpansion {
    levels_max: usize,
    /// The types around the current one.
    open: Vec<usize>,
    fields: usize,
}

impl TypeExpansion {
    /// Returns the deepest result of `expand` that has few enough fields. A short schema that uses
    /// each of its types twice has exponentially many.
    pub(crate) fn deepest(expand: &mut dyn FnMut(&mut Self) -> TypedField) -> TypedField {
        let mut levels_max = TYPED_LEVELS_MAX;
        loop {
            let mut expansion = Self { levels_max, open: Vec::new(), fields: 0 };
            let root = expand(&mut expansion);
            if !expansion.is_exhausted() || levels_max == 0 {
                return root;
            }
            levels_max -= 1;
        }
    }

    /// Returns the type `id`, which has this `kind` and these `parts` unless it becomes JSON.
    pub(crate) fn nested(
        &mut self,
        id: usize,
        kind: TypedKind,
        parts: &mut dyn FnMut(&mut Self) -> Vec<TypedField>,
    ) -> TypedField {
        if self.open.len() == self.levels_max || self.open.contains(&id) || self.is_exhausted() {
            return TypedField::scalar(TypedKind::Json);
        }
        self.open.push(id);
        let parts = parts(self);
        self.open.pop();
        self.spend(parts.iter().map(|part| 1 + part.name.len() / NAME_BYTES_PER_FIELD).sum());
        TypedField::new(kind, parts)
    }

    pub(crate) fn spend(&mut self, fields: usize) {
        self.fields += fields;
    }

    pub(crate) fn is_exhausted(&self) -> bool {
        self.fields > TYPED_FIELDS_MAX
    }
}

/// The memory that the values of one payload may take.
pub(crate) struct TypedBudget {
    pub(crate) values: InputBudget,
    text_bytes: InputBudget,
}

impl TypedBudget {
    pub(crate) fn new(payload: &[u8]) -> Self {
        Self {
            values: InputBudget::new(TYPED_VALUES_MAX, "values in a record"),
            text_bytes: InputBudget::new(output_bytes_max(payload.len()), "bytes of text for a payload of this size"),
        }
    }

    /// Returns the value for a text that is not a part of the payload.
    pub(crate) fn text(&mut self, text: String) -> Checked<TypedValue<'static>> {
        self.text_bytes.spend(text.len()).map(|()| TypedValue::Text(text.into()))
    }
}
