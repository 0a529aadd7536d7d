//! Turns records into files, for translators and for the retry of rejected records.

pub(crate) mod schemas;
pub(crate) mod writer;
