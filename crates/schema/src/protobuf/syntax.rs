//! The versions of Protobuf's language.

/// The highest number of a field.
pub(super) const FIELD_NUMBER_MAX: i32 = (1 << 29) - 1;

/// A syntax or an edition.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum ProtoSyntax {
    Proto2,
    Proto3,
    Edition2023,
    Edition2024,
}

impl ProtoSyntax {
    pub(super) const EACH: [ProtoSyntax; 4] = [Self::Proto2, Self::Proto3, Self::Edition2023, Self::Edition2024];

    /// Returns the keyword and the value of a file's first statement.
    pub(super) fn statement(self) -> [&'static str; 2] {
        match self {
            Self::Proto2 => ["syntax", "proto2"],
            Self::Proto3 => ["syntax", "proto3"],
            Self::Edition2023 => ["edition", "2023"],
            Self::Edition2024 => ["edition", "2024"],
        }
    }

    /// Returns the fields `syntax` and `edition` of a descriptor.
    pub(super) fn fields(self) -> (Option<&'static str>, Option<u64>) {
        match self {
            Self::Proto2 => (None, None),
            Self::Proto3 => (Some("proto3"), None),
            Self::Edition2023 => (Some("editions"), Some(1000)),
            Self::Edition2024 => (Some("editions"), Some(1001)),
        }
    }

    pub(super) fn is_edition(self) -> bool {
        matches!(self, Self::Edition2023 | Self::Edition2024)
    }
}
