//! The count of what a task has used of one limit.

use crate::error::{Checked, refuse};
use crate::limits::{NAMES_BYTES_MAX, VALUES_MAX, output_bytes_max};

/// An amount that a task may use up. After one refusal, it refuses every further use.
#[derive(Clone)]
pub(crate) struct InputBudget {
    limit: usize,
    used: usize,
    /// The name of the counted things in the plural, for the error message.
    unit: &'static str,
}

impl InputBudget {
    pub(crate) fn new(limit: usize, unit: &'static str) -> Self {
        Self { limit, used: 0, unit }
    }

    /// Returns the budget for the values of trees in memory.
    pub(crate) fn of_values() -> Self {
        Self::new(VALUES_MAX, "values")
    }

    /// Returns the budget for the full names and the paths of a schema.
    pub(crate) fn of_names() -> Self {
        Self::new(NAMES_BYTES_MAX, "bytes of full names and paths")
    }

    /// Returns the budget for the values that replace readable ones in a JSON text.
    pub(crate) fn of_replacements(json: &str) -> Self {
        Self::new(output_bytes_max(json.len()), "bytes for a value of this size")
    }

    pub(crate) fn spend(&mut self, amount: usize) -> Checked<()> {
        self.used = self.used.saturating_add(amount);
        if self.used > self.limit {
            refuse!("the limit of {} {} is exceeded", self.limit, self.unit);
        }
        Ok(())
    }
}
