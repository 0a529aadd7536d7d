"""Runs librdkafka's own test runner, built from the sources in a published package, against the
broker.

Each test file runs in its own process, and never with `-Q`, which skips subtests and reports a
pass. A test passes only if it reports so. `librdkafka/skip.txt` has the reason for each test that
does not run, and `librdkafka/known.txt` for each test that fails.

A *unit* is the work of one process: the number of a file, then `+848` if its consumers use the
group protocol of KIP-848, then `/` and the name of a subtest if only that subtest runs.
"""

import collections
import concurrent.futures
import contextlib
import dataclasses
import json
import os
import pathlib
import re
import shutil
import signal
import subprocess
import time
import typing

from . import tools

PACKAGE = "@confluentinc/kafka-javascript@1.11.1"
FOLDER = tools.CACHE / "librdkafka"
#: librdkafka fetches OAuth tokens with curl.
CONFIGURE = ["--disable-gssapi", "--enable-curl"]
#: The tests compute little, and full optimization takes longer than it saves.
COMPILER_FLAGS = {"CFLAGS": "-Og -g0", "CXXFLAGS": "-O0 -g0"}
#: The environment of `make`, for this build and for that of the crate rdkafka.
QUICK_MAKE = {"MAKEFILES": str(tools.COMPAT / "librdkafka" / "quick.mk")}
#: Number of tests that run at once. Most tests wait much and compute little.
AT_ONCE = 7
TEST_SECONDS = 200
#: The limit for the files in full.txt.
SLOW_TEST_SECONDS = 1200
#: The tests that take longest. They run first, so that none of them runs alone at the end.
SLOW = ["0077", "0181", "0103", "0137", "0045", "0089", "0076", "0091", "0026", "0094", "0102", "0122", "0113", "0033", "0093", "0018"]
#: The broker version that the tests assume, which selects the tested features.
KAFKA_VERSION = "4.2.0"
KIP_848 = "+848"
#: The units that run with KIP-848 without `--full`, too.
KIP_848_SHORT = ["0018+848", "0030+848", "0056+848", "0113+848/x_incremental_rebalances", "0118+848"]
PASSED_MIN = 60
#: Most tests ask a function in test.c for a topic with one or three replicas. This replacement makes
#: the function ask for the default of the cluster instead. The library is not changed.
REPLICATION_PATCH = (
    "rd_kafka_NewTopic_new(topicname, partition_cnt, replication_factor,",
    "rd_kafka_NewTopic_new(topicname, partition_cnt, replication_factor == 1 || replication_factor == 3 ? -1 : replication_factor,",
)
#: Tests that run only with at least three brokers. 0179 expects two partitions to have two leaders.
CLUSTER_ONLY = ["0101", "0101+848", "0179"]


@dataclasses.dataclass
class Result:
    """The result of one test, under librdkafka's name of the test."""

    name: str
    state: str
    seconds: float
    reason: str = ""


@dataclasses.dataclass(frozen=True)
class Setup:
    """The settings and the environment of tests that connect with TLS or SASL."""

    #: Distinguishes the results and the logs of a test that runs with several setups.
    name: str = ""
    conf: dict[str, object] = dataclasses.field(default_factory=dict)
    env: dict[str, object] = dataclasses.field(default_factory=dict)


def build(out: typing.TextIO) -> None:
    """Unpacks and compiles the test runner and the library."""
    tools.need_program(out, "npm", "npm")
    tools.need_program(out, "make", "make")
    tools.need_program(out, "g++", "g++")
    for header, package in (("zlib.h", "zlib1g-dev"), ("zstd.h", "libzstd-dev"), ("rapidjson/rapidjson.h", "rapidjson-dev"), ("openssl/ssl.h", "libssl-dev")):
        tools.need_library(out, header, package)
    tools.need_program(out, "curl-config", "libcurl4-openssl-dev")
    tools.once(out, FOLDER, f"{PACKAGE} {CONFIGURE} {COMPILER_FLAGS} {REPLICATION_PATCH}", lambda: _build(out))


