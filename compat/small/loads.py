"""The loads of the suite `small`. Each load is a separate process that causes heavy or hostile load
on a broker in a small container.

    loads.py LOAD HOST:PORT ADMIN_PORT SECONDS

The exit code is 0 if the broker answered as expected. The last line of the output is a remark about
the load. The driver (compat/driver/small.py) checks whether the broker is still running.
"""

import contextlib
import os
import pathlib
import resource
import selectors
import socket
import struct
import subprocess
import sys
import threading
import time
import typing

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent))

from driver import wire  # noqa: E402

ZSTD = 4
#: Window sizes of zstd as powers of two: an ordinary one, and the largest one that decoders accept
#: by default.
WINDOW_LOG, WINDOW_LOG_MAX = 21, 27
#: Time limit in seconds for a response of a broker that was not killed.
PATIENCE = 60
#: Maximum time that a well-behaved client may wait for one answer.
STALL_SECONDS = 2.0
#: Time in seconds for which a stalled client keeps its connection.
STALLED_SECONDS = 5

# The line that the process of the stalled clients prints once all of them are connected.
CROWDED = "all connected"


def bombs(address: str, admin: int, seconds: float) -> str:
    """300 connections send one zstd batch each, all at once: half of them with the largest window that decoders allow."""
    ready(address).create("bombs", 12)
    served(address, "bombs", 12)
    batches = [bomb(window_log, keyed=False) for window_log in (WINDOW_LOG, WINDOW_LOG_MAX)]
    codes: list[object] = []
    barrier = threading.Barrier(300)

    def send(number: int) -> None:
        try:
            client = wire.Client(address, PATIENCE)
            barrier.wait()
            codes.append(client.produce_codes("bombs", batches[number % 2], [number % 12])[0])
        except (OSError, wire.Broken) as error:
            codes.append(type(error).__name__)

    in_threads(300, send)
    still_serves(address)
    return f"{len(batches[0]) >> 10} KiB each; answers: {counted(codes)}"


def compact(address: str, admin: int, seconds: float) -> str:
    """Writes batches that decompress to a large size to a compacted topic, until compaction has removed the first one."""
    client = ready(address)
    configs = {"cleanup_policy": "compact", "min_cleanable_dirty_ratio": 0, "segment_ms": 1000, "max_compaction_lag_ms": 1000}
    client.create("compacted", 1, **configs)
    served(address, "compacted", 1)
    batch = bomb(WINDOW_LOG, keyed=True)
    codes = []
    for _ in range(8):
        client.produce_codes("compacted", wire.batch_of([wire.record(0, b"again", b"and again")]), [0])
        codes.append(client.produce_codes("compacted", batch, [0])[0])
    deadline = time.monotonic() + seconds
    while (first := first_offset(address, "compacted")) == 0:
        if time.monotonic() > deadline:
            raise SystemExit(f"nothing was compacted within {seconds:.0f} s; answers to the batches: {counted(codes)}")
        time.sleep(0.2)
        # Append a record, so that the records before it are in a closed segment.
        client.produce_codes("compacted", wire.batch_of([wire.record(0, b"again", b"and again")]), [0])
    return f"answers: {counted(codes)}; the first offset that is left is {first}"


def compacted(address: str, admin: int, seconds: float) -> str:
    """Checks that the topic is served and compacted again after a restart."""
    client = ready(address)
    served(address, "compacted", 1)
    until = time.monotonic() + 5
    while time.monotonic() < until:
        client.produce_codes("compacted", wire.batch_of([wire.record(0, b"again", b"and again")]), [0])
        time.sleep(0.1)
    return f"the first offset after the restart is {first_offset(address, 'compacted')}"


def stalled(address: str, admin: int, seconds: float) -> str:
    """1,000 stalled clients announce 60 kB, send 1 kB and reconnect. Two other clients produce small records."""
    ready(address).create("stalled", 2)
    served(address, "stalled", 2)
    alone = latencies(address, "stalled", 2)
    # A separate process, because Python's global lock would slow down the measurement.
    crowd = subprocess.Popen([sys.executable, __file__, "_crowd", address, str(admin), str(seconds + 60)],
                             stdout=subprocess.PIPE, text=True)
    try:
        # The process ends by itself, so this wait ends, too.
        if crowd.stdout.readline().strip() != CROWDED:
            raise SystemExit("the stalled clients could not all connect")
        beside = latencies(address, "stalled", seconds)
    finally:
        crowd.kill()
        crowd.wait()
    remark = f"produce alone {shown(alone)}, beside 1,000 stalled clients {shown(beside)}"
    if beside[-1] > STALL_SECONDS:
        raise SystemExit(f"a well-behaved client waited too long: {remark}")
    return remark


