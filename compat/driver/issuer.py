"""An OAuth 2 server for tests, which gives a signed token to every client."""

import base64
import contextlib
import http.server
import json
import pathlib
import subprocess
import threading
import time
import urllib.parse

from . import tools

AUDIENCE = "kafka"
ISSUER = "https://issuer.example"
#: The subject of the tokens.
SUBJECT = "oscar"
KEY_ID = "1"
LIFETIME_SECONDS = 3600
#: librdkafka's test 0126 also asks in the manner of Azure, and expects a refusal if one is missing.
AZURE_PARAMETERS = {"api-version", "resource", "client_id"}


class Issuer(contextlib.AbstractContextManager):
    """Serves these paths below `url` until the end of a `with` block:

    - `/keys`: the JWKS;
    - `/token`: a valid token;
    - `/expired`: a token that has expired;
    - `/forged`: a token whose signature was made with another key.
    """

    def __init__(self, folder: pathlib.Path):
        self._key, self._other_key = folder / "issuer.key", folder / "forger.key"
        for key in (self._key, self._other_key):
            tools.output("openssl", "genpkey", "-algorithm", "RSA", "-out", key)
        modulus = tools.output("openssl", "rsa", "-in", self._key, "-noout", "-modulus").strip().removeprefix("Modulus=")
        public = {"kty": "RSA", "use": "sig", "alg": "RS256", "kid": KEY_ID, "n": _encode(bytes.fromhex(modulus)), "e": "AQAB"}
        self._server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), _Handler)
        self._server.documents = {
            "/keys": lambda: {"keys": [public]},
            "/token": lambda: {"access_token": self.token()},
            "/expired": lambda: {"access_token": self.expired_token()},
            "/forged": lambda: {"access_token": self.forged_token()},
        }
        self.url = f"http://127.0.0.1:{self._server.server_port}"
        threading.Thread(target=self._server.serve_forever, daemon=True).start()

    def __exit__(self, *_: object) -> None:
        self._server.shutdown()

    def token(self, **claims: object) -> str:
        """Returns a token. `claims` replace those of a valid one."""
        return _sign(self._key, claims)

    def expired_token(self) -> str:
        now = int(time.time())
        return self.token(iat=now - 2 * LIFETIME_SECONDS, exp=now - LIFETIME_SECONDS)

    def forged_token(self) -> str:
        return _sign(self._other_key, {})


class _Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        path, _, query = self.path.partition("?")
        document = self.server.documents.get(path)
        if document is None:
            return self.send_error(404)
        if query and not AZURE_PARAMETERS <= urllib.parse.parse_qs(query).keys():
            return self.send_error(400)
        body = json.dumps(document()).encode()
        self.send_response(200)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def do_POST(self) -> None:
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.do_GET()

    def log_message(self, *_: object) -> None:
        """Keeps requests out of the log of the suite."""


def _sign(key: pathlib.Path, claims: dict[str, object]) -> str:
    now = int(time.time())
    valid = {"iss": ISSUER, "aud": AUDIENCE, "sub": SUBJECT, "client_id": SUBJECT, "iat": now, "exp": now + LIFETIME_SECONDS}
    parts = [{"alg": "RS256", "typ": "JWT", "kid": KEY_ID}, valid | claims]
    text = ".".join(_encode(json.dumps(part).encode()) for part in parts)
    signed = subprocess.run(["openssl", "dgst", "-sha256", "-sign", key], input=text.encode(), capture_output=True, check=True)
    return f"{text}.{_encode(signed.stdout)}"


def _encode(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).decode().rstrip("=")