def _build(out: typing.TextIO) -> None:
    unpacked = FOLDER.with_name("librdkafka.package")
    shutil.rmtree(unpacked, ignore_errors=True)
    unpacked.mkdir()
    tools.run(out, "npm", "pack", "--silent", "--pack-destination", unpacked, PACKAGE, cwd=unpacked)
    tools.run(out, "tar", "xzf", next(unpacked.glob("*.tgz")), "package/deps/librdkafka", cwd=unpacked)
    shutil.move(unpacked / "package" / "deps" / "librdkafka", FOLDER)
    shutil.rmtree(unpacked)
    (FOLDER / "configure").chmod(0o755)
    tools.run(out, "./configure", *CONFIGURE, cwd=FOLDER, **COMPILER_FLAGS)
    tools.run(out, "make", "-j2", "libs", cwd=FOLDER, **QUICK_MAKE)
    _build_runner(out)


def _build_runner(out: typing.TextIO) -> None:
    source = FOLDER / "tests" / "test.c"
    if source.read_text().count(REPLICATION_PATCH[0]) != 1:
        raise tools.Failed(f"REPLICATION_PATCH does not apply to {source}")
    source.write_text(source.read_text().replace(*REPLICATION_PATCH))
    tools.run(out, "make", "-j2", "-C", "tests", "test-runner", cwd=FOLDER, **QUICK_MAKE)


def build_java(jars: pathlib.Path, out: typing.TextIO) -> None:
    """Compiles the Java clients that test 0098 starts."""
    sources = FOLDER / "tests" / "java"
    (sources / "run-class.sh").chmod(0o755)
    if not any(sources.glob("*.class")):
        tools.run(out, *tools.JAVAC, "-cp", f"{jars}/*", *sorted(sources.glob("*.java")))


def kafka_scripts(jars: pathlib.Path) -> pathlib.Path:
    """Returns a folder with replacements for Kafka's scripts, which some tests call. They start the
    same classes from the published jars.
    """
    folder = tools.CACHE / "librdkafka.scripts"
    (folder / "bin").mkdir(parents=True, exist_ok=True)
    commands = {
        "kafka-topics.sh": "org.apache.kafka.tools.TopicCommand",
        "kafka-configs.sh": "org.apache.kafka.tools.ConfigCommand",
        "kafka-acls.sh": "org.apache.kafka.tools.AclCommand",
        "kafka-run-class.sh": "",
    }
    for name, main in commands.items():
        script = folder / "bin" / name
        script.write_text(f"#!/bin/sh\nexec java -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -cp '{jars}/*':\"$CLASSPATH\" {main} \"$@\"\n")
        script.chmod(0o755)
    return folder


def reasons(file: str) -> dict[str, str]:
    """Returns the tests with their reasons from a list of the suite."""
    lines = (tools.COMPAT / "librdkafka" / file).read_text().splitlines()
    rows = [line.split(None, 1) for line in lines if line and not line.startswith("#")]
    return {name: reason for name, reason in rows}


def numbers() -> list[str]:
    """Returns the numbers of the tests that need a broker, from the table of the test runner."""
    table = (FOLDER / "tests" / "test.c").read_text()
    rows = re.findall(r"^ +_TEST\((\d{4})_\w+,\s*([^,)]+)", table, re.MULTILINE)
    return sorted({number for number, flags in rows if not re.search("LOCAL|MANUAL", flags)})


def uses_group(number: str) -> bool:
    """Returns whether a test file has members of consumer groups or commits offsets."""
    [source] = [*(FOLDER / "tests").glob(f"{number}-*.c"), *(FOLDER / "tests").glob(f"{number}-*.cpp")]
    return "share_consumer" not in source.name and bool(re.search(r"subscribe\(|_commit\(", source.read_text(errors="replace")))


