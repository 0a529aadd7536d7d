"""Object stores for tests: a folder, and real servers on 127.0.0.1 or in a test's network namespace.

A client without credentials asks the metadata service of the machine's cloud. So each URL names its
endpoint, and `use_test_credentials` must be called before a broker starts.
"""

import base64
import contextlib
import email.utils
import hashlib
import hmac
import http.client
import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import time
import typing
from collections.abc import Iterator

from . import brokers, checks, tools

PROGRAMS = ["minio-server=2025.01.20", "seaweedfs=4.18"]
SERVERS, MODULES = tools.CACHE / "stores", tools.CACHE / "azurite"
HOST, BUCKET, PREFIX = "127.0.0.1", "events", "test"
#: The end of the name of a file that a broker is writing to a folder.
UPLOAD_SUFFIX = "~upload"
USER, SECRET = "testkey", "testsecret123"
AZURE_KEY = base64.b64encode(SECRET.encode()).decode()


def install(out: typing.TextIO) -> None:
    """Installs all servers."""
    install_programs(out)
    tools.need_program(out, "npm", "npm")
    tools.npm(out, tools.COMPAT / "tiered", MODULES)


def install_programs(out: typing.TextIO) -> None:
    """Installs MinIO and SeaweedFS."""

    def create_environment() -> None:
        if not shutil.which("micromamba"):
            raise tools.Failed("micromamba is missing; it installs MinIO and SeaweedFS from conda-forge")
        channel = ["--override-channels", "--channel", "conda-forge"]
        tools.run(out, "micromamba", "create", "--quiet", "--yes", "--prefix", SERVERS, *channel, *PROGRAMS)

    tools.once(out, SERVERS, " ".join(PROGRAMS), create_environment)


def use_test_credentials() -> None:
    """Replaces all variables of clouds in this process, from which brokers and servers inherit them."""
    for name in [name for name in os.environ if name.startswith(("AWS_", "AZURE_", "GOOGLE_"))]:
        del os.environ[name]
    os.environ.update(AWS_ACCESS_KEY_ID=USER, AWS_SECRET_ACCESS_KEY=SECRET, AZURE_STORAGE_ACCOUNT_KEY=AZURE_KEY)


class Store:
    """An object store whose files are in a temporary folder."""

    def __init__(self) -> None:
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix="compat-store-"))

    @property
    def url(self) -> str:
        """The value for `remote.storage.url`."""
        raise NotImplementedError

    def names(self) -> list[str]:
        """Returns the names of objects without the prefix. A server returns only its first page."""
        raise NotImplementedError

    def age_abandoned_uploads(self, begun_before: float) -> None:
        """Lets a day pass for the uploads that killed brokers have left, so that brokers remove them.

        A server drops such an upload by itself. `begun_before` is a time of `time.time`.
        """

    def start(self) -> None:
        """Makes the store ready for requests, with an empty bucket."""

    def stop(self) -> None:
        """Ends the store's process, if it has one."""


class Folder(Store):
    """A folder that all brokers share."""

    @property
    def url(self) -> str:
        return self.folder.as_uri()

    def names(self) -> list[str]:
        """Returns all files, including the temporary ones of uploads."""
        # Unlike `rglob`, `walk` tolerates folders that disappear meanwhile.
        return [os.path.relpath(f"{folder}/{file}", self.folder) for folder, _, files in os.walk(self.folder) for file in files]

    def age_abandoned_uploads(self, begun_before: float) -> None:
        for path in (self.folder / name for name in self.names() if name.endswith(UPLOAD_SUFFIX)):
            with contextlib.suppress(FileNotFoundError):
                if path.stat().st_mtime < begun_before:
                    os.utime(path, (0, 0))


