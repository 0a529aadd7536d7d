# A file with each section.
x-week: &week
  retention.ms: 7d
  cleanup.policy: [compact, delete]

settings:
  log.retention.bytes: 10GiB
  ssl.key.password: {env: KEY_PASSWORD}

topics:
  - name: orders
    partitions: 6
    replicas: 3
    settings:
      <<: *week
      min.cleanable.dirty.ratio: 0.25
      max.compaction.lag.ms: 9223372036854775807
  - {name: no, settings: {preallocate: off}}
  - name: 007

users:
  - name: shop
    password: {file: shop.txt}
  - {name: "é: #1", mechanisms: SCRAM-SHA-512}

roles:
  - {name: billing, members: [User:shop, "User:CN=a,O=b"]}

acls:
  - {allow: [User:shop, Role:billing], operations: [read, describe], topics: orders, groups: ["*"]}
  - {deny: "User:*", operations: all, topics: [secret-], cluster: true, prefixed: true, hosts: [10.0.0.0/8]}
  - {allow: User:shop, operations: [write], transactional_ids: [1e3], subjects: [orders-value]}

quotas:
  - {user: shop, default_client_id: true, producer_byte_rate: 10MiB, request_percentage: 12.5}
  - {default_ip: true, connection_creation_rate: 100}

schema_compatibility: FULL
schemas:
  - subject: orders-value
    compatibility: NONE
    type: protobuf
    references:
      - {name: money.proto, subject: money, version: 1}
    text: |
      syntax = "proto3";

      import "money.proto";
      message Order { Money price = 1; }
  - {subject: money, type: protobuf, text: 'syntax = "proto3"; message Money { int64 cents = 1; }'}

mirrors:
  - name: old
    from: [kafka-1:9092]
    client_properties: {secret: old, key: client.properties}
    topics: ["legacy-*"]
    exclude: [legacy-test]
    limit: 50MiB
    settings: {replication.factor: 3}
    acls: false
groups:
  - {name: workers, settings: {errors.deadletterqueue.topic.name: dlq.jobs, share.redelivery.delay.ms: 2s}}
