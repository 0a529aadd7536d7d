//! The handshake of a connection: what both ends say about themselves. This module is pure.
//!
//! The end that connects sends a [`Hello`]. The other end decides whether it accepts the
//! connection, and responds with a [`Welcome`], or with a refusal in plain English that the first
//! end logs. The format is described in `docs/formats/rpc.md`.

use std::ops::RangeInclusive;

use ailurus_base::crc::crc32c;
use ailurus_model::{DirectoryId, Format, FormatLevel, NodeId, Revision, ShardId};
use bytes::{Buf, BufMut, Bytes, TryGetError};

/// The versions of the protocol that this program speaks.
pub const VERSIONS: RangeInclusive<u16> = 2..=Format::Connection.only_version() as u16;

/// The first bytes of each direction. They distinguish the protocol from others. A Kafka broker
/// would read them as the length of a request, which is larger than any broker accepts.
pub const MAGIC: [u8; 8] = *b"AilurRpc";

/// Length of the part of an envelope before its body, without the magic.
pub const ENVELOPE_BYTES: usize = 8;
/// The longest body of an envelope.
pub const BODY_BYTES_MAX: usize = 1024;
/// The longest cluster id in bytes.
const CLUSTER_BYTES_MAX: usize = 64;

/// The registration of a broker's data directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Registration {
    /// The data directory.
    pub directory: DirectoryId,
    /// The revision of the cluster that registered this directory for the broker. If two
    /// directories are registered for the same broker, the later one has replaced the other.
    pub revision: Revision,
}

/// What a broker says about itself.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PeerIdentity {
    /// The id of the cluster, or `None` before the broker has joined one.
    pub cluster: Option<String>,
    /// The id of the broker, or `None` before it has one.
    pub node: Option<NodeId>,
    /// The data directory. Its revision is 0 until it is registered.
    pub registration: Registration,
}

/// The limits of the sender. The other end keeps them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PeerLimits {
    /// See [`crate::RpcConfig::message_bytes_max`].
    pub message_bytes_max: u32,
    /// See [`crate::RpcConfig::calls_bytes_max`].
    pub calls_bytes_max: u32,
    /// See [`crate::RpcConfig::level_max`].
    pub level_max: FormatLevel,
}

/// What the connecting end knows about the end that it wants to reach.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Wanted {
    /// The broker, or `None` if only its address is known.
    pub node: Option<NodeId>,
    /// The latest registration of the broker that the connecting end knows.
    pub registration: Option<Registration>,
    /// The shard.
    pub shard: ShardId,
}

/// The first message of a connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hello {
    /// The versions that the connecting end speaks.
    pub versions: RangeInclusive<u16>,
    /// The broker that connects.
    pub from: PeerIdentity,
    /// The shard that connects.
    pub from_shard: ShardId,
    /// The limits of the connecting end.
    pub limits: PeerLimits,
    /// The end that it wants to reach.
    pub wanted: Wanted,
}

/// The response to a [`Hello`] that is accepted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Welcome {
    /// The version that both ends use from now on.
    pub version: u16,
    /// The broker that accepts.
    pub from: PeerIdentity,
    /// The limits of the accepting end.
    pub limits: PeerLimits,
}

/// The reason why a handshake cannot be decoded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the handshake is malformed or damaged")]
pub struct HelloError;

impl From<TryGetError> for HelloError {
    fn from(_: TryGetError) -> Self {
        HelloError
    }
}

/// The layout that the handshakes of all versions share: two numbers and a body.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Envelope {
    /// In a hello the oldest and the newest version of the sender. In the response the chosen
    /// version, or 0 for a refusal, and 0.
    pub versions: (u16, u16),
    /// The encoded [`Hello`] or [`Welcome`], or the reason of a refusal.
    pub body: Bytes,
}

impl Envelope {
    fn encode(&self) -> Bytes {
        let mut bytes = Vec::with_capacity(MAGIC.len() + ENVELOPE_BYTES + self.body.len() + 4);
        bytes.put_slice(&MAGIC);
        bytes.put_u16_le(self.versions.0);
        bytes.put_u16_le(self.versions.1);
        bytes.put_u32_le(u32::try_from(self.body.len()).expect("a body is short"));
        bytes.put_slice(&self.body);
        let checksum = crc32c(&bytes);
        bytes.put_u32_le(checksum);
        bytes.into()
    }

    /// Returns the number of bytes that follow `start`, the [`ENVELOPE_BYTES`] behind the magic.
    pub fn missing_bytes(start: &[u8]) -> Result<usize, HelloError> {
        let body = (&start[4..]).try_get_u32_le()? as usize;
        if body > BODY_BYTES_MAX { Err(HelloError) } else { Ok(body + 4) }
    }

    /// Decodes an envelope from the two parts behind the magic.
    pub fn decode(mut start: &[u8], mut rest: Bytes) -> Result<Envelope, HelloError> {
        let body = rest.split_to(rest.len().checked_sub(4).ok_or(HelloError)?);
        let covered = [&MAGIC, start, &body].concat();
        if rest.get_u32_le() != crc32c(&covered) {
            return Err(HelloError);
        }
        Ok(Envelope { versions: (start.try_get_u16_le()?, start.try_get_u16_le()?), body })
    }
}

