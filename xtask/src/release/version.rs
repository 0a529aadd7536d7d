//! The version numbers of releases.

use std::fmt;
use std::str::FromStr;

/// The version of a release: a semantic version without a pre-release or build part.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Version {
    major: u32,
    minor: u32,
    patch: u32,
}

impl Version {
    /// The version that the releases report which are named by their commit.
    pub(super) const UNNUMBERED: Version = Version { major: 0, minor: 1, patch: 0 };

    /// Returns the name of the release's tag.
    pub(super) fn tag(self) -> String {
        format!("v{self}")
    }

    /// Returns the version that the sources have after this release.
    pub(super) fn next_in_development(self) -> String {
        format!("{}.{}.0-dev", self.major, u64::from(self.minor) + 1)
    }

    /// Returns whether the two versions differ at most in their last number.
    pub(super) fn is_in_series_of(self, other: Version) -> bool {
        (self.major, self.minor) == (other.major, other.minor)
    }
}

impl FromStr for Version {
    type Err = String;

    fn from_str(text: &str) -> Result<Version, String> {
        // Printing the number again rules out a sign and leading zeros.
        let number = |part: &str| part.parse::<u32>().ok().filter(|number| number.to_string() == part);
        match text.split('.').map(number).collect::<Vec<_>>()[..] {
            [Some(major), Some(minor), Some(patch)] => Ok(Version { major, minor, patch }),
            _ => Err(format!("`{text}` is not the version of a release: write MAJOR.MINOR.PATCH, such as 1.4.0")),
        }
    }
}

impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}.{}", self.major, self.minor, self.patch)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn version(text: &str) -> Version {
        text.parse().unwrap()
    }

    #[test]
    fn a_version_is_three_plain_numbers() {
        for text in ["0.2.0", "1.0.0", "10.20.30"] {
            assert_eq!(version(text).to_string(), text);
        }
        for text in ["", "1", "1.2", "1.2.3.4", "1..3", "v1.2.3", "1.02.3", "+1.2.3", "1.2.3-dev", "1.2.3+a", "1.2.3 "]
        {
            assert!(text.parse::<Version>().is_err(), "{text}");
        }
    }

    #[test]
    fn versions_are_ordered_by_their_numbers() {
        assert!(["0.1.0", "0.1.9", "0.1.10", "0.9.0", "0.10.0", "1.0.0"].map(version).is_sorted_by(|a, b| a < b));
    }

    #[test]
    fn development_continues_with_the_next_minor_version() {
        for (released, next) in [("0.2.0", "0.3.0-dev"), ("0.9.4", "0.10.0-dev"), ("1.0.0", "1.1.0-dev")] {
            assert_eq!(version(released).next_in_development(), next);
        }
    }
}
