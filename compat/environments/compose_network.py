"""The network of a Compose project: a bridge, host names, and ports that are published on loopback.

The calling process plays the host. It must have network and mount namespaces of its own.
"""

import contextlib
import itertools
import pathlib
import socket
import subprocess
import threading

#: The file that all containers have as /etc/hosts. Like Docker's DNS, it knows only started ones.
HOSTS = pathlib.Path("/run/hosts")
SUBNET = "10.98.0"


def shell(*words: object, text: str = "") -> None:
    subprocess.run([str(word) for word in words], input=text, text=True, check=True)


class Network:
    """The bridge and its members."""

    def __init__(self) -> None:
        shell("mount", "-t", "tmpfs", "run", "/run")
        steps = f"link set lo up\nlink add hub up type bridge\naddr add {SUBNET}.1/24 dev hub\n"
        shell("ip", "-batch", "-", text=steps)
        self._numbers = itertools.count(2)
        #: The address and port of a container, by the published port.
        self._targets: dict[int, tuple[str, int]] = {}
        self.forget_names()

    def forget_names(self) -> None:
        HOSTS.write_text("127.0.0.1 localhost\n")

    def join(self, names: list[str], ports: list[str]) -> list[str]:
        """Adds a member with `ports` as `HOST:CONTAINER`. Returns the words that run a command in it."""
        number = next(self._numbers)
        address, name = f"{SUBNET}.{number}", f"member{number}"
        link = f"link add v{number} up master hub type veth peer name eth0 netns {name}"
        shell("ip", "-batch", "-", text=f"netns add {name}\n{link}\n")
        inside = ["nsenter", f"--net=/run/netns/{name}"]
        steps = f"link set lo up\nlink set eth0 up\naddr add {address}/24 dev eth0\nroute add default via {SUBNET}.1\n"
        shell(*inside, "ip", "-batch", "-", text=steps)
        with HOSTS.open("a") as hosts:
            hosts.write(f"{address} {' '.join(names)}\n")
        for pair in ports:
            published, own = map(int, pair.split(":"))
            is_new = published not in self._targets
            self._targets[published] = (address, own)
            if is_new:
                listener = socket.create_server(("127.0.0.1", published))
                threading.Thread(target=self._forward, args=(listener, published), daemon=True).start()
        return inside

    def _forward(self, listener: socket.socket, published: int) -> None:
        """Relays connections like Docker's proxy, which closes them while the container refuses."""
        while True:
            outer, _ = listener.accept()
            try:
                inner = socket.create_connection(self._targets[published])
            except OSError:
                outer.close()
                continue
            for ends in ((outer, inner), (inner, outer)):
                threading.Thread(target=_copy, args=ends, daemon=True).start()


def _copy(source: socket.socket, sink: socket.socket) -> None:
    with contextlib.suppress(OSError):
        sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        while piece := source.recv(1 << 16):
            sink.sendall(piece)
    with contextlib.suppress(OSError):
        sink.shutdown(socket.SHUT_WR)