impl Hello {
    /// Returns the bytes to send, beginning with the magic.
    pub fn encode(&self) -> Bytes {
        let mut body = Vec::new();
        put_identity(&mut body, &self.from);
        body.put_u16_le(self.from_shard.0);
        put_limits(&mut body, self.limits);
        body.put_i32_le(self.wanted.node.map_or(-1, |node| node.0));
        put_registration(&mut body, self.wanted.registration);
        body.put_u16_le(self.wanted.shard.0);
        put_level(&mut body, self.limits.level_max);
        Envelope { versions: (*self.versions.start(), *self.versions.end()), body: body.into() }.encode()
    }

    /// Decodes a hello. Later versions may append fields, which are ignored.
    pub fn decode(envelope: Envelope) -> Result<Hello, HelloError> {
        let mut body = envelope.body;
        let (from, from_shard) = (get_identity(&mut body)?, ShardId(body.try_get_u16_le()?));
        let limits = get_limits(&mut body)?;
        let wanted = Wanted {
            node: get_node(&mut body)?,
            registration: get_registration(&mut body)?,
            shard: ShardId(body.try_get_u16_le()?),
        };
        let limits = PeerLimits { level_max: get_level(&mut body)?, ..limits };
        Ok(Hello { versions: envelope.versions.0..=envelope.versions.1, from, from_shard, limits, wanted })
    }
}

impl Welcome {
    /// Returns the bytes to send, beginning with the magic.
    pub fn encode(&self) -> Bytes {
        let mut body = Vec::new();
        put_identity(&mut body, &self.from);
        put_limits(&mut body, self.limits);
        put_level(&mut body, self.limits.level_max);
        Envelope { versions: (self.version, 0), body: body.into() }.encode()
    }

    /// Decodes the response to a hello: a welcome, or the reason of a refusal.
    pub fn decode(envelope: Envelope) -> Result<Result<Welcome, String>, HelloError> {
        let mut body = envelope.body;
        match envelope.versions.0 {
            // The reason is written to the log, so it must not contain control characters.
            0 => Ok(Err(String::from_utf8_lossy(&body).replace(char::is_control, " "))),
            version if VERSIONS.contains(&version) => {
                let (from, limits) = (get_identity(&mut body)?, get_limits(&mut body)?);
                Ok(Ok(Welcome { version, from, limits: PeerLimits { level_max: get_level(&mut body)?, ..limits } }))
            }
            _ => Err(HelloError),
        }
    }

    /// Returns the bytes that refuse a hello for `reason`.
    pub fn refuse(reason: &str) -> Bytes {
        let reason = &reason[..reason.floor_char_boundary(BODY_BYTES_MAX)];
        Envelope { versions: (0, 0), body: Bytes::copy_from_slice(reason.as_bytes()) }.encode()
    }
}

fn put_identity(body: &mut Vec<u8>, identity: &PeerIdentity) {
    let cluster = identity.cluster.as_deref().unwrap_or_default();
    assert!(cluster.len() <= CLUSTER_BYTES_MAX, "a cluster id has 22 characters");
    body.put_u8(cluster.len() as u8);
    body.put_slice(cluster.as_bytes());
    body.put_i32_le(identity.node.map_or(-1, |node| node.0));
    put_registration(body, Some(identity.registration));
}

fn get_identity(body: &mut Bytes) -> Result<PeerIdentity, HelloError> {
    let length = usize::from(body.try_get_u8()?);
    if length > CLUSTER_BYTES_MAX.min(body.len()) {
        return Err(HelloError);
    }
    let cluster = std::str::from_utf8(&body.split_to(length)).map_err(|_| HelloError)?.to_owned();
    if cluster.contains(char::is_control) {
        return Err(HelloError);
    }
    Ok(PeerIdentity {
        cluster: Some(cluster).filter(|cluster| !cluster.is_empty()),
        node: get_node(body)?,
        registration: get_registration(body)?.ok_or(HelloError)?,
    })
}

fn get_node(body: &mut Bytes) -> Result<Option<NodeId>, HelloError> {
    let node = body.try_get_i32_le()?;
    Ok(Some(NodeId(node)).filter(|node| node.0 >= 0))
}

/// Writes a registration. Directory id 0 stands for an unknown registration.
fn put_registration(body: &mut Vec<u8>, registration: Option<Registration>) {
    body.put_u128_le(registration.map_or(0, |registration| registration.directory.0));
    body.put_u64_le(registration.map_or(0, |registration| registration.revision.0));
}

fn get_registration(body: &mut Bytes) -> Result<Option<Registration>, HelloError> {
    let (directory, revision) = (DirectoryId(body.try_get_u128_le()?), Revision(body.try_get_u64_le()?));
    Ok(Some(Registration { directory, revision }).filter(|registration| registration.directory.0 != 0))
}

fn put_limits(body: &mut Vec<u8>, limits: PeerLimits) {
    body.put_u32_le(limits.message_bytes_max);
    body.put_u32_le(limits.calls_bytes_max);
}

/// Reads the limits except for the format level, which is the last field of a body.
fn get_limits(body: &mut Bytes) -> Result<PeerLimits, HelloError> {
    let (message_bytes_max, calls_bytes_max) = (body.try_get_u32_le()?, body.try_get_u32_le()?);
    Ok(PeerLimits { message_bytes_max, calls_bytes_max, level_max: FormatLevel::FIRST })
}

/// Writes the highest format level. Releases of the first level do not have this field.
fn put_level(body: &mut Vec<u8>, level: FormatLevel) {
    if level > FormatLevel::FIRST {
        body.put_u16_le(level.0);
    }
}

fn get_level(body: &mut Bytes) -> Result<FormatLevel, HelloError> {
    Ok(if body.is_empty() { FormatLevel::FIRST } else { FormatLevel(body.try_get_u16_le()?) })
}
