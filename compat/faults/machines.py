"""A machine for each broker: a network namespace, a small file system and a clock of its own.

The calling process must have network and mount namespaces of its own. The machines are connected by
a bridge in there, so nothing reaches the real network, and nothing is left when the process ends.
"""

import contextlib
import os
import pathlib
import shutil
import subprocess
import typing

from driver import brokers

#: Space that a full disk has left, in bytes. It is less than the broker's reserve.
LEFT_BYTES = 64 << 20


def shell(command: str, text: str = "") -> None:
    subprocess.run(command.split(), input=text, text=True, check=True)


def host(id: int) -> str:
    """Returns the address of a machine on the bridge."""
    return f"10.99.0.{id}"


def create_bridge() -> None:
    """Creates the network to which the machines and the clients are connected."""
    pathlib.Path("/run/netns").mkdir(exist_ok=True)
    shell("mount -t tmpfs names /run/netns")
    shell("ip -batch -", f"link set lo up\nlink add hub up type bridge\naddr add {host(254)}/24 dev hub\n")


class Machine:
    """The machine of one broker."""

    def __init__(self, id: int, broker: brokers.Process):
        self.inside = f"nsenter --net=/run/netns/m{id}"
        self.folder, self.clock = broker.folder, broker.folder / "clock"
        shell("ip -batch -", f"netns add m{id}\nlink add v{id} up master hub type veth peer name eth0 netns m{id}\n")
        shell(f"{self.inside} ip -batch -", f"link set lo up\nlink set eth0 up\naddr add {host(id)}/24 dev eth0\n")
        shell(f"mount -t tmpfs -o size=4g disk {self.folder}")
        self.shift_clock(0)
        library = next(pathlib.Path("/usr/lib").glob("*/faketime/libfaketimeMT.so.1"))
        clock = [f"FAKETIME_TIMESTAMP_FILE={self.clock}", "FAKETIME_CACHE_DURATION=1", "FAKETIME_DONT_FAKE_MONOTONIC=1"]
        broker.prefix = [*self.inside.split(), "env", f"LD_PRELOAD={library}", *clock]

    def shift_clock(self, seconds: int) -> None:
        """Sets the wall clock to the real time plus `seconds`."""
        new = self.clock.with_suffix(".new")
        new.write_text(f"{seconds:+}\n")
        new.replace(self.clock)

    @contextlib.contextmanager
    def dropping(self, hooks: list[str], condition: str = "") -> typing.Iterator[None]:
        """Drops packets between this broker and other brokers. `hooks` are "input" and "output"."""
        others = {"input": "iifname eth0 ip saddr", "output": "oifname eth0 ip daddr"}
        rule = lambda hook: f"{others[hook]} != {host(254)} {condition} drop"
        chains = "".join(f"chain {hook} {{ type filter hook {hook} priority 0; {rule(hook)}; }}\n" for hook in hooks)
        shell(f"{self.inside} nft -f -", f"table ip faults {{\n{chains}}}\n")
        yield
        shell(f"{self.inside} nft delete table ip faults")

    @contextlib.contextmanager
    def full_disk(self) -> typing.Iterator[None]:
        """Shrinks the file system to little more than what it holds."""
        shell(f"mount -o remount,size={shutil.disk_usage(self.folder).used + LEFT_BYTES} {self.folder}")
        yield
        shell(f"mount -o remount,size=4g {self.folder}")

    def remove(self) -> None:
        """Removes the file system and its folder."""
        shell(f"umount --lazy {self.folder}")
        os.rmdir(self.folder)