class Server(Store):
    """A server that is a child of this process."""

    child: subprocess.Popen[bytes]

    def __init__(self, host: str = HOST) -> None:
        super().__init__()
        self.address = f"{host}:{brokers.free_port()}"
        self.port = self.address.rpartition(":")[2]
        self.log = tools.LOGS / f"{type(self).__name__.lower()}.store.log"

    def command(self) -> list[str]:
        """Returns the command that starts the server."""
        raise NotImplementedError

    def create_bucket(self) -> None:
        """Creates `BUCKET`."""
        raise NotImplementedError

    def start(self) -> None:
        with self.log.open("wb") as log:
            self.child = subprocess.Popen(self.command(), cwd=self.folder, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

        def create_bucket() -> None:
            try:
                self.create_bucket()
            except (OSError, tools.Failed) as failure:
                kind = checks.NotYet if self.child.poll() is None else tools.Failed
                raise kind(f"the store did not start: {failure}; see {self.log}") from None

        checks.eventually(create_bucket, brokers.READY_SECONDS, 0.1)

    def stop(self) -> None:
        self.child.kill()
        self.child.wait()

    def send(self, method: str, target: str, headers: dict[str, str]) -> bytes:
        """Sends a request without a body, and returns the body of a successful response."""
        with contextlib.closing(http.client.HTTPConnection(self.address, timeout=30)) as connection:
            connection.request(method, target, headers=headers)
            response = connection.getresponse()
            body = response.read()
        if response.status >= 300:
            raise tools.Failed(f"{method} {target}: {response.status} {body!r}")
        return body


class S3Server(Server):
    """A server with the API of S3."""

    @property
    def url(self) -> str:
        return f"s3://{BUCKET}/{PREFIX}?endpoint=http://{self.address}"

    def names(self) -> list[str]:
        return re.findall(f"<Key>{PREFIX}/(.*?)</Key>", self._call("GET", "list-type=2"))

    def create_bucket(self) -> None:
        self._call("PUT", "")

    def _call(self, method: str, query: str) -> str:
        """Sends a request for the bucket, with a signature of version 4."""
        now, empty = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime()), hashlib.sha256().hexdigest()
        headers = {"host": self.address, "x-amz-content-sha256": empty, "x-amz-date": now}
        scope, signed = f"{now[:8]}/us-east-1/s3/aws4_request", ";".join(headers)
        request = "\n".join([method, f"/{BUCKET}", query, *(f"{name}:{value}" for name, value in headers.items()), "", signed, empty])
        signature = f"AWS4{SECRET}".encode()
        for part in [*scope.split("/"), f"AWS4-HMAC-SHA256\n{now}\n{scope}\n{hashlib.sha256(request.encode()).hexdigest()}"]:
            signature = hmac.digest(signature, part.encode(), "sha256")
        authorization = f"AWS4-HMAC-SHA256 Credential={USER}/{scope}, SignedHeaders={signed}, Signature={signature.hex()}"
        return self.send(method, f"/{BUCKET}?{query}".rstrip("?"), headers | {"authorization": authorization}).decode()


class Minio(S3Server):
    """MinIO."""

    def command(self) -> list[str]:
        variables = [f"MINIO_ROOT_USER={USER}", f"MINIO_ROOT_PASSWORD={SECRET}", "MINIO_UPDATE=off", "MINIO_BROWSER=off"]
        return ["env", *variables, str(SERVERS / "bin" / "minio"), "server", "data", "--certs-dir", "certs", "--address", self.address]


class Seaweed(S3Server):
    """SeaweedFS, which takes its only user from the variables of AWS."""

    def __init__(self) -> None:
        super().__init__()
        self.grpc_ports = {part: brokers.free_port() for part in ("master", "volume", "filer", "s3")}

    def stop(self) -> None:
        super().stop()
        # No option moves these sockets into the folder.
        for part, port in self.grpc_ports.items():
            pathlib.Path(f"/tmp/seaweedfs-{part}-grpc-{port}.sock").unlink(missing_ok=True)

    def command(self) -> list[str]:
        return [
            *(str(SERVERS / "bin" / "weed"), "server", f"-dir={self.folder}", f"-ip={HOST}", f"-ip.bind={HOST}"),
            *("-master.telemetry=false", "-master.volumeSizeLimitMB=64", "-volume.max=100"),
            *("-s3", f"-s3.port={self.port}", "-s3.port.iceberg=0"),
            *(f"-{part}.localSocket={self.folder}/{part}.sock" for part in ("filer", "s3")),
            *(f"-{part}.port={brokers.free_port()}" for part in ("master", "volume", "filer")),
            *(f"-{part}.port.grpc={port}" for part, port in self.grpc_ports.items()),
        ]


class Azurite(Server):
    """Microsoft's emulator of Azure Blob Storage."""

    @property
    def url(self) -> str:
        return f"az://{BUCKET}/{PREFIX}?endpoint=http://{self.address}/{USER}&account_name={USER}"

    def command(self) -> list[str]:
        program = MODULES / "node_modules" / ".bin" / "azurite-blob"
        options = ["--blobHost", HOST, "--blobPort", self.port, "--disableTelemetry", "--skipApiVersionCheck", "--silent"]
        return ["env", f"AZURITE_ACCOUNTS={USER}:{AZURE_KEY}", str(program), *options]

    def names(self) -> list[str]:
        return re.findall(f"<Name>{PREFIX}/(.*?)</Name>", self._call("GET", ["comp=list", "restype=container"]))

    def create_bucket(self) -> None:
        self._call("PUT", ["restype=container"])

    def _call(self, method: str, query: list[str]) -> str:
        """Sends a request for the container, signed with the account's key. `query` must be sorted."""
        headers = {"x-ms-date": email.utils.formatdate(usegmt=True), "x-ms-version": "2021-08-06"}
        path, absent_headers = f"/{USER}/{BUCKET}", [""] * 11
        lines = [method, *absent_headers, *(f"{name}:{value}" for name, value in headers.items()), f"/{USER}{path}"]
        text = "\n".join(lines + [pair.replace("=", ":") for pair in query])
        signature = base64.b64encode(hmac.digest(SECRET.encode(), text.encode(), "sha256")).decode()
        return self.send(method, f"{path}?{'&'.join(query)}", headers | {"authorization": f"SharedKey {USER}:{signature}"}).decode()


@contextlib.contextmanager
def started(store: Store) -> Iterator[None]:
    """Runs the store for the duration of the `with` block. Its files are kept if the block fails."""
    try:
        store.start()
        yield
    finally:
        store.stop()
    shutil.rmtree(store.folder, ignore_errors=True)
