"""All suites by name. A suite is first prepared (installed, compiled) and then runs against a
broker. It raises `Failed` if it does not pass.
"""

import argparse
import dataclasses
import subprocess
import sys
import typing
import urllib.request

from . import brokers, embedded, kafka_python, kgo, librdkafka, small, tools
from .brokers import Broker

SUITE_SECONDS = 240
FOUR_PARTITIONS = {"num.partitions": "4"}
#: With the default of five seconds between heartbeats, tests of groups would mostly wait.
SHORT_HEARTBEATS = {f"group.{kind}.{bound}heartbeat.interval.ms": "500" for kind in ("consumer", "share") for bound in ("min.", "")}


@dataclasses.dataclass
class Suite:
    """A test program, or a family of tests."""

    name: str
    about: str
    settings: dict[str, str] = dataclasses.field(default_factory=FOUR_PARTITIONS.copy)
    #: Whether the suite starts and kills the broker itself, so that it needs a broker of this
    #: driver.
    owns_broker: typing.ClassVar[bool] = False
    #: Whether each broker of a cluster is in its own rack.
    has_racks: typing.ClassVar[bool] = False

    def prepare(self, out: typing.TextIO) -> None:
        """Installs and compiles everything that does not need the broker."""

    def run(self, broker: Broker, options: argparse.Namespace, out: typing.TextIO) -> None:
        raise NotImplementedError

    def remark(self) -> str:
        """Returns a text that is printed after the duration of a passed suite."""
        return ""


class KcatSuite(Suite):
    """kcat: compat/kcat/suite.py."""

    def prepare(self, out: typing.TextIO) -> None:
        tools.need_program(out, "kcat", "kcat")

    def run(self, broker: Broker, options: argparse.Namespace, out: typing.TextIO) -> None:
        tools.run(out, sys.executable, "-u", tools.COMPAT / "kcat" / "suite.py", broker.address, timeout=SUITE_SECONDS)


class PythonSuite(Suite):
    """A client for Python: compat/python/scenario.py with the adapter for it."""

    def prepare(self, out: typing.TextIO) -> None:
        tools.python(out)

    def run(self, broker: Broker, options: argparse.Namespace, out: typing.TextIO) -> None:
        program = tools.COMPAT / "python" / "scenario.py"
        tools.run(out, tools.python(out), "-u", program, self.name, broker.address, timeout=SUITE_SECONDS)


class NodeSuite(Suite):
    """kafkajs: compat/kafkajs/suite.js."""

    def prepare(self, out: typing.TextIO) -> None:
        tools.need_program(out, "npm", "npm")
        tools.npm(out, tools.COMPAT / "kafkajs", tools.CACHE / "kafkajs")

    def run(self, broker: Broker, options: argparse.Namespace, out: typing.TextIO) -> None:
        modules = str(tools.CACHE / "kafkajs" / "node_modules")
        program = tools.COMPAT / "kafkajs" / "suite.js"
        tools.run(out, "node", program, broker.address, timeout=SUITE_SECONDS, NODE_PATH=modules)


class JavaSuite(Suite):
    """The Java client: compat/java/Suite.java."""

    def prepare(self, out: typing.TextIO) -> None:
        tools.maven(out, tools.COMPAT / "java", tools.CACHE / "java")
        tools.javac(out, sorted((tools.COMPAT / "java").glob("*.java")), tools.CACHE / "java", tools.CACHE / "java-suite")

    def run(self, broker: Broker, options: argparse.Namespace, out: typing.TextIO) -> None:
        flags = ["-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn"]
        classes = ["-cp", f"{tools.CACHE / 'java'}/*:{tools.CACHE / 'java-suite'}"]
        flags.append(f"-Dsuite.brokers={options.brokers}")
        tools.run(out, "java", *flags, *classes, "Suite", broker.address, timeout=SUITE_SECONDS)


class GoSuite(Suite):
    """franz-go: compat/franz."""

    program = tools.CACHE / "franz"

    def prepare(self, out: typing.TextIO) -> None:
        tools.need_program(out, "go", "golang")
        tools.run(out, "go", "build", "-o", self.program, ".", cwd=tools.COMPAT / "franz")

    def run(self, broker: Broker, options: argparse.Namespace, out: typing.TextIO) -> None:
        tools.run(out, self.program, broker.address, timeout=SUITE_SECONDS)


class KgoSuite(Suite):
    """franz-go's own tests."""

    passed = 0

    def prepare(self, out: typing.TextIO) -> None:
        kgo.build(out)

    def run(self, broker: Broker, options: argparse.Namespace, out: typing.TextIO) -> None:
        self.passed = kgo.run(broker.address, options.brokers, options.full, options.only.split(",") if options.only else [], out)

    def remark(self) -> str:
        return f", {self.passed} tests passed"


