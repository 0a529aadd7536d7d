"""The images serve a client, stop in an orderly way, and keep their data on a volume."""

import json
import urllib.request

from .podman import COMPATIBLE, MINIMAL, Container, attempt, expect, produce, run

ADDRESS = "127.0.0.1:9092"
PUBLISH = f"--publish={ADDRESS}:9092"
#: The image, the path of the volume, and further flags.
CASES = [
    (MINIMAL, "/var/lib/ailurus", ["--read-only", "--cap-drop=all"]),
    (MINIMAL, "/var/lib/ailurus", ["--read-only", "--read-only-tmpfs=false", "--user=123456:0"]),
    (COMPATIBLE, "/var/lib/ailurus", ["--read-only"]),
    (COMPATIBLE, "/var/lib/kafka/data", ["--user=1000:1000"]),
    (COMPATIBLE, "/bitnami/kafka", []),
    (MINIMAL, "/var/lib/redpanda/data", []),
    (COMPATIBLE, "/bitnami", ["--user=1001"]),
    (COMPATIBLE, "/tmp/kraft-combined-logs", ["--env=KAFKA_LOG_DIRS=/tmp/kraft-combined-logs"]),
]


def restart(image: str, path: str, flags: list[str]) -> None:
    """Checks that a new container finds the records of the previous one."""
    arguments = [PUBLISH, f"--volume=data:{path}", *flags, image, "--advertise-kafka-addr", ADDRESS]
    with Container(*arguments) as broker:
        broker.wait_healthy()
        records = produce(ADDRESS)
        broker.stop()
    with Container(*arguments) as broker:
        broker.wait_healthy()
        expect(ADDRESS, records + produce(ADDRESS))
        broker.stop()
    run("podman", "volume", "rm", "data")


def volumes() -> None:
    for case in CASES:
        restart(*case)


def debian() -> None:
    """Checks the default image of the Containerfile, which has a shell and no health check."""
    image = "localhost/ailurus-debian"
    arguments = [PUBLISH, "--volume=data:/var/lib/ailurus", image, "--advertise-kafka-addr", ADDRESS]
    records: list[str] = []
    for _ in range(2):
        with Container("--publish=127.0.0.1:9644:9644", *arguments) as broker:
            assert broker.shell("ailurus probe ready --wait 60 >&2; id -u; ls /var/lib/ailurus/node.properties") == (
                "10001\n/var/lib/ailurus/node.properties\n"
            )
            with urllib.request.urlopen("http://127.0.0.1:9644/livez", timeout=10) as answer:
                assert answer.status == 200
            records += produce(ADDRESS)
            expect(ADDRESS, records)
            broker.stop()
    run("podman", "volume", "rm", "data")


def contents() -> None:
    [image] = json.loads(run("podman", "image", "inspect", MINIMAL))
    assert image["Size"] <= 80_000_000 and image["User"] == "10001:10001", image
    version = run("podman", "run", "--rm", "--network=none", "--entrypoint=ailurus", MINIMAL, "--version")
    assert version.split()[1] == image["Labels"]["org.opencontainers.image.version"], version
    assert attempt("podman", "run", "--rm", "--network=none", "--entrypoint=sh", MINIMAL).returncode == 127
    root = run("podman", "image", "mount", MINIMAL).strip()
    assert run("cat", f"{root}/etc/ssl/certs/ca-certificates.crt").count("-----BEGIN CERTIFICATE-----\n") > 100
    for licence in ("ailurus/copyright", "ailurus/crates.txt.gz", "libc6/copyright", "libgcc-s1/copyright"):
        assert "Copyright" in run("zcat", "--force", f"{root}/usr/share/doc/{licence}"), licence
    run("podman", "image", "unmount", MINIMAL)
    print(f"result: the minimal image has {image['Size'] / 1e6:.1f} MB")
