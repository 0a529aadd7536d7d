//! Metrics as text: Prometheus's own format, or OpenMetrics for clients that ask for it.
//!
//! The two differ little: OpenMetrics names a counter without `_total` in its `HELP` and `TYPE`
//! lines, escapes quotes in help texts, and ends with `# EOF`.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt::{self, Write};

use ailurus_base::text::needs_escape;

use ailurus_service::metric::{Family, HistogramSample, MetricKind, Number, Sample};

/// A text format for metrics.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum MetricsFormat {
    /// The Prometheus text format, version 0.0.4.
    Prometheus,
    /// OpenMetrics, version 1.0.0.
    OpenMetrics,
}

impl MetricsFormat {
    /// Returns the format that an `Accept` header asks for: OpenMetrics if the header names it with
    /// at least the quality value of plain text, otherwise the Prometheus format.
    pub(crate) fn accepted(accept: &str) -> MetricsFormat {
        let quality = |wanted: &str| {
            let qualities = accept.split(',').filter_map(|range| {
                let mut parts = range.split(';').map(str::trim);
                let named = parts.next().is_some_and(|name| name.eq_ignore_ascii_case(wanted));
                let quality = parts.find_map(|part| part.strip_prefix("q="));
                named.then(|| quality.map_or(1.0, |text| text.parse().unwrap_or(0.0)))
            });
            qualities.fold(0.0, f64::max)
        };
        let open_metrics = quality("application/openmetrics-text");
        let preferred = open_metrics > 0.0 && open_metrics >= quality("text/plain");
        if preferred { MetricsFormat::OpenMetrics } else { MetricsFormat::Prometheus }
    }

    /// Returns the content type of the text that [`encode`] returns.
    pub(crate) fn content_type(self) -> &'static str {
        match self {
            MetricsFormat::Prometheus => "text/plain; version=0.0.4; charset=utf-8",
            MetricsFormat::OpenMetrics => "application/openmetrics-text; version=1.0.0; charset=utf-8",
        }
    }
}

/// Converts metric families to text. Families with the same name are merged.
pub(crate) fn encode(families: Vec<Family>, format: MetricsFormat) -> String {
    let mut out = String::new();
    for family in merge(families) {
        write_family(&mut out, &family, format).expect("writing into a string does not fail");
    }
    if format == MetricsFormat::OpenMetrics {
        out.push_str("# EOF\n");
    }
    out
}

fn write_family(out: &mut String, family: &Family, format: MetricsFormat) -> fmt::Result {
    let kind = match family.kind {
        MetricKind::Counter => "counter",
        MetricKind::Gauge => "gauge",
        MetricKind::Histogram => "histogram",
        MetricKind::Untyped if format == MetricsFormat::OpenMetrics => "unknown",
        MetricKind::Untyped => "untyped",
    };
    let (name, quote) = match format {
        MetricsFormat::Prometheus => (&*family.name, "\""),
        MetricsFormat::OpenMetrics => {
            let of_counter = family.name.strip_suffix("_total").filter(|_| family.kind == MetricKind::Counter);
            (of_counter.unwrap_or(&family.name), "\\\"")
        }
    };
    let help = family.help.replace('\\', "\\\\").replace('\n', "\\n").replace('"', quote);
    writeln!(out, "# HELP {name} {help}\n# TYPE {name} {kind}")?;
    for sample in &family.samples {
        match &sample.number {
            Number::Count(count) => write_sample(out, &family.name, "", sample, None, count)?,
            Number::Amount(number) | Number::Level(number) => {
                write_sample(out, &family.name, "", sample, None, number)?;
            }
            Number::Spread(spread) => write_histogram(out, &family.name, sample, spread)?,
        }
    }
    Ok(())
}

fn write_histogram(out: &mut String, name: &str, sample: &Sample, spread: &HistogramSample) -> fmt::Result {
    let mut count = 0;
    for (bound, more) in &spread.buckets {
        count += more;
        write_sample(out, name, "_bucket", sample, Some(&bound.to_string()), &count)?;
    }
    write_sample(out, name, "_bucket", sample, Some("+Inf"), &spread.count())?;
    write_sample(out, name, "_sum", sample, None, &spread.sum)?;
    write_sample(out, name, "_count", sample, None, &spread.count())
}

/// Writes one line. `bound` is the upper bound of a histogram's bucket.
fn write_sample(
    out: &mut String,
    name: &str,
    suffix: &str,
    sample: &Sample,
    bound: Option<&str>,
    number: &dyn fmt::Display,
) -> fmt::Result {
    write!(out, "{name}{suffix}")?;
    let labels = sample.labels.iter().map(|(name, value)| (&**name, value.as_str())).chain(bound.map(|b| ("le", b)));
    let mut separator = '{';
    for (label, value) in labels {
        write!(out, "{separator}{label}=\"")?;
        write_label_value(out, value)?;
        out.push('"');
        separator = ',';
    }
    let end = if separator == ',' { "}" } else { "" };
    writeln!(out, "{end} {number}")
}

/// Writes the value of a label. The formats have no escape for control characters other than the
/// line feed, so such a character becomes a text like `\u{1b}` within the value.
fn write_label_value(out: &mut String, value: &str) -> fmt::Result {
    for (at, c) in value.char_indices() {
        match c {
            '\n' => out.push_str("\\n"),
            '"' => out.push_str("\\\""),
            // A name that contains such a text itself must not get the series of another name.
            c if needs_escape(c) || value[at..].starts_with("\\u{") => write!(out, "\\{}", c.escape_unicode())?,
            '\\' => out.push_str("\\\\"),
            c => out.push(c),
        }
    }
    Ok(())
}

