//! What happens to each request before and after its handler, and the handlers of this crate.

use std::pin::pin;

use ailurus_rt as rt;
use ailurus_wire::{ApiKey, RequestHeader, WireError, encode_response};

use crate::api::{api_versions, fetch, produce, sasl, share, telemetry};
use crate::request::{Answer, Handling, RequestContext};
use crate::sasl::exchange;
use crate::slow::stage::Stage;
use crate::slow::trace::RequestTrace;
use crate::throttling::payer::paid_by;

/// Handles the requests of all APIs that have no handler in this crate.
pub type ControlHandlers = fn(ApiKey, &mut RequestContext) -> Handling<'_>;

/// Calls the handler of a request and returns its outcome. This never fails: a request that cannot
/// be decoded closes its connection. The caller ends the trace when the response is sent.
pub(crate) async fn answer(mut request: RequestContext) -> (Answer, RequestTrace) {
    let client = request.client();
    if client.has_sasl() && !exchange::admits(request.shard(), client, request.header().api(), request.arrived()) {
        return (Answer::Close, request.take_trace());
    }
    let Some(api) = served_api(request.header()) else { return (unsupported(&request), request.take_trace()) };
    if let Some(mut measured) = request.trace().measured() {
        measured.identify(api, request.header(), request.frame_bytes());
        measured.timeline.rename(Stage::of_handler(api));
    }
    if reads_latest_state(api) {
        request.trace().waiting_in(Stage::Controller, pin!(request.cluster().catch_up())).await;
    }
    let has_quotas = request.shard().accounts().is_active();
    let payer = if has_quotas { request.charge_arrival(api) } else { None };
    let handled = paid_by(payer, pin!(handle(api, &mut request))).await;
    let mut answer = handled.unwrap_or_else(|error| {
        request.log_refusal(format!("a request is malformed: {} {}: {error}", api.name(), request.version()));
        Answer::Close
    });
    if !request.client().pending_audits().is_settled() {
        answer = Box::pin(once_audited(&mut request, answer)).await;
    }
    if request.is_first() {
        request.client().on_first_handled(api);
    }
    let (now, trace) = (rt::now(), request.take_trace());
    request.shard().stats().count(api, now - request.received());
    trace.enter_at(Stage::Send, now);
    if request.shard().accounts().is_active() {
        if let (Answer::Send(..), Some(mut measured)) = (&answer, trace.measured()) {
            measured.throttle = request.throttled().get().told;
        }
        trace.waiting_in(Stage::Quota, Box::pin(request.settle(api, &answer))).await;
    }
    (answer, trace)
}

/// Holds an answer back until the audit records of its request are durable. If they cannot be
/// written, the connection is closed instead: no error code means this to all APIs and clients.
async fn once_audited(request: &mut RequestContext, answer: Answer) -> Answer {
    request.let_go_of_frame();
    if request.until_audited().await {
        return answer;
    }
    drop(answer);
    request.log_refusal("audit.lossless is set, and the audit log takes no further record at the moment");
    request.audit_handle().expect("only the audit log holds connections back").refuse().await;
    request.closing_answer()
}

/// Returns whether requests of `api` should see a change that their client has just made through
/// another broker. Without a controller, they are answered from the state that this broker has.
fn reads_latest_state(api: ApiKey) -> bool {
    matches!(
        api,
        ApiKey::DescribeTopicPartitions
            | ApiKey::CreateTopics
            | ApiKey::CreatePartitions
            | ApiKey::DescribeConfigs
            | ApiKey::AlterConfigs
            | ApiKey::IncrementalAlterConfigs
            | ApiKey::ListConfigResources
            | ApiKey::DescribeClientQuotas
            | ApiKey::ElectLeaders
            | ApiKey::AlterPartitionReassignments
            | ApiKey::ListPartitionReassignments
            | ApiKey::DescribeBalance
            | ApiKey::AlterBalance
            | ApiKey::DescribeUpgrade
            | ApiKey::DescribeUserScramCredentials
            | ApiKey::DescribeAcls
            | ApiKey::DescribeRoles
            | ApiKey::ExplainAccess
            | ApiKey::OffsetDelete
            | ApiKey::AlterShareGroupOffsets
            | ApiKey::DeleteShareGroupOffsets
    )
}

/// Returns the API of the request if the broker serves this version of it. The message table can
/// also decode some newer versions, which the broker does not advertise.
fn served_api(header: &RequestHeader) -> Option<ApiKey> {
    header.supported_api().filter(|api| header.api_version <= *api.advertised().end())
}

/// Answers a request whose API or version is not served. An ApiVersions request of an unknown
/// version is answered in version 0, with an error (KIP-511). Any other such request closes the
/// connection, because the layout of its response is unknown.
fn unsupported(request: &RequestContext) -> Answer {
    let header = request.header();
    if header.api() != Some(ApiKey::ApiVersions) {
        let (api, version) = (header.api_key, header.api_version);
        let api = header.api().map_or_else(|| format!("API {api}"), |api| api.name().to_owned());
        request.log_refusal(format!("{api} version {version} is not supported"));
        return Answer::Close;
    }
    if request.shard().accounts().is_active() {
        request.charge_arrival(ApiKey::ApiVersions);
    }
    let response = api_versions::unsupported_version(request.shard());
    let encoded = encode_response(header.correlation_id, 0, &response);
    encoded.map_or(Answer::Close, |parts| Answer::Send(parts, Vec::new()))
}

/// Decodes a request, calls its handler and encodes the response. The result is a boxed future, so
/// that the task of each produce and fetch request stays small.
#[macro_export]
macro_rules! handler {
    ($request:ident, $handler:path) => {
        Box::pin(async {
            let body = $request.take().await?;
            let mut response = $handler($request, body).await;
            $request.tell_throttle(&mut response);
            $request.reply(&response)
        })
    };
}

async fn handle(api: ApiKey, request: &mut RequestContext) -> Result<Answer, WireError> {
    match api {
        ApiKey::Produce => {
            let body = request.take().await?;
            match produce::produce(request, body).await {
                produce::Produced::Reply(mut response) => {
                    request.tell_throttle(&mut response);
                    request.reply(&response)
                }
                produce::Produced::Silence => Ok(Answer::Silence),
                produce::Produced::Close => Ok(Answer::Close),
            }
        }
        ApiKey::Fetch => {
            let body = request.take().await?;
            match fetch::fetch(request, body).await {
                Some(mut response) => {
                    request.tell_throttle(&mut response);
                    request.reply(&response)
                }
                None => Ok(Answer::Close),
            }
        }
        ApiKey::ApiVersions => handler!(request, api_versions::api_versions).await,
        ApiKey::SaslHandshake => handler!(request, sasl::sasl_handshake).await,
        ApiKey::SaslAuthenticate => handler!(request, sasl::sasl_authenticate).await,
        ApiKey::GetTelemetrySubscriptions | ApiKey::PushTelemetry if !request.shard().settings().telemetry_enable => {
            request.log_refusal("the client sends telemetry, and telemetry.enable is false");
            Ok(Answer::Close)
        }
        ApiKey::GetTelemetrySubscriptions => handler!(request, telemetry::get_subscriptions).await,
        ApiKey::PushTelemetry => handler!(request, telemetry::push).await,
        ApiKey::ShareFetch => handler!(request, share::fetch::share_fetch).await,
        ApiKey::ShareAcknowledge => handler!(request, share::acknowledge::share_acknowledge).await,
        _ => {
            let control: ControlHandlers = *request.shard().control().downcast_ref().expect("the server has set them");
            control(api, request).await
        }
    }
}
