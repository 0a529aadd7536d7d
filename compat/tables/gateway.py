"""A server before the reference catalog that behaves like a hosted catalog.

The gateway has TLS with a private authority, a warehouse with a prefix, and one kind of login. It
also loses the replies to some commits that have succeeded.
"""

import base64
import collections
import contextlib
import http.client
import http.server
import json
import pathlib
import secrets
import site
import ssl
import tempfile
import threading
import time
import typing
import urllib.parse
from collections.abc import Iterator

from driver import stores, tools

VENV, PACKAGE = tools.CACHE / "tables-gateway-venv", "botocore<2"
WAREHOUSE, PREFIX = "arn:lake/a b", "catalogs/arn%3Alake"
TOKEN, CLIENT, SECRET, SCOPE = "fixed-token", "broker", "oauth+secret", "PRINCIPAL_ROLE:ALL"
REGION, SESSION_TOKEN = "eu-west-1", "session/token=="
TOKEN_SECONDS = 4
LOGINS = {
    "token": {"token": TOKEN},
    "oauth": {"oauth.client.id": CLIENT, "oauth.client.secret": SECRET, "oauth.scope": SCOPE},
    "sigv4": {"sigv4.region": REGION},
}


def install(out: typing.TextIO) -> None:
    """Installs OpenSSL and Amazon's signer."""
    tools.need_program(out, "openssl", "openssl")
    tools.light_venv(out, VENV, [PACKAGE])


class Gateway(http.server.ThreadingHTTPServer):
    """The server, with the settings by which a broker uses it."""

    def __init__(self, catalog_url: str, login: str, folder: pathlib.Path) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.catalog_address, self.login = catalog_url.removeprefix("http://"), login
        #: The expiry of each token.
        self.tokens = {TOKEN: float("inf")} if login == "token" else {}
        #: The statuses that replace the replies to the next commits. 0 closes the connection.
        self.losses: collections.deque[int] = collections.deque()
        self.refusals = 0
        self.socket = _tls(folder).wrap_socket(self.socket, server_side=True)
        own = {"url": f"https://127.0.0.1:{self.server_port}/api/", "warehouse": WAREHOUSE, "ssl.ca.location": f"{folder}/ca.pem"}
        self.settings = {f"iceberg.catalog.{name}": value for name, value in (own | LOGINS[login]).items()}


class Handler(http.server.BaseHTTPRequestHandler):
    """One connection of a broker."""

    server: Gateway
    protocol_version = "HTTP/1.1"

    def serve(self) -> None:
        status, body = self._answer(self.rfile.read(int(self.headers.get("content-length", 0))))
        if not status:
            self.close_connection = True
            return
        self.server.refusals += status == 401
        self.send_response(status)
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    do_GET = do_POST = do_DELETE = serve

    def _answer(self, body: bytes) -> tuple[int, bytes]:
        path, _, query = self.path.partition("?")
        if path == "/api/v1/oauth/tokens":
            return self._issue(body)
        if not (self._is_signed(body) if self.server.login == "sigv4" else self._has_token()):
            return 401, b""
        if path == "/api/v1/config" and urllib.parse.parse_qs(query) == {"warehouse": [WAREHOUSE]}:
            config = json.loads(self._forward("/v1/config", body)[1])
            config["overrides"]["prefix"] = PREFIX
            return 200, json.dumps(config).encode()
        if not path.startswith(f"/api/v1/{PREFIX}/"):
            return 404, b""
        status, reply = self._forward(self.path.replace(f"/api/v1/{PREFIX}", "/v1"), body)
        if status == 200 and b"add-snapshot" in body and self.server.losses:
            return self.server.losses.popleft(), b""
        return status, reply

    def _issue(self, form: bytes) -> tuple[int, bytes]:
        is_client = self.headers["authorization"] == "Basic " + base64.b64encode(f"{CLIENT}:{SECRET}".encode()).decode()
        if not is_client or urllib.parse.parse_qs(form.decode()) != {"grant_type": ["client_credentials"], "scope": [SCOPE]}:
            return 401, b'{"error": "invalid_client"}'
        token = secrets.token_hex()
        self.server.tokens[token] = time.monotonic() + TOKEN_SECONDS
        return 200, json.dumps({"access_token": token, "token_type": "bearer", "expires_in": TOKEN_SECONDS}).encode()

    def _has_token(self) -> bool:
        return self.server.tokens.get(self.headers.get("authorization", "").removeprefix("Bearer "), 0) > time.monotonic()

    def _is_signed(self, body: bytes) -> bool:
        """Returns whether botocore signs the request as the broker has."""
        from botocore import auth, awsrequest, credentials  # type: ignore[import-not-found]

        signer = auth.SigV4Auth(credentials.Credentials(stores.USER, stores.SECRET), "glue", REGION)
        request = awsrequest.AWSRequest(self.command, f"https://{self.headers['host']}{self.path}", data=body)
        request.headers["X-Amz-Content-SHA256"] = signer.payload(request)
        request.headers["X-Amz-Security-Token"] = SESSION_TOKEN
        request.headers["X-Amz-Date"] = request.context["timestamp"] = self.headers["x-amz-date"]
        signature = signer.signature(signer.string_to_sign(request, signer.canonical_request(request)), request)
        signer._inject_signature_to_request(request, signature)
        return all(self.headers[name] == value for name, value in request.headers.items())

    def _forward(self, target: str, body: bytes) -> tuple[int, bytes]:
        with contextlib.closing(http.client.HTTPConnection(self.server.catalog_address, timeout=60)) as connection:
            connection.request(self.command, target, body or None, {"content-type": "application/json"})
            response = connection.getresponse()
            return response.status, response.read()


def _tls(folder: pathlib.Path) -> ssl.SSLContext:
    new = ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"]
    tools.output(*new, "-subj", "/CN=authority", "-keyout", folder / "ca.key", "-out", folder / "ca.pem")
    leaf = ["-subj", "/CN=catalog", "-addext", "subjectAltName=IP:127.0.0.1", "-addext", "basicConstraints=CA:FALSE"]
    tools.output(*new, *leaf, "-CA", folder / "ca.pem", "-CAkey", folder / "ca.key", "-keyout", folder / "key", "-out", folder / "chain")
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(folder / "chain", folder / "key")
    return context


@contextlib.contextmanager
def started(catalog_url: str, login: str) -> Iterator[Gateway]:
    """Runs a gateway that demands one of `LOGINS`."""
    site.addsitedir(str(next(VENV.glob("lib/*/site-packages"))))
    with tempfile.TemporaryDirectory() as folder, Gateway(catalog_url, login, pathlib.Path(folder)) as gateway:
        threading.Thread(target=gateway.serve_forever, daemon=True).start()
        try:
            yield gateway
        finally:
            gateway.shutdown()
