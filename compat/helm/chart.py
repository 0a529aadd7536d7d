"""Checks what the chart renders, and what a real API server and its controllers make of it.

There are no nodes, so pods are created and admitted, but do not run.
"""

import base64
import concurrent.futures
import functools
import pathlib
import shutil
import tomllib

import kubernetes_validate  # type: ignore[import-not-found]
import yaml  # type: ignore[import-untyped]
from driver.options import Options

from .control_plane import (
    CHART,
    ApiError,
    ControlPlane,
    Json,
    finish,
    run,
    scratch,
    until,
)
from .examples import ACCEPTED, ADMIN, APART, AWKWARD, CONTENT, ISSUER, REFUSED, ROLE
from .pod_inputs import expand
from .suites import KUBERNETES

REPOSITORY = CHART.parents[2]
#: The oldest version of Kubernetes that kubernetes-validate and the chart both know.
VALIDATED_VERSION = min(it for it in kubernetes_validate.utils.all_versions() if it >= "1.28")
RATIO = "log.cleaner.min.cleanable.ratio"
CUSTOM_KINDS = {
    "Certificate": "cert-manager.io",
    "ServiceMonitor": "monitoring.coreos.com",
    "PrometheusRule": "monitoring.coreos.com",
}


def render(plane: ControlPlane, release: str, values: Json, chart: pathlib.Path = CHART) -> list[Json]:
    text = finish(plane.helm("brokers", "template", release, chart, values=values))
    return [document for document in yaml.safe_load_all(text) if document]


def of_kind(objects: list[Json], kind: str) -> list[Json]:
    return [one for one in objects if one["kind"] == kind]


def check_copies() -> None:
    rules = (REPOSITORY / "docs" / "operations" / "alerts.yml").read_text()
    assert (CHART / "files" / "alerts.yml").read_text() == rules, "copy docs/operations/alerts.yml to the chart"
    version = tomllib.loads((REPOSITORY / "Cargo.toml").read_text())["workspace"]["package"]["version"]
    chart = yaml.safe_load((CHART / "Chart.yaml").read_text())
    assert chart["version"] == chart["appVersion"] == version, f"Chart.yaml must have the version {version}"


def check_rendered(plane: ControlPlane, release: str) -> None:
    finish(plane.helm("brokers", "lint", "--strict", CHART, values=ACCEPTED[release]))
    objects = render(plane, release, ACCEPTED[release])
    for one in objects:
        assert len(one["metadata"]["name"]) <= 63, one["metadata"]
        if one["kind"] not in CUSTOM_KINDS:
            kubernetes_validate.validate(one, VALIDATED_VERSION, strict=True)
    # Without a cluster to look at, every upgrade must decommission first.
    (job,) = (one for one in objects if one["metadata"]["name"].endswith("-decommission"))
    assert job["metadata"]["annotations"]["helm.sh/hook"] == "pre-upgrade,pre-rollback"


def check_texts(plane: ControlPlane) -> None:
    """Values arrive unchanged, whatever characters they have."""
    values = ACCEPTED["everything"]
    config = values["config"] | {"broker.rack": AWKWARD + "\x7f", "log.retention.ms": -1, RATIO: 0.5}
    objects = render(plane, "everything", values | {"config": config, "racks": {"enabled": False}})
    template = of_kind(objects, "StatefulSet")[0]["spec"]["template"]
    settings = tomllib.loads(template["metadata"]["annotations"]["ailurus/config"])
    assert settings["broker.rack"] == AWKWARD + "\x7f"
    numbers = [repr(settings[name]) for name in ("log.retention.bytes", "log.retention.ms", RATIO)]
    assert numbers == ["107374182400", "-1", "0.5"], numbers
    assert settings["super.users"] == ["User:admin", "User:CN=ops,O=Example"]
    assert AWKWARD in [base64.b64decode(text).decode() for text in of_kind(objects, "Secret")[0]["data"].values()]
    (last,) = (one for one in objects if one["metadata"]["name"].endswith("-external-2"))
    assert last["metadata"]["annotations"] == {"note": "2" + AWKWARD}
    (job,) = (one for one in of_kind(objects, "Job") if one["metadata"]["name"].endswith("-users"))
    commands = job["spec"]["template"]["spec"]["initContainers"]
    assert expand(commands[-1]["args"][-1], {"POD_NAME": "expanded"}) == f"--group={AWKWARD}"
    assert commands[2]["args"] == ["acl", "add", "--allow=User:prometheus", "--operation=describe", "--cluster"]
    rules = yaml.safe_load((CHART / "files" / "alerts.yml").read_text())["groups"][0]["rules"]
    rendered = of_kind(objects, "PrometheusRule")[0]["spec"]["groups"][0]["rules"]
    assert [rule["annotations"] for rule in rendered] == [rule["annotations"] for rule in rules]


