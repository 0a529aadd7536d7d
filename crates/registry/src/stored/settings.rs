//! The settings of a subject, a context or the whole registry.

use ailurus_schema::CompatibilityPolicy;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

/// The rule by which a new version must fit the earlier ones.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub(crate) enum CompatibilityLevel {
    None,
    #[default]
    Backward,
    BackwardTransitive,
    Forward,
    ForwardTransitive,
    Full,
    FullTransitive,
}

impl CompatibilityLevel {
    /// Returns whether the new version must read the data of earlier ones.
    pub(crate) fn is_backward(self) -> bool {
        matches!(self, Self::Backward | Self::BackwardTransitive | Self::Full | Self::FullTransitive)
    }

    /// Returns whether earlier versions must read the data of the new one.
    pub(crate) fn is_forward(self) -> bool {
        matches!(self, Self::Forward | Self::ForwardTransitive | Self::Full | Self::FullTransitive)
    }

    /// Returns the number of earlier versions with which a new one is compared.
    pub(crate) fn versions_compared(self) -> usize {
        match self {
            Self::None => 0,
            Self::Backward | Self::Forward | Self::Full => 1,
            Self::BackwardTransitive | Self::ForwardTransitive | Self::FullTransitive => usize::MAX,
        }
    }
}

/// The changes that are accepted.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub(crate) enum RegistryMode {
    /// The registry assigns ids and versions.
    #[default]
    ReadWrite,
    /// Nothing changes. Confluent's mode `FORWARD`, in which another registry decides, is read as
    /// this one.
    #[serde(alias = "FORWARD")]
    ReadOnly,
    /// Nothing changes, whatever the modes of subjects are.
    #[serde(rename = "READONLY_OVERRIDE")]
    ReadOnlyOverride,
    /// Clients give the ids and versions, and compatibility is not checked.
    Import,
}

/// The configuration of a subject, a context or the whole registry.
#[derive(Clone, Default, PartialEq, Debug, Serialize, Deserialize)]
pub(crate) struct SubjectConfig {
    #[serde(rename = "compatibilityLevel", skip_serializing_if = "Option::is_none")]
    pub(crate) level: Option<CompatibilityLevel>,
    /// Whether schemas are normalized even if the request does not ask for it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) normalize: Option<bool>,
    /// The other fields. Only [`ALIAS`] and [`POLICY`] have an effect, and any value is kept,
    /// because another registry may have stored it.
    #[serde(flatten)]
    pub(crate) others: Map<String, Value>,
}

/// The field with the subject for which a name stands.
pub(crate) const ALIAS: &str = "alias";

/// The field with the policy for JSON Schema.
pub(crate) const POLICY: &str = "compatibilityPolicy";

impl SubjectConfig {
    pub(crate) fn alias(&self) -> Option<&str> {
        self.others.get(ALIAS)?.as_str().filter(|alias| !alias.is_empty())
    }

    pub(crate) fn policy(&self) -> Option<CompatibilityPolicy> {
        CompatibilityPolicy::deserialize(self.others.get(POLICY)?).ok()
    }
}