def _crowd(address: str, admin: int, seconds: float) -> str:
    """The stalled clients. They reconnect when the broker closes a connection, and after some seconds."""
    host, _, port = address.rpartition(":")
    lie = struct.pack(">i", 60_000) + bytes(1_100)
    waiting = selectors.DefaultSelector()

    def connect() -> None:
        with contextlib.suppress(OSError):
            stalled = socket.create_connection((host, int(port)), 5)
            stalled.sendall(lie)
            waiting.register(stalled, selectors.EVENT_READ, time.monotonic() + STALLED_SECONDS)

    def drop(key: selectors.SelectorKey) -> None:
        waiting.unregister(key.fileobj)
        key.fileobj.close()

    end = time.monotonic() + seconds
    told = False
    while time.monotonic() < end:
        if not told and len(waiting.get_map()) >= 1000:
            told = True
            print(CROWDED, flush=True)
        for _ in range(min(50, 1000 - len(waiting.get_map()))):
            connect()
        for key, _ in waiting.select(0.01):
            drop(key)
        now = time.monotonic()
        for key in [key for key in waiting.get_map().values() if key.data < now]:
            drop(key)
    return "done"


def half_sent(address: str, admin: int, seconds: float) -> str:
    """Sends 1,000 unfinished requests to the admin port. Kafka clients must be served meanwhile, and the admin port soon after."""
    ready(address).create("half-sent", 2)
    served(address, "half-sent", 2)
    halves = []
    for _ in range(1000):
        with contextlib.suppress(OSError):
            half = socket.create_connection(("127.0.0.1", admin), 1)
            halves.append(half)
            half.sendall(b"GET /metrics HTTP/1.1\r\nhost: x\r\nx-filler: " + b"x" * 350_000)
    beside = latencies(address, "half-sent", 3)
    if beside[-1] > STALL_SECONDS:
        raise SystemExit(f"a Kafka client waited too long: {shown(beside)}")
    began = time.monotonic()
    while not scraped(admin):
        if time.monotonic() > began + PATIENCE:
            raise SystemExit(f"/metrics is not answered {PATIENCE} s after {len(halves)} half-sent requests")
        time.sleep(0.2)
    return f"produce beside {len(halves)} half-sent requests {shown(beside)}; /metrics after {time.monotonic() - began:.1f} s"


def partitions(address: str, admin: int, seconds: float) -> str:
    """Creates partitions until the broker refuses them."""
    client, created = ready(address), 0
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        code, message = client.create(f"many-{created}", 1000)
        if code:
            if not message:
                raise SystemExit(f"refused with error {code} after {created} partitions, without a message")
            still_serves(address)
            return f"{created} partitions, then error {code}: {message}"
        created += 1000
    still_serves(address)
    return f"{created} partitions in {seconds:.0f} s, none refused"


def partitions_again(address: str, admin: int, seconds: float) -> str:
    """Checks that the partitions are served after a restart with the same memory."""
    began = time.monotonic()
    ready(address)
    served(address, "many-0", 1000)
    still_serves(address)
    return f"served again after {time.monotonic() - began:.1f} s"


def producers(address: str, admin: int, seconds: float) -> str:
    """60 producers of 0.9 MB batches and 10 readers."""
    # Retention must delete the records, or ten minutes of this load would fill the disk.
    ready(address).create("heavy", 12, retention_bytes=64 << 20, segment_bytes=16 << 20)
    served(address, "heavy", 12)
    batch = wire.batch(os.urandom(900_000))
    written, read, codes = [0] * 60, [0] * 10, []
    # Busy threads would delay the start of further ones, possibly until the end of the load.
    all_started = threading.Barrier(70)

    def produce(number: int, end: float) -> None:
        client = wire.Client(address, PATIENCE)
        while time.monotonic() < end:
            code = client.produce_codes("heavy", batch, [number % 12])[0]
            written[number] += not code
            if code:
                codes.append(code)

    def consume(number: int, end: float) -> None:
        client, offset = wire.Client(address, PATIENCE), 0
        while time.monotonic() < end:
            code, batches = client.fetch("heavy", number, offset)
            if code == 1:  # retention has already deleted these records
                offset = client.ends("heavy", 12)[number]
            found = wire.offsets(batches)
            read[number] += len(found)
            offset = found[-1][1] + 1 if found else offset

    def both(number: int) -> None:
        all_started.wait()
        end = time.monotonic() + seconds
        produce(number, end) if number < 60 else consume(number - 60, end)

    in_threads(70, both)
    still_serves(address)
    if not min(written) or not min(read):
        raise SystemExit(f"a client got nowhere: {written} batches written, {read} read")
    refused = f"; refused: {counted(codes)}" if codes else ""
    return f"{sum(written)} batches written, {sum(read)} read in {seconds:.0f} s{refused}"


