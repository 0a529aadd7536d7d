//! The metrics that a client has sent in one request.
//!
//! Invariants, whatever the client sends:
//! - Names of metrics and of labels are valid in Prometheus, and no metric of the broker itself has
//!   such a name.
//! - No two series have the same name and labels, and no label is empty.
//! - The size is at most [`REPORT_BYTES_MAX`].

use std::collections::BTreeMap;

use ailurus_model::TopicId;

/// Maximum size of a report. It is enough for about 2,000 series. A Java client with one
/// partition has about 120.
const REPORT_BYTES_MAX: usize = 1 << 20;

/// Maximum length of the name of a metric or a label, and of a label's value. The name of every
/// topic fits.
const TEXT_BYTES_MAX: usize = 255;

/// Maximum number of labels of a series. Clients send fewer than ten.
const LABELS_MAX: usize = 24;

/// Estimated memory for a series or a label, in addition to its texts.
const ENTRY_BYTES: usize = 64;

/// The start of all names in Prometheus.
const NAME_PREFIX: &str = "kafka_client_";

/// The start of the names of standard metrics. [`NAME_PREFIX`] replaces it.
const STANDARD_PREFIX: &str = "org.apache.kafka.";

/// The names and values of labels, ordered by name.
pub type Labels = Vec<(String, String)>;

/// The name and the value of an attribute, as the client has sent them.
pub(crate) type Attribute<'a> = (&'a str, std::borrow::Cow<'a, str>);

/// The latest metrics of one client instance.
#[derive(Debug)]
pub struct Report {
    /// The labels that identify the client. They replace attributes with the same names.
    identity: [(&'static str, String); 2],
    series: BTreeMap<(String, Labels), f64>,
    bytes: usize,
    dropped: u64,
}

impl Report {
    /// Creates a report without series.
    pub(crate) fn new(instance: u128, client_id: String) -> Self {
        let identity = [("client_id", client_id), ("client_instance_id", instance_text(instance))];
        Report { identity, series: BTreeMap::new(), bytes: 0, dropped: 0 }
    }

    /// Iterates over the series: name, labels and value.
    pub fn series(&self) -> impl Iterator<Item = (&str, &Labels, f64)> {
        self.series.iter().map(|((name, labels), value)| (name.as_str(), labels, *value))
    }

    /// Returns the estimated memory in bytes.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Returns the number of series that were left out because of a limit or their type.
    pub fn dropped(&self) -> u64 {
        self.dropped
    }

    /// Counts a series that is left out.
    pub(crate) fn drop_series(&mut self) {
        self.dropped += 1;
    }

    /// Adds a series, unless it exceeds a limit. Of attributes with the same name, the last one
    /// applies. A series that replaces an earlier one counts towards the size again, so that
    /// repeated series cannot cause unlimited work.
    pub(crate) fn add(&mut self, name: &str, attributes: [&[Attribute<'_>]; 2], value: f64) {
        let bytes = self.size_of(name, attributes).filter(|bytes| self.bytes + bytes <= REPORT_BYTES_MAX);
        let Some(bytes) = bytes else { return self.drop_series() };
        self.bytes += bytes;
        let sent = attributes.into_iter().flatten().map(|(name, value)| (label_name(name), value.to_string()));
        let own = self.identity.iter().map(|(name, value)| ((*name).to_owned(), value.clone()));
        let mut labels: BTreeMap<String, String> = sent.chain(own).collect();
        labels.retain(|_, value| !value.is_empty());
        let name = NAME_PREFIX.to_owned() + &plain(name.strip_prefix(STANDARD_PREFIX).unwrap_or(name));
        self.series.insert((name, labels.into_iter().collect()), value);
    }

    /// Returns the size of a series. `None` if it has too many labels or too long a text.
    fn size_of(&self, name: &str, attributes: [&[Attribute<'_>]; 2]) -> Option<usize> {
        if attributes[0].len() + attributes[1].len() + self.identity.len() > LABELS_MAX {
            return None;
        }
        let sent = attributes.into_iter().flatten().map(|(name, value)| (*name, &**value));
        let own = self.identity.iter().map(|(name, value)| (*name, value.as_str()));
        let size = |(name, value): (&str, &str)| {
            (name.len().max(value.len()) <= TEXT_BYTES_MAX).then_some(ENTRY_BYTES + name.len() + value.len())
        };
        sent.chain(own).chain([(NAME_PREFIX, name)]).map(size).sum()
    }
}

/// Returns a client instance id as Kafka prints it, which is the form of a topic id.
pub(crate) fn instance_text(instance: u128) -> String {
    TopicId(instance).to_string()
}

/// Replaces all characters except ASCII letters and digits by `_`.
fn plain(name: &str) -> String {
    name.chars().map(|letter| if letter.is_ascii_alphanumeric() { letter } else { '_' }).collect()
}

/// Returns a valid name for a label. Prometheus reserves names that begin with `_`.
fn label_name(name: &str) -> String {
    let starts_well = name.starts_with(|letter: char| letter.is_ascii_alphabetic());
    if starts_well { plain(name) } else { format!("key_{}", plain(name)) }
}
