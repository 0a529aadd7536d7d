//! The values of a list that could not be found out, such as the lag of a group.

use ailurus_client::ClientError;

use crate::args::units::counted;
use crate::output::error::CommandError;
use crate::output::report::tell;

/// The cell of a table for such a value.
pub(crate) const UNKNOWN: &str = "?";

/// Returns why a value is unknown, if it is.
pub(crate) fn reason<T>(value: &Result<T, ClientError>) -> Option<String> {
    value.as_ref().err().map(|error| CommandError::from(error.clone()).sentence().to_owned())
}

/// Writes one warning for all unknown `values` of a column, with the first reason.
pub(crate) fn warn<T>(column: &str, thing: &str, values: &[Result<T, ClientError>]) {
    if let Some(why) = values.iter().find_map(reason) {
        let count = values.iter().filter(|value| value.is_err()).count();
        tell(&format!("warning: the {column} of {} is unknown: {why}", counted(count as i64, thing)));
    }
}
