"""Follows docs/operations/kubernetes.md on real nodes, while a client writes and reads."""

import base64
import functools
import json
import pathlib
import re
import ssl
import subprocess

from driver import checks, tools
from driver.options import Options
from helm.client_traffic import PARTITIONS, TOPIC
from helm.control_plane import CHART, Json, issue

from . import harness, isolation, nodes, suites
from .harness import expect, fetch, until
from .isolation import SCRATCH, attempt, run
from .load import Load

MANUAL = tools.ROOT / "docs" / "operations" / "kubernetes.md"
SCHEMA = json.dumps({"schema": '"long"'})


def follow(heading: str) -> str:
    """Runs the first block of commands in a section of the manual, and returns its output."""
    section = MANUAL.read_text().split(f"\n## {heading}\n")[1].split("\n## ")[0]
    script = re.findall(r"```sh\n(.*?)```", section, re.DOTALL)[0].replace("=TAG", f"={nodes.TAGS[0]}")
    folder = SCRATCH if "password.txt" in script else tools.ROOT
    return run("env", f"--chdir={folder}", "bash", "-euc", script)


class Release:
    """The release `ailurus` in the namespace `kafka`, as in the manual."""

    host = "ailurus.kafka.svc.cluster.local"

    def __init__(self, password: str = ""):
        self.password = password

    def kubectl(self, *words: object) -> str:
        return run("kubectl", "--namespace=kafka", *words)

    def get(self, *words: str) -> Json:
        return json.loads(self.kubectl("get", *words, "--output=json"))

    def helm(self, verb: str, *words: object, values: Json = None, refusal: str = "") -> None:
        """Runs Helm, which must succeed, or fail with the text `refusal`."""
        command = ["helm", verb, "ailurus", *words, *(["--values=-"] if values else []), "--namespace=kafka"]
        ended = attempt(*command, "--timeout=9m", text=json.dumps(values))
        assert (ended.returncode != 0) == bool(refusal) and refusal in ended.stderr, ended

    def install(self, **values: Json) -> None:
        self.helm("install", CHART, "--wait", values={"image": {"repository": nodes.REPOSITORY, "tag": nodes.TAGS[0]}} | values)

    def upgrade(self, **values: Json) -> None:
        self.helm("upgrade", CHART, "--reuse-values", "--wait", values=values)

    def query(self, *words: str) -> Json:
        """Repeats a command in the first broker's pod until it succeeds, and returns its result."""
        login = ["--sasl-user=admin", "--sasl-password-file=/dev/stdin"] if self.password else []
        command = ["kubectl", "exec", "--stdin", "--namespace=kafka", "ailurus-0", "--", "ailurus", *words, *login]

        def once() -> Json:
            ended = attempt(*command, "--format=json", text=self.password)
            if ended.returncode != 0:
                raise checks.NotYet(f"{words}: {ended.stdout}{ended.stderr}")
            return json.loads(ended.stdout)

        return checks.eventually(once, harness.WAIT_SECONDS, 2)

    def pods(self) -> dict[str, Json]:
        found = self.get("pods", "--selector=apps.kubernetes.io/pod-index")["items"]
        return {pod["metadata"]["name"]: pod for pod in found}

    def containers(self) -> list[str]:
        """Returns the ids of the brokers' containers, which change with each restart."""
        return [pod["status"]["containerStatuses"][0]["containerID"] for pod in self.pods().values()]

    def settle(self, count: int = 3) -> None:
        """Waits until exactly `count` brokers are ready, are members, and have replicas in sync."""
        ids = set(range(count))

        def is_ready(pod: Json) -> bool:
            conditions = {each["type"]: each["status"] for each in pod["status"].get("conditions", [])}
            return conditions.get("Ready") == "True" and "deletionTimestamp" not in pod["metadata"]

        def is_in_sync() -> bool:
            copies = [partition["isr"] for partition in self.query("partition", "list", TOPIC)]
            return all(len(isr) == 3 for isr in copies) and {id for isr in copies for id in isr} == ids

        until(f"{count} pods are ready", lambda: [is_ready(pod) for pod in self.pods().values()] == [True] * count)
        until(f"{count} brokers are members", lambda: {it["id"] for it in self.query("cluster", "info")["brokers"]} == ids)
        until(f"{count} brokers have replicas in sync", is_in_sync)
        self.query("cluster", "health")

    def failed_hooks(self) -> list[str]:
        """Returns the names of the pods whose `preStop` hook has failed."""
        events = self.get("events", "--field-selector=reason=FailedPreStopHook")["items"]
        return [event["involvedObject"]["name"] for event in events]


def roll(it: Release, **values: Json) -> None:
    before = it.containers()
    it.upgrade(**values)
    assert not set(before) & set(it.containers()), "Helm must wait until all pods are replaced"
    # The other brokers may still get the former address of the last pod from the DNS.
    it.helm("test")
    it.settle()
    checks.require_equal("the pods with a failed hook", it.failed_hooks(), [])