class RustSuite(Suite):
    """The crate rdkafka: compat/rdkafka, a workspace of its own."""

    target = tools.TARGET / "rdkafka"

    def prepare(self, out: typing.TextIO) -> None:
        tools.need_program(out, "make", "make")
        tools.need_program(out, "g++", "g++")
        tools.need_program(out, "pkg-config", "pkg-config")
        tools.need_library(out, "zlib.h", "zlib1g-dev")
        tools.need_library(out, "zstd.h", "libzstd-dev")
        manifest = tools.COMPAT / "rdkafka" / "Cargo.toml"
        build = ["cargo", "build", "--locked", "--manifest-path", manifest]
        quick = {"CFLAGS": "-O0 -g0", "CXXFLAGS": "-O0 -g0", "ZSTD_SYS_USE_PKG_CONFIG": "1", **librdkafka.QUICK_MAKE}
        tools.run(out, *build, timeout=1200, CARGO_TARGET_DIR=str(self.target), **quick)

    def run(self, broker: Broker, options: argparse.Namespace, out: typing.TextIO) -> None:
        tools.run(out, self.target / "debug" / "ailurus-compat-rdkafka", broker.address, timeout=SUITE_SECONDS)


class LibrdkafkaSuite(Suite):
    """librdkafka's own tests."""

    passed = 0
    has_racks = True

    def prepare(self, out: typing.TextIO) -> None:
        tools.maven(out, tools.COMPAT / "java", tools.CACHE / "java")
        librdkafka.build(out)
        librdkafka.build_java(tools.CACHE / "java", out)

    def run(self, broker: Broker, options: argparse.Namespace, out: typing.TextIO) -> None:
        scripts = librdkafka.kafka_scripts(tools.CACHE / "java")
        only = options.only.split(",") if options.only else []
        self.passed = librdkafka.run(broker.address, options.brokers, scripts, only, options.full, out)["passed"]

    def remark(self) -> str:
        return f", {self.passed} tests passed (target/compat/librdkafka.md)"


class PackageSuite(Suite):
    """The Debian package and the command that makes a release: compat/package."""

    owns_broker = True

    def run(self, broker: Broker, options: argparse.Namespace, out: typing.TextIO) -> None:
        tools.run(out, "cargo", "run", "--locked", "--package", "xtask", "--", "package", "--bin", broker.program)
        package = max((tools.TARGET / "package").glob("*.deb"), key=lambda path: path.stat().st_mtime)
        tools.run(out, sys.executable, "-u", tools.COMPAT / "package" / "suite.py", package, timeout=SUITE_SECONDS)
        tools.run(out, sys.executable, "-u", tools.COMPAT / "package" / "releasing.py", tools.TARGET / "debug" / "xtask")


class MetricsSuite(Suite):
    """Checks the broker's metrics and the alert rules with promtool."""

    def prepare(self, out: typing.TextIO) -> None:
        tools.need_program(out, "promtool", "prometheus")

    owns_broker = True

    def run(self, broker: Broker, options: argparse.Namespace, out: typing.TextIO) -> None:
        tools.run(out, "promtool", "check", "rules", tools.ROOT / "docs" / "operations" / "alerts.yml")
        with brokers.started(broker):
            for verb in (["topic", "create", "t"], ["consume", "t", "--group", "g", "--exit-at-end"]):
                tools.run(out, broker.program, *verb, "--bootstrap", broker.address)
            with urllib.request.urlopen(f"http://127.0.0.1:{broker.admin_port}/metrics") as metrics:
                text = metrics.read()
            checked = subprocess.run(["promtool", "check", "metrics"], input=text, stdout=out, stderr=subprocess.STDOUT)
            if checked.returncode != 0:
                raise tools.Failed("promtool reports an error in /metrics")


class TelemetrySuite(Suite):
    """The metrics of clients: compat/telemetry/suite.py."""

    owns_broker = True

    def prepare(self, out: typing.TextIO) -> None:
        tools.need_program(out, "promtool", "prometheus")
        tools.python(out)
        tools.maven(out, tools.COMPAT / "java", tools.CACHE / "java")

    def run(self, broker: Broker, options: argparse.Namespace, out: typing.TextIO) -> None:
        program, url = tools.COMPAT / "telemetry" / "suite.py", f"http://127.0.0.1:{broker.admin_port}/metrics"
        with brokers.started(broker):
            tools.run(out, tools.python(out), "-u", program, broker.address, url, timeout=SUITE_SECONDS)


