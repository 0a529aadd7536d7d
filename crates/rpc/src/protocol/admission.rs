//! The decision whether a connection is accepted. This module is pure.
//!
//! The reasons of refusals are logged by both brokers, so they name both ends and say what to do.

use std::ops::RangeInclusive;

use ailurus_model::{FormatLevel, NodeId};

use crate::protocol::hello::{Hello, MAGIC, PeerIdentity, Registration, VERSIONS};

/// What the accepting broker knows.
pub(crate) struct AcceptorFacts<'a> {
    /// Its own identity.
    pub(crate) own: &'a PeerIdentity,
    /// Its number of shards.
    pub(crate) shards: u16,
    /// The format level of its cluster.
    pub(crate) level: FormatLevel,
    /// The latest registration that it knows of the broker that connects.
    pub(crate) known: Option<Registration>,
}

/// Returns the version that both ends will use, or the reason for a refusal.
///
/// Two registrations of one broker are compared by their revisions, and the older one loses. An end
/// that has not heard of a new data directory yet therefore cannot lock its owner out.
pub(crate) fn judge(hello: &Hello, facts: &AcceptorFacts<'_>) -> Result<u16, String> {
    let (from, own) = (&hello.from, facts.own);
    let version = common_version(&hello.versions).ok_or_else(|| {
        let (theirs, ours) = (spoken(&hello.versions), spoken(&VERSIONS));
        format!("{} speaks {theirs} of the protocol, and {} {ours}: update the older one", name(from), name(own))
    })?;
    if from.registration.directory == own.registration.directory {
        return Err("the address leads back to the broker that connects: correct the address".into());
    }
    if let (Some(theirs), Some(ours)) = (&from.cluster, &own.cluster)
        && theirs != ours
    {
        let (from, own) = (name(from), name(own));
        return Err(format!(
            "{from} belongs to cluster {theirs}, and {own} to cluster {ours}: correct the address, or let the broker \
             that should change its cluster start with an empty data directory"
        ));
    }
    check_level(from, hello.limits.level_max, facts.level)?;
    if let (Some(wanted), Some(own)) = (hello.wanted.node, own.node)
        && wanted != own
    {
        return Err(format!("the address of broker {wanted} leads to broker {own}: correct the address"));
    }
    if from.node.is_some() && from.node == own.node {
        return Err(format!(
            "two brokers have the id {}: give one of them another node.id",
            own.node.unwrap_or_default()
        ));
    }
    if from.registration.revision.0 > 0 && is_replaced(from.registration, facts.known) {
        return Err(replaced(from));
    }
    if is_replaced(own.registration, hello.wanted.registration) {
        let starting = || "the broker at this address is still starting".to_owned();
        return Err(if own.node.is_none() { starting() } else { replaced(own) });
    }
    if hello.wanted.shard.0 >= facts.shards {
        let (own, shards) = (name(own), facts.shards);
        return Err(format!("{own} has {shards} shards, and the connection is for shard {}", hello.wanted.shard));
    }
    Ok(version)
}

/// Checks that the other end reads the messages of a cluster at `level`. A broker that names no
/// cluster may always connect, so that the controller can tell it why it must not start.
pub(crate) fn check_level(other: &PeerIdentity, level_max: FormatLevel, level: FormatLevel) -> Result<(), String> {
    if other.cluster.is_none() || level_max >= level {
        return Ok(());
    }
    let other = name(other);
    Err(format!("{other} supports format levels up to {level_max}, and the cluster is at level {level}: upgrade it"))
}

/// Returns whether `known` replaced the directory that a broker uses.
fn is_replaced(used: Registration, known: Option<Registration>) -> bool {
    known.is_some_and(|known| known.directory != used.directory && known.revision >= used.revision)
}

fn replaced(broker: &PeerIdentity) -> String {
    let directory = broker.registration.directory;
    format!(
        "the data directory {directory} of {} was replaced by another one: start the broker with the newer directory, \
         or with an empty one",
        name(broker)
    )
}

fn common_version(theirs: &RangeInclusive<u16>) -> Option<u16> {
    let newest = *theirs.end().min(VERSIONS.end());
    (newest >= *theirs.start() && VERSIONS.contains(&newest)).then_some(newest)
}

fn spoken(versions: &RangeInclusive<u16>) -> String {
    match versions.start() == versions.end() {
        true => format!("version {}", versions.start()),
        false => format!("versions {} to {}", versions.start(), versions.end()),
    }
}

/// Returns the name of a broker for messages.
pub(crate) fn name(broker: &PeerIdentity) -> String {
    match broker.node {
        Some(NodeId(node)) => format!("broker {node}"),
        None => "a broker without an id".to_owned(),
    }
}

/// Returns the reason why a connection that begins with `start` is closed. `None` if it begins as
/// one between brokers does.
pub(crate) fn stranger(start: &[u8]) -> Option<&'static str> {
    match start {
        start if *start == MAGIC => None,
        // The start of a TLS record: a handshake of protocol version 3.x.
        [0x16, 0x03, ..] => Some("the other end speaks TLS, and cluster.ssl.mode is off on this broker"),
        [b'G', b'E', b'T', b' ', ..] | [b'P', b'O', b'S', b'T', ..] | [b'H', b'E', b'A', b'D', ..] => {
            Some("the other end speaks HTTP, and this is the port for other brokers")
        }
        // The length of a request of less than 16 MiB, and the number of one of Kafka's APIs.
        [0, _, _, _, 0, 0..=127, 0, _] => Some(
            "a Kafka client has connected to the port for other brokers: let it connect to an address of `listeners`",
        ),
        _ => Some("the other end does not speak the protocol between brokers"),
    }
}