def scale_up(it: Release) -> None:
    before = it.containers()
    follow("Scale")
    it.settle(5)
    assert it.containers()[:3] == before, "scaling has restarted a broker"


def scale_down(it: Release) -> None:
    before = it.containers()
    it.upgrade(replicas=3)
    it.settle()
    assert it.containers() == before[:3], "scaling has restarted a broker"


def delete_pod(it: Release) -> None:
    it.kubectl("delete", "pod", "ailurus-1")
    it.settle()


def delete_volume(it: Release) -> None:
    before = it.get("pvc", "data-ailurus-1")["spec"]["volumeName"]
    it.kubectl("delete", "pvc", "data-ailurus-1", "--wait=false")
    it.kubectl("delete", "pod", "ailurus-1")
    it.settle()
    assert it.get("pvc", "data-ailurus-1")["spec"]["volumeName"] != before


def drain(it: Release) -> None:
    node = it.pods()["ailurus-0"]["spec"]["nodeName"]
    it.kubectl("drain", node, "--delete-emptydir-data", "--timeout=9m")
    it.settle()
    assert node not in [pod["spec"]["nodeName"] for pod in it.pods().values()]
    it.kubectl("uncordon", node)


def signal_broker(it: Release, signal: str) -> None:
    """Kills or freezes a broker. The kubelet must start it again in the same pod."""
    pod = it.pods()["ailurus-2"]
    [before] = pod["status"]["containerStatuses"]
    nodes.signal_container(pod["spec"]["nodeName"], before["containerID"].removeprefix("containerd://"), signal)
    until("the broker has a new container", lambda: before["containerID"] not in it.containers())
    it.settle()
    assert it.pods()["ailurus-2"]["metadata"]["uid"] == pod["metadata"]["uid"]


def cut_node(it: Release, load: Load) -> None:
    """Takes the last node off the network until Kubernetes has noticed. The client's route uses the first."""
    node = list(nodes.RUNNING)[-1]
    assert [pod["spec"]["nodeName"] for pod in it.pods().values()].count(node) == 1
    run("ip", "link", "set", node, "down")
    it.kubectl("wait", f"node/{node}", "--for=condition=Ready=Unknown", "--timeout=5m")
    load.flows()
    run("ip", "link", "set", node, "up")
    it.kubectl("wait", f"node/{node}", "--for=condition=Ready", "--timeout=5m")
    it.settle()


def enlarge(it: Release) -> None:
    before = it.containers()
    follow("Enlarge the volumes")
    it.settle()
    assert it.containers() == before, "the new StatefulSet has restarted a broker"


def reinstall(it: Release) -> None:
    it.helm("uninstall")
    until("the pods have ended", lambda: not it.pods())
    it.install()
    it.settle()


def plain() -> None:
    """The chart's defaults, and everything that an operator does with them."""
    it = Release()
    follow("Install")
    # The manual's command hides a failure of the test.
    it.helm("test")
    it.query("topic", "add-partitions", TOPIC, f"--partitions={PARTITIONS}")
    it.settle()
    load = Load({"bootstrap.servers": f"{it.host}:9092"})
    load.during("another image", lambda: roll(it, image={"tag": nodes.TAGS[1]}))
    load.during("five brokers", lambda: scale_up(it))
    load.during("three brokers", lambda: scale_down(it))
    load.during("a deleted pod", lambda: delete_pod(it))
    load.during("a deleted volume", lambda: delete_volume(it))
    load.during("a drained node", lambda: drain(it))
    load.during("a killed broker", lambda: signal_broker(it, "SIGKILL"))
    load.during("a hung broker", lambda: signal_broker(it, "SIGSTOP"))
    load.during("larger claims", lambda: enlarge(it))
    load.during("a reinstall", lambda: reinstall(it))
    load.finish("plain")
    delete_namespace(it)


def store_certificate(it: Release, folder: pathlib.Path) -> None:
    files = [f"--from-file={folder / name}" for name in ("ca.crt", "tls.crt", "tls.key")]
    secret = it.kubectl("create", "secret", "generic", "certificate", *files, "--dry-run=client", "--output=json")
    run("kubectl", "apply", "--filename=-", text=secret)


def renew(it: Release, keys: pathlib.Path) -> None:
    """Replaces the certificate in the Secret. Each broker must serve it without a restart."""
    before, signer = it.containers(), ["-CA", keys / "ca.crt", "-CAkey", keys / "ca.key"]
    request = run("openssl", "x509", "-x509toreq", "-in", keys / "tls.crt", "-key", keys / "tls.key", "-copy_extensions=copy")
    renewed = run("openssl", "x509", "-req", *signer, "-copy_extensions=copy", "-days=91", text=request)
    (keys / "tls.crt").write_text(renewed)
    store_certificate(it, keys)
    for name in it.pods():
        address = f"{name}.ailurus-brokers.kafka.svc.cluster.local", 9092
        until(f"{name} serves the new certificate", functools.partial(serves, address, renewed))
    assert it.containers() == before