class CrashSuite(Suite):
    """kill -9 under real producers: compat/crash/crash.py."""

    owns_broker = True
    #: Numbers of shards with which the broker is started in turn. If empty, the number in the
    #: arguments is used.
    shards: tuple[int, ...] = ()
    cycles, cycles_full = 10, 100

    def prepare(self, out: typing.TextIO) -> None:
        tools.python(out)

    def run(self, broker: Broker, options: argparse.Namespace, out: typing.TextIO) -> None:
        shards = ",".join(map(str, self.shards or (options.shards,)))
        words = ["--port", broker.port, "--log", broker.log, "--shards", shards]
        words += ["--cycles", self.cycles_full if options.full else self.cycles]
        words += ["--seed", options.seed] if options.seed is not None else []
        program = tools.COMPAT / "crash" / "crash.py"
        limit = SUITE_SECONDS * (10 if options.full else 1)
        tools.run(out, tools.python(out), "-u", program, *words, "--", *broker.command("{shards}"), timeout=limit)


class CrashShardsSuite(CrashSuite):
    """Like `CrashSuite`, with another number of shards at each start."""

    shards = (4, 1, 3, 2)


class FaultsSuite(Suite):
    """A cluster that fails under real clients: compat/faults."""

    owns_broker = True
    rounds, rounds_full = 20, 500
    flags: tuple[str, ...] = ()

    def prepare(self, out: typing.TextIO) -> None:
        for program, package in [("ip", "iproute2"), ("nft", "nftables"), ("faketime", "faketime")]:
            tools.need_program(out, program, package)
        _prepare_load(out)

    def run(self, broker: Broker, options: argparse.Namespace, out: typing.TextIO) -> None:
        folder, rounds = tools.COMPAT / "faults", options.rounds or (self.rounds_full if options.full else self.rounds)
        tools.run(out, sys.executable, "-m", "unittest", "discover", folder)
        words = [broker.program, "--brokers", max(3, options.brokers), "--rounds", rounds, *self.flags]
        words += ["--seed", options.seed] if options.seed is not None else []
        tools.run(out, "unshare", "--net", "--mount", tools.python(out), "-u", folder / "faults.py", *words, timeout=30 * rounds)


class TornSuite(Suite):
    """The checker for torn transactions: compat/torn."""

    owns_broker = True
    #: The time during which rounds of faults begin. The short form has one round.
    seconds, seconds_full = 1, 3600
    summary = tools.LOGS / "torn.txt"

    def prepare(self, out: typing.TextIO) -> None:
        tools.need_program(out, "go", "golang")
        tools.python(out)
        for program in ("torn", "proxy"):
            tools.run(out, "go", "build", "-o", tools.CACHE / f"franz-{program}", f"./{program}", cwd=tools.COMPAT / "franz")

    def run(self, broker: Broker, options: argparse.Namespace, out: typing.TextIO) -> None:
        folder, seconds = tools.COMPAT / "torn", options.seconds or (self.seconds_full if options.full else self.seconds)
        tools.run(out, sys.executable, "-m", "unittest", "discover", folder)
        words = ["--brokers", options.brokers, "--seconds", seconds, "--summary", self.summary]
        words += [] if options.oracle else ["--program", broker.program]
        words += ["--seed", options.seed] if options.seed is not None else []
        words += ["--tear"] if options.only == "tear" else []
        tools.run(out, tools.python(out), "-u", folder / "torn.py", *words, timeout=seconds + 4 * SUITE_SECONDS)

    def remark(self) -> str:
        return f": {self.summary.read_text()}"


class BalanceSuite(Suite):
    """Brokers and shards come and go under real clients: compat/balance."""

    owns_broker = True
    rounds, rounds_full = 20, 200
    #: The placement over time in the first round.
    table = tools.LOGS / "balance.txt"

    def prepare(self, out: typing.TextIO) -> None:
        _prepare_load(out)

    def run(self, broker: Broker, options: argparse.Namespace, out: typing.TextIO) -> None:
        rounds = options.rounds or (self.rounds_full if options.full else self.rounds)
        words = [broker.program, "--rounds", rounds, "--table", self.table]
        words += ["--only", options.only] if options.only else []
        words += ["--picture", options.picture] if options.picture else []
        self.table.write_text("")
        tools.run(out, tools.python(out), "-u", tools.COMPAT / "balance" / "balance.py", *words, timeout=SUITE_SECONDS + 30 * rounds)

    def remark(self) -> str:
        return "".join(f"\n  {line}" for line in self.table.read_text().splitlines())