def check_content(plane: ControlPlane) -> None:
    """The job gets the content unchanged, with each Secret once. Without content, there is no job."""
    objects = render(plane, "a", ACCEPTED["everything"])
    files, job = (one for one in objects if one["metadata"]["name"] == "a-ailurus-content")
    assert yaml.safe_load(files["data"]["content.yaml"]) == CONTENT and "604800000" in files["data"]["content.yaml"]
    assert yaml.safe_load(files["data"]["keep.yaml"]) == {"keep": {"users": ["prometheus", "true"]}}
    pod = job["spec"]["template"]["spec"]
    secrets = {it["name"]: it["secret"]["secretName"] for it in pod["volumes"] if it["name"].startswith("secret-")}
    mounts = {it["mountPath"]: secrets[it["name"]] for it in pod["containers"][0]["volumeMounts"] if it["name"] in secrets}
    assert mounts == {"/etc/ailurus/secrets/1": "1", "/etc/ailurus/secrets/till": "till"}, mounts
    # With --reuse-values, the values of an older chart have neither key.
    for values in ({"content": None, "apply": None}, {"apply": {"prune": True}}):
        assert not [one for one in render(plane, "a", values) if one["metadata"]["name"].endswith("-content")]
    assert len(of_kind(render(plane, "a", {"content": CONTENT, "apply": None}), "ConfigMap")) == 1


def check_addresses(plane: ControlPlane) -> None:
    objects = render(plane, "123", ACCEPTED["123"])
    assert [one["spec"]["ports"][0]["nodePort"] for one in of_kind(objects, "Service")[2:]] == [31008, 31009, 31010]
    assert of_kind(objects, "ConfigMap")[0]["data"]["advertised-listeners-2"].endswith("//nodes.example:31010")
    for node, host in [("10.0.0.7", "10.0.0.7"), ("fd00::7", "[fd00::7]")]:
        (brokers,) = of_kind(render(plane, "ailurus", ACCEPTED["ailurus"] | {"ipv6": ":" in node}), "StatefulSet")
        variables = {it["name"]: it.get("value") for it in brokers["spec"]["template"]["spec"]["containers"][0]["env"]}
        advertised = expand(variables["AILURUS_ADVERTISED_LISTENERS"], {"NODE_IP": node, "AILURUS_NODE_ID": "2"})
        assert advertised.endswith(f"EXTERNAL://{host}:30092"), advertised
    longest = max(ACCEPTED, key=len)
    certificate = of_kind(render(plane, longest, ACCEPTED[longest]), "Certificate")[0]["spec"]
    assert certificate["ipAddresses"] == ["fd00::1", "10.0.0.1"] and "a.example" in certificate["dnsNames"]


