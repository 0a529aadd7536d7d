"""Values for the chart: sets that it must accept, and sets that it must refuse."""

from .control_plane import Json

#: A text that would end a string of YAML or TOML, or be expanded by Helm or by the kubelet.
AWKWARD = 'a: "b" \\ #c\n---\n{{ .Release.Name }} $(POD_NAME) <é😀\t>'
ADMIN = {"enabled": True, "admin": {"existingSecret": "admin"}}
ISSUER = {"enabled": True, "certManager": {"issuerName": "authority"}}
ROLE = {"eks.amazonaws.com/role-arn": "arn:aws:iam::111122223333:role/brokers"}
APART = {"topologyKey": "kubernetes.io/hostname", "labelSelector": {"matchLabels": {"app": "database"}}}
CONTENT = {
    "topics": [{"name": "no", "partitions": 2, "settings": {"retention.ms": 604800000}}],
    "users": [{"name": "till", "password": {"secret": "till"}}],
    "acls": [{"allow": "User:till", "operations": ["read"], "groups": [AWKWARD]}],
}

#: The name of a release, and its values.
ACCEPTED: dict[str, Json] = {
    "kafka": {},
    "ailurus": {
        "replicas": 1,
        "resources": {"limits": {"memory": "1Gi"}},
        "external": {"enabled": True, "type": "NodePort"},
        "metrics": {"anonymous": True, "serviceMonitor": {"enabled": True}},
        "spread": {"nodes": "none", "zones": "none"},
        "podSecurityContext": {"runAsUser": None, "runAsGroup": None, "fsGroup": None},
        "networkPolicy": {"enabled": False},
        "rollout": {"strategy": "OnDelete"},
        "content": {"topics": [{"name": "orders"}]},
        "config": {"registry.listener": "0.0.0.0:18081", "proxy.listener": "127.0.0.1:8082", "zookeeper.sync.time.ms": 1},
    },
    "everything": {
        "image": {"repository": "registry.example/ailurus", "digest": "sha256:" + "0" * 64, "pullSecrets": ["123"]},
        "config": {"log": {"retention": {"bytes": 107374182400}}, "auto.create.topics.enable": False},
        "storage": {"size": "1Ti", "className": "fast"},
        "resources": {"limits": {"memory": "8Gi"}},
        "racks": {"enabled": True},
        "external": {"enabled": True, "host": "kafka-{id}.example.com", "annotations": {"note": "{id}" + AWKWARD}},
        "tls": ISSUER | {"requireClientCertificates": True},
        "auth": ADMIN
        | {
            "superUsers": ["User:CN=ops,O=Example"],
            "users": [
                {"name": "prometheus", "existingSecret": "scraper", "key": "secret"},
                {"name": "true", "password": AWKWARD, "acls": [{"operations": ["read"], "groups": [AWKWARD]}]},
            ],
        },
        "metrics": {
            "serviceMonitor": {"enabled": True, "user": "prometheus", "labels": {"release": "1"}},
            "rules": {"enabled": True},
        },
        "registry": {"enabled": True, "ingress": {"host": "schemas.example.com", "annotations": {"note": AWKWARD}}},
        "proxy": {"enabled": True},
        "content": CONTENT,
        "apply": {"configMaps": ["strimzi"], "secrets": ["till", "1"], "prune": True, "confirm": True},
        "console": {"tls": True, "broker": 1, "ingress": {"host": "c.example.com", "className": "a", "tlsSecret": "1"}},
        "serviceAccount": {"annotations": ROLE},
        "networkPolicy": {
            "clientsFrom": [{"namespaceSelector": {}}],
            "metricsFrom": [{"podSelector": {}}],
            "ingressFrom": [{"ipBlock": {"cidr": "10.0.0.0/8"}}],
        },
        "affinity": {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [APART]}},
        "jobs": {"podLabels": {"sidecar.istio.io/inject": "false"}, "podAnnotations": {"note": AWKWARD}},
        "spread": {"nodes": "required", "zones": "required"},
        "nodeSelector": {"disk": "true"},
        "tolerations": [{"key": "brokers", "operator": "Exists"}],
        "podLabels": {"team": "1"},
        "podAnnotations": {"note": AWKWARD},
        "extraEnv": [{"name": "AILURUS_LOG", "value": "debug"}],
        "extraVolumes": [{"name": "keys", "secret": {"secretName": "keys"}}],
        "extraVolumeMounts": [{"name": "keys", "mountPath": "/etc/keys"}],
    },
    "1.the-longest-name-that-helm-accepts-for-its-releases": {
        "replicas": 2,
        "ipv6": True,
        "external": {"enabled": True, "type": "ClusterIP", "addresses": ["a.example:1", "[fd00::1]:2", "10.0.0.1:3"]},
        "tls": ISSUER,
    },
    "123": {
        "fullnameOverride": "no",
        "external": {"enabled": True, "type": "NodePort", "host": "nodes.example", "firstNodePort": 31008},
    },
}

