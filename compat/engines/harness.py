"""The parts that both suites use: images of other programs, HTTP, and the end of a run."""

import contextlib
import http.client
import os
import pathlib
import re
import ssl
import sys
import tarfile
import traceback
import typing
import urllib.parse
from collections.abc import Callable

from driver import checks

from . import isolation

WAIT_SECONDS = 300


def until[T](what: str, condition: Callable[[], T | None]) -> T:
    return checks.until(what, condition, WAIT_SECONDS, 1)


def pack(program: pathlib.Path, archive: pathlib.Path) -> None:
    """Writes a root file system that has a program as /bin/NAME, and its libraries."""
    with tarfile.open(archive, "w", dereference=True) as files:
        files.add(program, f"bin/{program.name}")
        # `ldd` fails for a static program.
        for library in re.findall(r"(/\S+) \(", isolation.attempt("ldd", program).stdout):
            files.add(library)
        # The loader needs its cache to find libraries outside its default folders.
        files.add("/etc/ld.so.cache")


def fetch(url: str, body: str | None = None, headers: dict[str, str] | None = None, authority: str = "") -> tuple[int, str]:
    """Returns the status and the body of an answer. The status is 0 if there is no answer."""
    parts = urllib.parse.urlsplit(url)
    connection = http.client.HTTPConnection(parts.netloc, timeout=60)
    if parts.scheme == "https":
        context = ssl.create_default_context(cafile=authority)
        connection = http.client.HTTPSConnection(parts.netloc, timeout=60, context=context)
    target = f"{parts.path}?{parts.query}".removesuffix("?")
    with contextlib.closing(connection):
        try:
            connection.request("POST" if body else "GET", target, body, {"Content-Type": "application/json"} | (headers or {}))
            response = connection.getresponse()
            return response.status, response.read().decode()
        except (OSError, http.client.HTTPException) as error:
            return 0, str(error)


def expect(url: str, text: str, body: str | None = None, headers: dict[str, str] | None = None, authority: str = "") -> None:
    """Waits until a request succeeds with an answer that contains `text`."""

    def check() -> None:
        status, answer = fetch(url, body, headers, authority)
        if status != 200 or text not in answer:
            raise checks.NotYet(f"{url} must answer with {text!r}, but says {status}: {answer[:300]}")

    checks.eventually(check, WAIT_SECONDS, 1)


def run_and_exit(test: Callable[[], None], describe: Callable[[], None]) -> typing.NoReturn:
    """Runs a test, and ends the process. After a failure, the state is printed before the error."""
    code = 0
    try:
        test()
    except Exception:  # noqa: BLE001
        code = 1
        isolation.print_logs()
        describe()
        traceback.print_exc(file=sys.stdout)
    sys.stdout.flush()
    # The clients of a failed test would delay an orderly exit.
    os._exit(code)
