//! Handles GetTelemetrySubscriptions and PushTelemetry (KIP-714). [`crate::telemetry`] has the
//! decisions and the state.

use std::rc::Rc;

use ailurus_record::{Codec, Limits, RecordError};
use ailurus_rt::{self as rt, Lane};
use ailurus_service::ForProducer;
use ailurus_settings::ClientProperty;
use ailurus_wire::ErrorCode;
use ailurus_wire::get_telemetry_subscriptions::{GetTelemetrySubscriptionsRequest, GetTelemetrySubscriptionsResponse};
use ailurus_wire::push_telemetry::{PushTelemetryRequest, PushTelemetryResponse};

use crate::connection::client_context::shortened;
use crate::request::RequestContext;
use crate::shard::KafkaShard;
use crate::telemetry::effective::EffectiveSubscription;
use crate::telemetry::protobuf::Unreadable;
use crate::telemetry::report::instance_text;
use crate::telemetry::{Instances, OWNER, Report, otlp};

/// The codecs that clients may use, in Kafka's order of preference.
const CODECS: [Codec; 4] = [Codec::Zstd, Codec::Lz4, Codec::Gzip, Codec::Snappy];

/// The lowest id of a client instance. Kafka reserves the ids 0 and 1.
const INSTANCE_MIN: u128 = 2;

pub(crate) async fn get_subscriptions(
    request: &mut RequestContext,
    body: GetTelemetrySubscriptionsRequest,
) -> GetTelemetrySubscriptionsResponse {
    let id = if body.client_instance_id < INSTANCE_MIN {
        rt::random_u128().max(INSTANCE_MIN)
    } else {
        body.client_instance_id
    };
    let effective = effective(request, id).await;
    let (subscription_id, interval) = (effective.id(id), effective.interval());
    // A client that is asked for nothing takes no memory.
    let asked = match effective.prefixes() {
        [] => Ok(()),
        _ => at_owner(request, move |all| all.ask(rt::now(), id, subscription_id, interval)).await,
    };
    if let Err(error_code) = asked {
        return GetTelemetrySubscriptionsResponse { error_code, ..Default::default() };
    }
    GetTelemetrySubscriptionsResponse {
        client_instance_id: id,
        subscription_id,
        accepted_compression_types: CODECS.map(|codec| codec.id() as i8).into(),
        push_interval_ms: interval.as_millis() as i32,
        telemetry_max_bytes: request.shard().settings().telemetry_max_bytes,
        // Prometheus expects sums since the start, which also survive a lost push.
        delta_temporality: false,
        requested_metrics: effective.prefixes().iter().map(|prefix| prefix.as_str().into()).collect(),
        ..Default::default()
    }
}

pub(crate) async fn push(request: &mut RequestContext, body: PushTelemetryRequest) -> PushTelemetryResponse {
    // Clients send telemetry on the connections that carry their records, which must not wait.
    request.end_turn();
    let id = body.client_instance_id;
    let report = receive(request, body).await;
    if matches!(report, Err(ErrorCode::TelemetryTooLarge)) {
        rt::Limit::TelemetryBytes.reached("the metrics of a client are too large, or have too many fields");
    }
    let finish = move |all: &mut Instances| {
        let code = report.and_then(|report| all.store(id, report)).err().unwrap_or(ErrorCode::None);
        if matches!(code, ErrorCode::UnknownSubscriptionId | ErrorCode::UnsupportedCompressionType) {
            all.let_ask(id);
        }
        all.count_push(code);
        code
    };
    PushTelemetryResponse { error_code: at_owner(request, finish).await, ..Default::default() }
}

/// Checks a push and returns its metrics. A push that comes too early is not decoded.
async fn receive(request: &RequestContext, body: PushTelemetryRequest) -> Result<Report, ErrorCode> {
    let (id, is_terminating) = (body.client_instance_id, body.terminating);
    if id < INSTANCE_MIN {
        return Err(ErrorCode::InvalidRequest);
    }
    let effective = effective(request, id).await;
    let (subscription_id, interval) = (effective.id(id), effective.interval());
    if body.subscription_id != subscription_id {
        return Err(ErrorCode::UnknownSubscriptionId);
    }
    let codec = Codec::from_id(body.compression_type as u8).ok_or(ErrorCode::UnsupportedCompressionType)?;
    at_owner(request, move |all| all.begin_push(rt::now(), id, subscription_id, interval, is_terminating)).await?;
    let mut report = Report::new(id, shortened(request.client_id()));
    if !body.metrics.is_empty() {
        decode(request, codec, &body.metrics, &effective, &mut report).await?;
    }
    Ok(report)
}

async fn decode(
    request: &RequestContext,
    codec: Codec,
    bytes: &[u8],
    effective: &EffectiveSubscription,
    report: &mut Report,
) -> Result<(), ErrorCode> {
    let bytes_max = request.shard().settings().telemetry_max_bytes as u64;
    if bytes.len() as u64 > bytes_max {
        return Err(ErrorCode::TelemetryTooLarge);
    }
    let limits = Limits { bytes_max, ..Limits::PRODUCE };
    let (data, _permit) = codec.decompress_in(bytes, &limits, &ForProducer).await.map_err(|error| match error {
        RecordError::TooLarge { .. } | RecordError::Memory { .. } => ErrorCode::TelemetryTooLarge,
        _ => ErrorCode::InvalidRecord,
    })?;
    otlp::decode(&data, effective, report).map_err(|error| match error {
        Unreadable::Malformed => ErrorCode::InvalidRecord,
        Unreadable::TooManyFields => ErrorCode::TelemetryTooLarge,
    })
}

/// Returns what the current subscriptions ask of the request's client, which has the instance `id`.
async fn effective(request: &RequestContext, id: u128) -> EffectiveSubscription {
    let (client_id, instance) = (shortened(request.client_id()), instance_text(id));
    let (software, version) = request.client().software();
    let source = request.client().address();
    let (address, port) = (source.ip().to_canonical().to_string(), source.port().to_string());
    let property = |name| match name {
        ClientProperty::Id => client_id.as_str(),
        ClientProperty::InstanceId => &instance,
        ClientProperty::SoftwareName => &software,
        ClientProperty::SoftwareVersion => &version,
        ClientProperty::SourceAddress => &address,
        ClientProperty::SourcePort => &port,
    };
    let subscriptions = request.cluster().subscriptions();
    let mut matching = Vec::new();
    for subscription in subscriptions.iter() {
        if subscription.matches(property) {
            matching.push(&subscription.config);
        }
        rt::yield_if_needed().await;
    }
    EffectiveSubscription::of(&matching)
}

async fn at_owner<R: Send + 'static>(
    request: &RequestContext,
    call: impl FnOnce(&mut Instances) -> R + Send + 'static,
) -> R {
    request.shard().sharded().on(OWNER, Lane::Kafka, move |owner: &Rc<KafkaShard>| call(&mut owner.telemetry())).await
}