#: Values, and a part of the message with which they are refused.
REFUSED: list[tuple[Json, str]] = [
    ({"replicaCount": 3}, "replicaCount"),
    ({"tls": {"enable": True}}, "enable"),
    ({"replicas": 0}, "replicas"),
    ({"content": {"topic": []}}, "topic"),
    ({"content": {"topics": [{"name": False}]}}, "name"),
    ({"content": {"users": [{"name": "a", "password": "in the values"}]}}, "password"),
    ({"storage": {"size": "20GB"}}, "size"),
    ({"config": {"a\nb": 1}}, "does not match"),
    ({"config": {"cluster": {"seeds": "a:1"}}}, "the seeds are the first three pods"),
    ({"config": {"admin.tls.enable": True}}, "use console.tls"),
    ({"config": {"num.partitons": 1}}, "did you mean num.partitions?"),
    ({"config": {"remote.storage.ulr": "s3://a"}}, "did you mean remote.storage.url?"),
    ({"config": {"listener.name.internal.ssl.client": "none"}}, "unknown setting"),
    ({"config": {"remote.storage.new.topic.enabled": True}}, "unknown setting"),
    ({"config": {"remote.sorage.uri": "s3://a"}}, "unknown setting"),
    ({"config": {"transaction.max.timeout": 1}}, "unknown setting"),
    ({"config": {"transactional.id.expiry.ms": 1}}, "unknown setting"),
    ({"config": {"group.consumer.session.timeout": 1}}, "unknown setting"),
    ({"config": {"replica.selector": "a"}}, "unknown setting"),
    ({"config": {"listener.name.internl.max.connections": 1}}, "unknown setting"),
    ({"config": {"registry.listener": "0.0.0.0:7092"}}, "which another listener has"),
    ({"config": {"proxy.listener": "0.0.0.0:8081"}, "registry": {"enabled": True}}, "which another listener has"),
    ({"console": {"ingress": {"host": "a"}}}, "nobody could use console.ingress"),
    (
        {"proxy": {"enabled": True, "ingress": {"host": "a"}}, "tls": ISSUER | {"requireClientCertificates": True}},
        "proxy.ingress needs auth.enabled=true",
    ),
    ({"config": {"partitions": 1}}, "unknown setting partitions"),
    ({"config": {"admin.anonymous.access": "none"}}, "needs auth.enabled=true"),
    ({"config": {"admin.anonymous.access": "all"}, "auth": ADMIN}, "only to none"),
    ({"registry": {"ingress": {"host": "a.example"}}}, "needs registry.enabled=true"),
    ({"console": {"ingress": {"tlsSecret": "a"}}}, "console.ingress needs a host"),
    (
        {"auth": ADMIN, "console": {"ingress": {"host": "a"}}, "proxy": {"enabled": True, "ingress": {"host": "a"}}},
        "different hosts",
    ),
    ({"auth": ADMIN, "console": {"ingress": {"host": "a"}, "broker": 3}}, "the last broker is 2"),
    ({"console": {"tls": True}, "tls": ISSUER}, "console.tls needs"),
    ({"serviceAccount": {"existing": "a", "annotations": ROLE}}, "only to the chart's own account"),
    ({"jobs": {"podLabels": {"ailurus/cluster": "a"}}}, "admits the jobs by it"),
    ({"config": {"shard.direct": True}}, "one port for each broker"),
    ({"config": {"num.partitions": 1, "num": {"partitions": 2}}}, "twice"),
    ({"config": {"log.flush.interval.messages": 2**63 - 1}}, "write it in quotes"),
    ({"config": {"broker.rack": "a"}, "racks": {"enabled": True}}, "the rack is a label of the node"),
    ({"external": {"host": "a.example"}}, "need external.enabled=true"),
    ({"external": {"enabled": True}}, "needs external.host or external.addresses"),
    ({"external": {"enabled": True, "host": "a.example"}}, "each broker needs its own address"),
    ({"external": {"enabled": True, "host": "a{id}", "addresses": ["a:1"]}}, "not both"),
    ({"external": {"enabled": True, "addresses": ["a:1", "b:1"]}}, "has 2 entries, but there are 3 brokers"),
    ({"external": {"enabled": True, "type": "NodePort", "firstNodePort": 30001}}, "must end in 0"),
    ({"external": {"enabled": True, "type": "NodePort"}, "replicas": 11}, "at most 10 brokers"),
    ({"external": {"enabled": True, "type": "NodePort"}, "tls": ISSUER}, "the addresses of the nodes"),
    ({"tls": {"enabled": True}}, "needs either tls.existingSecret or tls.certManager.issuerName"),
    ({"tls": ISSUER | {"existingSecret": "a"}}, "needs either tls.existingSecret or tls.certManager.issuerName"),
    ({"tls": {"existingSecret": "a"}}, "need tls.enabled=true"),
    ({"auth": {"enabled": True}}, "the user admin needs either existingSecret or password"),
    ({"auth": {"enabled": True, "admin": {"password": "a "}}}, "cannot begin or end with white space"),
    ({"auth": {"admin": {"password": "a"}}}, "need auth.enabled=true"),
    ({"auth": ADMIN | {"users": [{"name": "admin", "password": "a"}]}}, "the user admin twice"),
    ({"auth": ADMIN | {"users": [{"name": "a", "password": "a", "acls": [{"operations": ["all"]}]}]}}, "needs topics"),
    ({"auth": ADMIN | {"superUsers": ["User:a;User:b"]}}, "superUsers"),
    ({"metrics": {"serviceMonitor": {"enabled": True}}}, "Prometheus would be refused"),
    ({"metrics": {"serviceMonitor": {"user": "a"}}}, "which auth.users does not have"),
    ({"podLabels": {"app.kubernetes.io/component": "a"}}, "select the brokers"),
    ({"podAnnotations": {"ailurus/config": "a"}}, "the chart uses this prefix"),
]
