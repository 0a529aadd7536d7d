//! The release of a broker, and the form in which its registration announces it.
//!
//! The announcement is the last endpoint of the registration. A controller of release `0e9bfa30`
//! therefore stores it like any address, and a broker that returns with that release replaces it
//! by a registration without one. A record of its own would achieve neither.

use std::ops::RangeInclusive;

use ailurus_model::FormatLevel;

use crate::metadata::brokers::{BrokerRegistration, RegisteredEndpoint, RegisteredListener};

/// The listener of the announcement. The names of real listeners are in upper case.
const LISTENER: &str = "ailurus.release";

/// The program that a broker runs.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Release {
    /// The version and the commit, for people.
    pub name: String,
    /// The format levels of the clusters in which the program can run.
    pub levels: RangeInclusive<FormatLevel>,
}

impl Default for Release {
    /// Returns this program, without its commit.
    fn default() -> Self {
        Release { name: env!("CARGO_PKG_VERSION").to_owned(), levels: FormatLevel::FIRST..=FormatLevel::NEWEST }
    }
}

impl Release {
    /// Returns the highest format level that the program supports.
    pub fn level_max(&self) -> FormatLevel {
        *self.levels.end()
    }

    fn parse(text: &str) -> Option<Release> {
        let (levels, name) = text.split_once(' ')?;
        let (min, max) = levels.split_once('-')?;
        Some(Release { name: name.to_owned(), levels: FormatLevel(min.parse().ok()?)..=FormatLevel(max.parse().ok()?) })
    }
}

impl BrokerRegistration {
    /// Adds the announcement of `release`. A release of the first level announces nothing.
    #[must_use]
    pub fn announcing(mut self, release: &Release) -> Self {
        if release.level_max() > FormatLevel::FIRST {
            // With the shard of another endpoint, the announcement adds no node id to the broker.
            let shard = self.endpoints.first().and_then(|first| first.listener.shard());
            let host = format!("{}-{} {}", release.levels.start(), release.levels.end(), release.name);
            self.endpoints.push(RegisteredEndpoint {
                listener: RegisteredListener::new(LISTENER, shard),
                host,
                port: 0,
            });
        }
        self
    }

    /// Returns the release that the broker has announced. There is none if the broker runs release
    /// `0e9bfa30`, or has not completed its first start.
    pub fn release(&self) -> Option<Release> {
        Release::parse(&self.endpoints.last().filter(|last| last.listener.name() == LISTENER)?.host)
    }

    /// Returns the format levels that the broker is known to support.
    pub fn levels(&self) -> RangeInclusive<FormatLevel> {
        self.release().map_or(FormatLevel::FIRST..=FormatLevel::FIRST, |release| release.levels)
    }
}

#[cfg(test)]
mod tests {
    use ailurus_model::NodeId;

    use super::*;

    fn broker(shard: Option<u16>) -> BrokerRegistration {
        let endpoint =
            RegisteredEndpoint { listener: RegisteredListener::new("A", shard), host: "1-9 h".into(), port: 1 };
        BrokerRegistration { broker: NodeId(1), directory: None, endpoints: vec![endpoint], rack: None, address: None }
    }

    /// Other releases read this text.
    #[test]
    fn the_announcement_has_the_documented_form() {
        let release = Release { name: "1.2.3 (abc)".into(), levels: FormatLevel(2)..=FormatLevel(14) };
        for shard in [None, Some(0)] {
            let announced = broker(shard).announcing(&release);
            let listener = RegisteredListener::Named("ailurus.release".into(), shard);
            assert_eq!(
                announced.endpoints[1],
                RegisteredEndpoint { listener, host: "2-14 1.2.3 (abc)".into(), port: 0 }
            );
            assert_eq!(announced.release().as_ref(), Some(&release));
        }
    }

    #[test]
    fn a_broker_without_an_announcement_has_the_first_level() {
        let first = Release { levels: FormatLevel::FIRST..=FormatLevel::FIRST, ..Release::default() };
        assert_eq!(broker(None).announcing(&first), broker(None));
        assert_eq!((broker(None).release(), broker(None).levels()), (None, first.levels));
    }
}
