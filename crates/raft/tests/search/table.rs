//! Tables that give each different value a number.

#![allow(clippy::disallowed_types, reason = "the hasher is not random")]

use std::hash::{BuildHasherDefault, Hash};

pub(crate) type Map<K, V> = std::collections::HashMap<K, V, BuildHasherDefault<ahash::AHasher>>;

/// Values in the order in which they were first seen.
pub(crate) struct Table<T> {
    values: Vec<T>,
    numbers: Map<T, u32>,
}

impl<T: Clone + Eq + Hash> Table<T> {
    pub(crate) fn new() -> Self {
        Table { values: Vec::new(), numbers: Map::default() }
    }

    /// Returns a table in which `first` has the number 0.
    pub(crate) fn with(first: T) -> Self {
        let mut table = Table::new();
        table.number(first);
        table
    }

    /// Returns the number of a value, which is added if it is new.
    pub(crate) fn number(&mut self, value: T) -> u32 {
        *self.numbers.entry(value).or_insert_with_key(|value| {
            self.values.push(value.clone());
            self.values.len() as u32 - 1
        })
    }

    pub(crate) fn get(&self, number: u32) -> &T {
        &self.values[number as usize]
    }

    pub(crate) fn all(&self) -> &[T] {
        &self.values
    }
}
