"""The real nginx in front of a broker."""

import contextlib
import pathlib
import socket
import subprocess
import tempfile
from collections.abc import Iterator

from driver import brokers

from .values import eventually

#: Only the places of files, and the room for bursts, differ from the defaults.
CONFIGURATION = """
daemon off;
master_process off;
pid nginx.pid;
events { worker_connections 2048; }
http {
  access_log off;
  client_body_temp_path body;
  proxy_temp_path proxy;
  fastcgi_temp_path fastcgi;
  uwsgi_temp_path uwsgi;
  scgi_temp_path scgi;
  server { listen 127.0.0.1:%d; %s }
}
"""


@contextlib.contextmanager
def nginx(locations: str, port: int | None = None) -> Iterator[int]:
    """Runs nginx with these directives of a server on the loopback address, and yields its port."""
    port = port or brokers.free_port()
    with tempfile.TemporaryDirectory() as folder:
        pathlib.Path(folder, "nginx.conf").write_text(CONFIGURATION % (port, locations))
        with subprocess.Popen(["nginx", "-p", folder, "-c", "nginx.conf", "-e", "stderr"]) as child:

            def listens() -> bool:
                with socket.socket() as probe:
                    return child.poll() is None and probe.connect_ex(("127.0.0.1", port)) == 0

            try:
                eventually(listens)
                yield port
            finally:
                child.kill()