@dataclasses.dataclass(kw_only=True)
class ScenarioSuite(Suite):
    """Java programs while brokers are killed: a script that uses driver/scenarios.py."""

    owns_broker = True
    #: The path of the script in compat.
    script: str
    #: The folder in compat with the pom.xml of the programs.
    project: str
    #: Java files of our own in that folder.
    sources: tuple[str, ...] = ()

    def prepare(self, out: typing.TextIO) -> None:
        project, jars = tools.COMPAT / self.project, tools.CACHE / self.project.replace("/", "-")
        tools.python(out)
        tools.maven(out, project, jars)
        if self.sources:
            tools.javac(out, [project / source for source in self.sources], jars, jars.with_name(f"{jars.name}-classes"))

    def run(self, broker: Broker, options: argparse.Namespace, out: typing.TextIO) -> None:
        words = ["--brokers", options.brokers, "--shards", options.shards]
        words += [] if options.oracle else ["--bin", broker.program]
        words += ["--only", options.only] if options.only else []
        words += ["--full"] if options.full else []
        tools.run(out, tools.python(out), "-u", tools.COMPAT / self.script, *words, timeout=3600)

    def remark(self) -> str:
        return _results(self.name)


@dataclasses.dataclass(kw_only=True)
class SecuritySuite(Suite):
    """A script in compat/security, which starts its own cluster."""

    owns_broker = True
    script: str

    def prepare(self, out: typing.TextIO) -> None:
        tools.need_program(out, "openssl", "openssl")
        tools.need_program(out, "go", "golang")
        tools.python(out)

    def run(self, broker: Broker, options: argparse.Namespace, out: typing.TextIO) -> None:
        words = ["--bin", brokers.binary(options, out) if options.oracle else broker.program, "--brokers", options.brokers, "--shards", options.shards]
        words += ["--oracle"] if options.oracle else []
        words += ["--only", options.only] if options.only else []
        words += ["--full"] if options.full else []
        limit = SUITE_SECONDS * (10 if options.full else 2)
        tools.run(out, tools.python(out), "-u", tools.COMPAT / "security" / self.script, *words, timeout=limit)

    def remark(self) -> str:
        return _results(self.name)


class SecurityClientsSuite(SecuritySuite):
    """Five clients and Kafka's tools with a secured cluster."""

    def prepare(self, out: typing.TextIO) -> None:
        super().prepare(out)
        tools.need_program(out, "npm", "npm")
        tools.npm(out, tools.COMPAT / "kafkajs", tools.CACHE / "kafkajs")
        tools.maven(out, tools.COMPAT / "java", tools.CACHE / "java")
        tools.javac(out, sorted((tools.COMPAT / "security").glob("*.java")), tools.CACHE / "java", tools.CACHE / "security-classes")
        tools.run(out, "go", "build", "-o", tools.CACHE / "franz-probe", "./probe", cwd=tools.COMPAT / "franz")


class SecurityTestsSuite(SecuritySuite):
    """The security tests that three clients publish."""

    def prepare(self, out: typing.TextIO) -> None:
        super().prepare(out)
        kafka_python.build(out)
        kgo.build(out)
        librdkafka.build(out)


@dataclasses.dataclass(kw_only=True)
class EmbeddedSuite(Suite):
    """Published integration tests that start their own clusters: compat/embedded."""

    owns_broker = True
    family: embedded.Family
    summary: str = ""

    def prepare(self, out: typing.TextIO) -> None:
        embedded.build(out)

    def run(self, broker: Broker, options: argparse.Namespace, out: typing.TextIO) -> None:
        self.summary = embedded.run(self.name, self.family, None if options.oracle else broker.program, options, out)

    def remark(self) -> str:
        return f", {self.summary}"


class SmallSuite(Suite):
    """A broker with little memory: compat/small."""

    owns_broker = True
    remarks: typing.ClassVar[list[str]] = []

    def prepare(self, out: typing.TextIO) -> None:
        tools.python(out)

    def run(self, broker: Broker, options: argparse.Namespace, out: typing.TextIO) -> None:
        only = options.only.split(",") if options.only else []
        self.remarks[:] = small.run(broker, options.full, only, out)

    def remark(self) -> str:
        return "".join(f"\n  {remark}" for remark in self.remarks)


def _results(suite: str) -> str:
    """Returns the lines of a suite's log that are marked as results."""
    lines = (tools.LOGS / f"{suite}.log").read_text().splitlines()
    return "".join(f"\n  {line.removeprefix('result: ')}" for line in lines if line.startswith("result: "))


