//! Encodes recorded requests as OTLP's `ExportTraceServiceRequest`, in Protocol Buffers.
//!
//! A request is a trace of its own: one span of the kind `SERVER`, with a child for each stage. The
//! numbers of the fields are those of `opentelemetry/proto/trace/v1/trace.proto`. Messages that are
//! written one after the other are a valid message too.

use ailurus_wire::describe_slow_requests::TimedRequest;

/// The values of `Span.SpanKind`.
const KIND_INTERNAL: u64 = 1;
const KIND_SERVER: u64 = 2;

/// The broker from which spans come.
#[derive(Clone)]
pub(super) struct SpanSource {
    pub(super) cluster_id: String,
    pub(super) broker: i32,
    pub(super) release: String,
}

/// The fields of a message.
#[derive(Default)]
struct EncodedFields(Vec<u8>);

impl SpanSource {
    /// Returns the message with the spans of `requests`. `random` gives the ids.
    pub(super) fn encode(&self, requests: &[TimedRequest], random: fn() -> u64) -> Vec<u8> {
        let mut resource = EncodedFields::default();
        resource.text_attribute(1, "service.name", Some("ailurus"));
        resource.text_attribute(1, "service.version", Some(&self.release));
        resource.text_attribute(1, "service.instance.id", Some(&format!("{}-{}", self.cluster_id, self.broker)));
        resource.text_attribute(1, "ailurus.cluster.id", Some(&self.cluster_id));
        resource.number_attribute(1, "ailurus.broker", Some(self.broker.into()));
        let mut scope_spans = EncodedFields::default();
        scope_spans.message(1, |scope| scope.bytes(1, b"ailurus.requests"));
        requests.iter().for_each(|request| add_spans(&mut scope_spans, request, random));
        let mut message = EncodedFields::default();
        message.message(1, |resource_spans| {
            resource_spans.bytes(1, &resource.0);
            resource_spans.bytes(2, &scope_spans.0);
        });
        message.0
    }
}

fn add_spans(scope_spans: &mut EncodedFields, request: &TimedRequest, random: fn() -> u64) {
    // An id of only zeros is invalid.
    let new_id = || random().max(1).to_be_bytes();
    let (trace, root) = ([new_id(), new_id()].concat(), new_id());
    let begin = |span: &mut EncodedFields, id: &[u8], name: &str, kind, offset_us: i64, duration_us: i64| {
        let nanos = |after_us: i64| u64::try_from(request.start_us + after_us).unwrap_or(0).saturating_mul(1000);
        span.bytes(1, &trace);
        span.bytes(2, id);
        span.bytes(5, name.as_bytes());
        span.number(6, kind);
        span.fixed(7, nanos(offset_us));
        span.fixed(8, nanos(offset_us + duration_us));
    };
    scope_spans.message(2, |span| {
        begin(span, &root, &request.api, KIND_SERVER, 0, request.duration_us);
        add_attributes(span, request);
    });
    for stage in &request.stages {
        scope_spans.message(2, |span| {
            begin(span, &new_id(), &stage.name, KIND_INTERNAL, stage.offset_us, stage.duration_us);
            span.bytes(4, &root);
            span.number_attribute(9, "ailurus.follower", known(stage.broker_id));
        });
    }
}

fn add_attributes(span: &mut EncodedFields, request: &TimedRequest) {
    let partition = known(request.partition_index).map(|index| index.to_string());
    for (key, text) in [
        ("messaging.system", Some("kafka")),
        ("messaging.destination.name", request.topic.as_deref()),
        ("messaging.destination.partition.id", partition.as_deref()),
        ("messaging.client.id", request.client_id.as_deref()),
        ("client.address", request.client_address.as_deref()),
        ("enduser.id", request.principal.as_deref()),
        ("ailurus.cause", Some(&*request.cause)),
    ] {
        span.text_attribute(9, key, text);
    }
    for (key, number) in [
        ("ailurus.follower", known(request.cause_broker_id)),
        ("ailurus.delay_us", Some(request.delay_us)),
        ("ailurus.throttle_us", Some(request.throttle_us)),
        ("ailurus.shard", Some(request.shard.into())),
        ("ailurus.correlation_id", Some(request.correlation_id.into())),
        ("ailurus.request_bytes", Some(request.request_bytes)),
        ("ailurus.response_bytes", Some(request.response_bytes)),
    ] {
        span.number_attribute(9, key, number);
    }
    for (key, is_so) in [("ailurus.slow", request.is_slow), ("ailurus.abandoned", request.is_abandoned)] {
        span.attribute(9, key, |value| value.number(2, is_so.into()));
    }
}

fn known(id: i32) -> Option<i64> {
    (id >= 0).then_some(id.into())
}

impl EncodedFields {
    fn varint(&mut self, mut value: u64) {
        while value >= 0x80 {
            self.0.push(value as u8 | 0x80);
            value >>= 7;
        }
        self.0.push(value as u8);
    }

    fn number(&mut self, field: u64, value: u64) {
        self.varint(field << 3);
        self.varint(value);
    }

    fn fixed(&mut self, field: u64, value: u64) {
        self.varint(field << 3 | 1);
        self.0.extend(value.to_le_bytes());
    }

    fn bytes(&mut self, field: u64, value: &[u8]) {
        self.varint(field << 3 | 2);
        self.varint(value.len() as u64);
        self.0.extend(value);
    }

    /// Adds a field with the message that `fill` writes.
    fn message(&mut self, field: u64, fill: impl FnOnce(&mut EncodedFields)) {
        self.varint(field << 3 | 2);
        let start = self.0.len();
        fill(self);
        let end = self.0.len();
        self.varint((end - start) as u64);
        // The length belongs before the content.
        let length_bytes = self.0.len() - end;
        self.0[start..].rotate_right(length_bytes);
    }

    /// Adds a `KeyValue`, whose `AnyValue` is written by `fill`.
    fn attribute(&mut self, field: u64, key: &str, fill: impl FnOnce(&mut EncodedFields)) {
        self.message(field, |pair| {
            pair.bytes(1, key.as_bytes());
            pair.message(2, fill);
        });
    }

    fn text_attribute(&mut self, field: u64, key: &str, text: Option<&str>) {
        text.into_iter().for_each(|text| self.attribute(field, key, |value| value.bytes(1, text.as_bytes())));
    }

    fn number_attribute(&mut self, field: u64, key: &str, number: Option<i64>) {
        number.into_iter().for_each(|number| self.attribute(field, key, |value| value.number(3, number as u64)));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_length_precedes_its_message() {
        let mut fields = EncodedFields::default();
        fields.message(3, |inner| inner.number(1, 150));
        assert_eq!(fields.0, [0x1a, 3, 0x08, 0x96, 0x01]);
        fields.message(1, |inner| inner.bytes(2, &[7; 200]));
        assert_eq!(fields.0[5..12], [0x0a, 0xcb, 0x01, 0x12, 0xc8, 0x01, 7]);
        assert_eq!(fields.0.len(), 11 + 200);
    }
}
