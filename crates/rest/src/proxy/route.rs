//! The paths of the proxy.

use std::fmt::Write;

use serde::{Deserialize, Serialize};

use super::input::unescape;
use crate::error::RestError;

/// Bytes of the name of a topic, a group or an instance.
pub(super) const NAME_BYTES_MAX: usize = 255;
/// The methods that some route has.
const METHODS: [&str; 4] = ["GET", "HEAD", "POST", "DELETE"];

/// A route of the proxy's API, with the names from the request's path.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum ProxyRoute {
    Root,
    Brokers,
    Topics,
    Topic(String),
    Partitions(String),
    Partition(String, i32),
    PartitionOffsets(String, i32),
    Produce(String, Option<i32>),
    Read(String, i32),
    Follow(String),
    Clusters,
    Cluster(String),
    ProduceStream { cluster: String, topic: String },
    ProduceBatch { cluster: String, topic: String },
    CreateConsumer(String),
    Instance { group: String, name: String, action: InstanceAction },
}

/// A request to a consumer instance or to a member of a share group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum InstanceAction {
    /// Asks only whether the instance exists. It has no route.
    Find,
    Delete,
    Subscribe,
    ShowSubscription,
    Unsubscribe,
    Assign,
    ShowAssignment,
    Poll,
    Commit,
    ShowCommitted,
    Seek,
    SeekToBeginning,
    SeekToEnd,
    Take,
    Acknowledge,
    /// Ends a member of a share group.
    Leave,
    /// Ends an instance, because another broker has a newer one with its key. It has no route.
    Supersede,
}

impl ProxyRoute {
    pub(super) fn parse(method: &str, path: &str) -> Result<ProxyRoute, RestError> {
        let path = path.strip_suffix('/').unwrap_or(path);
        let parts = path.split('/').skip(1).map(unescape).collect::<Result<Vec<_>, _>>()?;
        if parts.iter().any(|part| part.len() > NAME_BYTES_MAX) {
            return Err(RestError::new(400, format_args!("a name has at most {NAME_BYTES_MAX} bytes")));
        }
        let parts: Vec<&str> = parts.iter().map(String::as_str).collect();
        find(method, &parts).ok_or_else(|| match METHODS.iter().any(|other| find(other, &parts).is_some()) {
            true => RestError::new(405, "this path does not allow the method"),
            false => RestError::new(404, "the proxy has no such path"),
        })
    }

    /// Returns the methods that a path has.
    pub(super) fn methods(path: &str) -> Vec<&'static str> {
        METHODS.into_iter().filter(|method| ProxyRoute::parse(method, path).is_ok()).collect()
    }

    /// Returns whether the request asks for records, and may be repeated until there are some.
    pub(super) fn waits(&self) -> bool {
        use InstanceAction::{Poll, Take};
        matches!(self, ProxyRoute::Read(..) | ProxyRoute::Follow(_) | ProxyRoute::Instance { action: Poll | Take, .. })
    }
}

