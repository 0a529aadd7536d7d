//! The data model of metrics: families of samples, as plain numbers.
//!
//! Metrics that Kafka also has use Kafka's names in the form that jmx_exporter commonly produces
//! (`kafka_server_brokertopicmetrics_messagesin_total`). All others start with `ailurus_`. The name
//! of a counter ends in `_total`.

use std::borrow::Cow;

/// One metric with the samples of all its label values.
#[derive(Clone, Debug, PartialEq)]
pub struct Family {
    /// The full name in Prometheus.
    pub name: Cow<'static, str>,
    /// One sentence for the `# HELP` line.
    pub help: &'static str,
    /// The type of the metric.
    pub kind: MetricKind,
    /// The samples, one for each set of label values.
    pub samples: Vec<Sample>,
}

/// The type of a metric family.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MetricKind {
    /// A number that never decreases while the process runs. The metric's name ends in `_total`.
    Counter,
    /// A number that can increase and decrease.
    Gauge,
    /// A distribution.
    Histogram,
    /// A number from another program. Its name need not follow the rules for counters or gauges.
    Untyped,
}

/// One value with its labels.
#[derive(Clone, Debug, PartialEq)]
pub struct Sample {
    /// Label names and values, in output order.
    pub labels: Vec<(Cow<'static, str>, String)>,
    /// The value.
    pub number: Number,
}

/// The value of a sample.
#[derive(Clone, Debug, PartialEq)]
pub enum Number {
    /// An integer value of a [`MetricKind::Counter`].
    Count(u64),
    /// A fractional value of a [`MetricKind::Counter`], such as seconds.
    Amount(f64),
    /// The value of a [`MetricKind::Gauge`] or a [`MetricKind::Untyped`].
    Level(f64),
    /// The value of a [`MetricKind::Histogram`].
    Spread(HistogramSample),
}

/// A distribution of observations in buckets. The counts are not cumulative.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct HistogramSample {
    /// Upper bounds in ascending order, each with the number of observations above the previous
    /// bound and up to and including this one.
    pub buckets: Vec<(f64, u64)>,
    /// The number of observations above the last bound.
    pub above: u64,
    /// The sum of all observations, in the unit at the end of the family's name.
    pub sum: f64,
}

impl HistogramSample {
    /// Returns the total number of observations.
    pub fn count(&self) -> u64 {
        self.buckets.iter().map(|(_, n)| n).sum::<u64>() + self.above
    }
}

impl Family {
    /// Creates an empty family of counters. `name` must end in `_total`.
    pub fn counter(name: &'static str, help: &'static str) -> Self {
        assert!(name.ends_with("_total"), "the counter {name} must end in _total");
        Family { name: name.into(), help, kind: MetricKind::Counter, samples: Vec::new() }
    }

    /// Creates an empty family of gauges.
    pub fn gauge(name: &'static str, help: &'static str) -> Self {
        Family { name: name.into(), help, kind: MetricKind::Gauge, samples: Vec::new() }
    }

    /// Creates an empty family of histograms.
    pub fn histogram(name: &'static str, help: &'static str) -> Self {
        Family { name: name.into(), help, kind: MetricKind::Histogram, samples: Vec::new() }
    }

    /// Adds a sample with an integer to a family of counters.
    pub fn count(mut self, labels: &[(&'static str, &dyn ToString)], count: u64) -> Self {
        assert_eq!(self.kind, MetricKind::Counter, "{}", self.name);
        self.samples.push(Sample { labels: owned(labels), number: Number::Count(count) });
        self
    }

    /// Adds a sample with a fractional number to a family of counters.
    pub fn amount(mut self, labels: &[(&'static str, &dyn ToString)], amount: f64) -> Self {
        assert_eq!(self.kind, MetricKind::Counter, "{}", self.name);
        self.samples.push(Sample { labels: owned(labels), number: Number::Amount(amount) });
        self
    }

    /// Adds a sample to a family of gauges.
    pub fn level(mut self, labels: &[(&'static str, &dyn ToString)], level: f64) -> Self {
        assert_eq!(self.kind, MetricKind::Gauge, "{}", self.name);
        self.samples.push(Sample { labels: owned(labels), number: Number::Level(level) });
        self
    }

    /// Adds a sample to a family of histograms.
    pub fn spread(mut self, labels: &[(&'static str, &dyn ToString)], spread: HistogramSample) -> Self {
        assert_eq!(self.kind, MetricKind::Histogram, "{}", self.name);
        self.samples.push(Sample { labels: owned(labels), number: Number::Spread(spread) });
        self
    }
}

fn owned(labels: &[(&'static str, &dyn ToString)]) -> Vec<(Cow<'static, str>, String)> {
    labels.iter().map(|(name, value)| (Cow::Borrowed(*name), value.to_string())).collect()
}
