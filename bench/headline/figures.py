"""The figures with a load. Each function measures one repeat."""

import contextlib
import dataclasses
import functools
import json
import os
import re
import time
from collections.abc import Callable

import probe
import subjects
from driver import disks, tools, wire
from subjects import Setup, Subject

from . import load
from .load import GB, MB, VALUE_BYTES, Topics, Values
from .plan import ONE, OURS, THREE, Plan, delete

PARTITIONS = 100
CAP = disks.Writes(125_000_000, 3000)
FIXED_RATE = "-rate=20"
#: About a third of a second at the highest rate.
BOUNDED_LAG = "-lag=100000"
MANY_SHARDS = 32
#: The timestamp with which ListOffsets returns the first offset.
EARLIEST = -2


def rate(plan: Plan) -> None:
    """The highest rate of one broker, and that of its disk."""
    for partitions in (12, 100, 1000):
        plan.compare(f"{partitions:,} partitions", functools.partial(_sustained, plan, partitions, plan.sizes.filling))
    plan.compare(f"{PARTITIONS} partitions, bounded lag", functools.partial(_sustained, plan, PARTITIONS, plan.sizes.first, flags=(BOUNDED_LAG,)))
    with plan.attempt("fio"):
        plan.keep("the disk", "fio", _fio(plan))


def three(plan: Plan) -> None:
    """The highest rate of three brokers with three replicas."""
    plan.compare(f"{PARTITIONS} partitions", functools.partial(_sustained, plan, PARTITIONS, plan.sizes.first), THREE)


def _sustained(plan: Plan, partitions: int, first: float, subject: Subject, flags: tuple[str, ...] = ()) -> Values:
    with plan.topics(subject, partitions, plan.retention(subject, partitions)) as topics:
        before = plan.device.written()
        for pid in subject.pids:
            probe.forget_peak(pid)
        found = load.produce(subject, topics, first, plan.sizes.steady, *flags)
        found["deleted_records"] = _first_offset(subject, topics)
        plan.settle()
        found["disk_per_byte"] = (plan.device.written() - before).size_bytes / found["bytes"] / subject.setup.brokers
        return found | {"peak_resident_mib": subject.memory()["peak_resident_mib"]}


def _first_offset(subject: Subject, topics: Topics) -> int:
    """Returns the first offset of partition 0, which shows whether retention was at work."""
    offsets = [0]
    for process in subject.processes:
        with contextlib.closing(wire.Client(process.address)) as client:
            offsets += client.list_offsets(topics.names[0], 1, EARLIEST).values()
    return max(offsets)


def _fio(plan: Plan) -> Values:
    """Fills a new file with direct writes of 1 MiB, eight at a time, and flushes it once."""
    tools.need_program(plan.log, "fio", "fio")
    file = plan.scratch / "fio.data"
    job = {"name": "fill", "filename": file, "rw": "write", "bs": "1m", "size": 2 * plan.sizes.retained_bytes, "direct": 1, "ioengine": "libaio", "iodepth": 8, "end_fsync": 1}
    plan.settle()
    try:
        report = json.loads(tools.output("fio", "--output-format=json", *(f"--{name}={value}" for name, value in job.items())))
    finally:
        file.unlink(missing_ok=True)
    return {"mb_per_s": report["jobs"][0]["write"]["bw_bytes"] / MB}


def latency(plan: Plan) -> None:
    """The latencies at a fixed rate."""
    plan.compare("20 MB/s", functools.partial(_paced, plan))


def _paced(plan: Plan, subject: Subject) -> Values:
    with plan.topics(subject, PARTITIONS) as topics:
        return load.produce(subject, topics, plan.sizes.lead_in, plan.sizes.window, FIXED_RATE)


def caching(plan: Plan) -> None:
    """A burst that no subject flushes before it acknowledges."""

    def measure(subject: Subject) -> Values:
        with plan.topics(subject, PARTITIONS, subject.topic_settings(subjects.R)) as topics:
            return load.produce(subject, topics, 0, plan.sizes.burst)

    plan.compare("a burst with `write.caching`", measure)


def large(plan: Plan) -> None:
    """The highest rate with large batches."""

    def measure(subject: Subject) -> Values:
        with plan.topics(subject, 12, plan.retention(subject, 12)) as topics:
            return load.produce(subject, topics, plan.sizes.lead_in, plan.sizes.window, f"-batch={256 << 10}")

    plan.compare("batches of 256 KiB, 12 partitions", measure)


def wide(plan: Plan) -> None:
    """The highest rate with very many partitions."""

    def measure(subject: Subject) -> Values:
        topics = plan.create(subject, 10_000)
        plan.settle()
        found = load.produce(subject, topics, plan.sizes.wide, plan.sizes.wide)
        # The deletion of so many partitions would disturb the next measurement for a long time.
        plan.stop(lambda key: key[0] == subject.name)
        return found

    plan.compare("10,000 partitions", measure)


