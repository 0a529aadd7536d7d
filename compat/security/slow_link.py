"""A TCP proxy that delays each response of a broker, and then the end of the connection."""

import contextlib
import socket
import socketserver
import threading
import time
import typing

DELAY_SECONDS = 0.1


@contextlib.contextmanager
def to(address: str) -> typing.Iterator[str]:
    """Yields the address of a proxy for a listener."""
    host, _, port = address.rpartition(":")

    def serve(client: socket.socket, *_: object) -> None:
        with socket.create_connection((host, int(port))) as broker:
            threading.Thread(target=_copy, args=(client, broker, 0), daemon=True).start()
            _copy(broker, client, DELAY_SECONDS)

    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), serve) as server:
        server.daemon_threads = True
        threading.Thread(target=server.serve_forever, args=(DELAY_SECONDS,), daemon=True).start()
        yield f"127.0.0.1:{server.server_address[1]}"
        server.shutdown()


def _copy(source: socket.socket, sink: socket.socket, delay_seconds: float) -> None:
    with contextlib.suppress(OSError):
        while data := source.recv(1 << 16):
            time.sleep(delay_seconds)
            sink.sendall(data)
        time.sleep(delay_seconds)
        sink.shutdown(socket.SHUT_WR)