def serves(address: tuple[str, int], certificate: str) -> bool:
    return ssl.get_server_certificate(address, timeout=60) == certificate


def use_http(it: Release, authority: str) -> None:
    """Reaches the registry, the proxy and the console through the service, and through a forwarded port."""
    login = {"Authorization": f"Basic {base64.b64encode(f'admin:{it.password}'.encode()).decode()}"}
    for port, path, body, text in [
        (8081, "/subjects/orders-value/versions", SCHEMA, '"id":1'),
        (8082, "/topics", None, TOPIC),
        (9644, "/api/v1/topics", None, TOPIC),
    ]:
        url = f"https://{it.host}:{port}{path}"
        # kube-proxy chooses a broker at random for each connection.
        for _ in range(10):
            expect(url, text, body, login, authority)
        checks.require_equal(f"{url} without a login", fetch(url, body, None, authority)[0], 401)
    with subprocess.Popen(["kubectl", "--namespace=kafka", "port-forward", "ailurus-1", "9644"]) as forward:
        try:
            expect("https://127.0.0.1:9644/console/", "<html", authority=authority)
        finally:
            forward.terminate()


def apply_content(it: Release) -> None:
    """Applies values and a Strimzi file in a mounted ConfigMap. Pruning needs a confirmation, and spares `auth.users`."""

    def topics() -> set[str]:
        return {each["topic"] for each in it.query("topic", "list")}

    before = it.containers()
    resource = {"apiVersion": "kafka.strimzi.io/v1", "kind": "KafkaTopic", "metadata": {"name": "bills"}, "spec": {"partitions": 2}}
    it.kubectl("create", "configmap", "strimzi", f"--from-literal=bills.yaml={json.dumps(resource)}")
    it.kubectl("create", "secret", "generic", "till", "--from-literal=password=till-secret")
    content = {"users": [{"name": "till", "password": {"secret": "till"}}], "keep": {"topics": [TOPIC]}}
    it.upgrade(content=content | {"topics": [{"name": "drafts"}]}, apply={"configMaps": ["strimzi"]})
    until("the topics exist", lambda: topics() == {TOPIC, "bills", "drafts"})
    pruning = {"content": {"topics": []}, "apply": {"prune": True}}
    it.helm("upgrade", CHART, "--reuse-values", values=pruning, refusal="post-upgrade")
    assert "drafts" in it.kubectl("logs", "job/ailurus-content") and "drafts" in topics()
    it.upgrade(content={"topics": []}, apply={"prune": True, "confirm": True})
    until("the topic is pruned", lambda: topics() == {TOPIC, "bills"})
    checks.require_equal("the users", {each["user"] for each in it.query("user", "list")}, {"admin", "shop", "till"})
    assert it.containers() == before, "the content has restarted a broker"


def delete_namespace(it: Release) -> None:
    it.kubectl("delete", "namespace", "kafka", "--wait=false")
    it.kubectl("delete", "service", "ailurus-brokers", "--ignore-not-found")
    it.kubectl("wait", "--for=delete", "namespace/kafka", "--timeout=9m")


def secured() -> None:
    """TLS, users, racks and the HTTP ports in the profile `restricted`, with a client that uses node ports."""
    it, keys = Release("admin-secret"), SCRATCH / "broker-keys"
    addresses = [nodes.node_address(number) for number in nodes.NUMBERS]
    names = [f"DNS:{it.host}", "DNS:*.ailurus-brokers.kafka.svc.cluster.local"]
    issue(keys, "/CN=brokers", [*names, *(f"IP:{address}" for address in [*addresses, "127.0.0.1"])])
    it.kubectl("create", "namespace", "kafka")
    it.kubectl("label", "namespace", "kafka", "pod-security.kubernetes.io/enforce=restricted")
    store_certificate(it, keys)
    for user in ("admin", "shop"):
        it.kubectl("create", "secret", "generic", f"{user}-password", f"--from-literal=password={user}-secret")
    acls = [{"operations": ["read", "write"], "topics": [TOPIC], "groups": ["shop", "shop-check"]}]
    shop = {"name": "shop", "existingSecret": "shop-password", "acls": acls}
    it.install(
        tls={"enabled": True, "existingSecret": "certificate"},
        auth={"enabled": True, "admin": {"existingSecret": "admin-password"}, "users": [shop]},
        racks={"enabled": True},
        spread={"nodes": "required", "zones": "required"},
        external={"enabled": True, "type": "NodePort"},
        registry={"enabled": True},
        proxy={"enabled": True},
        console={"tls": True},
        config={"admin.anonymous.access": "none"},
    )
    it.helm("test")
    (SCRATCH / "password.txt").write_text(f"{it.password}\n")
    assert "shop" in follow("TLS and users")
    racks = {broker["id"]: broker["rack"] for broker in it.query("cluster", "info")["brokers"]}
    zones = {id: pod["spec"]["nodeName"].replace("node", "zone") for id, pod in enumerate(it.pods().values())}
    checks.require_equal("the racks", racks, zones)
    it.query("topic", "create", TOPIC, f"--partitions={PARTITIONS}")
    settings = {"bootstrap.servers": ",".join(f"{addresses[0]}:{30090 + id}" for id in range(3))}
    settings |= {"security.protocol": "SASL_SSL", "ssl.ca.location": str(keys / "ca.crt")}
    load = Load(settings | {"sasl.mechanism": "SCRAM-SHA-512", "sasl.username": "shop", "sasl.password": "shop-secret"})
    load.during("the registry, the proxy and the console", lambda: use_http(it, str(keys / "ca.crt")))
    load.during("content from files", lambda: apply_content(it))
    load.during("a renewed certificate", lambda: renew(it, keys))
    load.during("another setting", lambda: roll(it, config={"num.partitions": 6}))
    load.during("a node without network", lambda: cut_node(it, load))
    load.finish("secured")
    delete_namespace(it)