def check_http(plane: ControlPlane) -> None:
    """Services, the network policy and Ingresses lead to the ports that the brokers open."""
    objects = render(plane, "ailurus", ACCEPTED["ailurus"] | {"networkPolicy": {}})
    assert [port["port"] for port in of_kind(objects, "Service")[0]["spec"]["ports"]] == [9092, 9644, 18081]
    assert {"ports": [{"port": 9092}, {"port": 18081}]} in of_kind(objects, "NetworkPolicy")[0]["spec"]["ingress"]
    catalog = {"enabled": True, "ingress": {"host": "lake.example.com", "tlsSecret": "a"}}
    objects = render(plane, "a", {"iceberg": catalog, "config": {"iceberg.storage.url": "file:///lake"}})
    assert "https://lake.example.com" in str(of_kind(objects, "StatefulSet")), "readers must get the URL of the Ingress"
    assert {"ports": [{"port": 9092}, {"port": 8181}]} in of_kind(objects, "NetworkPolicy")[0]["spec"]["ingress"]
    objects = render(plane, "a", {"config": ACCEPTED["ailurus"]["config"], "tls": ISSUER})
    assert "18081" not in str(of_kind(objects, "NetworkPolicy")), "a port without TLS must stay closed"
    objects = render(plane, "a", ACCEPTED["everything"])
    services = {one["metadata"]["name"]: one["spec"] for one in of_kind(objects, "Service")}
    routes = {}
    for rule in (one["spec"]["rules"][0] for one in of_kind(objects, "Ingress")):
        for path in rule["http"]["paths"]:
            backend = path["backend"]["service"]
            (port,) = (it for it in services[backend["name"]]["ports"] if it["port"] == backend["port"]["number"])
            routes[rule["host"] + path["path"]] = port["targetPort"], port["appProtocol"]
    console = dict.fromkeys(["c.example.com/console", "c.example.com/api"], ("admin", "https"))
    assert routes == console | {"schemas.example.com/": ("registry", "https")}, routes
    assert services["a-ailurus-console"]["selector"]["statefulset.kubernetes.io/pod-name"] == "a-ailurus-1"
    controller = {"ports": [{"port": 8081}, {"port": 9644}], "from": [{"ipBlock": {"cidr": "10.0.0.0/8"}}]}
    assert controller in of_kind(objects, "NetworkPolicy")[0]["spec"]["ingress"]


def check_placement(plane: ControlPlane) -> None:
    """The account and the affinity of the values reach the pods."""
    objects = render(plane, "a", ACCEPTED["everything"])
    assert of_kind(objects, "ServiceAccount")[0]["metadata"]["annotations"] == ROLE
    apart = of_kind(objects, "StatefulSet")[0]["spec"]["template"]["spec"]["affinity"]["podAntiAffinity"]
    given, own = apart["requiredDuringSchedulingIgnoredDuringExecution"]
    assert given == APART and own["labelSelector"]["matchLabels"]["ailurus/cluster"] == "a-ailurus"
    objects = render(plane, "a", {"serviceAccount": {"existing": "mine"}, "racks": {"enabled": True}})
    assert not of_kind(objects, "ServiceAccount")
    assert of_kind(objects, "StatefulSet")[0]["spec"]["template"]["spec"]["serviceAccountName"] == "mine"
    assert of_kind(objects, "ClusterRoleBinding")[0]["subjects"][0]["name"] == "mine"


def check_reused_values(plane: ControlPlane) -> None:
    """`--reuse-values` after release 03f02289 omits the values that its chart lacks."""
    older = plane.folder / "older"
    shutil.copytree(CHART, older)
    values = yaml.safe_load((CHART / "values.yaml").read_text())
    for name in ("registry", "proxy", "iceberg", "console", "serviceAccount", "jobs", "affinity"):
        del values[name]
    del values["networkPolicy"]["ingressFrom"]
    (older / "values.yaml").write_text(yaml.safe_dump(values))
    for changes in ({}, {"auth": ADMIN, "registry": {"enabled": True}, "console": {"ingress": {"host": "a"}}}):
        assert render(plane, "a", changes, older) == render(plane, "a", changes)


def check_aliases(plane: ControlPlane) -> None:
    """Two clusters in one parent chart share neither names nor pods."""
    parent = plane.folder / "parent"
    shutil.copytree(CHART, parent / "charts" / "ailurus")
    version = yaml.safe_load((CHART / "Chart.yaml").read_text())["version"]
    clusters = [{"name": "ailurus", "version": version, "alias": alias} for alias in ("orders", "Audit_Log")]
    chart = {"apiVersion": "v2", "name": "parent", "version": "1.0.0", "dependencies": clusters}
    (parent / "Chart.yaml").write_text(yaml.safe_dump(chart))
    objects = render(plane, "shop", {}, parent)
    pods = {one["metadata"]["name"]: one["spec"]["template"]["metadata"] for one in of_kind(objects, "StatefulSet")}
    assert sorted(pods) == ["shop-audit-log", "shop-orders"], list(pods)
    for service in of_kind(objects, "Service"):
        selected = [name for name, pod in pods.items() if service["spec"]["selector"].items() <= pod["labels"].items()]
        assert selected == [service["metadata"]["name"].removesuffix("-brokers")], selected