def units(skip: dict[str, str], only: list[str], full: bool) -> list[str]:
    """Returns the units to run: those with KIP-848 first, and the slowest first."""
    slow = reasons("full.txt")
    chosen = [number for number in numbers() if number not in skip] + parts()
    chosen += [unit[:4] + KIP_848 + unit[4:] for unit in chosen if KIP_848 not in unit and uses_group(unit[:4])]
    chosen = [unit for unit in chosen if unit not in skip]
    if only:
        chosen = [unit for unit in chosen if unit in only or unit.partition("/")[0] in only]
    elif not full:
        chosen = [unit for unit in chosen if unit in KIP_848_SHORT or (KIP_848 not in unit and unit not in slow)]
    order = [*(unit for unit in slow if "/" not in unit), *SLOW]
    # The two runs of a test should not overlap, because their subscriptions can match each other's topics.
    return sorted(chosen, key=lambda unit: (KIP_848 not in unit, order.index(unit[:4]) if unit[:4] in order else len(order)))


def run(address: str, brokers: int, scripts: pathlib.Path, only: list[str], full: bool, out: typing.TextIO) -> collections.Counter:
    """Runs all tests that are not in skip.txt and writes the table. Fails if fewer tests pass than
    required.
    """
    skip, known = reasons("skip.txt"), reasons("known.txt")
    if brokers < 3:
        skip |= dict.fromkeys(CLUSTER_ONLY, "needs three brokers")
    results = run_all(address, scripts, units(skip, only, full), AT_ONCE)
    # Many tests measure time, which is unreliable on two busy cores. Failed tests are therefore
    # repeated once on their own.
    again = {unit_of(result) for result in results if result.state == "failed" and result.name not in known}
    if again:
        print(*(f"first try of {result.name}: {result.reason}" for result in results if result.state == "failed"), sep="\n", file=out)
        results = [result for result in results if unit_of(result) not in again]
        alone = run_all(address, scripts, sorted(again), 1)
        results += [dataclasses.replace(result, reason=f"second try, alone. {result.reason}") for result in alone]
    count = collections.Counter(result.state for result in results if "/" not in result.name and KIP_848 not in result.name)
    if not results:
        raise tools.Failed("no test has run")
    write_table(results, skip | ({} if full else reasons("full.txt")), known, out)
    surprises = [result.name for result in results if result.state == "failed" and result.name not in known]
    if surprises:
        raise tools.Failed(f"{count['passed']} passed; failed and not in known.txt: {', '.join(surprises)}")
    if not only and count["passed"] < PASSED_MIN:
        raise tools.Failed(f"only {count['passed']} passed; {PASSED_MIN} must")
    return count


def run_all(address: str, scripts: pathlib.Path, chosen: list[str], at_once: int) -> list[Result]:
    """Runs each test in its own process, `at_once` of them at the same time."""
    with concurrent.futures.ThreadPoolExecutor(at_once) as pool:
        by_number = pool.map(lambda number: run_one(address, scripts, number), chosen)
        return [result for results in by_number for result in results]


def unit_of(result: Result) -> str:
    """Returns the unit that repeats this result."""
    name, slash, part = result.name.partition("/")
    return name[:4] + (KIP_848 if name.endswith(KIP_848) else "") + slash + part


def parts() -> list[str]:
    """Returns `number/subtest` for each line of subtests.txt."""
    lines = (tools.COMPAT / "librdkafka" / "subtests.txt").read_text().splitlines()
    return ["/".join(line.split(None, 1)) for line in lines if line and not line.startswith("#")]