#[cfg(test)]
mod tests {
    use ailurus_model::{DirectoryId, Revision, ShardId};

    use super::*;
    use crate::protocol::hello::{PeerLimits, Wanted};

    fn registration(directory: u128, revision: u64) -> Registration {
        Registration { directory: DirectoryId(directory), revision: Revision(revision) }
    }

    fn broker(node: i32) -> PeerIdentity {
        let registration = registration(node as u128, 10 + node as u64);
        PeerIdentity { cluster: Some("red".into()), node: Some(NodeId(node)), registration }
    }

    /// Broker 1 connects to shard 1 of broker 2.
    fn hello() -> Hello {
        let wanted = Wanted { node: Some(NodeId(2)), registration: Some(broker(2).registration), shard: ShardId(1) };
        let limits = PeerLimits { message_bytes_max: 1, calls_bytes_max: 1, level_max: FormatLevel::SECOND };
        Hello { versions: VERSIONS, from: broker(1), from_shard: ShardId(0), limits, wanted }
    }

    /// Returns the decision of broker 2, which has two shards and knows broker 1.
    fn judged(change: impl FnOnce(&mut Hello, &mut PeerIdentity)) -> Result<u16, String> {
        let (mut hello, mut own) = (hello(), broker(2));
        change(&mut hello, &mut own);
        judge(
            &hello,
            &AcceptorFacts { own: &own, shards: 2, level: FormatLevel::SECOND, known: Some(broker(1).registration) },
        )
    }

    #[test]
    fn brokers_that_may_talk_are_accepted() {
        assert_eq!(judged(|_, _| {}), Ok(2));
        assert_eq!(judged(|hello, _| hello.versions = 0..=7), Ok(2));
        // A broker that joins has no id and no cluster yet, and knows only an address.
        let joins = |hello: &mut Hello| {
            hello.from = PeerIdentity { cluster: None, node: None, registration: registration(9, 0) };
            (hello.wanted.node, hello.wanted.registration) = (None, None);
            hello.limits.level_max = FormatLevel::FIRST;
        };
        assert_eq!(judged(|hello, _| joins(hello)), Ok(2));
        // Two brokers that create a new cluster.
        assert_eq!(
            judged(|hello, own| (
                joins(hello),
                *own = PeerIdentity { registration: registration(8, 0), ..hello.from.clone() }
            )
                .0),
            Ok(2)
        );
        // Broker 1 was restarted with an empty directory, which it wants to register.
        assert_eq!(judged(|hello, _| hello.from.registration = registration(9, 0)), Ok(2));
        // Each end has a newer directory than the other one knows.
        assert_eq!(judged(|hello, _| hello.from.registration = registration(9, 99)), Ok(2));
        assert_eq!(judged(|_, own| own.registration = registration(9, 99)), Ok(2));
    }

    #[test]
    fn refusals_say_what_to_do() {
        let refused = |change: fn(&mut Hello, &mut PeerIdentity), part: &str| {
            let reason = judged(change).expect_err(part);
            assert!(reason.contains(part), "{reason}");
        };
        refused(|hello, _| hello.versions = 3..=4, "versions 3 to 4 of the protocol, and broker 2 version 2: update");
        refused(|hello, _| hello.versions = 0..=0, "update the older one");
        refused(|hello, _| hello.limits.level_max = FormatLevel::FIRST, "the cluster is at level 2: upgrade");
        refused(|hello, own| hello.from = own.clone(), "leads back to the broker that connects");
        refused(|_, own| own.cluster = Some("blue".into()), "belongs to cluster red, and broker 2 to cluster blue");
        refused(|hello, _| hello.wanted.node = Some(NodeId(3)), "the address of broker 3 leads to broker 2");
        refused(|hello, _| hello.from.node = Some(NodeId(2)), "two brokers have the id 2");
        refused(|hello, _| hello.from.registration = registration(9, 5), "of broker 1 was replaced");
        refused(|_, own| own.registration = registration(9, 5), "of broker 2 was replaced");
        refused(|hello, _| hello.wanted.shard = ShardId(2), "broker 2 has 2 shards, and the connection is for shard 2");
    }

    #[test]
    fn strangers_are_recognised() {
        let cases: [(&[u8; 8], &str); 5] = [
            // ApiVersions version 3, in a request of 50 bytes.
            (b"\x00\x00\x00\x32\x00\x12\x00\x03", "Kafka client"),
            (b"GET / HT", "HTTP"),
            (b"\x16\x03\x01\x02\x00\x01\x00\x01", "TLS"),
            (b"SSH-2.0-", "does not speak"),
            (b"\xff\xff\xff\xff\xff\xff\xff\xff", "does not speak"),
        ];
        for (start, part) in cases {
            assert!(stranger(start).expect("a stranger").contains(part), "{start:?}");
        }
        assert_eq!(stranger(&MAGIC), None);
    }
}
