//! Settings of a broker that are not defaults of topic settings.

use super::settings;
use crate::schema::secret::Secret;
use crate::schema::setting::Scope;
use crate::schema::setting::Unit::*;
use crate::schema::setting::Valid::*;
use crate::schema::value::{AddressLimit, Endpoint, IoBackend, MigrationPolicy};

/// The names of Kafka's own class that checks tokens against a key set.
const JWKS_VALIDATORS: &[&str] = &[
    "org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler",
    "org.apache.kafka.common.security.oauthbearer.secured.OAuthBearerValidatorCallbackHandler",
];

const LIVE: Scope = Scope::BrokerDynamic;

settings! {
    /// The configuration of this broker, from all layers. Values are within the bounds of their
    /// rows.
    BrokerConfig, BROKER, Scope::BrokerStatic;

    "Id of this broker in its cluster. -1 uses the id in the data directory."
    node_id: i32 = "node.id" { default: Some("-1"), valid: AtLeast(-1), synonyms: &[("broker.id", 1)], example: "1" }
    "Rack or zone of this broker, for clients that read from the nearest replica."
    broker_rack: Option<String> = "broker.rack" { example: "eu-west-1a" }
    "If set, consumers whose `client.rack` is not the leader's rack are sent to an in-sync replica in their own rack. They see new records up to 150 ms later there."
    replica_selector_class: Option<String> = "replica.selector.class" { valid: OneOf(&["org.apache.kafka.common.replica.RackAwareReplicaSelector"]), example: "org.apache.kafka.common.replica.RackAwareReplicaSelector" }
    "Names and addresses of the listeners for Kafka clients. An empty host means all addresses, IPv4 and IPv6. Port 0 selects a free port."
    listeners: Vec<Endpoint> = "listeners" { default: Some("PLAINTEXT://:9092"), valid: Listeners, example: "PLAINTEXT://0.0.0.0:9092" }
    "Addresses to which clients connect, by listener. A client is told the addresses of the listener through which it came. A listener without an entry is advertised with its address in `listeners`, and an entry without a host with the machine's name."
    advertised_listeners: Vec<Endpoint> = "advertised.listeners" { valid: Listeners, example: "PLAINTEXT://broker-1.example.net:9092" }
    "The security protocol of each listener: `PLAINTEXT`, `SSL`, `SASL_PLAINTEXT` or `SASL_SSL`. A listener that is named after its protocol needs no entry."
    listener_security_protocol_map: Vec<String> = "listener.security.protocol.map" { default: Some("SASL_SSL:SASL_SSL,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT"), example: "INTERNAL:PLAINTEXT,EXTERNAL:SASL_SSL" }
    "Names in `listeners` that are not opened. In Kafka they belong to controllers; here the controller uses `cluster.listener`."
    controller_listener_names: Vec<String> = "controller.listener.names" { example: "CONTROLLER" }
    "The listener that Kafka's brokers use among themselves. Here it serves only clients, and brokers use `cluster.listener`. If its protocol is not `PLAINTEXT`, `cluster.listener` must use TLS."
    inter_broker_listener_name: Option<String> = "inter.broker.listener.name" { example: "INTERNAL" }
    "The protocol that Kafka's brokers use among themselves. If it is not `PLAINTEXT`, `cluster.listener` must use TLS."
    security_inter_broker_protocol: String = "security.inter.broker.protocol" { default: Some("PLAINTEXT"), valid: OneOfAnyCase(&["plaintext", "ssl", "sasl_plaintext", "sasl_ssl"]), example: "SSL" }
    "Address on which the broker serves metrics and health checks over HTTP. If empty, they are not served."
    admin_listener: Option<String> = "admin.listener" { default: Some("127.0.0.1:9644"), example: "0.0.0.0:9644" }
    "The addresses from which the admin listener serves requests without credentials. The probes `/livez`, `/readyz` and `/healthz` never need any."
    admin_anonymous_access: String = "admin.anonymous.access" { default: Some("loopback"), valid: OneOf(&["none", "loopback", "all"]), example: "all" }
    "Whether the admin listener uses TLS, with the settings `ssl.*`. The prefix `listener.name.admin.` overrides them."
    admin_tls_enable: bool = "admin.tls.enable" { default: Some("false"), example: "true" }
    "Whether the admin listener serves the console and its API. With `read-only`, they change nothing."
    console_mode: String = "console.mode" { default: Some("on"), valid: OneOf(&["on", "read-only", "off"]), example: "read-only" }
    "The addresses from which the console may be used without signing in, as `User:ANONYMOUS`. It applies only if a listener for clients needs no credentials either. If unset, `loopback`, or `none` if `admin.anonymous.access` is `none`."
    console_anonymous_access: Option<String> = "console.anonymous.access" { valid: OneOf(&["none", "loopback", "all"]), example: "all" }
    "Host names with a domain under which the console may be used without signing in. Addresses, `localhost` and names without a domain need no entry."
    console_allowed_hosts: Vec<String> = "console.allowed.hosts" { default: Some(""), example: "kafka.example.net" }
    "Address on which the broker serves the schema registry over HTTP. If unset, the broker creates no registry. `--mode dev` uses port 8081 on the host of the first of `listeners`."
    registry_listener: Option<String> = "registry.listener" { example: "0.0.0.0:8081" }
    "The URL at which clients reach `registry.listener` through a reverse proxy. Its host may be used without credentials, and pages of its origin may send requests."
    registry_advertised_url: Option<String> = "registry.advertised.url" { valid: HttpUrl, example: "https://kafka.example.net/registry" }
    "Whether `registry.listener` uses TLS, with the settings `ssl.*`. The prefix `listener.name.registry.` overrides them."
    registry_tls_enable: bool = "registry.tls.enable" { default: Some("false"), example: "true" }
    "Memory for the schemas and subjects of the registry. New ones are refused beyond it. A quarter as much is for the schemas with which records are checked. By default, at most a sixteenth of `memory.bytes`."
    registry_memory_bytes: i64 = "registry.memory.bytes" { unit: Bytes, default: Some("1073741824"), valid: AtLeast(65_536), example: "134217728" }
    "Key with which the credentials of mirrors are encrypted in the controller's log. It must be long, random, and the same on all brokers. If unset, the credentials are hidden, but anybody who can read the data directory can recover them."
    mirror_secret_key: Option<Secret> = "mirror.secret.key" {}
    "The exact URLs from which mirrors may obtain tokens: those of issuers, and `file:` URLs of files on the broker."
    mirror_token_allowed_urls: Vec<String> = "mirror.token.allowed.urls" { example: "https://login.example.net/token" }
    "The brokers to which mirrors may send a token from a file on this broker, each as `HOST` or `HOST:PORT`. `*` matches any characters."
    mirror_token_file_allowed_hosts: Vec<String> = "mirror.token.file.allowed.hosts" { example: "*.kafka.example.net:9093" }
    "The brokers at which mirrors may log in with IAM of AWS, each as `HOST` or `HOST:PORT`. `*` matches any characters."
    mirror_aws_allowed_hosts: Vec<String> = "mirror.aws.allowed.hosts" { example: "*.orders.a1b2c3.c2.kafka.eu-west-1.amazonaws.com" }
    "The ARNs of roles and the names of profiles that mirrors may choose instead of the broker's own identity in AWS. `*` matches any characters."
    mirror_aws_allowed_identities: Vec<String> = "mirror.aws.allowed.identities" { example: "arn:aws:iam::123456789012:role/mirror" }
    "The exact paths of the keytabs and credential caches on the broker with which mirrors may log in with Kerberos."
    mirror_kerberos_allowed_files: Vec<String> = "mirror.kerberos.allowed.files" { example: "/etc/ailurus/mirror.keytab" }
    "The brokers at which mirrors may log in with Kerberos, each as `HOST` or `HOST:PORT`. `*` matches any characters."
    mirror_kerberos_allowed_hosts: Vec<String> = "mirror.kerberos.allowed.hosts" { example: "*.kafka.example.net:9093" }
    "Size of the records that one shard requests at a time from the source of a mirror. A distant source needs more. If unset, a 32nd of the shard's part of `memory.bytes`, between 1 and 32 MiB."
    mirror_fetch_bytes: Option<i64> = "mirror.fetch.bytes" { unit: Bytes, valid: Between(1024, 1 << 30), example: "16777216" }
    "Address on which the broker lets programs write and read records over HTTP. If unset, it does not. `--mode dev` uses port 8082 on the host of the first of `listeners`."
    proxy_listener: Option<String> = "proxy.listener" { example: "0.0.0.0:8082" }
    "The URL at which clients reach `proxy.listener` through a reverse proxy. It begins each `base_uri` and link, and its host may be used without credentials. If unset, the URL comes from the headers of each request."
    proxy_advertised_url: Option<String> = "proxy.advertised.url" { valid: HttpUrl, example: "https://kafka.example.net/events" }
    "Whether `proxy.listener` uses TLS, with the settings `ssl.*`. The prefix `listener.name.proxy.` overrides them."
    proxy_tls_enable: bool = "proxy.tls.enable" { default: Some("false"), example: "true" }
    "Time without a request after which the HTTP proxy deletes a consumer instance or a member of a share group."
    proxy_instance_idle_ms: i32 = "proxy.instance.idle.ms" { unit: Milliseconds, default: Some("300000"), valid: AtLeast(1000), example: "60000" }
    "The data directory. There is only one; to use several disks, join them in one file system."
    log_dirs: Vec<String> = "log.dirs" { default: Some("ailurus-data"), valid: NotEmpty, synonyms: &[("log.dir", 1)], example: "/var/lib/ailurus" }

    "The id that a new cluster gets. If unset, a random one. A cluster keeps its id, so another value only causes a warning."
    cluster_id: Option<String> = "cluster.id" { valid: ClusterId, example: "MkU3OEVBNTcwNTJENDM2Qk" }
    "Address on which the broker listens for other brokers. Unless `cluster.ssl.mode` is `require`, they are not authenticated, so only brokers must be able to reach it. If unset, the loopback address with the port of `listeners` minus 2000, which is 7092 by default, or with any free port if that one is not available. A single broker that has an authorizer, or TLS or SASL on all listeners, does not open that default port unless `cluster.ssl.mode` is `require`."
    cluster_listener: Option<String> = "cluster.listener" { example: "10.0.0.1:7092" }
    "Address to which other brokers connect. If unset, the address in `cluster.listener`."
    cluster_advertised_listener: Option<String> = "cluster.advertised.listener" { example: "broker-1.example.net:7092" }
    "Cluster addresses of the brokers through which an empty data directory founds or joins a cluster. Brokers that found a cluster together need the same list. Without seeds, the broker founds a cluster of one."
    cluster_seeds: Vec<String> = "cluster.seeds" { example: "10.0.0.1:7092,10.0.0.2:7092,10.0.0.3:7092" }
    "TLS between brokers, with certificates on both ends. `accept` listens with and without TLS. `connect` also uses TLS for the connections that this broker opens. `require` refuses connections without TLS; only this mode protects the cluster. A running cluster takes these steps in order, each with a rolling restart."
    cluster_ssl_mode: String = "cluster.ssl.mode" { default: Some("off"), valid: OneOf(&["off", "accept", "connect", "require"]), example: "require" }
    "Subjects of the certificates of brokers, separated by semicolons. `*` stands for any text within one value. No other certificate may use `cluster.listener`, even if its CA is trusted. If unset, only the subject of this broker's own certificate."
    cluster_ssl_principals: Option<String> = "cluster.ssl.principals" { example: "CN=*,OU=brokers" }
    "Keystore for connections between brokers. If unset, the settings `ssl.keystore.*` apply."
    cluster_ssl_keystore_location: Option<String> = "cluster.ssl.keystore.location" { example: "/etc/ailurus/cluster.pem" }
    "PEM file with the key for connections between brokers, if it is not in `cluster.ssl.keystore.location`."
    cluster_ssl_keystore_key_location: Option<String> = "cluster.ssl.keystore.key.location" { example: "/etc/ailurus/cluster.key" }
    "Password of the keystore for connections between brokers. If unset, `ssl.keystore.password`."
    cluster_ssl_keystore_password: Option<Secret> = "cluster.ssl.keystore.password" {}
    "Password of the key for connections between brokers. If unset, `cluster.ssl.keystore.password`, or else `ssl.key.password`."
    cluster_ssl_key_password: Option<Secret> = "cluster.ssl.key.password" {}
    "Password of the truststore with the CAs of the brokers. If unset, `ssl.truststore.password`."
    cluster_ssl_truststore_password: Option<Secret> = "cluster.ssl.truststore.password" {}
    "Truststore with the CAs of the brokers. If unset, the settings `ssl.truststore.*` apply."
    cluster_ssl_truststore_location: Option<String> = "cluster.ssl.truststore.location" { example: "/etc/ailurus/ca.pem" }
    "A follower that hears nothing from its leader for this time, or for up to twice as long, begins an election. Use the same value on all brokers."
    raft_election_timeout_ms: i32 = "raft.election.timeout.ms" { unit: Milliseconds, default: Some("1200"), valid: Between(100, 60_000), example: "400" }
    "Interval at which leaders send a heartbeat to their followers. It must be at most a third of `raft.election.timeout.ms`."
    raft_heartbeat_interval_ms: i32 = "raft.heartbeat.interval.ms" { unit: Milliseconds, default: Some("150"), valid: AtLeast(10), example: "50" }
    "Bytes per second that this broker copies from the segments of other brokers, for replicas that are new or far behind. Each shard has an equal part."
    raft_catch_up_bytes_per_second: i64 = "raft.catch.up.bytes.per.second" { unit: Bytes, default: Some("209715200"), valid: AtLeast(1 << 20), example: "52428800" }

    "Mechanisms with which clients authenticate on listeners with SASL. Kafka's default is GSSAPI."
    sasl_enabled_mechanisms: Vec<String> = "sasl.enabled.mechanisms" { default: Some("SCRAM-SHA-256,SCRAM-SHA-512"), valid: OneOf(&["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER", "GSSAPI"]), example: "PLAIN,OAUTHBEARER" }
    "As `listener.name.NAME.plain.sasl.jaas.config`: the users of PLAIN, each as `user_NAME=\"PASSWORD\"`. Without them, PLAIN accepts the users that are stored in the cluster. As `listener.name.NAME.gssapi.sasl.jaas.config`: the `keyTab` and the `principal` of `Krb5LoginModule`. Other mechanisms do not need this setting."
    sasl_jaas_config: Option<Secret> = "sasl.jaas.config" { example: "org.apache.kafka.common.security.plain.PlainLoginModule required user_alice=\"secret\";" }
    "First component of the broker's Kerberos principals. It selects the keys of the keytab if `sasl.jaas.config` names no principal, or `*`. If unset, it is `kafka`."
    sasl_kerberos_service_name: Option<String> = "sasl.kerberos.service.name" { example: "kafka" }
    "Rules that turn a Kerberos principal into the name of a user: `RULE:[COUNT:FORMAT]` with an optional `(FILTER)` and `s/PATTERN/REPLACEMENT/`, or `DEFAULT` for the first component of a principal of the default realm. The first matching rule applies. A client without one is refused."
    sasl_kerberos_principal_to_local_rules: Vec<String> = "sasl.kerberos.principal.to.local.rules" { default: Some("DEFAULT"), example: "RULE:[1:$1.$0]/L,DEFAULT" }
    "Realm whose principals the rule `DEFAULT` admits. If unset, it is `default_realm` in `krb5.conf`, or else the realm of the broker's principal."
    sasl_kerberos_default_realm: Option<String> = "sasl.kerberos.default.realm" { example: "EXAMPLE.COM" }
    "Path of `krb5.conf` for listeners with GSSAPI, and for mirrors. If unset, it is the variable `KRB5_CONFIG`, or else `/etc/krb5.conf` if that file exists."
    sasl_kerberos_config: Option<String> = "sasl.kerberos.config" { example: "/etc/ailurus/krb5.conf" }
    "Name of a user that the broker creates at its start if the cluster has no users."
    sasl_bootstrap_user: Option<String> = "sasl.bootstrap.user" { example: "admin" }
    "Password of `sasl.bootstrap.user`."
    sasl_bootstrap_password: Option<Secret> = "sasl.bootstrap.password" { example: "change-me" }
    "Users that are created like `sasl.bootstrap.user`, and together with it. Each line has the form `NAME=PASSWORD`."
    sasl_bootstrap_users: Option<Secret> = "sasl.bootstrap.users" { example: "billing=change-me" }
    "Key from which the passwords of delegation tokens are computed. Use the same long, random text on all brokers. If unset, tokens are disabled. A broker accepts only the tokens that were created with its key."
    delegation_token_secret_key: Option<Secret> = "delegation.token.secret.key" {}
    "Time after its creation beyond which a delegation token cannot be renewed."
    delegation_token_max_lifetime_ms: i64 = "delegation.token.max.lifetime.ms" { unit: Milliseconds, default: Some("604800000"), valid: AtLeast(1), example: "2592000000" }
    "Time for which a delegation token is valid after its creation or its renewal."
    delegation_token_expiry_time_ms: i64 = "delegation.token.expiry.time.ms" { unit: Milliseconds, default: Some("86400000"), valid: AtLeast(1), example: "3600000" }
    "Interval at which the controller removes the delegation tokens that have expired. It does so at least once a day."
    delegation_token_expiry_check_interval_ms: i64 = "delegation.token.expiry.check.interval.ms" { unit: Milliseconds, default: Some("3600000"), valid: AtLeast(1), example: "60000" }
    "Maximum size of a request with a bearer token or a Kerberos ticket before authentication. All other requests before authentication have at most 16 KiB."
    sasl_server_max_receive_size: i32 = "sasl.server.max.receive.size" { unit: Bytes, default: Some("524288"), valid: Between(1, 1 << 20), example: "65536" }
    "Time within which a client must authenticate again on its connection (KIP-368). 0 means never. The expiry of a bearer token or a delegation token ends a session in any case."
    connections_max_reauth_ms: i64 = "connections.max.reauth.ms" { unit: Milliseconds, default: Some("0"), valid: AtLeast(0), example: "3600000" }
    "Delay before a client is told that its authentication has failed."
    connection_failed_authentication_delay_ms: i32 = "connection.failed.authentication.delay.ms" { unit: Milliseconds, default: Some("100"), valid: AtLeast(0), example: "1000" }
    "Kafka needs this setting to check bearer tokens against a key set. Ailurus always does so, and cannot load other classes."
    sasl_server_callback_handler_class: Option<String> = "sasl.server.callback.handler.class" { valid: OneOf(JWKS_VALIDATORS), active: false }
    "Location of the public keys (JWKS) with which bearer tokens are signed: an `https:`, `http:` or `file:` URL. OAUTHBEARER requires it."
    sasl_oauthbearer_jwks_endpoint_url: Option<String> = "sasl.oauthbearer.jwks.endpoint.url" { example: "https://login.example.net/jwks" }
    "Interval at which the public keys are loaded again. A token with an unknown key causes an earlier refresh."
    sasl_oauthbearer_jwks_endpoint_refresh_ms: i64 = "sasl.oauthbearer.jwks.endpoint.refresh.ms" { unit: Milliseconds, default: Some("3600000"), valid: Between(100, i32::MAX as i64), example: "300000" }
    "Delay after the first failure to load the public keys. It doubles with each further failure."
    sasl_oauthbearer_jwks_endpoint_retry_backoff_ms: i64 = "sasl.oauthbearer.jwks.endpoint.retry.backoff.ms" { unit: Milliseconds, default: Some("100"), valid: Between(1, i32::MAX as i64), example: "1000" }
    "Longest delay after a failure to load the public keys."
    sasl_oauthbearer_jwks_endpoint_retry_backoff_max_ms: i64 = "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms" { unit: Milliseconds, default: Some("10000"), valid: Between(1, i32::MAX as i64), example: "60000" }
    "A bearer token must name one of these audiences. If unset, tokens that name an audience are refused."
    sasl_oauthbearer_expected_audience: Vec<String> = "sasl.oauthbearer.expected.audience" { example: "kafka" }
    "If set, a bearer token must name this issuer."
    sasl_oauthbearer_expected_issuer: Option<String> = "sasl.oauthbearer.expected.issuer" { example: "https://login.example.net" }
    "Seconds by which the clocks of the broker and of the issuer of bearer tokens may differ."
    sasl_oauthbearer_clock_skew_seconds: i32 = "sasl.oauthbearer.clock.skew.seconds" { default: Some("30"), valid: AtLeast(0), example: "5" }
    "The claim of a bearer token that contains the name of the user."
    sasl_oauthbearer_sub_claim_name: String = "sasl.oauthbearer.sub.claim.name" { default: Some("sub"), valid: NotEmpty, example: "preferred_username" }
    "The claim of a bearer token that contains its scopes. Rights come from ACLs, not from scopes."
    sasl_oauthbearer_scope_claim_name: String = "sasl.oauthbearer.scope.claim.name" { default: Some("scope"), active: false, example: "scp" }
    "Whether a broker that holds secrets may write core dumps and be inspected by debuggers. Both reveal passwords, keys and credentials."
    security_core_dumps_enable: bool = "security.core.dumps.enable" { default: Some("false"), example: "true" }

    "If set, each request needs the rights that ACLs give. Both of Kafka's names select the same built-in authorizer. If empty, every client has all rights."
    authorizer_class_name: String = "authorizer.class.name" { default: Some(""), valid: OneOf(&["", "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "kafka.security.authorizer.AclAuthorizer"]), example: "org.apache.kafka.metadata.authorizer.StandardAuthorizer" }
    "With `observe`, operations that the ACLs deny are logged and counted, but carried out. Use this to test the ACLs of a running cluster. Kafka has no such setting."
    authorizer_mode: String = "authorizer.mode" { scope: LIVE, default: Some("enforce"), valid: OneOf(&["enforce", "observe"]), example: "observe" }
    "Whether, with an authorizer, only the principal that obtained the id of an idempotent producer may use it. Turn it off if running producers change their principals. Transactions are protected either way. Kafka has no such setting."
    producer_id_principal_binding_enable: bool = "producer.id.principal.binding.enable" { scope: LIVE, default: Some("true"), example: "false" }
    "Principals that have all rights, whatever the ACLs say. They are separated by semicolons. Brokers need no entry."
    super_users: String = "super.users" { default: Some(""), valid: Principals, example: "User:admin;User:CN=ops,O=Example" }
    "Whether every client has all rights on the resources for which no ACL exists."
    allow_everyone_if_no_acl_found: bool = "allow.everyone.if.no.acl.found" { default: Some("false"), example: "true" }

    "Format of the keystore: `JKS`, `PKCS12` or `PEM`. With each of these, the content of the file decides how it is read."
    ssl_keystore_type: String = "ssl.keystore.type" { default: Some("PEM"), example: "PEM" }
    "File in JKS, PKCS #12 or PEM with the private key, the broker's certificate, and the intermediate certificates. It is reloaded when it changes."
    ssl_keystore_location: Option<String> = "ssl.keystore.location" { example: "/etc/ailurus/keystore.pem" }
    "PEM file with the private key, if it is not in `ssl.keystore.location`. It is reloaded when it changes."
    ssl_keystore_key_location: Option<String> = "ssl.keystore.key.location" { example: "/etc/tls/tls.key" }
    "The private key as PEM text, instead of a file."
    ssl_keystore_key: Option<Secret> = "ssl.keystore.key" {}
    "The broker's certificate and the intermediate certificates as PEM text, instead of a file."
    ssl_keystore_certificate_chain: Option<Secret> = "ssl.keystore.certificate.chain" {}
    "Password of a keystore in JKS or PKCS #12."
    ssl_keystore_password: Option<Secret> = "ssl.keystore.password" {}
    "Password of an encrypted private key. If unset, a key in JKS or PKCS #12 has the password of its store."
    ssl_key_password: Option<Secret> = "ssl.key.password" {}
    "Format of the truststore: `JKS`, `PKCS12` or `PEM`. With each of these, the content of the file decides how it is read."
    ssl_truststore_type: String = "ssl.truststore.type" { default: Some("PEM"), example: "PEM" }
    "File in JKS, PKCS #12 or PEM with the CAs that issue the certificates of clients. It is reloaded when it changes. The CAs of the operating system are never trusted for clients."
    ssl_truststore_location: Option<String> = "ssl.truststore.location" { example: "/etc/ailurus/ca.pem" }
    "The trusted CAs as PEM text, instead of a file."
    ssl_truststore_certificates: Option<Secret> = "ssl.truststore.certificates" {}
    "Password of a truststore in JKS or PKCS #12. If unset, the integrity of the file is not verified."
    ssl_truststore_password: Option<Secret> = "ssl.truststore.password" {}
    "Whether clients of a listener with TLS are asked for a certificate. With `requested`, a client without one is `User:ANONYMOUS`. For a listener with `SASL_SSL`, only `listener.name.NAME.ssl.client.auth` applies."
    ssl_client_auth: String = "ssl.client.auth" { default: Some("none"), valid: OneOfAnyCase(&["none", "requested", "required"]), example: "required" }
    "Versions of TLS that clients may use. `TLSv1.2` and `TLSv1.3` are available."
    ssl_enabled_protocols: Vec<String> = "ssl.enabled.protocols" { default: Some("TLSv1.2,TLSv1.3"), example: "TLSv1.3" }
    "Cipher suites that clients may use, in the order of preference. If unset, all suites with ECDHE and AES-GCM or ChaCha20-Poly1305."
    ssl_cipher_suites: Vec<String> = "ssl.cipher.suites" { example: "TLS_AES_256_GCM_SHA384" }
    "Rules that turn the subject of a client's certificate into the name of a user: `RULE:pattern/replacement/[L|U]` or `DEFAULT`, separated by commas. The first rule that matches the whole subject applies. A client without a matching rule is refused."
    ssl_principal_mapping_rules: String = "ssl.principal.mapping.rules" { default: Some("DEFAULT"), example: "RULE:^CN=([^,]*),.*$/$1/L,DEFAULT" }

    "Whether partitions move by themselves. If false, they move only for a command of an operator, such as `ailurus cluster balance` or `decommission`."
    balance_enable: bool = "balance.enable" { scope: LIVE, default: Some("true"), example: "false" }
    "Time after which the replicas of an unreachable broker are replaced by replicas on other brokers."
    balance_dead_broker_ms: i64 = "balance.dead.broker.ms" { unit: Milliseconds, scope: LIVE, default: Some("900000"), valid: AtLeast(1000), example: "3600000" }
    "Time after a move in which a partition does not move again because of a change in load."
    balance_rest_ms: i64 = "balance.rest.ms" { unit: Milliseconds, scope: LIVE, default: Some("300000"), valid: AtLeast(0), example: "600000" }
    "Share of a broker's disk, without `storage.min.free.bytes`, above which replicas move to emptier disks."
    balance_disk_max_percent: i32 = "balance.disk.max.percent" { scope: LIVE, default: Some("80"), valid: Between(10, 100), example: "90" }
    "Time within which a move should end. While clients keep the brokers busy, moves copy only as fast as this requires, and at least at a tenth of `raft.catch.up.bytes.per.second`."
    balance_move_deadline_ms: i64 = "balance.move.deadline.ms" { unit: Milliseconds, scope: LIVE, default: Some("3600000"), valid: AtLeast(0), example: "600000" }
    "Bytes per second, in and out, at which a shard counts as fully loaded even if it has CPU time left."
    balance_shard_bytes_per_second: i64 = "balance.shard.bytes.per.second" { unit: Bytes, scope: LIVE, default: Some("536870912"), valid: AtLeast(1), example: "104857600" }
    "Maximum bytes per second that moves copy to this broker. `kafka-reassign-partitions --throttle` sets it. It applies to all moves; values below 256 KiB count as 256 KiB."
    follower_replication_throttled_rate: Option<i64> = "follower.replication.throttled.rate" { unit: Bytes, scope: LIVE, valid: AtLeast(0), example: "10485760" }

    "Number of shards, one per core. 0 uses all CPUs that this process may use. The number can be different at each start."
    shards: i32 = "shards" { default: Some("0"), valid: Between(0, 1024), example: "4" }
    "Number of shards to which the broker can grow while it runs. Spare shards sleep, but each has a journal and a share of `memory.bytes`. If unset, the number of `shards`; if that follows a CPU quota, up to four times as many."
    shards_max: Option<i32> = "shards.max" { valid: Between(1, 1024), example: "8" }
    "Number of shards that have partitions and connections, at most `shards.max`. `ailurus cluster shards` sets it. 0 follows `shards`."
    shards_active: i32 = "shards.active" { scope: LIVE, default: Some("0"), valid: Between(0, 1024), example: "4" }
    "Whether each shard is pinned to a CPU. If unset, the shards are pinned unless other processes use the CPUs. They are never pinned under a CPU quota, or if the numbers of shards and CPUs differ. The start banner shows what applies."
    shard_pin: Option<bool> = "shard.pin" { example: "false" }
    "Whether each shard has its own port and appears to clients as a separate broker, so that clients connect directly to the shard that owns a partition. Shard S listens on the port of `listeners` + S, is advertised with the port of `advertised.listeners` + S, and has the id `node.id` * 1000 + S. For settings and replicas, each of these ids stands for the whole broker."
    shard_direct: bool = "shard.direct" { default: Some("false"), example: "true" }
    "Memory that the whole process may use. If unset, the memory of the machine or container without an eighth, which is for the kernel. It is divided into parts, one for each kind of data that grows with the activity of clients. The start banner shows the parts. A configured part keeps its size, and the others share the rest."
    memory_bytes: Option<i64> = "memory.bytes" { unit: Bytes, valid: AtLeast(1 << 25), example: "4294967296" }
    "Memory that requests and responses in progress may use, for all shards together. -1 means a part of `memory.bytes`."
    queued_max_request_bytes: i64 = "queued.max.request.bytes" { unit: Bytes, default: Some("-1"), valid: AtLeast(-1), example: "536870912" }
    "Maximum number of partitions with a replica on one broker. The controller refuses to create more, and applies its own value to all brokers. If unset, the number for which the partitions' part of `memory.bytes` is sufficient, and in a cluster at most 100,000, with which a failover is known to succeed."
    max_partitions: Option<i32> = "max.partitions" { valid: AtLeast(1), example: "10000" }
    "Maximum number of ACLs and members of roles together. Their names may take 84 bytes each on average, and 4 MiB in any case. They must also fit their part of `memory.bytes`. The controller applies its own value."
    max_acls: i32 = "max.acls" { default: Some("50000"), valid: Between(1, 250_000), example: "200000" }
    "Maximum number of users with stored credentials. Each takes about 400 bytes on each shard. The controller applies its own value."
    max_users: i32 = "max.users" { default: Some("10000"), valid: Between(1, 100_000), example: "50000" }
    "Maximum number of valid delegation tokens. One user may request half of them, and a token with many or long names counts several times. The controller applies its own value."
    max_delegation_tokens: i32 = "max.delegation.tokens" { default: Some("20000"), valid: Between(1, 100_000), example: "50000" }
    "Maximum number of entities with quotas. Each shard has a copy of them. The controller applies its own value."
    max_quota_entities: i32 = "max.quota.entities" { default: Some("10000"), valid: Between(1, 100_000), example: "50000" }
    "Maximum number of roles of one principal. Each check of a right looks at all of them. The controller applies its own value."
    max_principal_roles: i32 = "max.principal.roles" { default: Some("32"), valid: Between(1, 10_000), example: "100" }
    "Maximum length of the name of a user or a role, and of the host of an ACL. Resources of ACLs and entities of quotas may have 512 bytes and principals 1,024, or this length if it is greater. Each broker applies its own value, also to clients that authenticate. A greater length lowers the greatest allowed `max.users` and `max.quota.entities` in proportion: at 2,048 bytes, to 12,451 and 25,000."
    max_name_bytes: i32 = "max.name.bytes" { unit: Bytes, default: Some("255"), valid: Between(255, 2048), example: "1024" }
    "Maximum compiled size of a regular expression with which a consumer subscribes or a client lists transactions. A literal character takes 32 bytes. The time for a match grows with the size."
    max_regex_bytes: i32 = "max.regex.bytes" { unit: Bytes, default: Some("262144"), valid: Between(4 << 10, 1 << 20), example: "1048576" }
    "Maximum number of settings of listeners that clients can set for one broker or for all brokers. The controller applies its own value."
    max_listener_configs: i32 = "max.listener.configs" { default: Some("100"), valid: Between(1, 1000), example: "500" }
    "Maximum number of groups with settings of their own. The settings may take 420 bytes per group on average, and 4 MiB in any case. Each shard has a copy of them. The controller applies its own value."
    max_group_configs: i32 = "max.group.configs" { default: Some("10000"), valid: Between(1, 100_000), example: "50000" }
    "Maximum number of groups and telemetry subscriptions whose settings one request describes or alters. Each takes some kilobytes in the response."
    max_request_config_resources: i32 = "max.request.config.resources" { default: Some("1000"), valid: Between(1, 100_000), example: "10000" }
    "Maximum number of partitions in one response to DescribeTopicPartitions. Clients get further partitions with further requests."
    max_request_partition_size_limit: i32 = "max.request.partition.size.limit" { default: Some("2000"), valid: AtLeast(1), example: "10000" }
    "The I/O driver. `auto` uses the best one that the kernel allows, and the start banner shows which."
    io_backend: IoBackend = "io.backend" { default: Some("auto"), valid: OneOf(&["auto", "uring", "epoll"]), example: "epoll" }
    "Whether the files of logs are read and written without the page cache, if the file system supports this."
    io_direct: bool = "io.direct" { default: Some("true"), example: "false" }

    "Free disk space below which produce requests of clients are refused. All other requests are served. The value is at most a quarter of `storage.max.bytes`."
    storage_min_free_bytes: i64 = "storage.min.free.bytes" { unit: Bytes, default: Some("268435456"), valid: AtLeast(0), example: "5368709120" }
    "Maximum disk space for the data directory. If unset, the broker may use the whole disk. If set, the journals take about an eighth of it at most, unless their sizes are configured."
    storage_max_bytes: Option<i64> = "storage.max.bytes" { unit: Bytes, valid: AtLeast(1 << 24), example: "107374182400" }
    "Memory for recent batches that consumers may read, per shard. From 64 MiB on, it keeps batches that no consumer has read for five minutes. By default a part of `memory.bytes`: at most the value shown here, plus an eighth of the memory that no other part needs, and at most 2 GiB in all."
    storage_cache_bytes: i64 = "storage.cache.bytes" { unit: Bytes, default: Some("33554432"), valid: AtLeast(0), example: "268435456" }
    "Maximum size of the appends that were not moved from the journal to segments yet, per shard. When it is reached, producers wait. By default a part of `memory.bytes`, at most the value shown here."
    storage_tail_max_bytes: i64 = "storage.tail.max.bytes" { unit: Bytes, default: Some("100663296"), valid: AtLeast(1 << 20), example: "268435456" }
    "Memory that is added to `storage.tail.max.bytes`, per shard."
    storage_tail_extra_bytes: i64 = "storage.tail.extra.bytes" { unit: Bytes, default: Some("0"), valid: AtLeast(0), example: "1073741824" }
    "Maximum size of the spill files, per shard. They hold recent records of many slow partitions, until these are worth a write to each partition's segment, and the places of the records that stay in journal files. They are emptied from a quarter of this size on. They need format level 3. 0 turns them off, and then no records stay in journal files either."
    storage_spill_max_bytes: i64 = "storage.spill.max.bytes" { unit: Bytes, default: Some("2147483648"), valid: AtLeast(0), example: "8589934592" }
    "Maximum size of the records that stay in journal files, per shard. Small batches of a busy shard stay in the journal file in which they were flushed, so they are written once. They are moved to segments after an hour, after five minutes without such a load, and beyond half of this size. At this size, producers wait for that. This needs format level 3, and `storage.spill.max.bytes` above 0. 0 turns it off: after the start, the records that were kept are moved to segments, and their files are removed. By default, all shards together keep at most a quarter of `storage.max.bytes`."
    storage_kept_max_bytes: i64 = "storage.kept.max.bytes" { unit: Bytes, default: Some("17179869184"), valid: AtLeast(0), example: "68719476736" }
    "Maximum size of unflushed appends, per shard, up to which appends to topics with `write.caching` are acknowledged from memory. Beyond it, they are acknowledged after their flush. So this value limits how much a crash can lose. When a quarter of it is reached, the appends are flushed without waiting for `flush.ms`. By default a part of `memory.bytes`, at most the value shown here."
    storage_write_caching_max_bytes: i64 = "storage.write.caching.max.bytes" { unit: Bytes, default: Some("16777216"), valid: AtLeast(1 << 16), example: "4194304" }
    "The object store for [Iceberg tables](../operations/tables.md), in the forms of `remote.storage.url`. All brokers of a cluster name the same place."
    iceberg_storage_url: Option<String> = "iceberg.storage.url" { example: "s3://lake/tables" }
    "Memory for writing and merging the files of tables, per shard. By default a part of `memory.bytes`, at most the value shown here."
    iceberg_memory_bytes: i64 = "iceberg.memory.bytes" { unit: Bytes, default: Some("536870912"), valid: AtLeast(8 << 20), example: "134217728" }
    "Address on which the broker serves [the built-in catalog](../operations/table-catalogs.md) to readers of tables. If unset, it does not. With `iceberg.storage.url`, `--mode dev` uses port 8181 on the host of the first of `listeners`."
    iceberg_listener: Option<String> = "iceberg.listener" { example: "0.0.0.0:8181" }
    "The URL at which clients reach `iceberg.listener` through a reverse proxy. Its host may be used without credentials."
    iceberg_advertised_url: Option<String> = "iceberg.advertised.url" { valid: HttpUrl, example: "https://kafka.example.net/catalog" }
    "Whether `iceberg.listener` uses TLS, with the settings `ssl.*`. The prefix `listener.name.iceberg.` overrides them."
    iceberg_tls_enable: bool = "iceberg.tls.enable" { default: Some("false"), example: "true" }
    "The namespace of the tables. That of rejected records has `_rejected` appended. In an external catalog, dots separate its levels."
    iceberg_catalog_namespace: String = "iceberg.catalog.namespace" { default: Some("kafka"), example: "events" }
    "The URL of an external REST catalog, without `/v1`. If unset, the tables are in the built-in catalog."
    iceberg_catalog_url: Option<String> = "iceberg.catalog.url" { valid: HttpUrl, example: "https://polaris.example.net/api/catalog" }
    "The warehouse in the external catalog."
    iceberg_catalog_warehouse: Option<String> = "iceberg.catalog.warehouse" { example: "lake" }
    "Whether the external catalog chooses the folder of a new table. That folder must be below `iceberg.storage.url`."
    iceberg_catalog_chooses_location: bool = "iceberg.catalog.chooses.location" { default: Some("false"), example: "true" }
    "A PEM file with the certificate authorities of the external catalog and of its issuer of tokens. If unset, those of the machine."
    iceberg_catalog_ssl_ca_location: Option<String> = "iceberg.catalog.ssl.ca.location" { example: "/etc/ailurus/catalog-ca.pem" }
    "A fixed bearer token for the external catalog."
    iceberg_catalog_token: Option<Secret> = "iceberg.catalog.token" {}
    "The OAuth client as which the broker obtains tokens for the external catalog."
    iceberg_catalog_oauth_client_id: Option<String> = "iceberg.catalog.oauth.client.id" { example: "ailurus" }
    "The secret of `iceberg.catalog.oauth.client.id`."
    iceberg_catalog_oauth_client_secret: Option<Secret> = "iceberg.catalog.oauth.client.secret" {}
    "The endpoint that issues tokens for the external catalog. If unset, `/v1/oauth/tokens` below `iceberg.catalog.url`."
    iceberg_catalog_oauth_url: Option<String> = "iceberg.catalog.oauth.url" { valid: HttpUrl, example: "https://login.example.net/oauth2/token" }
    "The scope of the tokens for the external catalog."
    iceberg_catalog_oauth_scope: Option<String> = "iceberg.catalog.oauth.scope" { example: "PRINCIPAL_ROLE:ALL" }
    "If set, requests to the external catalog are signed for this region of AWS, with the keys of the broker's machine."
    iceberg_catalog_sigv4_region: Option<String> = "iceberg.catalog.sigv4.region" { example: "eu-west-1" }
    "The name of the service in the signatures for the external catalog."
    iceberg_catalog_sigv4_service: String = "iceberg.catalog.sigv4.service" { default: Some("glue"), example: "execute-api" }
    "The object store for tiered topics: `s3://bucket/prefix`, `gs://bucket/prefix`, `az://container/prefix` or `file:///folder`. All brokers of a cluster name the same place, and no other cluster does."
    remote_storage_url: Option<String> = "remote.storage.url" { example: "s3://events/production" }
    "Whether the brokers only read the object store. Such a cluster restores and serves the topics of another one, which keeps running."
    remote_storage_read_only: bool = "remote.storage.read.only" { default: Some("false"), example: "true" }
    "Time after which the records of a tiered topic are uploaded although they do not fill an object. A topic's `segment.ms` applies if it is shorter."
    remote_storage_upload_interval_ms: i64 = "remote.storage.upload.interval.ms" { unit: Milliseconds, default: Some("60000"), valid: Between(100, 86_400_000), example: "10000" }
    "Pause between two searches for objects that are no longer needed. It is longer by 20 ms for each object in the store."
    remote_storage_sweep_interval_ms: i64 = "remote.storage.sweep.interval.ms" { unit: Milliseconds, default: Some("60000"), valid: Between(100, 86_400_000), example: "600000" }
    "Whether a new topic gets `remote.storage.enable=true` as its own setting, unless its creator chooses a value. Existing and internal topics do not change."
    remote_storage_new_topics_enable: bool = "remote.storage.new.topics.enable" { scope: LIVE, default: Some("false"), example: "true" }
    "Maximum bytes of records that the broker uploads per second, for all shards together. Manifests do not count."
    remote_log_manager_copy_max_bytes_per_second: i64 = "remote.log.manager.copy.max.bytes.per.second" { unit: Bytes, scope: LIVE, default: Some("9223372036854775807"), valid: AtLeast(1), example: "52428800" }
    "Maximum bytes of records that the broker reads from the object store per second, for all shards together. Records on the disk are not delayed."
    remote_log_manager_fetch_max_bytes_per_second: i64 = "remote.log.manager.fetch.max.bytes.per.second" { unit: Bytes, scope: LIVE, default: Some("9223372036854775807"), valid: AtLeast(1), example: "104857600" }
    "Interval at which the leader of a tiered partition checks all its objects. The first pass begins five minutes after it has become the leader, or after this interval if it is shorter. -1 turns these passes off. By default `storage.scrub.interval.ms`."
    remote_storage_scrub_interval_ms: Option<i64> = "remote.storage.scrub.interval.ms" { unit: Milliseconds, valid: ExactlyOrBetween(-1, 1000, 31_536_000_000), example: "2592000000" }
    "Maximum bytes per second that these passes download, for all shards together. With 0, no object is downloaded for a check, not even before its records leave the disk: the leaders only check that it exists."
    remote_storage_scrub_bytes_per_second: i64 = "remote.storage.scrub.bytes.per.second" { unit: Bytes, default: Some("1048576"), valid: ExactlyOrBetween(0, 1 << 10, 1 << 40), example: "8388608" }
    "Memory for uploads and for records that were read from the object store, per shard. An object has at most a quarter of this size. By default a part of `memory.bytes`, at most the value shown here."
    remote_storage_memory_bytes: i64 = "remote.storage.memory.bytes" { unit: Bytes, default: Some("67108864"), valid: AtLeast(4 << 20), example: "134217728" }
    "Maximum number of open segment files, per shard."
    storage_handles_max: i32 = "storage.handles.max" { default: Some("1024"), valid: AtLeast(16), example: "4096" }
    "Interval at which the scrubber reads all segments to find damaged records. The first pass begins five minutes after the start, or after this interval if it is shorter. -1 turns the scrubber off."
    storage_scrub_interval_ms: i64 = "storage.scrub.interval.ms" { unit: Milliseconds, default: Some("604800000"), valid: ExactlyOrBetween(-1, 1000, 31_536_000_000), example: "86400000" }
    "Maximum bytes of segments that the scrubber checks per second, for all shards together. Each shard has an equal part. If the rate is too low for `storage.scrub.interval.ms`, a pass takes longer."
    storage_scrub_bytes_per_second: i64 = "storage.scrub.bytes.per.second" { unit: Bytes, default: Some("8388608"), valid: AtLeast(1 << 16), example: "33554432" }
    "Size of a journal file. Journal files are reused in turn."
    journal_file_bytes: i64 = "journal.file.bytes" { unit: Bytes, default: Some("67108864"), valid: AtLeast(1 << 20), example: "134217728" }
    "Size of a shard's journal from which on its oldest file leaves it. The entries of that file are moved to segments, or stay in it and count towards `storage.kept.max.bytes`. This limits the duration of recovery. The journal becomes larger if the checkpoints of all partitions take more than a quarter of it."
    journal_max_bytes: i64 = "journal.max.bytes" { unit: Bytes, default: Some("268435456"), valid: AtLeast(1 << 22), example: "1073741824" }
    "Maximum interval at which logs are checked for records to delete and for segments to close by age. If compaction is enabled and `log.cleaner.backoff.ms` is shorter, that interval applies."
    log_retention_check_interval_ms: i64 = "log.retention.check.interval.ms" { unit: Milliseconds, default: Some("300000"), valid: AtLeast(1), example: "30000" }
    "Whether topics with `cleanup.policy=compact` are compacted."
    log_cleaner_enable: bool = "log.cleaner.enable" { default: Some("true"), example: "false" }
    "Time after which compaction checks the logs again when there was nothing to compact."
    log_cleaner_backoff_ms: i64 = "log.cleaner.backoff.ms" { unit: Milliseconds, scope: LIVE, default: Some("15000"), valid: AtLeast(0), example: "1000" }
    "Memory for the keys that compaction has read, for all shards together. Larger sets of keys are compacted in several passes. By default a part of `memory.bytes`, at most the value shown here. While the broker runs, the value can be reduced, and increased again up to its value at the start."
    log_cleaner_dedupe_buffer_size: i64 = "log.cleaner.dedupe.buffer.size" { unit: Bytes, scope: LIVE, default: Some("134217728"), valid: AtLeast(1 << 20), example: "33554432" }

    "Maximum size of a request. If a request is larger, its connection is closed before the request is read."
    socket_request_max_bytes: i32 = "socket.request.max.bytes" { unit: Bytes, default: Some("104857600"), valid: AtLeast(1), example: "209715200" }
    "Maximum number of connections of all listeners together. `listener.name.NAME.max.connections` is a further limit for one listener."
    max_connections: i32 = "max.connections" { scope: LIVE, default: Some("2147483647"), valid: AtLeast(0), example: "20000" }
    "Maximum number of connections from one client address. Further connections are closed at once. 0 allows only the addresses in `max.connections.per.ip.overrides`."
    max_connections_per_ip: i32 = "max.connections.per.ip" { scope: LIVE, default: Some("2147483647"), valid: AtLeast(0), example: "1000" }
    "Limits for some client addresses, instead of `max.connections.per.ip`. Host names are not resolved."
    max_connections_per_ip_overrides: Vec<AddressLimit> = "max.connections.per.ip.overrides" { scope: LIVE, default: Some(""), valid: AddressLimits, example: "10.0.0.7:1000,10.0.0.8:10" }
    "Maximum number of connections that are in the TLS handshake or have not completed SASL. Each shard has an equal part. To make space for a new one, the oldest of the address with the most such connections is closed. By default it depends on `memory.bytes`, and is at most the value shown here."
    max_connections_unauthenticated: i32 = "max.connections.unauthenticated" { scope: LIVE, default: Some("16384"), valid: AtLeast(1), example: "1000" }
    "Time within which a new connection must complete the TLS handshake and SASL."
    connection_authentication_timeout_ms: i32 = "connection.authentication.timeout.ms" { unit: Milliseconds, default: Some("10000"), valid: AtLeast(100), example: "30000" }
    "New connections per second that the broker accepts, after a burst (see `quota.window.num`). Further ones are delayed, and closed if that would take more than 10 s. A listener can have its own rate in addition."
    max_connection_creation_rate: i32 = "max.connection.creation.rate" { scope: LIVE, default: Some("2147483647"), valid: AtLeast(0), example: "500" }
    "Time without a sent or received byte after which a connection is closed. -1 means never."
    connections_max_idle_ms: i64 = "connections.max.idle.ms" { unit: Milliseconds, default: Some("600000"), valid: AtLeast(-1), example: "60000" }

    "Number of windows over which quotas are measured. After a pause, a client may use the quota of all windows but one at once, and at least that of one."
    quota_window_num: i32 = "quota.window.num" { default: Some("11"), valid: AtLeast(1), example: "3" }
    "Length of a window of `quota.window.num` in seconds. It is also the longest throttle time that `request_percentage` reports."
    quota_window_size_seconds: i32 = "quota.window.size.seconds" { default: Some("1"), valid: AtLeast(1), example: "2" }
    "Number of windows of `controller_mutation_rate` that a client may use at once after a pause."
    controller_quota_window_num: i32 = "controller.quota.window.num" { default: Some("11"), valid: AtLeast(1), example: "100" }
    "Length of a window of `controller.quota.window.num` in seconds."
    controller_quota_window_size_seconds: i32 = "controller.quota.window.size.seconds" { default: Some("1"), valid: AtLeast(1), example: "2" }
    "Bytes per second that all clients together may produce to this broker. Users that want more get equal shares; without authentication, client ids do. Replication is not counted."
    quota_broker_in_bytes_per_second: Option<i64> = "quota.broker.in.bytes.per.second" { unit: Bytes, scope: LIVE, valid: AtLeast(1024), example: "104857600" }
    "Bytes per second that all clients together may fetch from this broker. It is shared like `quota.broker.in.bytes.per.second`."
    quota_broker_out_bytes_per_second: Option<i64> = "quota.broker.out.bytes.per.second" { unit: Bytes, scope: LIVE, valid: AtLeast(1024), example: "314572800" }

    "Number of partitions of a topic that is created without a number."
    num_partitions: i32 = "num.partitions" { default: Some("1"), valid: AtLeast(1), example: "4" }
    "Number of replicas of a topic that is created without a number. In a cluster of at least three brokers, the default is 3."
    default_replication_factor: i32 = "default.replication.factor" { default: Some("1"), valid: AtLeast(1), example: "3" }
    "Whether a topic is created when a client uses one that does not exist."
    auto_create_topics_enable: bool = "auto.create.topics.enable" { default: Some("true"), example: "false" }
    "Regular expression that the whole name of a new topic must match. This and the other [rules for topics](../operations/topic-rules.md) can be set live only for all brokers."
    topic_rules_name_pattern: Option<String> = "topic.rules.name.pattern" { scope: LIVE, example: "[a-z]+[.][a-z0-9-]+" }
    "Regular expression for the whole names of the topics to which no rule applies."
    topic_rules_exempt_pattern: Option<String> = "topic.rules.exempt.pattern" { scope: LIVE, example: "connect-.+" }
    "Lowest number of partitions that clients may choose for a topic."
    topic_rules_partitions_min: Option<i32> = "topic.rules.partitions.min" { scope: LIVE, valid: AtLeast(1), example: "3" }
    "Highest number of partitions that clients may choose for a topic."
    topic_rules_partitions_max: Option<i32> = "topic.rules.partitions.max" { scope: LIVE, valid: AtLeast(1), example: "64" }
    "Lowest number of replicas that clients may choose for a partition."
    topic_rules_replicas_min: Option<i32> = "topic.rules.replicas.min" { scope: LIVE, valid: AtLeast(1), example: "3" }
    "Highest number of replicas that clients may choose for a partition."
    topic_rules_replicas_max: Option<i32> = "topic.rules.replicas.max" { scope: LIVE, valid: AtLeast(1), example: "5" }
    "Up to 100 conditions for the settings of topics, including their defaults. Each has the form `SETTING>=VALUE`, `SETTING<=VALUE`, or `SETTING=VALUES` with a vertical bar between the allowed values."
    topic_rules_configs: Vec<String> = "topic.rules.configs" { scope: LIVE, default: Some(""), example: "retention.ms<=30d,cleanup.policy=delete" }
    "Whether topics can be deleted."
    delete_topic_enable: bool = "delete.topic.enable" { default: Some("true"), example: "false" }

    "Maximum size of the response to a fetch request. If the first batch is larger, it is still returned."
    fetch_max_bytes: i32 = "fetch.max.bytes" { unit: Bytes, default: Some("57671680"), valid: AtLeast(1024), example: "104857600" }
    "Number of fetch sessions (KIP-227) that are kept."
    max_incremental_fetch_session_cache_slots: i32 = "max.incremental.fetch.session.cache.slots" { default: Some("1000"), valid: AtLeast(0), example: "10000" }

    "Shortest session timeout that a member of a group can choose."
    group_min_session_timeout_ms: i32 = "group.min.session.timeout.ms" { unit: Milliseconds, default: Some("6000"), valid: AtLeast(0), example: "1000" }
    "Longest session timeout that a member of a group can choose."
    group_max_session_timeout_ms: i32 = "group.max.session.timeout.ms" { unit: Milliseconds, default: Some("1800000"), valid: AtLeast(1), example: "300000" }
    "How long the first join of an empty group waits for more members."
    group_initial_rebalance_delay_ms: i32 = "group.initial.rebalance.delay.ms" { unit: Milliseconds, default: Some("3000"), valid: AtLeast(0), example: "0" }
    "Maximum number of members of a group. The members of all groups share a part of `memory.bytes`; when it is used up, new members are refused as if the group were full."
    group_max_size: i32 = "group.max.size" { default: Some("2147483647"), valid: AtLeast(1), example: "1000" }
    "Maximum size of the subscription of one member of any kind of group: the metadata of all its protocols, or the names of its topics."
    group_max_member_bytes: i32 = "group.max.member.bytes" { unit: Bytes, default: Some("1048576"), valid: Between(1, 32 << 20), example: "8388608" }
    "Maximum number of protocols that one member of a classic group offers."
    group_max_member_protocols: i32 = "group.max.member.protocols" { default: Some("100"), valid: Between(1, 32_767), example: "1000" }
    "Maximum size of the records that one request writes for a group: committed or deleted offsets, or the subscriptions and assignments of a classic group."
    group_max_write_bytes: i32 = "group.max.write.bytes" { unit: Bytes, default: Some("33554432"), valid: Between(1 << 10, 80 << 20), example: "67108864" }

    "Time without a heartbeat after which a member of a group with `group.protocol=consumer` is removed. A group can have its own `consumer.session.timeout.ms`."
    group_consumer_session_timeout_ms: i32 = "group.consumer.session.timeout.ms" { unit: Milliseconds, default: Some("45000"), valid: AtLeast(1), example: "60000" }
    "Lowest allowed value of `group.consumer.session.timeout.ms` and `consumer.session.timeout.ms`."
    group_consumer_min_session_timeout_ms: i32 = "group.consumer.min.session.timeout.ms" { unit: Milliseconds, default: Some("45000"), valid: AtLeast(1), example: "6000" }
    "Highest allowed value of `group.consumer.session.timeout.ms` and `consumer.session.timeout.ms`."
    group_consumer_max_session_timeout_ms: i32 = "group.consumer.max.session.timeout.ms" { unit: Milliseconds, default: Some("60000"), valid: AtLeast(1), example: "300000" }
    "Interval at which the members of a group with `group.protocol=consumer` send heartbeats. It must be shorter than the session timeout. A group can have its own `consumer.heartbeat.interval.ms`."
    group_consumer_heartbeat_interval_ms: i32 = "group.consumer.heartbeat.interval.ms" { unit: Milliseconds, default: Some("5000"), valid: AtLeast(1), example: "10000" }
    "Lowest allowed value of `group.consumer.heartbeat.interval.ms` and `consumer.heartbeat.interval.ms`."
    group_consumer_min_heartbeat_interval_ms: i32 = "group.consumer.min.heartbeat.interval.ms" { unit: Milliseconds, default: Some("5000"), valid: AtLeast(1), example: "500" }
    "Highest allowed value of `group.consumer.heartbeat.interval.ms` and `consumer.heartbeat.interval.ms`."
    group_consumer_max_heartbeat_interval_ms: i32 = "group.consumer.max.heartbeat.interval.ms" { unit: Milliseconds, default: Some("15000"), valid: AtLeast(1), example: "30000" }
    "Maximum number of members of a group with `group.protocol=consumer`."
    group_consumer_max_size: i32 = "group.consumer.max.size" { default: Some("2147483647"), valid: AtLeast(1), example: "1000" }
    "Maximum number of topics in the different subscriptions of such a group together. The time for which an assignment occupies a shard grows with this number."
    group_consumer_max_subscribed_topics: i32 = "group.consumer.max.subscribed.topics" { default: Some("2000000"), valid: AtLeast(1), example: "10000000" }
    "The assignors that members can choose with `group.remote.assignor`. The first one is the default."
    group_consumer_assignors: Vec<String> = "group.consumer.assignors" { default: Some("uniform,range"), valid: OneOf(&["uniform", "range"]), example: "range" }
    "The directions in which a group with members can change its protocol: `upgrade` is from `classic` to `consumer`, and `downgrade` is back."
    group_consumer_migration_policy: MigrationPolicy = "group.consumer.migration.policy" { default: Some("bidirectional"), valid: OneOfAnyCase(&["bidirectional", "upgrade", "downgrade", "disabled"]), example: "disabled" }

    "Time without a heartbeat after which a member of a streams group is removed. A group can have its own `streams.session.timeout.ms`."
    group_streams_session_timeout_ms: i32 = "group.streams.session.timeout.ms" { unit: Milliseconds, default: Some("45000"), valid: AtLeast(1), example: "60000" }
    "Lowest allowed value of `group.streams.session.timeout.ms` and `streams.session.timeout.ms`."
    group_streams_min_session_timeout_ms: i32 = "group.streams.min.session.timeout.ms" { unit: Milliseconds, default: Some("45000"), valid: AtLeast(1), example: "6000" }
    "Highest allowed value of `group.streams.session.timeout.ms` and `streams.session.timeout.ms`."
    group_streams_max_session_timeout_ms: i32 = "group.streams.max.session.timeout.ms" { unit: Milliseconds, default: Some("60000"), valid: AtLeast(1), example: "300000" }
    "Interval at which the members of a streams group send heartbeats. It must be shorter than the session timeout. A group can have its own `streams.heartbeat.interval.ms`."
    group_streams_heartbeat_interval_ms: i32 = "group.streams.heartbeat.interval.ms" { unit: Milliseconds, default: Some("5000"), valid: AtLeast(1), example: "10000" }
    "Lowest allowed value of `group.streams.heartbeat.interval.ms` and `streams.heartbeat.interval.ms`."
    group_streams_min_heartbeat_interval_ms: i32 = "group.streams.min.heartbeat.interval.ms" { unit: Milliseconds, default: Some("5000"), valid: AtLeast(1), example: "500" }
    "Highest allowed value of `group.streams.heartbeat.interval.ms` and `streams.heartbeat.interval.ms`."
    group_streams_max_heartbeat_interval_ms: i32 = "group.streams.max.heartbeat.interval.ms" { unit: Milliseconds, default: Some("15000"), valid: AtLeast(1), example: "30000" }
    "Time for which a streams group waits for further members after the first one, before it assigns tasks. A group can have its own `streams.initial.rebalance.delay.ms`."
    group_streams_initial_rebalance_delay_ms: i32 = "group.streams.initial.rebalance.delay.ms" { unit: Milliseconds, default: Some("3000"), valid: AtLeast(0), example: "0" }
    "Number of standbys of each task with state in a streams group. Each one needs another process. A group can have its own `streams.num.standby.replicas`."
    group_streams_num_standby_replicas: i32 = "group.streams.num.standby.replicas" { default: Some("0"), valid: AtLeast(0), example: "1" }
    "Highest allowed value of `group.streams.num.standby.replicas` and `streams.num.standby.replicas`."
    group_streams_max_standby_replicas: i32 = "group.streams.max.standby.replicas" { default: Some("2"), valid: AtLeast(0), example: "3" }
    "Interval at which the members of a streams group report the offsets of their state. A group can have its own `streams.task.offset.interval.ms`."
    group_streams_task_offset_interval_ms: i32 = "group.streams.task.offset.interval.ms" { unit: Milliseconds, default: Some("60000"), valid: AtLeast(1), example: "30000" }
    "Lag in records up to which the members of a streams group regard a copy of state as current. It is only passed on to them. A group can have its own `streams.acceptable.recovery.lag`."
    group_streams_acceptable_recovery_lag: i64 = "group.streams.acceptable.recovery.lag" { default: Some("10000"), valid: AtLeast(0), example: "1000" }
    "The client tags that each member of a streams group should have. A member without them gets a warning. As in Kafka, the assignor does not read them. A group can have its own `streams.rack.aware.assignment.tags`."
    group_streams_rack_aware_assignment_tags: Vec<String> = "group.streams.rack.aware.assignment.tags" { example: "zone" }
    "Maximum number of members of a streams group. Each stream thread is a member."
    group_streams_max_size: i32 = "group.streams.max.size" { default: Some("2147483647"), valid: AtLeast(1), example: "1000" }
    "Streams groups are refused unless this list has `streams`. The other protocols do not depend on it."
    group_coordinator_rebalance_protocols: Vec<String> = "group.coordinator.rebalance.protocols" { default: Some("classic,consumer,streams"), example: "classic,consumer" }

    "Time without a heartbeat after which a member of a share group is removed. A group can have its own `share.session.timeout.ms`."
    group_share_session_timeout_ms: i32 = "group.share.session.timeout.ms" { unit: Milliseconds, default: Some("45000"), valid: AtLeast(1), example: "60000" }
    "Lowest allowed value of `group.share.session.timeout.ms` and `share.session.timeout.ms`."
    group_share_min_session_timeout_ms: i32 = "group.share.min.session.timeout.ms" { unit: Milliseconds, default: Some("45000"), valid: AtLeast(1), example: "6000" }
    "Highest allowed value of `group.share.session.timeout.ms` and `share.session.timeout.ms`."
    group_share_max_session_timeout_ms: i32 = "group.share.max.session.timeout.ms" { unit: Milliseconds, default: Some("60000"), valid: AtLeast(1), example: "300000" }
    "Interval at which the members of a share group send heartbeats. It must be shorter than the session timeout. A group can have its own `share.heartbeat.interval.ms`."
    group_share_heartbeat_interval_ms: i32 = "group.share.heartbeat.interval.ms" { unit: Milliseconds, default: Some("5000"), valid: AtLeast(1), example: "10000" }
    "Lowest allowed value of `group.share.heartbeat.interval.ms` and `share.heartbeat.interval.ms`."
    group_share_min_heartbeat_interval_ms: i32 = "group.share.min.heartbeat.interval.ms" { unit: Milliseconds, default: Some("5000"), valid: AtLeast(1), example: "500" }
    "Highest allowed value of `group.share.heartbeat.interval.ms` and `share.heartbeat.interval.ms`."
    group_share_max_heartbeat_interval_ms: i32 = "group.share.max.heartbeat.interval.ms" { unit: Milliseconds, default: Some("15000"), valid: AtLeast(1), example: "30000" }
    "Time for which a member of a share group holds a record before the record is delivered again. A group can have its own `share.record.lock.duration.ms`."
    group_share_record_lock_duration_ms: i32 = "group.share.record.lock.duration.ms" { unit: Milliseconds, default: Some("30000"), valid: Between(1000, 3_600_000), example: "60000" }
    "Lowest allowed value of `group.share.record.lock.duration.ms` and `share.record.lock.duration.ms`."
    group_share_min_record_lock_duration_ms: i32 = "group.share.min.record.lock.duration.ms" { unit: Milliseconds, default: Some("15000"), valid: Between(1000, 30_000), example: "1000" }
    "Highest allowed value of `group.share.record.lock.duration.ms` and `share.record.lock.duration.ms`."
    group_share_max_record_lock_duration_ms: i32 = "group.share.max.record.lock.duration.ms" { unit: Milliseconds, default: Some("60000"), valid: Between(30_000, 3_600_000), example: "600000" }
    "Number of times that a share group delivers a record before it gives the record up. A group can have its own `share.delivery.count.limit`."
    group_share_delivery_count_limit: i32 = "group.share.delivery.count.limit" { default: Some("5"), valid: Between(2, 10), example: "3" }
    "Lowest allowed value of `group.share.delivery.count.limit` and `share.delivery.count.limit`."
    group_share_min_delivery_count_limit: i32 = "group.share.min.delivery.count.limit" { default: Some("2"), valid: Between(2, 5), example: "3" }
    "Highest allowed value of `group.share.delivery.count.limit` and `share.delivery.count.limit`."
    group_share_max_delivery_count_limit: i32 = "group.share.max.delivery.count.limit" { default: Some("10"), valid: Between(5, 25), example: "25" }
    "Maximum number of records of one partition that a share group has in delivery. A group can have its own `share.partition.max.record.locks`."
    group_share_partition_max_record_locks: i32 = "group.share.partition.max.record.locks" { default: Some("2000"), valid: Between(100, 10_000), example: "500" }
    "Lowest allowed value of `group.share.partition.max.record.locks` and `share.partition.max.record.locks`."
    group_share_min_partition_max_record_locks: i32 = "group.share.min.partition.max.record.locks" { default: Some("100"), valid: Between(100, 2000), example: "500" }
    "Highest allowed value of `group.share.partition.max.record.locks` and `share.partition.max.record.locks`."
    group_share_max_partition_max_record_locks: i32 = "group.share.max.partition.max.record.locks" { default: Some("4000"), valid: Between(2000, 10_000), example: "10000" }
    "Maximum number of members of a share group."
    group_share_max_size: i32 = "group.share.max.size" { default: Some("200"), valid: Between(1, 1000), example: "1000" }
    "Whether a missing [dead-letter queue](../operations/dead-letters.md) is created for its first dead letter."
    dead_letter_auto_create_enable: bool = "errors.deadletterqueue.auto.create.topics.enable" { scope: LIVE, default: Some("false"), example: "true" }
    "Text with which the name of each dead-letter queue must begin. If empty, all names are allowed."
    dead_letter_topic_prefix: String = "errors.deadletterqueue.topic.name.prefix" { scope: LIVE, default: Some("dlq."), example: "dead-" }
    "Maximum number of share sessions on one broker. It must be at least `group.share.max.size`."
    group_share_max_share_sessions: i32 = "group.share.max.share.sessions" { default: Some("2000"), valid: AtLeast(1), example: "10000" }

    "Number of partitions of `__consumer_offsets`. It cannot change after the topic was created. The maximum is the number of partitions that one request may create."
    offsets_topic_num_partitions: i32 = "offsets.topic.num.partitions" { default: Some("50"), valid: Between(1, 10_000), example: "16" }
    "Number of replicas of `__consumer_offsets` when it is created. If there are fewer brokers, each has one replica."
    offsets_topic_replication_factor: i16 = "offsets.topic.replication.factor" { default: Some("3"), valid: AtLeast(1), example: "1" }
    "Segment size of `__consumer_offsets`. Small segments make compaction and loading fast."
    offsets_topic_segment_bytes: i32 = "offsets.topic.segment.bytes" { unit: Bytes, default: Some("104857600"), valid: AtLeast(14), example: "16777216" }
    "Time that the committed offsets of a group without members are kept."
    offsets_retention_minutes: i32 = "offsets.retention.minutes" { unit: Minutes, default: Some("10080"), valid: AtLeast(1), example: "43200" }
    "Interval at which expired offsets are deleted."
    offsets_retention_check_interval_ms: i64 = "offsets.retention.check.interval.ms" { unit: Milliseconds, default: Some("600000"), valid: AtLeast(1), example: "60000" }
    "Maximum length of the metadata text of a committed offset."
    offset_metadata_max_bytes: i32 = "offset.metadata.max.bytes" { unit: Bytes, default: Some("4096"), valid: AtLeast(0), example: "8192" }

    "Time that the state of an idempotent producer is kept after its last batch."
    producer_id_expiration_ms: i32 = "producer.id.expiration.ms" { unit: Milliseconds, scope: LIVE, default: Some("86400000"), valid: AtLeast(1), example: "3600000" }

    "Longest timeout that a producer can choose for its transactions."
    transaction_max_timeout_ms: i32 = "transaction.max.timeout.ms" { unit: Milliseconds, default: Some("900000"), valid: AtLeast(1), example: "3600000" }
    "Time without a transaction after which a transactional id is forgotten."
    transactional_id_expiration_ms: i32 = "transactional.id.expiration.ms" { unit: Milliseconds, default: Some("604800000"), valid: AtLeast(1), example: "86400000" }
    "Interval at which expired transactional ids are deleted."
    transaction_remove_expired_transaction_cleanup_interval_ms: i32 = "transaction.remove.expired.transaction.cleanup.interval.ms" { unit: Milliseconds, default: Some("3600000"), valid: AtLeast(1), example: "60000" }
    "Number of partitions of `__transaction_state`. It cannot change after the topic was created."
    transaction_state_log_num_partitions: i32 = "transaction.state.log.num.partitions" { default: Some("50"), valid: Between(1, 10_000), example: "16" }
    "Number of replicas of `__transaction_state` when it is created. If there are fewer brokers, each has one replica."
    transaction_state_log_replication_factor: i16 = "transaction.state.log.replication.factor" { default: Some("3"), valid: AtLeast(1), example: "1" }
    "Segment size of `__transaction_state`. Small segments make compaction and loading fast."
    transaction_state_log_segment_bytes: i32 = "transaction.state.log.segment.bytes" { unit: Bytes, default: Some("104857600"), valid: AtLeast(14), example: "16777216" }
    "The level of the feature `transaction.version` that clients are told. With 2, each transaction of a client that supports this has an epoch of its own (KIP-890). Use the same value on all brokers. Kafka sets the level with `kafka-features` instead."
    transaction_version: i16 = "transaction.version" { default: Some("2"), valid: Between(1, 2), example: "1" }

    "Whether this broker records who did what, and what was refused, in the topic `__audit_log`."
    audit_enable: bool = "audit.enable" { default: Some("false"), example: "true" }
    "The classes of events that are recorded. Changes of brokers and of `__audit_log` are always recorded."
    audit_classes: Vec<String> = "audit.classes" { scope: LIVE, default: Some("authentication,management,refusals"), valid: OneOf(&["authentication", "management", "describe", "produce", "consume", "refusals"]), example: "management,produce" }
    "Principals whose events are not recorded, separated by semicolons."
    audit_excluded_principals: String = "audit.excluded.principals" { scope: LIVE, example: "User:monitor;User:backup" }
    "Topics whose events are not recorded. A name that ends with `*` is a prefix."
    audit_excluded_topics: Vec<String> = "audit.excluded.topics" { scope: LIVE, example: "heartbeats,tmp-*" }
    "The first event of its kind is written at once. Equal events within this time are merged into one further record."
    audit_merge_ms: i32 = "audit.merge.ms" { unit: Milliseconds, scope: LIVE, default: Some("10000"), valid: Between(0, 3_600_000), example: "60000" }
    "Whether an audited request is answered only after its record is durable. If false, events that find no memory are dropped and counted."
    audit_lossless: bool = "audit.lossless" { scope: LIVE, default: Some("false"), example: "true" }
    "Time after which a write to the audit log counts as stalled. With `audit.lossless`, the connections that wait for it are then closed."
    audit_timeout_ms: i32 = "audit.timeout.ms" { unit: Milliseconds, scope: LIVE, default: Some("5000"), valid: Between(100, 600_000), example: "15000" }
    "Principals that may manage the cluster although `audit.lossless` is set and the audit log is stalled, separated by semicolons. If unset, those of `super.users`."
    audit_operators: Option<String> = "audit.operators" { example: "User:admin" }
    "Memory of each shard for audit events. With `audit.file.dir`, the files take as much again."
    audit_memory_bytes: i64 = "audit.memory.bytes" { unit: Bytes, default: Some("8388608"), valid: Between(1 << 20, 1 << 32), example: "33554432" }
    "The `retention.ms` with which `__audit_log` is created. Clients cannot set a shorter one."
    audit_retention_ms: i64 = "audit.retention.ms" { unit: Milliseconds, default: Some("2592000000"), valid: AtLeast(60_000), example: "31536000000" }
    "Number of replicas of `__audit_log` when it is created. If there are fewer brokers, each has one replica."
    audit_replication_factor: i16 = "audit.replication.factor" { default: Some("3"), valid: AtLeast(1), example: "5" }
    "Directory to which this broker also writes its audit records, one in each line. Refusals and failed authentications have their own files."
    audit_file_dir: Option<String> = "audit.file.dir" { example: "/var/log/ailurus" }
    "Size at which an audit file is rotated."
    audit_file_bytes: i64 = "audit.file.bytes" { unit: Bytes, default: Some("104857600"), valid: AtLeast(1024), example: "10485760" }
    "Number of rotated files that are kept beside each of the two audit files."
    audit_file_count: i32 = "audit.file.count" { default: Some("4"), valid: Between(1, 1000), example: "20" }

    "Whether the broker measures the stages of requests, keeps the slow and the sampled ones, and reports slow disks and followers in its health."
    slow_request_enable: bool = "slow.request.enable" { default: Some("true"), example: "false" }
    "Delay from which a request is recorded as slow. The time for which a request waits as its client has asked does not count."
    slow_request_threshold_ms: i32 = "slow.request.threshold.ms" { unit: Milliseconds, scope: LIVE, default: Some("100"), valid: AtLeast(1), example: "20" }
    "One of this many requests, on average, is recorded however fast it is. 0 means none."
    slow_request_sample_interval: i32 = "slow.request.sample.interval" { scope: LIVE, default: Some("1000"), valid: AtLeast(0), example: "100" }
    "URL of an OTLP/HTTP receiver to which the broker sends its slow and sampled requests as spans. They contain the names of topics, clients and users. If unset, none are sent."
    slow_request_otlp_endpoint: Option<String> = "slow.request.otlp.endpoint" { valid: HttpUrl, example: "http://collector.example.net:4318" }
    "Headers of the requests to `slow.request.otlp.endpoint`, as `NAME=VALUE`, separated by commas."
    slow_request_otlp_headers: Option<Secret> = "slow.request.otlp.headers" { example: "authorization=Bearer change-me" }
    "Interval at which new spans are sent to `slow.request.otlp.endpoint`."
    slow_request_otlp_interval_ms: i32 = "slow.request.otlp.interval.ms" { unit: Milliseconds, default: Some("1000"), valid: Between(10, 600_000), example: "5000" }

    "Whether clients are asked for their metrics (KIP-714), which then appear in `/metrics`. Subscriptions select the clients and the metrics; `kafka-client-metrics` creates them. Kafka has no such setting, and needs a plugin instead."
    telemetry_enable: bool = "telemetry.enable" { default: Some("false"), example: "true" }
    "Maximum size of the metrics that a client sends at a time, before and after decompression."
    telemetry_max_bytes: i32 = "telemetry.max.bytes" { unit: Bytes, default: Some("1048576"), valid: Between(1, 16 << 20), example: "262144" }
    "Maximum compiled size of each regular expression in a telemetry subscription. A literal character takes 32 bytes. A greater size lowers the greatest allowed `telemetry.max.subscriptions` in proportion: at 1 MiB, to 156. The controller applies its own value."
    telemetry_max_regex_bytes: i32 = "telemetry.max.regex.bytes" { unit: Bytes, default: Some("16384"), valid: Between(1 << 10, 1 << 20), example: "262144" }
    "Maximum number of telemetry subscriptions. Each new client is matched against all of them. Their settings may take 1,311 bytes each on average, and 128 KiB in any case. The controller applies its own value."
    telemetry_max_subscriptions: i32 = "telemetry.max.subscriptions" { default: Some("100"), valid: Between(1, 10_000), example: "1000" }
    "Memory for the latest metrics of all clients. When it is used up, the metrics of further clients are refused. Scrapes copy the metrics, so `telemetry.enable` takes four times this size from `memory.bytes`. By default a part of `memory.bytes`, at most the value shown here."
    telemetry_memory_bytes: i64 = "telemetry.memory.bytes" { unit: Bytes, default: Some("16777216"), valid: AtLeast(1 << 20), example: "134217728" }
}
