//! The value of a setting that must never be shown.

use std::fmt;

use crate::schema::setting::ConfigType;
use crate::schema::typed::Typed;

/// A password or a private key. A field of the type `Option<Secret>` marks its setting as
/// sensitive: DescribeConfigs, error messages and `Debug` leave the value out.
#[derive(Clone, PartialEq, Eq)]
pub struct Secret(String);

impl Secret {
    /// Returns the value. It must not be logged or be part of an error.
    pub fn expose(&self) -> &str {
        &self.0
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("[hidden]")
    }
}

impl Typed for Option<Secret> {
    const KIND: ConfigType = ConfigType::Password;

    fn read(_: &str, text: Option<String>) -> Self {
        text.filter(|text| !text.is_empty()).map(Secret)
    }
}
