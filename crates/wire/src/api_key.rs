//! The properties of each [`ApiKey`]: its name, its versions, and which of them are flexible.

use std::{fmt, ops::RangeInclusive};

use crate::WireError;
pub use crate::generated::api_key::ApiKey;
use crate::generated::api_key::{FACTS, Facts};

/// The place of each API in [`FACTS`], indexed by [`ApiKey::slot`].
const PLACES: [u8; 256] = {
    let (mut places, mut place) = ([0; 256], 0);
    while place < ApiKey::ALL.len() {
        places[ApiKey::ALL[place].slot()] = place as u8;
        place += 1;
    }
    places
};

impl ApiKey {
    /// Returns a small number that no other API has. Kafka's keys are below 128, and those of
    /// Ailurus begin at 30,000.
    const fn slot(self) -> usize {
        if self.code() < 128 { self.code() as usize } else { self.code() as usize - 30_000 + 128 }
    }

    const fn facts(self) -> &'static Facts {
        &FACTS[PLACES[self.slot()] as usize]
    }

    /// Returns the API's number in the protocol.
    pub const fn code(self) -> i16 {
        self as i16
    }

    /// Returns the API with this number, or `None` if this crate cannot decode it.
    pub fn from_code(code: i16) -> Option<Self> {
        Self::ALL.binary_search_by_key(&code, |api| api.code()).ok().map(|place| Self::ALL[place])
    }

    /// Returns Kafka's name for the API, such as `ListOffsets`.
    pub const fn name(self) -> &'static str {
        self.facts().name
    }

    /// Returns the versions that can be encoded and decoded.
    pub const fn versions(self) -> RangeInclusive<i16> {
        let (min, max) = self.facts().versions;
        min..=max
    }

    /// Returns the versions that a broker advertises if it serves this API. Produce advertises
    /// versions 0 to 2 as well, although the broker refuses them: librdkafka up to 2.11.0 treats a
    /// broker with a higher minimum as one that does not support compression (KAFKA-18659).
    pub const fn advertised(self) -> RangeInclusive<i16> {
        let (min, max) = self.facts().advertised;
        min..=max
    }

    /// Returns whether only Ailurus has this API. Brokers do not advertise it: only Ailurus's own
    /// client knows its key, and sends it without asking for the versions.
    pub const fn is_private(self) -> bool {
        self.facts().is_private
    }

    /// Returns the first version with compact encodings and tagged fields (KIP-482), or `None` if
    /// there is none.
    pub const fn flexible_from(self) -> Option<i16> {
        self.facts().flexible
    }

    /// Returns whether a body of `version` is flexible.
    ///
    /// # Errors
    /// If `version` cannot be decoded.
    pub fn flexible(self, version: i16) -> Result<bool, WireError> {
        if !self.versions().contains(&version) {
            return Err(WireError::UnsupportedVersion { api: self, version });
        }
        Ok(self.flexible_from().is_some_and(|from| version >= from))
    }

    /// Returns whether the header of a response of `version` has tagged fields. ApiVersions
    /// responses never have them, because a client does not know which versions the broker supports
    /// before it has read this response.
    ///
    /// # Errors
    /// If `version` cannot be decoded.
    pub fn flexible_response_header(self, version: i16) -> Result<bool, WireError> {
        Ok(self.flexible(version)? && self != ApiKey::ApiVersions)
    }
}

impl fmt::Display for ApiKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_produce_advertises_versions_that_are_not_decoded() {
        for api in ApiKey::ALL {
            let (known, said) = (api.versions(), api.advertised());
            assert!(said.end() <= known.end(), "{api}");
            assert!(said.start() >= known.start() || *api == ApiKey::Produce, "{api}");
            assert_eq!(ApiKey::from_code(api.code()), Some(*api));
        }
        assert_eq!(ApiKey::Produce.advertised(), 0..=13);
        assert_eq!(ApiKey::from_code(4), None);
    }

    #[test]
    fn flexible_responses_except_api_versions_have_flexible_headers() {
        for api in ApiKey::ALL {
            for version in api.versions() {
                let plain = api.flexible(version) != api.flexible_response_header(version);
                assert_eq!(plain, *api == ApiKey::ApiVersions && version >= 3, "{api} v{version}");
            }
            assert!(api.flexible(api.versions().end() + 1).is_err());
        }
    }
}
