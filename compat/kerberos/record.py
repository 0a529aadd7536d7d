"""Records the files and the replies of MIT's Kerberos for the client's unit tests.

A test fails at its first request without a recorded reply. This script sends such requests to a
new KDC, and repeats the tests until none is left. Its arguments are the command that runs them.
"""

import base64
import pathlib
import re
import socket
import subprocess
import sys
import tempfile
import time

from driver import checks, tools

from .kdc import AES_TYPES, PARTNER_REALM, Kdc, started

CRATE = tools.ROOT / "crates" / "security"


def add_accounts(kdc: Kdc) -> None:
    for name in AES_TYPES:
        kdc.add(name, types=[name])
        kdc.add(f"kafka/{name}", types=[name])
    for name in ("kafka/localhost", "kafka/referred.example.test", "rotated", "outdated", "retyped", "deleted"):
        kdc.add(name, types=AES_TYPES[1:2])
    kdc.add("guest", realm=PARTNER_REALM)
    kdc.add("unproven", "-requires_preauth")
    kdc.add("locked", "-allow_tix")
    kdc.add("weak", types=["arcfour-hmac"])
    kdc.rotate("rotated", types=AES_TYPES[:2])
    kdc.admin("cpw", "-randkey", "outdated")
    kdc.admin("cpw", "-randkey", "-e", f"{AES_TYPES[0]}:normal", "retyped")
    kdc.admin("delprinc", "deleted")


def add_caches(kdc: Kdc) -> None:
    config = kdc.config.read_text()
    for version in (3, 4):
        cache = kdc.folder / f"{version}.cache"
        kdc.config.write_text(f"{config}[libdefaults]\n  ccache_type = {version}\n")
        kdc.kinit("rotated", cache, "-l", "1h", "-r", "1d")
        kdc.run("kvno", "-c", cache, "kafka/localhost")


def ask(kdc: Kdc, request: bytes) -> bytes:
    with socket.create_connection(("127.0.0.1", kdc.port), 10) as connection, connection.makefile("rb") as replies:
        connection.sendall(len(request).to_bytes(4) + request)
        return replies.read(int.from_bytes(replies.read(4)))


def main() -> int:
    with tempfile.TemporaryDirectory() as folder, started(pathlib.Path(folder)) as kdc:
        add_accounts(kdc)
        add_caches(kdc)
        now = int(time.time()) + 1
        checks.until("a renewal extends a ticket", lambda: time.time() > now, 5)
        recorded = {file.name: file.read_bytes() for file in sorted(kdc.folder.iterdir()) if file.suffix in (".keytab", ".cache")}
        recorded["now"] = str(now).encode()
        while True:
            lines = [f"{name} {base64.b64encode(value).decode()}\n" for name, value in recorded.items()]
            (CRATE / "testdata" / "kdc-replies.txt").write_text("".join(lines))
            tests = subprocess.run([*sys.argv[1:], "kerberos::client"], cwd=CRATE, stdout=subprocess.PIPE, text=True, check=False)
            if not (requests := re.findall(r"no reply is recorded for (\S+)", tests.stdout)):
                print(tests.stdout)
                return tests.returncode
            recorded |= {request: ask(kdc, base64.b64decode(request)) for request in requests}


if __name__ == "__main__":
    sys.exit(main())
