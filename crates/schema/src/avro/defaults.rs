//! Decides whether the default of a field is a value of its type, by the rules of Java's parser.

use super::types::{AvroKind, AvroType};
use crate::budget::InputBudget;
use crate::limits::{DEPTH_MAX, VALUES_MAX};
use crate::text::JsonTree;

/// Sets `has_valid_default` of all fields.
pub(super) fn check_defaults(types: &mut [AvroType]) {
    // The default of a record may rely on those of its fields, which may do the same.
    let mut check = DefaultCheck { types, steps: InputBudget::new(2 * VALUES_MAX, "steps") };
    let mut verdicts = Vec::new();
    for (id, it) in types.iter().enumerate() {
        let AvroKind::Record(record) = &it.kind else { continue };
        for (position, field) in record.fields.iter().enumerate() {
            let is_valid = field.default.as_ref().is_some_and(|default| check.allows(field.type_id, default, 0));
            verdicts.push((id, position, is_valid));
        }
    }
    for (id, position, is_valid) in verdicts {
        if let AvroKind::Record(record) = &mut types[id].kind {
            record.fields[position].has_valid_default = is_valid;
        }
    }
}

struct DefaultCheck<'a> {
    types: &'a [AvroType],
    steps: InputBudget,
}

impl DefaultCheck<'_> {
    /// Returns whether `value` is a default of the type `id`. Beyond the limits, none is.
    fn allows(&mut self, id: usize, value: &JsonTree, depth: usize) -> bool {
        if depth > DEPTH_MAX || self.steps.spend(1).is_err() {
            return false;
        }
        let depth = depth + 1;
        match (&self.types[id].kind, value) {
            (AvroKind::Null, JsonTree::Null) | (AvroKind::Boolean, JsonTree::Bool(_)) => true,
            (AvroKind::Int, _) => value.as_i64().is_some_and(|number| i32::try_from(number).is_ok()),
            (AvroKind::Long, _) => value.as_i64().is_some(),
            (AvroKind::Float | AvroKind::Double, JsonTree::Number(_)) => true,
            (AvroKind::Float | AvroKind::Double, JsonTree::Text(text)) => depth == 1 && text.parse::<f64>().is_ok(),
            (AvroKind::String | AvroKind::Bytes | AvroKind::Fixed(_), JsonTree::Text(_)) => true,
            (AvroKind::Enum(declared), JsonTree::Text(symbol)) => declared.positions.contains_key(symbol),
            (AvroKind::Array(id), JsonTree::Array(items)) => items.iter().all(|item| self.allows(*id, item, depth)),
            (AvroKind::Map(id), JsonTree::Object(members)) => members.iter().all(|it| self.allows(*id, &it.1, depth)),
            (AvroKind::Union(branches), _) => branches.iter().any(|branch| self.allows(*branch, value, depth)),
            (AvroKind::Record(record), JsonTree::Object(members)) => {
                let mut given = vec![None; record.fields.len()];
                let known = members.iter().filter_map(|(key, value)| Some((*record.positions.get(key)?, value)));
                known.for_each(|(position, value)| given[position] = Some(value));
                self.steps.spend(members.len() + given.len()).is_ok()
                    && record.fields.iter().zip(given).all(|(field, value)| match (value, &field.default) {
                        (Some(value), _) => self.allows(field.type_id, value, depth),
                        (None, Some(default)) => self.allows(field.type_id, default, depth),
                        (None, None) => false,
                    })
            }
            _ => false,
        }
    }
}