/// Merges families of the same name from several shards or sources, as the text format requires,
/// and sorts the families by name.
fn merge(families: Vec<Family>) -> Vec<Family> {
    let mut by_name: BTreeMap<Cow<'static, str>, Family> = BTreeMap::new();
    for family in families {
        match by_name.get_mut(&family.name) {
            Some(known) => {
                assert_eq!(known.kind, family.kind, "two sources disagree about what {} is", family.name);
                known.samples.extend(family.samples);
            }
            None => {
                by_name.insert(family.name.clone(), family);
            }
        }
    }
    by_name.into_values().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn families_of_all_kinds_and_shards_become_one_exposition() {
        let spread = HistogramSample { buckets: vec![(0.001, 3), (0.01, 1)], above: 2, sum: 1.5 };
        let families = vec![
            Family::counter("ailurus_journal_flushes_total", "Flushes of the shard journal.")
                .count(&[("shard", &0)], 7),
            Family::counter("process_cpu_seconds_total", "CPU time.").amount(&[], 1.25),
            Family::gauge("kafka_server_replicamanager_partitioncount", "Partitions on this broker.").level(&[], 12.0),
            Family::histogram("ailurus_flush_seconds", "Time of a \"flush\".").spread(&[("shard", &1)], spread),
            Family::counter("ailurus_journal_flushes_total", "Flushes of the shard journal.")
                .count(&[("shard", &1)], 9),
        ];
        let expected = "\
# HELP ailurus_flush_seconds Time of a \"flush\".
# TYPE ailurus_flush_seconds histogram
ailurus_flush_seconds_bucket{shard=\"1\",le=\"0.001\"} 3
ailurus_flush_seconds_bucket{shard=\"1\",le=\"0.01\"} 4
ailurus_flush_seconds_bucket{shard=\"1\",le=\"+Inf\"} 6
ailurus_flush_seconds_sum{shard=\"1\"} 1.5
ailurus_flush_seconds_count{shard=\"1\"} 6
# HELP ailurus_journal_flushes_total Flushes of the shard journal.
# TYPE ailurus_journal_flushes_total counter
ailurus_journal_flushes_total{shard=\"0\"} 7
ailurus_journal_flushes_total{shard=\"1\"} 9
# HELP kafka_server_replicamanager_partitioncount Partitions on this broker.
# TYPE kafka_server_replicamanager_partitioncount gauge
kafka_server_replicamanager_partitioncount 12
# HELP process_cpu_seconds_total CPU time.
# TYPE process_cpu_seconds_total counter
process_cpu_seconds_total 1.25
";
        assert_eq!(encode(families.clone(), MetricsFormat::Prometheus), expected);
        let open_metrics = expected
            .replace("\"flush\"", "\\\"flush\\\"")
            .replace("HELP ailurus_journal_flushes_total", "HELP ailurus_journal_flushes")
            .replace("TYPE ailurus_journal_flushes_total", "TYPE ailurus_journal_flushes")
            .replace("HELP process_cpu_seconds_total", "HELP process_cpu_seconds")
            .replace("TYPE process_cpu_seconds_total", "TYPE process_cpu_seconds");
        assert_eq!(encode(families, MetricsFormat::OpenMetrics), open_metrics + "# EOF\n");
    }

    #[test]
    fn an_untyped_family_keeps_its_whole_name() {
        let family = Family { kind: MetricKind::Untyped, ..Family::gauge("x_total", "X").level(&[], 1.0) };
        assert!(
            encode(vec![family.clone()], MetricsFormat::Prometheus).contains("# TYPE x_total untyped\nx_total 1\n")
        );
        assert!(encode(vec![family], MetricsFormat::OpenMetrics).contains("# TYPE x_total unknown\nx_total 1\n"));
    }

    #[test]
    fn label_values_are_escaped() {
        let family = Family::counter("x_total", "X").count(&[("topic", &"a\"b\\c\nd")], 1);
        let out = encode(vec![family], MetricsFormat::Prometheus);
        assert!(out.contains(r#"x_total{topic="a\"b\\c\nd"} 1"#), "{out}");
        let family = Family::counter("x_total", "X").count(&[("group", &"\r\u{202e}\\u{d}")], 1);
        let out = encode(vec![family], MetricsFormat::Prometheus);
        assert!(out.contains(r#"x_total{group="\\u{d}\\u{202e}\\u{5c}u{d}"} 1"#), "{out}");
    }

    #[test]
    fn open_metrics_is_only_for_clients_that_request_it() {
        let prometheus_3 = "application/openmetrics-text;version=1.0.0;q=0.6,text/plain;version=0.0.4;q=0.3,*/*;q=0.2";
        for accept in [prometheus_3, "application/openmetrics-text", "text/html, Application/OpenMetrics-Text"] {
            assert_eq!(MetricsFormat::accepted(accept), MetricsFormat::OpenMetrics, "{accept}");
        }
        let plain = "text/plain;version=0.0.4;q=0.5, application/openmetrics-text;q=0.4";
        for accept in ["", "*/*", "text/plain", plain, "application/openmetrics-text;q=0"] {
            assert_eq!(MetricsFormat::accepted(accept), MetricsFormat::Prometheus, "{accept}");
        }
    }
}
