"""The network of the pods: a bridge, a namespace for each pod, and the DNS of the services.

There is no proxy. The name of a service leads directly to its ready endpoints, and so does the name
in its annotation for ExternalDNS.
"""

import collections
import itertools
import pathlib
import socket
import struct
import threading

from .control_plane import Json, run

GATEWAY = "10.99.0.1"
HOST_ANNOTATION = "external-dns.alpha.kubernetes.io/hostname"
TYPE_A = b"\0\1"


class PodNetwork:
    """The bridge and its name server, which the calling process uses too."""

    def __init__(self, folder: pathlib.Path):
        self.records: dict[str, list[str]] = {}
        self.numbers = itertools.count(2)
        pathlib.Path("/run/netns").mkdir(exist_ok=True)
        run("mount", "-t", "tmpfs", "names", "/run/netns")
        # Without an address of its own, the bridge would take that of a pod, and change it.
        bridge = "link add hub address 02:00:00:00:00:01 up type bridge"
        run("ip", "-batch", "-", text=f"link set lo up\n{bridge}\naddr add {GATEWAY}/16 dev hub\n")
        self.resolver = folder / "resolv.conf"
        self.resolver.write_text(f"nameserver {GATEWAY}\n")
        run("mount", "--bind", self.resolver, "/etc/resolv.conf")
        self.server = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.server.bind((GATEWAY, 53))
        threading.Thread(target=self._serve, daemon=True).start()

    def attach(self) -> tuple[str, str]:
        """Returns the name and the address of a new namespace. No address is used twice."""
        number = next(self.numbers)
        name, address = f"pod{number}", f"10.99.{number // 256}.{number % 256}"
        link = f"link add {name} up master hub type veth peer name eth0 netns {name}"
        run("ip", "-batch", "-", text=f"netns add {name}\n{link}\n")
        inside = f"link set lo up\nlink set eth0 up\naddr add {address}/16 dev eth0\n"
        run("nsenter", f"--net=/run/netns/{name}", "ip", "-batch", "-", text=inside)
        return name, address

    def detach(self, name: str) -> None:
        run("ip", "-batch", "-", text=f"link delete {name}\nnetns delete {name}\n")

    def publish(self, services: list[Json], slices: list[Json]) -> None:
        """Replaces the records by those of these services and their endpoint slices."""
        endpoints: dict[tuple[str, str], list[Json]] = collections.defaultdict(list)
        for one in slices:
            key = one["metadata"]["namespace"], one["metadata"]["labels"]["kubernetes.io/service-name"]
            endpoints[key] += [endpoint for endpoint in one["endpoints"] or [] if endpoint["conditions"]["ready"]]
        records: dict[str, list[str]] = collections.defaultdict(list)
        for metadata in (service["metadata"] for service in services):
            domain = f"{metadata['name']}.{metadata['namespace']}.svc.cluster.local"
            for endpoint in endpoints[metadata["namespace"], metadata["name"]]:
                names = [domain, metadata.get("annotations", {}).get(HOST_ANNOTATION)]
                names += [f"{endpoint['hostname']}.{domain}"] if "hostname" in endpoint else []
                for name in filter(None, names):
                    records[name] += endpoint["addresses"]
        self.records = dict(records)

    def _serve(self) -> None:
        while True:
            query, client = self.server.recvfrom(512)
            self.server.sendto(self._answer(query), client)

    def _answer(self, query: bytes) -> bytes:
        at, labels = 12, []
        while query[at]:
            labels.append(query[at + 1 : at + 1 + query[at]].decode().lower())
            at += 1 + query[at]
        known = self.records.get(".".join(labels), [])
        addresses = known if query[at + 1 : at + 3] == TYPE_A else []
        # The flags are those of an authoritative answer; 3 means that the name does not exist.
        head = query[:2] + struct.pack(">5H", 0x8580 | (0 if known else 3), 1, len(addresses), 0, 0)
        record = struct.pack(">HHHIH", 0xC00C, 1, 1, 0, 4)
        return head + query[12 : at + 5] + b"".join(record + socket.inet_aton(address) for address in addresses)