def refuse_scale_down(it: Release) -> None:
    before = it.containers()
    it.helm("upgrade", CHART, "--reuse-values", "--set=replicas=2", refusal="pre-upgrade")
    reason = it.kubectl("logs", "job/ailurus-decommission")
    print(reason)
    assert TOPIC in reason, reason
    it.settle()
    assert it.containers() == before


def undo_wrong_setting(it: Release) -> None:
    def has_refused() -> bool:
        statuses = it.pods().get("ailurus-2", {}).get("status", {}).get("containerStatuses", [])
        return any("num.partitions" in status["lastState"].get("terminated", {}).get("message", "") for status in statuses)

    before = it.containers()
    it.helm("upgrade", CHART, "--reuse-values", "--set=config.num.partitions=many")
    until("the status of the new pod names the wrong setting", has_refused)
    it.helm("rollback", 1, "--wait")
    it.settle()
    assert it.containers()[:2] == before[:2], "the rollout must stop at the first pod"


def exceed_wait(it: Release) -> None:
    """Keeps one broker down, so that the hook of another broker waits in vain."""
    it.kubectl("cordon", *nodes.RUNNING)
    it.kubectl("delete", "pod", "ailurus-1")
    it.kubectl("delete", "pod", "ailurus-2")
    until("the pod has the event of a failed hook", lambda: "ailurus-2" in it.failed_hooks())
    it.kubectl("uncordon", *nodes.RUNNING)
    it.settle()


def delete_all_pods(it: Release) -> None:
    it.kubectl("delete", "pods", *it.pods())
    it.settle()


def scale_to_zero(it: Release) -> None:
    it.kubectl("scale", "statefulset", "ailurus", "--replicas=0")
    it.kubectl("delete", "service", "ailurus-brokers")
    until("the pods have ended", lambda: not it.pods())
    it.helm("upgrade", CHART, "--reuse-values", "--wait", "--force-conflicts")
    it.settle()


def mistakes() -> None:
    """The manual's remedies for wrong values and wrong commands."""
    it = Release()
    it.kubectl("create", "namespace", "kafka")
    it.install(rollout={"waitSeconds": 45})
    it.query("topic", "create", TOPIC, f"--partitions={PARTITIONS}")
    load = Load({"bootstrap.servers": f"{it.host}:9092"})
    load.during("too few brokers", lambda: refuse_scale_down(it))
    load.during("a wrong setting", lambda: undo_wrong_setting(it))
    load.during("a wait that expires", lambda: exceed_wait(it))
    load.during("all pods at once", lambda: delete_all_pods(it))
    load.during("no replicas", lambda: scale_to_zero(it))
    load.finish("mistakes")
    delete_namespace(it)


SCENARIOS = {"plain": plain, "secured": secured, "mistakes": mistakes}


def describe() -> None:
    logs = ["logs", "--selector=app.kubernetes.io/instance=ailurus", "--prefix", "--tail=40"]
    for words in (logs, ["get", "events", "--field-selector=type=Warning"], ["get", "pods,pvc", "--output=wide"]):
        print(attempt("kubectl", "--namespace=kafka", *words).stdout)


def main(options: Options) -> None:
    names = options.select(SCENARIOS)
    isolation.enter(suites.PROGRAMS)

    def test() -> None:
        nodes.start_cluster()
        for name in names:
            checks.run_step(name, SCENARIOS[name])

    harness.run_and_exit(test, describe)
