"""Whole runs of pytest: their reports, their workers, and their violent ends."""

import os
import pathlib
import signal
import subprocess
import sys

import pytest
from kafka_checks import is_running, wait_until

#: A test that leaves other processes running, writes all process ids to a file, and then waits.
HANGING = """
import multiprocessing, pathlib, subprocess, time

def test_hangs(ailurus_session_broker, ailurus_cluster):
    fork = multiprocessing.get_context("fork").Process(target=time.sleep, args=(120,), daemon=True)
    fork.start()
    child = subprocess.Popen(["sleep", "120"], close_fds=False)
    pathlib.Path("new").write_text(" ".join(map(str, ailurus_session_broker.pids + ailurus_cluster.pids)))
    pathlib.Path("new").rename("pids")
    time.sleep(120)
"""


def command(folder: pathlib.Path, tests: str, *flags: str) -> list[str]:
    (folder / "test_inner.py").write_text(tests)
    return [sys.executable, "-m", "pytest", "--basetemp", str(folder / "base"), *flags, "test_inner.py"]


def run(folder: pathlib.Path, tests: str, *flags: str) -> str:
    done = subprocess.run(command(folder, tests, *flags), cwd=folder, capture_output=True, text=True, check=False)
    return done.stdout + done.stderr


@pytest.mark.parametrize(
    ("number", "is_for_group"),
    [(signal.SIGKILL, False), (signal.SIGKILL, True), (signal.SIGINT, True)],
    ids=["killed", "group killed", "Ctrl-C"],
)
def test_brokers_end_with_pytest(
    number: signal.Signals, is_for_group: bool, tmp_path: pathlib.Path, temporary: pathlib.Path
) -> None:
    # A shell's background job ignores SIGINT, and so would its children.
    words = ["env", "--default-signal=INT", *command(tmp_path, HANGING)]
    with subprocess.Popen(words, cwd=tmp_path, start_new_session=True) as inner:
        try:
            wait_until((tmp_path / "pids").exists, "the inner test runs")
            pids = [int(word) for word in (tmp_path / "pids").read_text().split()]
            assert len(pids) == 4 and all(map(is_running, pids))
            assert len(list(temporary.iterdir())) == 2
            (os.killpg if is_for_group else os.kill)(inner.pid, number)
            wait_until(lambda: not any(map(is_running, pids)), "the brokers have ended")
            wait_until(lambda: not any(temporary.iterdir()), "the data is removed")
        finally:
            # The inner pytest has not been waited for, so its group still exists.
            os.killpg(inner.pid, signal.SIGKILL)


def test_workers_have_their_own_brokers(tmp_path: pathlib.Path, temporary: pathlib.Path) -> None:
    tests = """
import os, pathlib, pytest
from confluent_kafka import admin

@pytest.mark.parametrize("number", range(6))
def test_alone(ailurus_session_broker, ailurus_cluster, number):
    client = admin.AdminClient({"bootstrap.servers": ailurus_cluster.bootstrap_servers})
    client.create_topics([admin.NewTopic("same", 1, 3)])["same"].result(30)
    pathlib.Path(f"{os.environ['PYTEST_XDIST_WORKER']}-{ailurus_session_broker.pids[0]}.seen").touch()
"""
    report = run(tmp_path, tests, "-n", "3")
    assert "6 passed" in report, report
    seen = [path.stem.split("-") for path in tmp_path.glob("*.seen")]
    assert len(seen) == len({worker for worker, _ in seen}) == len({pid for _, pid in seen}) > 1
    assert list(temporary.iterdir()) == []


def test_failures_show_the_log(tmp_path: pathlib.Path) -> None:
    tests = """
import pathlib, pytest

def test_fails(ailurus_broker):
    pathlib.Path("log").write_text(ailurus_broker.log())
    assert False

@pytest.mark.ailurus(settings={"num.partitoins": 3})
def test_misspelt(ailurus_broker): ...

@pytest.mark.ailurus(settings={"num.partitions": 3})
def test_shared(ailurus_session_broker): ...
"""
    report = run(tmp_path, tests, "--strict-markers")
    assert "2 failed, 1 error" in report, report
    assert (tmp_path / "log").read_text().splitlines()[0] in report.partition("Captured log of ailurus_broker")[2]
    assert "ailurus did not start (exit code 64)" in report and "num.partitoins" in report
    assert "cannot change the shared ailurus_session_broker" in report


def test_other_tests_pay_nothing(tmp_path: pathlib.Path, temporary: pathlib.Path) -> None:
    tests = """
import os, pytest

def test_plain(pytestconfig):
    plugins = pytestconfig.pluginmanager
    ours = [plugin for name, plugin in plugins.list_name_plugin() if name.startswith("ailurus")]
    assert [hook.name for plugin in ours for hook in plugins.get_hookcallers(plugin)] == ["pytest_configure"]
    assert os.listdir(os.environ["TMPDIR"]) == []
    with pytest.raises(ChildProcessError):
        os.waitpid(-1, os.WNOHANG)
"""
    report = run(tmp_path, tests)
    assert "1 passed" in report, report
