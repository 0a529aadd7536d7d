"""Checks the exit code of a start whose listener has a host name that does not resolve.

systemd starts a broker again after code 71, but not after code 64. The calling process must have
network and mount namespaces of its own, because it runs its own name server.
"""

import contextlib
import pathlib
import socket
import subprocess
import tempfile
import threading
from collections.abc import Iterator

from driver.checks import require, require_equal
from driver.options import Options

from .compose_network import shell

HOST = "broker.example."
FLAGS = ["--kafka-addr", "--admin-addr", "--registry-addr", "--proxy-addr", "--iceberg-addr"]
#: The response codes of RFC 1035.
SERVER_FAILURE, NAME_ERROR, REFUSED = 2, 3, 5
#: The state of the name server, its response code, and the exit code of the broker.
CASES = [
    ("does not run", None, 71),
    ("fails", SERVER_FAILURE, 71),
    ("refuses", REFUSED, 71),
    ("does not know the name", NAME_ERROR, 64),
]
NSCD = pathlib.Path("/run/nscd")
SECONDS = 60


def main(options: Options) -> None:
    shell("ip", "link", "set", "lo", "up")
    # The C library would ask the machine's cache of names, whose socket is in this folder.
    if NSCD.exists():
        shell("mount", "-t", "tmpfs", "nscd", NSCD)
    with tempfile.TemporaryDirectory(prefix="compat-name-server-") as name:
        folder = pathlib.Path(name)
        for file, text in (("resolv.conf", "nameserver 127.0.0.1\n"), ("nsswitch.conf", "hosts: dns\n")):
            (folder / file).write_text(text)
            shell("mount", "--bind", folder / file, f"/etc/{file}")
        for state, response_code, expected in CASES:
            with contextlib.nullcontext() if response_code is None else name_server(response_code):
                for flag in FLAGS:
                    ended = start(options.bin, folder / "data", flag)
                    what = f"{flag} with a name server that {state}"
                    require(f"`{HOST}` cannot be resolved" in ended.stderr, f"{what}: {ended.stderr}")
                    require_equal(f"the exit code for {what}", ended.returncode, expected)
    print(f"result: {len(CASES) * len(FLAGS)} starts")


def start(program: pathlib.Path, data: pathlib.Path, flag: str) -> subprocess.CompletedProcess[str]:
    """Runs a single broker until it ends. Its address for `flag` has the host HOST."""
    words = [str(program), "start", "--shards", "1", "--data-dir", str(data), flag, f"{HOST}:9000"]
    return subprocess.run(words, capture_output=True, text=True, timeout=SECONDS, check=False)


@contextlib.contextmanager
def name_server(response_code: int) -> Iterator[None]:
    """Answers each query with `response_code` and no records, for the duration of the `with` block."""

    def answer(server: socket.socket) -> None:
        while True:
            query, client = server.recvfrom(512)
            if not query:
                return
            # The two bytes of flags say that this is the response of a recursive server.
            server.sendto(query[:2] + bytes([0x81, 0x80 | response_code]) + query[4:], client)

    with socket.socket(type=socket.SOCK_DGRAM) as server:
        server.bind(("127.0.0.1", 53))
        thread = threading.Thread(target=answer, args=(server,))
        thread.start()
        try:
            yield
        finally:
            server.sendto(b"", server.getsockname())
            thread.join()
