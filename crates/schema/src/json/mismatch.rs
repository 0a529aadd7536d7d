//! The result of applying a subschema to a value.

use jsonschema::Validator;
use serde_json::Value;

use crate::error::{InputFault, excerpt};

/// The reason why a value does not match. Most mismatches only rule out a branch, so the message
/// is built later.
pub(super) struct SchemaMismatch<'a> {
    pub(super) reason: MismatchReason<'a>,
    /// The keys and the indexes that lead to the value, from the innermost.
    pub(super) path: Vec<ValueStep<'a>>,
}

pub(super) enum ValueStep<'a> {
    Key(&'a str),
    Index(usize),
}

pub(super) enum MismatchReason<'a> {
    Assertions(&'a Validator, &'a Value),
    Pattern(&'a str),
    Other(&'static str),
}

pub(super) type Matched<'a, T = ()> = Result<T, Box<SchemaMismatch<'a>>>;

impl SchemaMismatch<'_> {
    pub(super) fn into_fault(self) -> InputFault {
        let fault = match self.reason {
            MismatchReason::Assertions(validator, value) => {
                InputFault::reported(validator.validate(value).expect_err("the value has failed this test"))
            }
            MismatchReason::Pattern(text) => InputFault::new(format!("the string does not match `{}`", excerpt(text))),
            MismatchReason::Other(reason) => InputFault::new(reason.to_owned()),
        };
        self.path.into_iter().fold(fault, |fault, step| match step {
            ValueStep::Key(key) => fault.inside(key),
            ValueStep::Index(index) => fault.at_index(index),
        })
    }
}

pub(super) fn require(condition: bool, reason: MismatchReason<'_>) -> Matched<'_> {
    if condition { Ok(()) } else { Err(Box::new(SchemaMismatch { reason, path: Vec::new() })) }
}

pub(super) fn demand<'a>(condition: bool, reason: &'static str) -> Matched<'a> {
    require(condition, MismatchReason::Other(reason))
}