def _prepare_load(out: typing.TextIO) -> None:
    """Installs the clients of compat/faults/clients.py."""
    tools.need_program(out, "go", "golang")
    tools.python(out)
    tools.maven(out, tools.COMPAT / "java", tools.CACHE / "java")
    tools.run(out, "go", "build", "-o", tools.CACHE / "franz-load", "./load", cwd=tools.COMPAT / "franz")


def _all() -> list[Suite]:
    return [
        KcatSuite("kcat", "kcat (librdkafka 2.0, as Debian has it)"),
        PythonSuite("confluent", "confluent-kafka for Python (librdkafka)", FOUR_PARTITIONS | SHORT_HEARTBEATS),
        PythonSuite(
            "kafka-python",
            "kafka-python",
            # Without a delay, it may wait for its first assignment for ever, with Apache Kafka too
            # (docs/protocol.md).
            {"num.partitions": "4", "group.initial.rebalance.delay.ms": "500"},
        ),
        PythonSuite("aiokafka", "aiokafka"),
        NodeSuite("kafkajs", "kafkajs"),
        GoSuite("franz-go", "franz-go", FOUR_PARTITIONS | SHORT_HEARTBEATS),
        # Like franz-go's own CI: its consumers can release one record five times, which would archive it.
        KgoSuite("kgo", "franz-go's own tests", SHORT_HEARTBEATS | {"group.share.delivery.count.limit": "10"}),
        RustSuite("rdkafka", "the Rust crate rdkafka (librdkafka)"),
        JavaSuite("java", "the Java client 4.x, its Admin and its console producer and consumer", FOUR_PARTITIONS | SHORT_HEARTBEATS),
        PackageSuite("package", "the Debian package: installed, started, upgraded, removed"),
        MetricsSuite("metrics", "promtool on /metrics and on the alert rules"),
        TelemetrySuite("telemetry", "kafka-client-metrics, and the metrics of two clients in /metrics", {"telemetry.enable": "true"}),
        SecurityClientsSuite("security", "five clients with TLS, SASL, ACLs and quotas; kafka-acls and kafka-configs; the audit", script="suite.py"),
        SecurityTestsSuite("security-tests", "the security tests of librdkafka, kafka-python and franz-go", script="published.py"),
        SecuritySuite("secure-rollout", "security is turned on for a new cluster, and for one under load", script="rollout.py"),
        CrashSuite("crash", "kill -9 under producers and a group; nothing acknowledged is lost"),
        CrashShardsSuite("crash-shards", "the same, with another number of shards after each kill"),
        FaultsSuite("faults", "a cluster is killed, paused, cut and emptied under three clients (Linux, as root)"),
        TornSuite("torn", "transactions stay whole while brokers and clients are killed and requests arrive late"),
        BalanceSuite("balance", "brokers and shards come and go under three clients (Linux, as root)"),
        ScenarioSuite("streams", "the smoke test of Kafka Streams while brokers are killed", script="streams/smoke.py", project="streams"),
        ScenarioSuite("streams-eos", "EosTestDriver of Kafka Streams while brokers are killed", script="streams/eos/eos.py", project="streams/eos"),
        ScenarioSuite("copier", "TransactionalMessageCopier while copiers and brokers are killed", script="transactions/copier.py", project="java"),
        ScenarioSuite("transactions-tool", "all commands of kafka-transactions", script="transactions/tool.py", project="java"),
        ScenarioSuite("flink", "Flink's exactly-once sink while tasks and brokers fail", script="flink/sink.py", project="flink", sources=("Job.java",)),
        EmbeddedSuite("streams-tests", "the integration tests of Kafka Streams", family=embedded.STREAMS),
        EmbeddedSuite("connect-tests", "the integration tests of Kafka Connect", family=embedded.CONNECT),
        EmbeddedSuite("mirror-tests", "the integration tests of MirrorMaker", family=embedded.MIRROR),
        SmallSuite("small", "a broker in a memory group of 256 MiB under heavy and hostile load (Linux, as root)", {}),
        LibrdkafkaSuite(
            "librdkafka",
            "librdkafka's own test-runner",
            {
                "num.partitions": "4",
                # Some tests create ACLs, and all others need none.
                "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
                "allow.everyone.if.no.acl.found": "true",
                # Some tests count rebalances and start their consumers one after the other.
                "group.initial.rebalance.delay.ms": "500",
                # Test 0101 reads from a follower.
                "replica.selector.class": "org.apache.kafka.common.replica.RackAwareReplicaSelector",
                # Test 0081 writes records of 1970, which retention could delete before it lists them.
                "log.retention.ms": "-1",
                # The tests of share groups wait for locks to expire.
                "group.share.min.record.lock.duration.ms": "1000",
            },
        ),
    ]


ALL = {suite.name: suite for suite in _all()}
