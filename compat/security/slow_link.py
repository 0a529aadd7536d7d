"""A TCP proxy that delays each response of a broker, and then the end of the connection."""

import contextlib
import socket
import socketserver
import threading
import time
import typing

DELAY_SECONDS = 0.1
#: The header of a TLS record has its type, a version, and the length in the last two bytes.
HEADER_BYTES = 5

Splitter = typing.Callable[[socket.socket], typing.Iterator[bytes]]


def as_received(source: socket.socket) -> typing.Iterator[bytes]:
    """Yields the bytes of each read."""
    while data := source.recv(1 << 16):
        yield data


def tls_records(source: socket.socket) -> typing.Iterator[bytes]:
    """Yields one TLS record at a time, so that the closing record is not sent together with the last response."""
    with source.makefile("rb") as stream:
        while header := stream.read(HEADER_BYTES):
            yield header + stream.read(int.from_bytes(header[-2:], "big"))


@contextlib.contextmanager
def to(address: str, split: Splitter = as_received) -> typing.Iterator[str]:
    """Yields the address of a proxy for a listener. It waits before each piece that `split` yields."""
    host, _, port = address.rpartition(":")

    def serve(client: socket.socket, *_: object) -> None:
        with socket.create_connection((host, int(port))) as broker:
            threading.Thread(target=_copy, args=(as_received(client), broker, 0), daemon=True).start()
            _copy(split(broker), client, DELAY_SECONDS)

    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), serve) as server:
        server.daemon_threads = True
        threading.Thread(target=server.serve_forever, args=(DELAY_SECONDS,), daemon=True).start()
        yield f"127.0.0.1:{server.server_address[1]}"
        server.shutdown()


def _copy(pieces: typing.Iterator[bytes], sink: socket.socket, delay_seconds: float) -> None:
    with contextlib.suppress(OSError):
        for piece in pieces:
            time.sleep(delay_seconds)
            sink.sendall(piece)
    # A reset of the source is an end too, and gets the same delay.
    time.sleep(delay_seconds)
    with contextlib.suppress(OSError):
        sink.shutdown(socket.SHUT_WR)