def run_one(address: str, scripts: pathlib.Path, unit: str, setup: Setup = Setup()) -> list[Result]:
    """Runs one test file, or one of its subtests, in its own process and folder."""
    head, _, part = unit.partition("/")
    number, protocol = head[:4], head[4:]
    limit = SLOW_TEST_SECONDS if number in reasons("full.txt") else TEST_SECONDS
    folder = tools.LOGS / "librdkafka" / re.sub(r"\W+", "-", f"{unit} {setup.name}").strip("-")
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    with contextlib.suppress(FileExistsError):
        (folder.parent / "src").symlink_to(FOLDER / "src")  # test 0053 expects a schema there
    for name in ("java", "fixtures"):
        (folder / name).symlink_to(FOLDER / "tests" / name)
    conf = {"metadata.broker.list": address, "test.topic.random": "true", "test.timeout.multiplier": "3"} | setup.conf
    (folder / "test.conf").write_text("".join(f"{name}={value}\n" for name, value in conf.items()))
    report = folder / "report.json"
    env = {
        **os.environ,
        "LD_LIBRARY_PATH": f"{FOLDER}/src:{FOLDER}/src-cpp",
        "TESTS": number,
        "TEST_KAFKA_VERSION": KAFKA_VERSION,
        "TEST_CONSUMER_GROUP_PROTOCOL": "consumer" if protocol else "classic",
        # The runner cuts this path to 127 bytes.
        "TEST_REPORT": report.name,
        "KAFKA_PATH": str(scripts),
        "BROKERS": address,
        **{name: str(value) for name, value in setup.env.items()},
    }
    if part:
        env["SUBTESTS"] = part
    # With this variable, the tests expect connections to fail occasionally.
    env.pop("CI", None)
    started = time.monotonic()
    with (folder / "log").open("w") as log:
        child = subprocess.Popen(
            [FOLDER / "tests" / "test-runner", "-L", "-p1"],
            cwd=folder,
            env=env,
            stdin=subprocess.DEVNULL,
            stdout=log,
            stderr=subprocess.STDOUT,
            start_new_session=True,
        )
        try:
            code = child.wait(limit)
        except subprocess.TimeoutExpired:
            os.killpg(child.pid, signal.SIGKILL)
            child.wait()
            return [Result(unit, "failed", limit, f"not done after {limit} s")]
    seconds = time.monotonic() - started
    if not report.exists():
        return [Result(unit, "failed", seconds, f"ended with {code}: {last_words(folder / 'log')}")]
    results = [dataclasses.replace(result, name=result.name + protocol) for result in read_report(report, number, folder / "log")]
    if not part:
        return results
    # If no subtest has the name of the part, nothing was tested, which must count as a failure.
    if not re.search(rf"\[ .*{re.escape(part)}", (folder / "log").read_text(errors="replace")):
        return [Result(unit, "failed", seconds, "there is no such part")]
    return [dataclasses.replace(result, name=f"{result.name}/{part}") for result in results]


def read_report(report: pathlib.Path, number: str, log: pathlib.Path) -> typing.Iterator[Result]:
    """Yields the results that the test runner reported."""
    for name, row in json.loads(report.read_text())["tests"].items():
        if not name.startswith(number) or row["state"] == "DISABLED":
            continue
        state = {"PASSED": "passed", "SKIPPED": "skipped"}.get(row["state"], "failed")
        if state == "skipped" and not said_skip(log, name):
            continue
        yield Result(name, state, float(row.get("duration", 0)), "" if state == "passed" else last_words(log))


def said_skip(log: pathlib.Path, name: str) -> bool:
    """Returns whether the test reported that it was skipped. Tests that were not selected also
    count as skipped, but do not report it.
    """
    return f"Running test {name} " in log.read_text(errors="replace")


def last_words(log: pathlib.Path) -> str:
    """Returns the line in which a test reports why it stopped."""
    text = re.sub(r"\x1b\[[0-9;]*m", "", log.read_text(errors="replace"))
    for pattern in (r"Test failed at .*\n?.*", r"### Test .* failed.*\n?.*", r"SKIPPING TEST: (.*)", r"Assert.*|.*\bassert\b.*"):
        found = re.findall(pattern, text)
        if found:
            return " ".join(found[0].split())[:300]
    lines = [line for line in text.splitlines() if line.strip()]
    return lines[-1][:300] if lines else "said nothing"


def write_table(results: list[Result], skip: dict[str, str], known: dict[str, str], out: typing.TextIO) -> None:
    """Writes the table to the log and to a page of its own."""
    rows = [(r.name, r.state, f"{r.seconds:.1f}", known.get(r.name, r.reason)) for r in results]
    rows += [(number, "not run", "", reason) for number, reason in skip.items()]
    text = "| test | state | seconds | reason |\n| --- | --- | --- | --- |\n"
    text += "".join(f"| {' | '.join(cell.replace('|', '/') for cell in row)} |\n" for row in sorted(rows))
    (tools.CACHE / "librdkafka.md").write_text(text)
    out.write(text)
