"""Buckets in MinIO, with the requests that an operator sends by hand."""

import contextlib
import hashlib
import hmac
import http.client
import json
import re
import time
import urllib.parse

from driver import stores, tools

NOT_FOUND = 404


class Bucket:
    """A new bucket. The names of its objects lack the prefix."""

    def __init__(self, server: stores.Minio, name: str) -> None:
        self.server, self.name = server, name
        self.url = f"s3://{name}/{stores.PREFIX}?endpoint=http://{server.address}"
        self._request("PUT", f"/{name}")

    def names(self, *folders: str) -> set[str]:
        """Returns the objects in these folders, or all objects."""
        found: list[str] = []
        while True:
            query = {"list-type": "2"} | ({"start-after": f"{stores.PREFIX}/{found[-1]}"} if found else {})
            page = (self._request("GET", f"/{self.name}", query) or b"").decode()
            found += re.findall(f"<Key>{stores.PREFIX}/(.*?)</Key>", page)
            if "<IsTruncated>true" not in page:
                return {name for name in found if not folders or name.partition("/")[0] in folders}

    def records(self) -> set[str]:
        """Returns the objects that have records."""
        return self.names("topics", "shared")

    def get(self, name: str) -> bytes | None:
        """Returns the content of an object, or None if it is missing."""
        return self._request("GET", self._path(name))

    def put(self, name: str, content: bytes) -> None:
        self._request("PUT", self._path(name), body=content)

    def delete(self, name: str) -> None:
        self._request("DELETE", self._path(name))

    def copy(self, names: set[str], target: Bucket) -> bool:
        """Copies objects to another bucket, and returns whether none was missing."""
        contents = {name: self.get(name) for name in names}
        for name, content in contents.items():
            if content is not None:
                target.put(name, content)
        return None not in contents.values()

    def contains(self, part: bytes) -> bool:
        """Returns whether an object has these bytes."""
        return any(part in (self.get(name) or b"") for name in self.names())

    def read_only_credentials(self) -> dict[str, str]:
        """Returns the variables of temporary credentials that can only list and read this bucket."""
        resources = [f"arn:aws:s3:::{self.name}", f"arn:aws:s3:::{self.name}/*"]
        policy = {"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": ["s3:ListBucket", "s3:GetObject"], "Resource": resources}]}
        form = urllib.parse.urlencode({"Action": "AssumeRole", "Version": "2011-06-15", "Policy": json.dumps(policy)})
        answer = (self._request("POST", "/", body=form.encode(), service="sts") or b"").decode()
        tags = {"AWS_ACCESS_KEY_ID": "AccessKeyId", "AWS_SECRET_ACCESS_KEY": "SecretAccessKey", "AWS_SESSION_TOKEN": "SessionToken"}
        return {name: re.findall(f"<{tag}>(.*?)</{tag}>", answer)[0] for name, tag in tags.items()}

    def _path(self, name: str) -> str:
        return f"/{self.name}/{stores.PREFIX}/{name}"

    def _request(self, method: str, path: str, query: dict[str, str] | None = None, body: bytes = b"", service: str = "s3") -> bytes | None:
        """Sends a request with a signature of version 4. Returns None for the status 404."""
        text = urllib.parse.urlencode(sorted((query or {}).items()), quote_via=urllib.parse.quote)
        now, digest = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime()), hashlib.sha256(body).hexdigest()
        headers = {"content-type": "application/x-www-form-urlencoded"} if service == "sts" else {}
        headers |= {"host": self.server.address, "x-amz-content-sha256": digest, "x-amz-date": now}
        scope, signed = f"{now[:8]}/us-east-1/{service}/aws4_request", ";".join(headers)
        request = "\n".join([method, path, text, *(f"{name}:{value}" for name, value in headers.items()), "", signed, digest])
        signature = f"AWS4{stores.SECRET}".encode()
        for part in [*scope.split("/"), f"AWS4-HMAC-SHA256\n{now}\n{scope}\n{hashlib.sha256(request.encode()).hexdigest()}"]:
            signature = hmac.digest(signature, part.encode(), "sha256")
        headers["authorization"] = f"AWS4-HMAC-SHA256 Credential={stores.USER}/{scope}, SignedHeaders={signed}, Signature={signature.hex()}"
        with contextlib.closing(http.client.HTTPConnection(self.server.address, timeout=60)) as connection:
            connection.request(method, f"{path}?{text}".rstrip("?"), body, headers)
            response = connection.getresponse()
            content = response.read()
        if response.status >= 300 and response.status != NOT_FOUND:
            raise tools.Failed(f"{method} {path}: {response.status} {content!r}")
        return None if response.status == NOT_FOUND else content