def bomb(window_log: int, keyed: bool) -> bytes:
    """Returns a zstd batch of about 660 kB that decompresses to 114 MB."""
    import zstandard

    block = os.urandom(640_000)
    values = 180
    # The repeated part is short, so that it lies within an ordinary window.
    contents = [block, *[block[:64_000] * 10] * (values - 1)]
    records = [wire.record(number, b"key-%d" % number if keyed else None, content) for number, content in enumerate(contents)]
    parameters = zstandard.ZstdCompressionParameters(window_log=window_log, hash_log=20, chain_log=20, strategy=zstandard.STRATEGY_DFAST)

    def compress(content: bytes) -> bytes:
        # The frame header must not contain the content size, because the decoder would limit its
        # window to that size.
        compressor = zstandard.ZstdCompressor(compression_params=parameters).compressobj()
        return compressor.compress(content) + compressor.flush()

    batch = wire.batch_of(records, ZSTD, compress)
    assert 600_000 < len(batch) < 1_000_000, f"the batch has {len(batch)} bytes"
    return batch


def ready(address: str) -> wire.Client:
    """Waits until the broker answers, and returns a connection to it."""
    deadline = time.monotonic() + PATIENCE
    while True:
        try:
            client = wire.Client(address, PATIENCE)
            client.leaders("__ready")
            return client
        except (OSError, wire.Broken) as error:
            if time.monotonic() > deadline:
                raise SystemExit(f"the broker does not answer: {error}") from None
            time.sleep(0.05)


def served(address: str, topic: str, count: int) -> None:
    """Waits until every partition has a leader that answers."""
    wire.wait_for_ends(address, topic, count, PATIENCE)


def still_serves(address: str) -> None:
    """Checks that a new client is served."""
    ready(address).create("still-serves", 1)
    served(address, "still-serves", 1)
    codes = ready(address).produce_codes("still-serves", wire.batch(b"x"), [0])
    if codes != [0]:
        raise SystemExit(f"a small batch is refused with error {codes[0]}")


def first_offset(address: str, topic: str) -> int:
    """Returns the first remaining offset."""
    code, batches = wire.Client(address, PATIENCE).fetch(topic, 0, 0)
    found = wire.offsets(batches)
    if code or not found:
        raise SystemExit(f"{topic} cannot be read from its start: error {code}, {len(batches)} bytes")
    return found[0][0]


def latencies(address: str, topic: str, seconds: float) -> list[float]:
    """Returns the sorted latencies in seconds of small batches from two clients. There are two,
    because connections are distributed over the shards.
    """
    clients = [wire.Client(address, PATIENCE) for _ in range(2)]
    found, end = [], time.monotonic() + seconds
    batch = wire.batch(b"x" * 2000)
    while time.monotonic() < end:
        for number, client in enumerate(clients):
            began = time.monotonic()
            client.produce_codes(topic, batch, [number])
            found.append(time.monotonic() - began)
        time.sleep(0.005)
    return sorted(found)


def scraped(admin: int) -> bool:
    """Returns whether /metrics responds."""
    try:
        with socket.create_connection(("127.0.0.1", admin), 5) as client:
            client.sendall(b"GET /metrics HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n")
            return client.recv(64).startswith(b"HTTP/1.1 200")
    except OSError:
        return False


def in_threads(count: int, work: typing.Callable[[int], None]) -> None:
    """Runs `work` for all numbers concurrently. Raises the first failure at the end."""
    failures: list[BaseException] = []

    def run(number: int) -> None:
        try:
            work(number)
        except BaseException as failure:
            failures.append(failure)

    threads = [threading.Thread(target=run, args=(number,)) for number in range(count)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    if failures:
        raise SystemExit(f"{len(failures)} of {count} clients failed, the first with: {failures[0]!r}")


def counted(things: list[object]) -> str:
    """Returns the number of occurrences of each value, as text."""
    return ", ".join(f"{things.count(thing)} x {thing}" for thing in sorted(set(things), key=str))


def shown(times: list[float]) -> str:
    """Returns the p50, the p99 and the maximum of sorted times, as text in milliseconds."""
    middle, high = times[len(times) // 2], times[len(times) * 99 // 100]
    return f"p50 {middle * 1000:.1f} p99 {high * 1000:.1f} max {times[-1] * 1000:.1f} ms"


LOADS = (bombs, compact, compacted, stalled, _crowd, half_sent, partitions, partitions_again, producers)


def main() -> None:
    name, address, admin, seconds = sys.argv[1:]
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    print({load.__name__: load for load in LOADS}[name](address, int(admin), float(seconds)), flush=True)


if __name__ == "__main__":
    main()
