"""A server on 127.0.0.1 with the requests of S3 that a broker uses: `mock.py PORT DELAY_SECONDS`.

It keeps objects in memory and checks no signatures, so that it takes little CPU time and none of the
broker's disk. `GET /writes` returns the number of objects that were written.
"""

import http.server
import sys
import time
import urllib.parse

OBJECTS: dict[str, bytes] = {}
WRITTEN: list[str] = []


class Handler(http.server.BaseHTTPRequestHandler):
    """Answers each request after the delay."""

    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    delay_seconds = 0.0

    @property
    def key(self) -> str:
        """The path without the bucket."""
        return urllib.parse.unquote(urllib.parse.urlsplit(self.path).path)[1:].partition("/")[2]

    def do_PUT(self) -> None:
        length = int(self.headers.get("Content-Length", 0))
        body = self.rfile.read(length)
        if self.key and len(body) == length:
            OBJECTS[self.key] = body
            WRITTEN.append(self.key)
        self._answer(200)

    def do_DELETE(self) -> None:
        OBJECTS.pop(self.key, None)
        self._answer(204)

    def do_HEAD(self) -> None:
        body = OBJECTS.get(self.key)
        self._answer(404 if body is None else 200, body or b"")

    def do_GET(self) -> None:
        if self.path == "/writes":
            self._answer(200, str(len(WRITTEN)).encode())
        elif not self.key:
            self._list()
        elif (body := OBJECTS.get(self.key)) is None:
            self._answer(404, b"<Error><Code>NoSuchKey</Code></Error>")
        elif wanted := self.headers.get("Range"):
            first, last = map(int, wanted.removeprefix("bytes=").split("-"))
            part = memoryview(body)[first : last + 1]
            self._answer(206, part, f"bytes {first}-{first + len(part) - 1}/{len(body)}")
        else:
            self._answer(200, body)

    def _list(self) -> None:
        query = dict(urllib.parse.parse_qsl(urllib.parse.urlsplit(self.path).query))
        entries = [
            f"<Contents><Key>{key}</Key><Size>{len(body)}</Size><LastModified>2026-01-01T00:00:00Z</LastModified></Contents>"
            for key, body in sorted(OBJECTS.copy().items())
            if key.startswith(query.get("prefix", "")) and key > query.get("start-after", "")
        ]
        self._answer(200, f"<ListBucketResult>{''.join(entries)}</ListBucketResult>".encode())

    def _answer(self, status: int, body: bytes | memoryview = b"", content_range: str = "") -> None:
        time.sleep(self.delay_seconds)
        self.send_response_only(status)
        self.send_header("Content-Length", str(len(body)))
        self.send_header("ETag", '"0"')
        self.send_header("Last-Modified", "Thu, 01 Jan 2026 00:00:00 GMT")
        if content_range:
            self.send_header("Content-Range", content_range)
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(body)


class Server(http.server.ThreadingHTTPServer):
    """Accepts many connections at once. With the default queue of 5, some would wait for a second."""

    request_queue_size = 256


if __name__ == "__main__":
    Handler.delay_seconds = float(sys.argv[2])
    Server(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
