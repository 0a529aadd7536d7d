"""Three brokers on this machine, which are set up by the blocks of a page of the documentation."""

import dataclasses
import os
import pathlib
import re
import shutil
import subprocess
import urllib.request

from driver import brokers, cluster as clusters, observe, tools

IDS = [1, 2, 3]
#: The ports that the pages name.
PLAINTEXT_PORT, SECURE_PORT, CLUSTER_PORT, ADMIN_PORT = 9092, 9093, 7092, 9644


@dataclasses.dataclass(frozen=True)
class Block:
    """A block of code in a page."""

    language: str
    text: str


def blocks(page: str, heading: str) -> list[Block]:
    """Returns the blocks between a heading of a page in docs/operations and the next heading."""
    text = (tools.ROOT / "docs" / "operations" / page).read_text()
    section = re.search(rf"^#+ {re.escape(heading)}\n(.*?)(?=^##+ |\Z)", text, re.MULTILINE | re.DOTALL)
    if section is None:
        raise tools.Failed(f"{page} has no heading `{heading}`")
    return [Block(*found) for found in re.findall(r"^```(\w+)\n(.*?)^```", section[1], re.MULTILINE | re.DOTALL)]


class Machine(brokers.Process):
    """A broker with its own address on the loopback interface, and its own configuration file."""

    def __init__(self, name: str, id: int, program: pathlib.Path, shards: int, admin_port: int):
        super().__init__(f"{name}-{id}")
        self.id, self.program, self.shards = id, program, shards
        self.admin = f"127.0.0.{id}:{admin_port}"
        self._settings: dict[str, str] = {}

    def command(self, shards: object = None) -> list[str]:
        file = self.folder / "ailurus.toml"
        file.write_text("".join(f"{name} = {value}\n" for name, value in self._settings.items()))
        return [str(self.program), "start", "--config", str(file), "--shards", str(self.shards), "--admin-addr", self.admin]

    def configure(self, name: str, value: str) -> None:
        """Takes a line of the first machine's configuration, and adapts it to this machine."""
        if name != "cluster.seeds":
            value = value.replace("127.0.0.1", f"127.0.0.{self.id}")
        value = value.replace("/etc/ailurus", str(self.folder)).replace("/var/lib/ailurus", str(self.folder / "data"))
        self._settings[name] = str(self.id) if name == "node.id" else value
        if name == "listeners":
            self.address = re.search(r"://([\d.:]+)", value)[1]

    def get(self, path: str) -> str:
        """Returns a page of the admin server, or an empty text if it does not answer with 200."""
        try:
            with urllib.request.urlopen(f"http://{self.admin}{path}", timeout=10) as response:
                return response.read().decode()
        except OSError:
            return ""


class Operator:
    """Does what a page says. The machine 10.0.0.N becomes 127.0.0.N, and each port a free one."""

    def __init__(self, name: str, program: pathlib.Path, shards: int, folder: pathlib.Path):
        self._ports = {port: brokers.free_port() for port in (PLAINTEXT_PORT, SECURE_PORT, CLUSTER_PORT, ADMIN_PORT)}
        self._program, self.folder = program, folder
        #: The lines of earlier commands that set variables.
        self._exports: list[str] = []
        self.machines = [Machine(name, id, program, shards, self._ports[ADMIN_PORT]) for id in IDS]
        self.cluster = clusters.Cluster(self.machines)

    def adapt(self, text: str) -> str:
        """Replaces the addresses in a text, and the path of the CA."""
        text = re.sub(r"10\.0\.0\.(\d):(\d+)", lambda found: f"127.0.0.{found[1]}:{self._ports[int(found[2])]}", text)
        return text.replace("10.0.0.", "127.0.0.").replace("ca/ca.pem", str(self.folder / "ca" / "ca.pem"))

    def run(self, commands: str) -> str:
        """Runs shell commands, and returns their output."""
        commands = self.adapt(commands)
        script = "\n".join([f'ailurus() {{ "{self._program}" "$@"; }}', *self._exports, commands])
        self._exports += [line for line in commands.splitlines() if line.startswith("export ")]
        env = {name: value for name, value in os.environ.items() if not name.startswith("AILURUS_")}
        ended = subprocess.run(["bash", "-ec", script], cwd=self.folder, env=env, stdin=subprocess.DEVNULL, capture_output=True, text=True)
        print(commands, ended.stdout, ended.stderr, sep="")
        if ended.returncode != 0:
            raise tools.Failed(f"`{commands.strip()}` ended with {ended.returncode}: {ended.stderr}")
        return ended.stdout

    def copy_certificates(self) -> None:
        for machine in self.machines:
            shutil.copytree(self.folder / "ca" / "brokers" / f"127.0.0.{machine.id}", machine.folder / "tls")

    def configure(self, toml: str) -> None:
        """Changes the configuration files of all machines, for their next starts."""
        for name, value in re.findall(r"^(\S+) = (.*)$", self.adapt(toml), re.MULTILINE):
            for machine in self.machines:
                machine.configure(name, value)
        self.cluster.address = self.machines[0].address

    def restart_all(self) -> None:
        """Performs a rolling restart."""
        for machine in self.machines:
            observe.until(f"broker {machine.id} is safe to restart", lambda: self.cluster.check_running() or machine.get("/safe-to-restart"))
            machine.stop()
            machine.start()
            machine.wait_ready()

    def follow(self, page: str, heading: str) -> None:
        """Runs the commands of a section, and applies its settings with a rolling restart."""
        print(f"== {heading}")
        for block in blocks(page, heading):
            if block.language == "sh":
                self.run(block.text)
            elif block.language == "toml":
                self.configure(block.text)
                self.restart_all()
