//! Serves a connection until its client has authenticated for the first time.
//!
//! This loop reads one frame, answers it, and only then reads the next. It serves three APIs and
//! calls no handler of any other. Requests that a client sends ahead stay in the socket until the
//! authentication has ended. The caller limits the time and the number of connections.

use ailurus_base::sync::Units;
use ailurus_rt::{ConnRx, ConnTx};
use ailurus_security::kerberos::gss::CONTEXT_TOKEN_TAG;
use ailurus_security::sasl::{Failure, Mechanism};
use ailurus_wire::api_versions::ApiVersionsRequest;
use ailurus_wire::metadata::{MetadataRequest, MetadataRequestTopic, MetadataResponse, MetadataResponseTopic};
use ailurus_wire::sasl_authenticate::SaslAuthenticateRequest;
use ailurus_wire::sasl_handshake::SaslHandshakeRequest;
use ailurus_wire::{ApiKey, ErrorCode, LENGTH_BYTES, Message, RequestHeader, WireError, encode_response};
use bytes::Bytes;

use super::exchange;
use crate::api::api_versions;
use crate::connection::client_context::ClientContext;
use crate::shard::KafkaShard;

/// Maximum size of a frame in bytes, unless it contains a bearer token or a ticket. Most of them
/// fit too. Each connection may hold this much without waiting for memory.
const SMALL_FRAME_BYTES: usize = 16 << 10;

const TOO_LARGE: &str = "a request is too large for a client that has not authenticated";

/// The reason why the loop ends early.
enum AuthenticationEnd {
    /// The connection is gone, or the failure is reported already.
    Closed,
    Refused(Failure),
}

impl From<WireError> for AuthenticationEnd {
    fn from(_: WireError) -> AuthenticationEnd {
        AuthenticationEnd::Refused(Failure::Protocol("a request is malformed"))
    }
}

/// Authenticates the client of a new connection, and sets the principal of `client`. Returns false
/// if the connection must be closed.
pub(crate) async fn authenticate(shard: &KafkaShard, client: &ClientContext, rx: &mut ConnRx, tx: &mut ConnTx) -> bool {
    let ended = InitialAuthentication { shard, client, is_raw: false }.run(rx, tx).await;
    if let Err(AuthenticationEnd::Refused(failure)) = ended {
        exchange::abort(shard, client, failure);
    }
    ended.is_ok()
}

struct InitialAuthentication<'a> {
    shard: &'a KafkaShard,
    client: &'a ClientContext,
    /// Whether frames are bare messages of the mechanism, as after SaslHandshake version 0.
    is_raw: bool,
}

