//! The choice between creating an object and changing one that may exist.

use serde::Deserialize;

/// Whether a request may change an existing object.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams))]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, into_params(parameter_in = Query))]
pub(super) struct CreationChoice {
    /// If true, the request is refused if the object exists.
    #[serde(default)]
    pub(super) only_new: bool,
}