def check_kafka_names(plane: ControlPlane) -> None:
    """The chart accepts each setting of Kafka that brokers ignore."""
    known = yaml.safe_load((CHART / "files" / "settings.yaml").read_text())
    names = (REPOSITORY / "crates/settings/testdata/kafka-4-broker-names.txt").read_text().splitlines()
    ignored = [name for name in names if name.startswith(tuple(known["ignoredPrefixes"])) and name not in known["settings"]]
    assert ignored
    render(plane, "a", {"config": dict.fromkeys(ignored, 1)})


def check_refused(plane: ControlPlane, values: Json, reason: str) -> None:
    finish(plane.helm("brokers", "template", "kafka", CHART, values=values), refusal=reason)


def define_custom_kinds(plane: ControlPlane) -> None:
    """Lets the API server store the objects of cert-manager and Prometheus, with any fields."""
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    for kind, group in CUSTOM_KINDS.items():
        names = {"kind": kind, "plural": f"{kind.lower()}s"}
        version = {"name": "v1", "served": True, "storage": True, "schema": schema}
        spec = {"group": group, "scope": "Namespaced", "names": names, "versions": [version]}
        definition = {"metadata": {"name": f"{names['plural']}.{group}"}, "spec": spec}
        plane.call("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", definition)


def check_installed(plane: ControlPlane, release: str) -> None:
    """Installs, scales and upgrades a release. The pods of its hooks are only submitted for admission."""
    namespace, values = f"example-{list(ACCEPTED).index(release)}", ACCEPTED[release]
    plane.create_namespace(namespace)
    pods = f"/api/v1/namespaces/{namespace}/pods"

    def apply(changes: Json, count: int) -> Json:
        finish(plane.helm(namespace, "upgrade", "--install", "--no-hooks", release, CHART, values=values | changes))
        until(f"{release} has {count} pods", lambda: len(plane.items(pods)) == count)
        return plane.items(f"/apis/apps/v1/namespaces/{namespace}/statefulsets")[0]["spec"]["template"]

    count = values.get("replicas", 3)
    first = apply({}, count)
    resources = plane.items(pods)[0]["spec"]["containers"][0]["resources"]
    assert resources["requests"]["memory"] == resources["limits"]["memory"], "a broker uses all memory up to its limit"
    assert (apply({"replicas": count + 1}, count + 1) == first) == (count >= 3), "only new seeds may restart brokers"
    assert apply({"config": {"num.partitions": 2}}, count) != first, "a new setting must restart the brokers"
    assert len(plane.items(f"/api/v1/namespaces/{namespace}/persistentvolumeclaims")) == count + 1
    for hook in filter(None, yaml.safe_load_all(finish(plane.helm(namespace, "get", "hooks", release)))):
        plane.call("POST", f"/apis/batch/v1/namespaces/{namespace}/jobs?dryRun=All&fieldValidation=Strict", hook)
        pod = {"metadata": {"name": "hook"}, "spec": hook["spec"]["template"]["spec"]}
        plane.call("POST", f"{pods}?dryRun=All&fieldValidation=Strict", pod)
    token = plane.account_token(namespace, first["spec"]["serviceAccountName"])
    assert is_allowed(plane, "GET", "/api/v1/nodes/node", token) == ("racks" in values)
    for method, path in [("GET", "/api/v1/nodes"), ("DELETE", "/api/v1/nodes/node"), ("GET", pods)]:
        assert not is_allowed(plane, method, path, token), f"the brokers may {method} {path}"
    unrestricted = {"metadata": {"name": "root"}, "spec": {"containers": [{"name": "root", "image": "root"}]}}
    assert not is_allowed(plane, "POST", pods, None, unrestricted), "the namespace must enforce its profile"
    finish(plane.helm(namespace, "uninstall", release))
    until(f"the pods of {release} are gone", lambda: not plane.items(pods))


def is_allowed(plane: ControlPlane, method: str, path: str, token: str | None, body: Json = None) -> bool:
    try:
        plane.call(method, path, body, token)
    except ApiError as error:
        assert error.status == 403, error
        return False
    return True