def backlog(plan: Plan) -> None:
    """A consumer that is far behind."""

    def measure(subject: Subject) -> Values:
        with plan.topics(subject, PARTITIONS) as topics:
            load.produce(subject, topics, 0, 0, f"-records={plan.sizes.records}", "-consumer=false")
            plan.settle()
            before = plan.device.read_bytes()
            found = load.consume(subject, topics, plan.sizes.records)
            return found | {"disk_read_mb": (plan.device.read_bytes() - before) / MB}

    plan.compare("1 GB behind", measure)


def usual_tools(plan: Plan) -> None:
    """The producers that users run first, with their defaults."""
    records, lines = plan.sizes.records, plan.scratch / "lines"

    def kcat(address: str, topic: str) -> float:
        begun = time.monotonic()
        tools.output("kcat", "-P", "-b", address, "-t", topic, "-l", lines)
        return records / (time.monotonic() - begun)

    def perf_test(address: str, topic: str) -> float:
        java = ["java", "-Xmx512M", "-XX:+UseG1GC", "-cp", f"{tools.CACHE / 'java'}/*", "org.apache.kafka.tools.ProducerPerformance"]
        said = tools.output(*java, "--bootstrap-server", address, "--topic", topic, "--num-records", records, "--record-size", VALUE_BYTES, "--throughput", -1)
        if not (total := re.search(rf"^{records} records sent, ([\d.]+) records/sec", said, re.MULTILINE)):
            raise tools.Failed(f"kafka-producer-perf-test printed no total: {said[-200:]}")
        return float(total[1])

    def measure(records_per_second: Callable[[str, str], float], subject: Subject) -> Values:
        with plan.topics(subject, PARTITIONS) as topics:
            before = load.cpu_seconds(subject)
            speed = records_per_second(subject.address, topics.names[0])
            cpu = load.cpu_seconds(subject) - before
            if (stored := sum(wire.wait_for_ends(subject.address, topics.names[0], PARTITIONS, 10))) != records:
                raise tools.Failed(f"the topic has {stored:,} records of {records:,}")
            return {"mb_per_s": speed * VALUE_BYTES / MB, "cpu_s_per_gb": cpu / (records * VALUE_BYTES / GB)}

    tools.need_program(plan.log, "kcat", "kcat")
    tools.maven(plan.log, tools.COMPAT / "java", tools.CACHE / "java")
    try:
        with lines.open("w") as file:
            file.writelines([os.urandom(VALUE_BYTES // 2).hex() + "\n"] * records)
        plan.compare("kcat", functools.partial(measure, kcat))
    finally:
        lines.unlink(missing_ok=True)
    plan.compare("kafka-producer-perf-test", functools.partial(measure, perf_test))


def capped(setup: Setup, plan: Plan) -> None:
    """New brokers on capped disks: their highest rate, and their latency in four situations."""
    sizes = plan.sizes
    with plan.fresh(OURS, dataclasses.replace(setup, has_throttles=True)) as subject, contextlib.ExitStack() as caps:
        for throttle in subject.throttles:
            caps.enter_context(throttle.capped(CAP))
        paced = functools.partial(load.produce, subject, plan.create(subject, PARTITIONS), 0, sizes.window, FIXED_RATE)
        found = {"new_p99_ms": paced()["publish_p99_ms"]}
        filled = []
        for partitions in (12, 100):
            filled.append(plan.create(subject, partitions, plan.retention(subject, partitions)))
            plan.settle()
            found[f"mb_per_s_{partitions}"] = load.produce(subject, filled[-1], sizes.lead_in, sizes.window)["mb_per_s"]
        plan.settle()
        found["usual_p99_ms"] = paced()["publish_p99_ms"]
        doomed = Topics([name for topics in filled for name in topics.names], sum(topics.partitions for topics in filled))
        found["deleted_p99_ms"] = paced(at_begin=functools.partial(delete, subject, doomed))["publish_p99_ms"]
        found["erasing_p99_ms"] = max(paced()["publish_p99_ms"] for _ in range(sizes.erasure_windows))
        plan.keep(setup.name, OURS, found)


def idle(plan: Plan) -> None:
    """The CPU time of idle brokers with many shards."""
    with plan.fresh(OURS, dataclasses.replace(THREE, shards=MANY_SHARDS)) as subject:
        plan.create(subject, 2000)
        time.sleep(plan.sizes.idle_after)
        before, begun = load.cpu_seconds(subject), time.monotonic()
        time.sleep(plan.sizes.window)
        share = (load.cpu_seconds(subject) - before) / (time.monotonic() - begun) / THREE.brokers
        plan.keep(f"idle, {MANY_SHARDS} shards, 2,000 partitions x 3", OURS, {"idle_percent": 100 * share})


def shards(plan: Plan) -> None:
    """The CPU time of the same load with few and with many shards."""
    for count in (2, MANY_SHARDS):
        with plan.fresh(OURS, dataclasses.replace(ONE, shards=count)) as subject:
            plan.keep(f"20 MB/s, {count} shards", OURS, _paced(plan, subject))