impl InitialAuthentication<'_> {
    async fn run(&mut self, rx: &mut ConnRx, tx: &mut ConnTx) -> Result<(), AuthenticationEnd> {
        while !self.client.session().is_authenticated() {
            let (frame, memory) = self.read(rx).await?;
            self.detect_bare_ticket(&frame).await?;
            let response = if self.is_raw { self.answer_raw(frame).await? } else { self.answer(frame).await? };
            drop(memory);
            let is_sent = response.is_empty() || tx.write(response).await.is_ok();
            if !is_sent || self.client.session().has_failed() {
                return Err(AuthenticationEnd::Closed);
            }
        }
        Ok(())
    }

    /// Returns whether the client may begin with a Kerberos ticket in place of a handshake. Kafka
    /// allowed this before version 4, and releases of Sarama and franz-go rely on it.
    fn allows_bare_ticket(&self) -> bool {
        self.client.session().mechanism().is_none()
            && self.shard.sasl().config(self.client.listener().index).kerberos.is_some()
    }

    /// Begins GSSAPI if `frame` is such a ticket. No API key begins with the same byte.
    async fn detect_bare_ticket(&mut self, frame: &[u8]) -> Result<(), AuthenticationEnd> {
        if !self.allows_bare_ticket() {
            return Ok(());
        }
        if frame.first() == Some(&CONTEXT_TOKEN_TAG) {
            self.is_raw = true;
            exchange::handshake(self.shard, self.client, Mechanism::Gssapi.name()).await;
        } else if frame.len() > SMALL_FRAME_BYTES {
            return Err(AuthenticationEnd::Refused(Failure::Protocol(TOO_LARGE)));
        }
        Ok(())
    }

    /// Reads a frame. A large one comes with its share of the shard's memory for such frames.
    async fn read(&self, rx: &mut ConnRx) -> Result<(Bytes, Option<[Units; 2]>), AuthenticationEnd> {
        let prefix = receive(rx, LENGTH_BYTES).await?[..].try_into().expect("as many bytes as were asked for");
        let length = u32::from_be_bytes(prefix) as usize;
        if length <= SMALL_FRAME_BYTES {
            return Ok((receive(rx, length).await?, None));
        }
        let sasl = self.shard.sasl();
        let may_be_large = self.allows_bare_ticket() || self.client.session().awaits_token();
        if !may_be_large || length > sasl.config(self.client.listener().index).message_bytes_max {
            return Err(AuthenticationEnd::Refused(Failure::Protocol(why_too_large(prefix))));
        }
        let memory = sasl.reserve_large_frame(self.client.address().ip(), length as u64).await;
        Ok((receive(rx, length).await?, Some(memory)))
    }

    async fn answer(&mut self, mut frame: Bytes) -> Result<Vec<Bytes>, AuthenticationEnd> {
        let (shard, client) = (self.shard, self.client);
        let header = RequestHeader::decode(&mut frame)?;
        let (id, version) = (header.correlation_id, header.api_version);
        if !exchange::admits(shard, client, header.api(), ailurus_rt::now()) {
            let has_begun = client.session().mechanism().is_some();
            return match header.supported_api() {
                Some(ApiKey::Metadata) if has_begun => {
                    refuse_metadata(&header, frame).map_err(|_| AuthenticationEnd::Closed)
                }
                _ => Err(AuthenticationEnd::Closed),
            };
        }
        Ok(match header.supported_api().filter(|api| version <= *api.advertised().end()) {
            Some(ApiKey::ApiVersions) => {
                let body = ApiVersionsRequest::decode(&mut frame, version)?;
                encode_response(id, version, &api_versions::respond(shard, client, version, &body))?
            }
            Some(ApiKey::SaslHandshake) => {
                let body = SaslHandshakeRequest::decode(&mut frame, version)?;
                self.is_raw = version == 0;
                encode_response(id, version, &exchange::handshake(shard, client, &body.mechanism).await)?
            }
            Some(ApiKey::SaslAuthenticate) => {
                let body = SaslAuthenticateRequest::decode(&mut frame, version)?;
                let response = exchange::opening_step(shard, client, &body.auth_bytes).await;
                encode_response(id, version, &response.ok_or(AuthenticationEnd::Closed)?)?
            }
            _ if header.api() == Some(ApiKey::ApiVersions) => {
                encode_response(id, 0, &api_versions::unsupported_version(shard))?
            }
            _ => {
                return Err(AuthenticationEnd::Refused(Failure::Protocol(
                    "the version of a SASL request is not supported",
                )));
            }
        })
    }

    /// Answers a bare message. This form cannot carry an error, so a failure closes the connection.
    async fn answer_raw(&self, message: Bytes) -> Result<Vec<Bytes>, AuthenticationEnd> {
        let response =
            exchange::opening_step(self.shard, self.client, &message).await.ok_or(AuthenticationEnd::Closed)?;
        if response.error_code != ErrorCode::None {
            return Err(AuthenticationEnd::Closed);
        }
        // GSSAPI ends with a message of the client. The other mechanisms end with an answer.
        let session = self.client.session();
        if session.is_authenticated() && session.mechanism() == Some(Mechanism::Gssapi) {
            return Ok(Vec::new());
        }
        let length = (response.auth_bytes.len() as u32).to_be_bytes();
        Ok(vec![Bytes::copy_from_slice(&length), response.auth_bytes])
    }
}

/// Answers a Metadata request in the middle of an exchange with an error, as Kafka does. kafkajs
/// takes the refusal of its token for a success, and without this answer would retry for minutes.
fn refuse_metadata(header: &RequestHeader, mut body: Bytes) -> Result<Vec<Bytes>, WireError> {
    let error_code = ErrorCode::IllegalSaslState;
    let (request, _) = MetadataRequest::decode_within(&mut body, header.api_version, SMALL_FRAME_BYTES)?;
    let refuse = |MetadataRequestTopic { name, topic_id }| MetadataResponseTopic {
        error_code,
        name,
        topic_id,
        ..Default::default()
    };
    let topics = request.topics.into_iter().flatten().map(refuse).collect();
    let response = MetadataResponse { topics, error_code, ..Default::default() };
    encode_response(header.correlation_id, header.api_version, &response)
}

async fn receive(rx: &mut ConnRx, length: usize) -> Result<Bytes, AuthenticationEnd> {
    rx.read(length).await.ok().flatten().ok_or(AuthenticationEnd::Closed)
}

fn why_too_large(prefix: [u8; LENGTH_BYTES]) -> &'static str {
    match prefix {
        // The start of a TLS record: a handshake of protocol version 3.x.
        [0x16, 0x03, ..] => "the client speaks TLS, and this listener is SASL_PLAINTEXT",
        _ => TOO_LARGE,
    }
}
