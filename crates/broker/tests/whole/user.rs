//! Clients with a principal and with rights. They call the handlers of shard 0 without a socket, so
//! they need not authenticate.

use std::time::Duration;

use ailurus_cluster::controller::command::{Command, Reply};
use ailurus_kafka::listener::HttpListener;
use ailurus_kafka::testing::InProcessClient;
use ailurus_rt as rt;
use ailurus_security::acl::{self, Acl, Operation, ResourceType};
use ailurus_security::{self as security, Principal};
use ailurus_wire::{LENGTH_BYTES, Request, decode_response, encode_request};
use bytes::Bytes;

use super::{Broker, on_shards_with};

/// Runs `test` on a broker with an authorizer. The broker's own clients have all rights.
pub(super) fn with_authorizer<F: Future<Output = ()>>(test: impl Fn(Broker) -> F + Copy + 'static) {
    let settings = &[
        ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
        ("super.users", "User:ANONYMOUS"),
        ("auto.create.topics.enable", "true"),
        ("offsets.topic.num.partitions", "2"),
        ("transaction.state.log.num.partitions", "2"),
    ];
    on_shards_with(2, settings, test);
}

#[derive(Clone)]
pub(super) struct User {
    broker: Broker,
    client: InProcessClient,
}

impl User {
    /// Returns a client that has only these rights.
    pub(super) async fn with(broker: Broker, name: &str, rights: &[(Operation, ResourceType, &str)]) -> User {
        let user = User { broker, client: InProcessClient::new(Principal::user(name)) };
        for (operation, resource_type, name) in rights {
            user.grant(*operation, *resource_type, name).await;
        }
        user
    }

    /// Returns a caller of an HTTP listener.
    pub(super) fn relayed(broker: Broker, name: &str, by: HttpListener) -> User {
        User { broker, client: InProcessClient::relayed(Principal::user(name), by) }
    }

    pub(super) async fn grant(&self, operation: Operation, resource_type: ResourceType, name: &str) {
        self.submit(acl::AclAlteration::Create(self.acl(operation, resource_type, name))).await;
    }

    pub(super) async fn revoke(&self, operation: Operation, resource_type: ResourceType, name: &str) {
        self.submit(acl::AclAlteration::Delete(self.acl(operation, resource_type, name))).await;
    }

    pub(super) async fn call<R: Request>(&self, version: i16, request: &R) -> R::Response {
        let frame = encode_request(1, None, version, request).unwrap().concat();
        let parts = self.client.answer(self.broker.shards.local(), frame.into()).await.unwrap();
        decode_response(&mut Bytes::from(parts.concat()).slice(LENGTH_BYTES..), version).unwrap().1
    }

    /// Repeats a request until `is_done` accepts the response, for example while a coordinator
    /// loads.
    pub(super) async fn call_until<R: Request>(
        &self,
        version: i16,
        request: &R,
        is_done: impl Fn(&R::Response) -> bool,
    ) -> R::Response {
        for _ in 0..1000 {
            match self.call(version, request).await {
                response if is_done(&response) => return response,
                _ => rt::sleep(Duration::from_millis(10)).await,
            }
        }
        panic!("no response to {} was accepted", R::API.name());
    }

    fn acl(&self, operation: Operation, resource_type: ResourceType, name: &str) -> Acl {
        let principal = self.client.principal();
        Acl { resource_type, name: name.into(), is_prefix: false, principal, host: "*".into(), operation, allows: true }
    }

    async fn submit(&self, command: acl::AclAlteration) {
        let command = Command::Security(vec![security::SecurityCommand::Acl(command)]);
        let reply = self.broker.cluster.local().submit(command).await.unwrap();
        assert!(matches!(&reply, Reply::Security(results) if results[0].is_ok()), "{reply:?}");
    }
}