def check_upgrades(plane: ControlPlane) -> None:
    """The hook runs only if brokers leave, doomed upgrades are refused, and volumes can grow."""
    plane.create_namespace("upgrades")
    brokers = "/apis/apps/v1/namespaces/upgrades/statefulsets/ailurus"

    def upgrade(values: Json, refusal: str | None = None) -> None:
        words = ["upgrade", "--install", "--force-conflicts", "--timeout=2s", "ailurus", CHART]
        finish(plane.helm("upgrades", *words, values=values), refusal)

    # No job can run here, so an upgrade succeeds only if it has none.
    upgrade({"replicas": 3})
    upgrade({"replicas": 5})
    upgrade({"replicas": 3}, "pre-upgrade")
    assert plane.call("GET", brokers)["spec"]["replicas"] == 5, "pods were removed without a decommission"
    job = plane.call("GET", "/apis/batch/v1/namespaces/upgrades/jobs/ailurus-decommission")
    assert "--above=2" in job["spec"]["template"]["spec"]["containers"][0]["args"]
    plane.call("PATCH", f"{brokers}/scale", {"spec": {"replicas": 3}})
    upgrade({"replicas": 3}, "pre-upgrade")
    upgrade({"replicas": 3, "auth": ADMIN}, "make two")
    upgrade({"replicas": 5, "tls": ISSUER}, "from off to require")
    larger = {"replicas": 5, "storage": {"size": "40Gi"}}
    upgrade(larger, "Enlarge the volumes")
    upgrade({"replicas": 5})
    until("there are five brokers", lambda: plane.call("GET", brokers)["status"]["replicas"] == 5)
    pod = "/api/v1/namespaces/upgrades/pods/ailurus-0"
    uid = plane.call("GET", pod)["metadata"]["uid"]
    plane.call("DELETE", brokers, {"propagationPolicy": "Orphan"})
    until("the StatefulSet is gone", lambda: not plane.find(brokers))
    finish(plane.helm("upgrades", "upgrade", "--no-hooks", "ailurus", CHART, values=larger))
    until("the pods are adopted", lambda: plane.call("GET", brokers)["status"].get("updatedReplicas") == 5)
    assert plane.call("GET", pod)["metadata"]["uid"] == uid, "larger volumes must not restart the brokers"
    finish(plane.helm("upgrades", "rollback", "ailurus", 1, "--timeout=2s"), "ailurus-decommission")


def check_repair(plane: ControlPlane) -> None:
    """A pod that is deleted during a stalled rollout gets the new values, and the strategy can change."""
    plane.create_namespace("repair")

    def upgrade(values: Json) -> None:
        finish(plane.helm("repair", "upgrade", "--install", "ailurus", CHART, values=values))

    def metadata(id: int) -> Json:
        return (plane.find(f"/api/v1/namespaces/repair/pods/ailurus-{id}") or {}).get("metadata", {})

    upgrade({"podLabels": {"values": "old"}})
    until("there are three pods", lambda: all(metadata(id) for id in range(3)))
    upgrade({"podLabels": {"values": "new"}})
    until("the rollout has begun", lambda: metadata(2).get("labels", {}).get("values") == "new")
    old = metadata(0)["uid"]
    plane.call("DELETE", "/api/v1/namespaces/repair/pods/ailurus-0")
    until("the pod is replaced", lambda: metadata(0).get("uid", old) != old)
    assert metadata(0)["labels"]["values"] == "new", "a broker that needs the new values would block the rollout"
    for strategy in ("OnDelete", "RollingUpdate"):
        upgrade({"rollout": {"strategy": strategy}})


def main(_: Options) -> None:
    check_copies()
    with scratch() as folder:
        run("ip", "link", "set", "lo", "up")
        plane = ControlPlane(KUBERNETES / "bin", folder, "127.0.0.1")
        define_custom_kinds(plane)
        plane.call("POST", "/api/v1/nodes", {"metadata": {"name": "node"}, "spec": {"unschedulable": True}})
        single = [check_upgrades, check_repair, check_texts, check_content, check_addresses, check_aliases]
        single += [check_http, check_placement, check_reused_values, check_kafka_names]
        checks = [functools.partial(check, plane) for check in single]
        checks += [functools.partial(check_rendered, plane, release) for release in ACCEPTED]
        checks += [functools.partial(check_installed, plane, release) for release in ACCEPTED]
        checks += [functools.partial(check_refused, plane, *case) for case in REFUSED]
        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            for check in [pool.submit(check) for check in checks]:
                check.result()
    print(f"result: {len(ACCEPTED)} sets of values were installed, scaled and upgraded; {len(REFUSED)} were refused")
