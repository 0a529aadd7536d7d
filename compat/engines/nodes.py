"""A cluster of Kubernetes with three nodes, each with containerd, a kubelet and kube-proxy.

A node is a network and a mount namespace. The calling process is on the nodes' bridge, together with
the control plane and CoreDNS. It has routes to all pods and services, so it acts like a client in
the cluster. The only stand-in is the provisioner of volumes.
"""

import json
import os
import pathlib
import subprocess
import threading
import time

from helm.control_plane import ControlPlane, Json
from helm.suites import KUBERNETES

from . import isolation
from .harness import pack, until
from .isolation import SCRATCH, attempt, run, start
from .suites import DEBIAN, minimal_image

GATEWAY, PODS, SERVICES = "10.99.0.1", "10.100.0.0/16", "10.96.0.0/16"
NUMBERS = (1, 2, 3)
PAUSE = "localhost/pause:latest"
#: The names of the minimal image on each node. An upgrade needs a second tag.
REPOSITORY, TAGS = "registry.example.com/ailurus", ("1", "2")
#: A kubelet does not start unless it can set these tunables, so it gets files in their place.
TUNABLES = ["vm/overcommit_memory", "vm/panic_on_oom", "kernel/panic", "kernel/panic_on_oops"]
TUNABLES += ["kernel/keys/root_maxkeys", "kernel/keys/root_maxbytes"]
SOCKET = "/run/containerd/containerd.sock"
CONTAINERD = f"""
version = 2
[plugins."io.containerd.internal.v1.opt"]
path = "/var/lib/opt"
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "{PAUSE}"
# No pod is protected from the OOM killer at the cost of the machine's other processes.
restrict_oom_score_adj = true
[plugins."io.containerd.grpc.v1.cri".cni]
bin_dir = "{DEBIAN}/usr/lib/cni"
conf_dir = "/var/lib/networks"
"""
#: Answers live for 30 s, also those that deny a name, as in a cluster from kubeadm.
COREFILE = """
cluster.local {{
    bind {address}
    errors
    kubernetes cluster.local {{
        kubeconfig {config} test
        ttl 30
    }}
    cache 30
}}
"""
STORAGE_CLASS = {
    "metadata": {"name": "folders", "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}},
    "provisioner": "example.com/folders",
    "allowVolumeExpansion": True,
}
#: The nodes by name.
RUNNING: dict[str, Node] = {}


def node_address(number: int) -> str:
    return f"10.99.0.{10 + number}"


def start_cluster() -> ControlPlane:
    """Starts all programs, waits for the nodes, and points `kubectl` and `helm` at the cluster."""
    bridge = "link add hub address 02:00:00:00:00:01 up type bridge"
    run("ip", "-batch", "-", text=f"{bridge}\naddr add {GATEWAY}/24 dev hub\n")
    isolation.replace_file("/etc/resolv.conf", f"nameserver {GATEWAY}\n")
    for tunable in TUNABLES:
        isolation.replace_file(f"/proc/sys/{tunable}", "0\n")
    run("mount", "-t", "tmpfs", "state", "/var/lib")
    plane = ControlPlane(KUBERNETES / "bin", SCRATCH, GATEWAY, has_kubelets=True)
    os.environ["KUBECONFIG"] = str(plane.config)
    (SCRATCH / "Corefile").write_text(COREFILE.format(address=GATEWAY, config=plane.config))
    start("coredns", "coredns", "-conf", SCRATCH / "Corefile")
    archives = [_build_pause(), minimal_image()]
    for number in NUMBERS:
        node = Node(number)
        node.start(plane.config, archives)
        RUNNING[node.name] = node
    run("ip", "route", "add", SERVICES, "via", node_address(NUMBERS[0]))
    until("the nodes have registered", lambda: len(plane.items("/api/v1/nodes")) == len(NUMBERS))
    run("kubectl", "wait", "nodes", "--all", "--for=condition=Ready", "--timeout=5m")
    plane.call("POST", "/apis/storage.k8s.io/v1/storageclasses", STORAGE_CLASS)
    threading.Thread(target=_provide_volumes, args=(plane,), daemon=True).start()
    return plane


def signal_container(node: str, id: str, signal: str) -> None:
    run(*RUNNING[node].ctr, "tasks", "kill", f"--signal={signal}", id)


def _build_pause() -> pathlib.Path:
    """Returns the archive of the image that holds the namespaces of a pod."""
    settings = SCRATCH / "containers.conf"
    settings.write_text(f'[network]\nnetwork_config_dir = "{SCRATCH}/networks"\n')
    buildah = ["env", f"CONTAINERS_CONF={settings}", "buildah"]
    buildah += ["--storage-driver=vfs", f"--root={SCRATCH}/store", f"--runroot={SCRATCH}/state"]
    files, archive = SCRATCH / "pause-files.tar", SCRATCH / "pause.tar"
    pack(DEBIAN / "usr/bin/catatonit", files)
    container = run(*buildah, "from", "scratch").strip()
    run(*buildah, "add", container, files, "/")
    run(*buildah, "config", '--entrypoint=["/bin/catatonit", "-P"]', container)
    run(*buildah, "commit", container, f"docker-archive:{archive}:{PAUSE}")
    return archive


class Node:
    """The namespaces of a node, which has a zone of its own."""

    def __init__(self, number: int):
        self.number, self.name, self.address = number, f"node-{number}", node_address(number)
        holder = ["unshare", "--net", "--mount", "--uts", "sh", "-c", "echo && exec sleep infinity"]
        self.holder = subprocess.Popen(holder, stdout=subprocess.PIPE)
        assert self.holder.stdout and self.holder.stdout.readline(), "the namespaces were refused"
        self.inside = ["nsenter", f"--target={self.holder.pid}", "--net", "--mount", "--uts"]
        self.ctr = [*self.inside, "ctr", f"--address={SOCKET}", "--namespace=k8s.io"]

    def start(self, config: pathlib.Path, archives: list[pathlib.Path]) -> None:
        run(*self.inside, "hostname", self.name)
        for folder in ("/var/lib", "/var/log", "/run/containerd", "/run/netns"):
            run(*self.inside, "mount", "--mkdir", "-t", "tmpfs", self.name, folder)
        self._connect()
        self._start_containerd(archives)
        self._start_kubelet(config)
        # The size of the table of connections belongs to the whole machine.
        flags = [f"--kubeconfig={config}", f"--cluster-cidr={PODS}", "--conntrack-max-per-core=0", "--oom-score-adj=0"]
        start(f"{self.name}-kube-proxy", *self.inside, "kube-proxy", *flags)

    def _write(self, path: str, text: str) -> None:
        run(*self.inside, "install", "-D", "--mode=644", "/dev/stdin", path, text=text)

    def _connect(self) -> None:
        routes = {number: f"route add 10.100.{number}.0/24 via {node_address(number)}" for number in NUMBERS}
        link = f"link add {self.name} up master hub type veth peer name eth0 netns {self.holder.pid}"
        run("ip", "-batch", "-", text=f"{link}\n{routes.pop(self.number)}\n")
        steps = ["link set lo up", "link set eth0 up", f"addr add {self.address}/24 dev eth0"]
        steps += [f"route add default via {GATEWAY}", *routes.values()]
        run(*self.inside, "ip", "-batch", "-", text="\n".join(steps) + "\n")
        addresses = {"type": "host-local", "subnet": f"10.100.{self.number}.0/24", "routes": [{"dst": "0.0.0.0/0"}]}
        network = {"cniVersion": "1.0.0", "name": "pods", "plugins": [{"type": "ptp", "ipam": addresses}]}
        self._write("/var/lib/networks/pods.conflist", json.dumps(network))

    def _start_containerd(self, archives: list[pathlib.Path]) -> None:
        self._write("/var/lib/containerd.toml", CONTAINERD)
        start(f"{self.name}-containerd", *self.inside, "containerd", "--config=/var/lib/containerd.toml")
        until("containerd answers", lambda: attempt(*self.ctr, "version").returncode == 0)
        for archive in archives:
            run(*self.ctr, "images", "import", archive)
        run(*self.ctr, "images", "tag", "localhost/ailurus:latest", *(f"{REPOSITORY}:{tag}" for tag in TAGS))

    def _start_kubelet(self, config: pathlib.Path) -> None:
        # A kubelet removes the groups of pods that it does not know, so each needs its own.
        for hierarchy in isolation.hierarchies():
            isolation.make_group(hierarchy.mount / self.name)
        settings = {
            "apiVersion": "kubelet.config.k8s.io/v1beta1",
            "kind": "KubeletConfiguration",
            "address": self.address,
            "authentication": {"anonymous": {"enabled": True}, "webhook": {"enabled": False}},
            "authorization": {"mode": "AlwaysAllow"},
            "containerRuntimeEndpoint": f"unix://{SOCKET}",
            "cgroupRoot": f"/{self.name}",
            "clusterDNS": [GATEWAY],
            "clusterDomain": "cluster.local",
            "failSwapOn": False,
            "oomScoreAdj": 0,
            "volumePluginDir": "/var/lib/volume-plugins",
        }
        self._write("/var/lib/kubelet.json", json.dumps(settings))
        flags = ["--config=/var/lib/kubelet.json", f"--kubeconfig={config}", f"--node-ip={self.address}"]
        flags.append(f"--node-labels=topology.kubernetes.io/zone=zone-{self.number}")
        start(f"{self.name}-kubelet", *self.inside, "kubelet", *flags)


def _provide_volumes(plane: ControlPlane) -> None:
    """Gives each claim an empty folder that all nodes can mount. It belongs to root, like a new disk."""
    while True:
        for claim in plane.items("/api/v1/persistentvolumeclaims"):
            folder = SCRATCH / "volumes" / claim["metadata"]["uid"]
            if not folder.exists():
                (folder / "lost+found").mkdir(0o700, parents=True)
                plane.call("POST", "/api/v1/persistentvolumes", _volume(claim, folder))
        time.sleep(1)


def _volume(claim: Json, folder: pathlib.Path) -> Json:
    any_node = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "Exists"}]}
    spec = {
        "claimRef": {key: claim["metadata"][key] for key in ("namespace", "name", "uid")},
        "capacity": claim["spec"]["resources"]["requests"],
        "accessModes": claim["spec"]["accessModes"],
        "storageClassName": claim["spec"]["storageClassName"],
        # The kubelet applies `fsGroup` to this type, but not to `hostPath`.
        "local": {"path": str(folder)},
        "nodeAffinity": {"required": {"nodeSelectorTerms": [any_node]}},
    }
    return {"metadata": {"name": f"volume-{folder.name}"}, "spec": spec}
