//! Decodes the metrics of a client, which are a `MetricsData` message of OpenTelemetry (OTLP).
//!
//! ```text
//! MetricsData > ResourceMetrics > ScopeMetrics > Metric > Gauge or Sum > NumberDataPoint
//!               + Resource > attributes          + name                  + attributes, value
//! ```
//!
//! Each data point of a gauge or a sum becomes a series, with the attributes of the point and of
//! its resource. Histograms and summaries, which KIP-714 does not use, count as dropped.

use std::borrow::Cow;

use super::effective::EffectiveSubscription;
use super::protobuf::{ProtobufReader, Unreadable, Value, text};
use super::report::{Attribute, Report};

/// Maximum number of fields that are read for one request, which takes a few milliseconds. A series
/// takes about 50, and a report has room for about 2,000 series.
const FIELDS_MAX: u32 = 200_000;

// The numbers of the fields, each named after its message.
const DATA_RESOURCE_METRICS: u64 = 1;
const RESOURCE_METRICS_RESOURCE: u64 = 1;
const RESOURCE_METRICS_SCOPES: u64 = 2;
const RESOURCE_ATTRIBUTES: u64 = 1;
const SCOPE_METRICS: u64 = 2;
const METRIC_NAME: u64 = 1;
const METRIC_GAUGE: u64 = 5;
const METRIC_SUM: u64 = 7;
const METRIC_HISTOGRAM: u64 = 9;
const METRIC_SUMMARY: u64 = 11;
const DATA_POINTS: u64 = 1;
const POINT_DOUBLE: u64 = 4;
const POINT_INT: u64 = 6;
const POINT_ATTRIBUTES: u64 = 7;
const ATTRIBUTE_KEY: u64 = 1;
const ATTRIBUTE_VALUE: u64 = 2;
const VALUE_STRING: u64 = 1;
const VALUE_BOOL: u64 = 2;
const VALUE_INT: u64 = 3;
const VALUE_DOUBLE: u64 = 4;

/// Adds the metrics in `data` that `effective` asks for to `report`.
pub(crate) fn decode(data: &[u8], effective: &EffectiveSubscription, report: &mut Report) -> Result<(), Unreadable> {
    let reader = &ProtobufReader::new(FIELDS_MAX);
    reader.each(data, DATA_RESOURCE_METRICS, |of_resource| {
        let resource = reader.last(of_resource, RESOURCE_METRICS_RESOURCE)?;
        let shared = attributes(reader, resource, RESOURCE_ATTRIBUTES)?;
        reader.each(of_resource, RESOURCE_METRICS_SCOPES, |scope| {
            reader.each(scope, SCOPE_METRICS, |metric| {
                let name = text(reader.last(metric, METRIC_NAME)?)?;
                if effective.wants(name) { add_metric(reader, metric, name, &shared, report) } else { Ok(()) }
            })
        })
    })
}

fn add_metric(
    reader: &ProtobufReader,
    metric: &[u8],
    name: &str,
    shared: &[Attribute<'_>],
    report: &mut Report,
) -> Result<(), Unreadable> {
    reader.fields(metric, |number, value| match (number, value) {
        (METRIC_GAUGE | METRIC_SUM, Value::Bytes(points)) => reader.each(points, DATA_POINTS, |point| {
            if let Some(value) = point_value(reader, point)? {
                report.add(name, [shared, &attributes(reader, point, POINT_ATTRIBUTES)?], value);
            }
            Ok(())
        }),
        (METRIC_HISTOGRAM..=METRIC_SUMMARY, _) => {
            report.drop_series();
            Ok(())
        }
        _ => Ok(()),
    })
}

/// Returns the value of a data point, if it has one. Clients send NaN or an infinity for the
/// average or the maximum of no samples.
fn point_value(reader: &ProtobufReader, point: &[u8]) -> Result<Option<f64>, Unreadable> {
    let mut found = None;
    reader.fields(point, |number, value| {
        match (number, value) {
            (POINT_DOUBLE, Value::Fixed64(bits)) => found = Some(f64::from_bits(bits)),
            (POINT_INT, Value::Fixed64(bits)) => found = Some(bits as i64 as f64),
            _ => {}
        }
        Ok(())
    })?;
    Ok(found.filter(|value| value.is_finite()))
}

/// Returns the attributes in the field `number` of a message, without those that have no value.
fn attributes<'a>(reader: &ProtobufReader, message: &'a [u8], number: u64) -> Result<Vec<Attribute<'a>>, Unreadable> {
    let mut all = Vec::new();
    reader.each(message, number, |attribute| {
        let key = text(reader.last(attribute, ATTRIBUTE_KEY)?)?;
        let value = attribute_value(reader, reader.last(attribute, ATTRIBUTE_VALUE)?)?;
        all.extend(value.map(|value| (key, value)));
        Ok(())
    })?;
    Ok(all)
}

/// Returns an `AnyValue` as text. `None` for lists, maps and bytes.
fn attribute_value<'a>(reader: &ProtobufReader, any: &'a [u8]) -> Result<Option<Cow<'a, str>>, Unreadable> {
    let mut last = None;
    reader.fields(any, |number, value| {
        last = Some((number, value));
        Ok(())
    })?;
    Ok(match last {
        Some((VALUE_STRING, Value::Bytes(bytes))) => Some(text(bytes)?.into()),
        Some((VALUE_BOOL, Value::Varint(truth))) => Some(if truth == 0 { "false" } else { "true" }.into()),
        Some((VALUE_INT, Value::Varint(number))) => Some((number as i64).to_string().into()),
        Some((VALUE_DOUBLE, Value::Fixed64(bits))) => Some(format!("{:?}", f64::from_bits(bits)).into()),
        _ => None,
    })
}