fn find(method: &str, parts: &[&str]) -> Option<ProxyRoute> {
    use ProxyRoute::*;
    let instance = |group: &str, name: &str, action| Instance { group: group.into(), name: name.into(), action };
    Some(match (method, parts) {
        _ if parts.contains(&"") => return None,
        // A poll moves the consumer's position, so its records would be lost.
        ("HEAD", _) => find("GET", parts).filter(|it| !matches!(it, Instance { action: InstanceAction::Poll, .. }))?,
        ("GET", &[]) => Root,
        ("GET", &["brokers"]) => Brokers,
        ("GET", &["topics"]) => Topics,
        ("GET", &["topics", topic]) => Topic(topic.into()),
        ("POST", &["topics", topic]) => Produce(topic.into(), None),
        ("GET", &["topics", topic, "events"]) => Follow(topic.into()),
        ("GET", &["topics", topic, "partitions"]) => Partitions(topic.into()),
        ("GET", &["topics", topic, "partitions", at]) => Partition(topic.into(), at.parse().ok()?),
        ("POST", &["topics", topic, "partitions", at]) => Produce(topic.into(), Some(at.parse().ok()?)),
        ("GET", &["topics", topic, "partitions", at, "offsets"]) => PartitionOffsets(topic.into(), at.parse().ok()?),
        ("GET", &["topics", topic, "partitions", at, "records"]) => Read(topic.into(), at.parse().ok()?),
        ("GET", &["v3", "clusters"]) => Clusters,
        ("GET", &["v3", "clusters", cluster]) => Cluster(cluster.into()),
        ("POST", &["v3", "clusters", cluster, "topics", topic, "records"]) => {
            ProduceStream { cluster: cluster.into(), topic: topic.into() }
        }
        ("POST", &["v3", "clusters", cluster, "topics", topic, "records:batch"]) => {
            ProduceBatch { cluster: cluster.into(), topic: topic.into() }
        }
        ("POST", &["consumers", group]) => CreateConsumer(group.into()),
        (_, &["consumers", group, "instances", name, ref rest @ ..]) => {
            instance(group, name, of_consumer(method, rest)?)
        }
        ("DELETE", &["share-groups", group, "members", name]) => instance(group, name, InstanceAction::Leave),
        ("POST", &["share-groups", group, "members", name, "take"]) => instance(group, name, InstanceAction::Take),
        ("POST", &["share-groups", group, "members", name, "acknowledge"]) => {
            instance(group, name, InstanceAction::Acknowledge)
        }
        _ => return None,
    })
}

fn of_consumer(method: &str, parts: &[&str]) -> Option<InstanceAction> {
    use InstanceAction::*;
    Some(match (method, parts) {
        ("DELETE", []) => Delete,
        ("POST", ["subscription"]) => Subscribe,
        ("GET", ["subscription"]) => ShowSubscription,
        ("DELETE", ["subscription"]) => Unsubscribe,
        ("POST", ["assignments"]) => Assign,
        ("GET", ["assignments"]) => ShowAssignment,
        ("GET", ["records"]) => Poll,
        ("POST", ["offsets"]) => Commit,
        ("GET", ["offsets"]) => ShowCommitted,
        ("POST", ["positions"]) => Seek,
        ("POST", ["positions", "beginning"]) => SeekToBeginning,
        ("POST", ["positions", "end"]) => SeekToEnd,
        _ => return None,
    })
}

/// Returns `name` as a part of a path.
pub(super) fn escape(name: &str) -> String {
    let mut escaped = String::new();
    for byte in name.bytes() {
        match byte.is_ascii_alphanumeric() || b"-._~".contains(&byte) {
            true => escaped.push(byte.into()),
            false => write!(escaped, "%{byte:02X}").expect("writing to a string cannot fail"),
        }
    }
    escaped
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_become_routes_or_errors() {
        let long = format!("/topics/{}", "x".repeat(256));
        let cases = [
            ("GET", "/", Ok(ProxyRoute::Root)),
            ("POST", "/consumers/g/", Ok(ProxyRoute::CreateConsumer("g".into()))),
            ("POST", "/topics/t/partitions/3", Ok(ProxyRoute::Produce("t".into(), Some(3)))),
            ("POST", "/topics/t/partitions/x", Err(404)),
            ("GET", "/topics//partitions", Err(404)),
            ("PUT", "/topics/t", Err(405)),
            ("HEAD", "/topics", Ok(ProxyRoute::Topics)),
            ("HEAD", "/consumers/g/instances/i/records", Err(405)),
            ("GET", "/topics/%ff", Err(400)),
            ("GET", &long, Err(400)),
        ];
        for (method, path, expected) in cases {
            assert_eq!(ProxyRoute::parse(method, path).map_err(|error| error.code), expected, "{method} {path}");
        }
    }

    #[test]
    fn any_name_survives_its_path() {
        let name = "a/b c+%\r\né";
        let route = ProxyRoute::parse("DELETE", &format!("/consumers/g/instances/{}", escape(name)));
        assert_eq!(
            route,
            Ok(ProxyRoute::Instance { group: "g".into(), name: name.into(), action: InstanceAction::Delete })
        );
    }
}
