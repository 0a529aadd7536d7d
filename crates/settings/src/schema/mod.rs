//! The form in which a setting is declared, and the types of values.
//!
//! `setting` is a row of the tables, and checks the text of a value. `typed` converts checked text.
//! `value` has the types that are more than a number or a text, and `secret` those never shown.

pub(crate) mod secret;
pub(crate) mod setting;
pub(crate) mod typed;
pub(crate) mod value;
