"""Runs sarama's own test of UpdateFeatures, from the published module, against three brokers.

sarama's functional tests reach the brokers through Toxiproxy, which is built from its Go module and
needs the ports 29091 to 29095 of 127.0.0.1.
"""

import contextlib
import json
import pathlib
import socket
import typing
import urllib.request

from admin import servers
from driver import brokers, cluster, tools
from driver.folders import suite
from driver.options import Options

MODULE = tools.COMPAT / "sarama"
PROGRAM, TOXIPROXY = tools.CACHE / "sarama.test", tools.CACHE / "toxiproxy"
TEST = "TestFuncAdminUpdateFeatures"
#: The names and ports of the proxies that the tests expect.
PROXIES = {f"kafka{number}": 29090 + number for number in range(1, 6)}
#: The test upgrades only features that are below their highest level, so these are disabled first.
DISABLED = ["group.version", "share.version", "transaction.version"]


def build(out: typing.TextIO) -> None:
    """Compiles the tests and Toxiproxy in the versions that compat/sarama/go.mod names."""
    tools.need_program(out, "go", "golang")
    tools.maven(out, tools.COMPAT / "java", tools.CACHE / "java")
    tools.run(out, "go", "test", "-c", "-vet=off", "-tags=functional", "-o", PROGRAM, "github.com/IBM/sarama", cwd=MODULE)
    tools.run(out, "go", "build", "-o", TOXIPROXY, "github.com/Shopify/toxiproxy/v2/cmd/server", cwd=MODULE)


@suite("sarama", "sarama's own test of UpdateFeatures", build, runs_kafka=True)
def sarama(options: Options, out: typing.TextIO) -> None:
    """Runs the test with Ailurus, or with Apache Kafka as the oracle."""
    with _reserved(PROXIES.values()):
        wish, port = cluster.Wish("sarama", {}), brokers.free_port()
        tested = cluster.of_kafka(wish, 3, out, servers.SmallKafka) if options.oracle else options.cluster(wish.name, {})
    with _toxiproxy(port, [member.address for member in tested.members.values()]) as url, cluster.started(tested):
        tested.wait_formed()
        tools.run(out, *tools.kafka_tool("FeatureCommand"), "--bootstrap-server", tested.address, "disable", *(f"--feature={name}" for name in DISABLED))
        tools.run(out, PROGRAM, "-test.v", "-test.timeout=180s", f"-test.run=^{TEST}$", TOXIPROXY_ADDR=url, KAFKA_VERSION="4.4.0")
    log = pathlib.Path(out.name).read_text()
    if f"--- PASS: {TEST} " not in log:
        raise tools.Failed(f"{TEST} has not run")
    upgraded = log.partition("upgraded features: ")[2].partition("\n")[0]
    if missing := [name for name in DISABLED if name not in upgraded]:
        raise tools.Failed(f"{TEST} has not upgraded {', '.join(missing)}")


@contextlib.contextmanager
def _reserved(ports: typing.Iterable[int]) -> typing.Iterator[None]:
    """Occupies ports, so that `brokers.free_port` does not choose them. Fails if one is in use."""
    with contextlib.ExitStack() as stack:
        for port in ports:
            try:
                stack.enter_context(socket.create_server(("127.0.0.1", port)))
            except OSError as error:
                raise tools.Failed(f"sarama's tests need the port {port}: {error}") from None
        yield


@contextlib.contextmanager
def _toxiproxy(port: int, upstreams: list[str]) -> typing.Iterator[str]:
    """Runs Toxiproxy with all proxies, which lead to `upstreams` in turn. Yields the URL of its API."""
    words = [str(TOXIPROXY), "-host", "127.0.0.1", "-port", str(port)]
    server = brokers.Prepared(words, f"127.0.0.1:{port}", tools.LOGS / "sarama.toxiproxy.log")
    server.log.unlink(missing_ok=True)
    url = f"http://{server.address}"
    server.start()
    try:
        server.wait_ready()
        for index, (name, listening) in enumerate(PROXIES.items()):
            proxy = {"name": name, "listen": f"127.0.0.1:{listening}", "upstream": upstreams[index % len(upstreams)]}
            try:
                urllib.request.urlopen(f"{url}/proxies", json.dumps(proxy).encode(), brokers.READY_SECONDS).close()
            except OSError as error:
                raise tools.Failed(f"Toxiproxy has not created {proxy}: {error}; see {server.log}") from None
        yield url
    finally:
        server.kill()
