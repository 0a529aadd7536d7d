"""The installed files, and `ailurus.start`."""

import importlib.metadata
import os
import pathlib
import signal
import subprocess
import sys
import threading

import ailurus
import pytest
from kafka_checks import is_running, round_trip, setting


def test_the_program_is_installed_with_the_version_of_the_package() -> None:
    assert ailurus.find_program() == pathlib.Path(sys.prefix, "bin", "ailurus").resolve()
    version = subprocess.check_output(["ailurus", "--version"], env={"PATH": f"{sys.prefix}/bin"}, text=True)
    assert version.split()[1].replace("-dev", ".dev0") == importlib.metadata.version("ailurus")
    assert pathlib.Path(ailurus.__file__).with_name("py.typed").exists()


@pytest.mark.parametrize("brokers", [1, 3])
def test_nothing_is_left(brokers: int, temporary: pathlib.Path) -> None:
    descriptors = os.listdir("/proc/self/fd")
    with pytest.raises(ZeroDivisionError), ailurus.start(brokers) as cluster:
        assert list(temporary.iterdir()) == [cluster.data_dir]
        assert all(map(is_running, cluster.pids))
        raise ZeroDivisionError
    cluster.stop()
    assert not any(map(is_running, cluster.pids))
    assert list(temporary.iterdir()) == []
    assert len(os.listdir("/proc/self/fd")) <= len(descriptors)


@pytest.mark.parametrize("brokers", [1, 3])
@pytest.mark.parametrize("number", [signal.SIGKILL, signal.SIGSTOP], ids=["killed", "paused"])
def test_nothing_is_left_of_a_broken_broker(brokers: int, number: signal.Signals, temporary: pathlib.Path) -> None:
    with ailurus.start(brokers) as cluster:
        os.kill(cluster.pids[0], number)
    assert not any(map(is_running, cluster.pids))
    assert list(temporary.iterdir()) == []


def test_a_crash_is_reported(temporary: pathlib.Path) -> None:
    with pytest.raises(ailurus.Error, match="failed with exit code"), ailurus.start() as cluster:
        os.kill(cluster.pids[0], signal.SIGALRM)
        os.waitid(os.P_PID, cluster.pids[0], os.WEXITED | os.WNOWAIT)
    assert list(temporary.iterdir()) == []


def test_failed_starts_have_their_reason(temporary: pathlib.Path) -> None:
    with pytest.raises(ailurus.StartError, match=r"(?s)exit code 64.*num\.partitions"):
        ailurus.start(3, {"num.partitions": "many"})
    with pytest.raises(ailurus.StartError, match="not ready"):
        ailurus.start(3, timeout=0)
    with pytest.raises(ailurus.StartError, match="cannot run"):
        ailurus.start(program=temporary / "missing")
    with pytest.raises(ValueError, match="TMPDIR"):
        ailurus.start(settings={"log.dirs": temporary})
    with pytest.raises(TypeError, match="super.users"):
        ailurus.start(settings={"super.users": ["User:ann"]})
    assert list(temporary.iterdir()) == []


def test_variables_have_no_effect(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("AILURUS_CONFIG", "missing.toml")
    monkeypatch.setenv("AILURUS_NUM_PARTITIONS", "7")
    monkeypatch.setenv("KAFKA_NUM_PARTITIONS", "8")
    monkeypatch.setenv("KAFKA_CFG_SASL_ENABLED_MECHANISMS", "NTLM")
    with ailurus.start() as cluster:
        assert setting(cluster.bootstrap_servers, "num.partitions") == "1"


def test_a_broker_outlives_the_thread_that_started_it_and_a_fork() -> None:
    started = []
    thread = threading.Thread(target=lambda: started.append(ailurus.start()))
    thread.start()
    thread.join()
    with started[0] as cluster:
        round_trip(cluster.bootstrap_servers, "threads")
    script = """
import os, socket, sys, ailurus
with ailurus.start() as cluster:
    if os.fork() == 0:
        sys.exit(0)
    assert os.wait()[1] == 0 and cluster.data_dir.exists()
    socket.create_connection(cluster.bootstrap_servers.split(":")).close()
"""
    subprocess.run([sys.executable, "-c", script], check=True, timeout=60)
