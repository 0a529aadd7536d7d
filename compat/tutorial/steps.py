"""Follows docs/tutorial.md in a new home directory, and checks what the page says of each step.

The commands, the application and the expected output come from the page. There is no network here,
so the tested program and the clients' virtual environment replace the two installations.
"""

import json
import os
import pathlib
import re
import signal
import subprocess
import sys
import tempfile
import typing
import urllib.request

from driver import tools
from driver.checks import NotYet, eventually, require, require_equal, until
from driver.options import Options

from .terminal import Terminal, column, expect

PAGE = tools.ROOT / "docs" / "tutorial.md"
#: The longest wait for one result.
SECONDS = 60


def section(number: int) -> str:
    """Returns the text of a numbered step."""
    return PAGE.read_text().split(f"\n## {number}. ")[1].split("\n## ")[0]


def blocks(number: int) -> list[str]:
    """Returns the blocks of code of a step. Callers unpack all of them, so none goes untested."""
    return re.findall(r"^```\w+\n(.*?)^```", section(number), re.MULTILINE | re.DOTALL)


def console(path: str) -> typing.Any:
    """Returns an answer of the API of the console that the page links to."""
    with urllib.request.urlopen(console_url().replace("/console/", f"/api/v1{path}"), timeout=SECONDS) as response:
        return json.load(response)


def console_url() -> str:
    return section(5).split("<")[1].split(">")[0]


def tiles() -> dict[int, list[dict[str, typing.Any]]]:
    """Returns the replicas that the page Cores shows on each broker."""
    brokers = console("/cores")["brokers"]
    return {broker["id"]: [tile for shard in broker["shards"] for tile in shard["replicas"]] for broker in brokers}


def install(program: pathlib.Path, home: pathlib.Path) -> None:
    [command] = blocks(1)
    manifest = tools.ROOT / command.split("--path ")[1].strip() / "Cargo.toml"
    require('[[bin]]\nname = "ailurus"' in manifest.read_text(), f"{manifest} does not build the program")
    (home / "bin").mkdir()
    (home / "bin" / "ailurus").symlink_to(program)
    path = f"{home / 'bin'}{os.pathsep}{os.environ['PATH']}"
    os.environ.clear()
    os.environ.update(HOME=str(home), PATH=path)
    os.chdir(home)


def start_brokers() -> Terminal:
    commands, shown = blocks(2)
    brokers = Terminal(commands)
    until("the brokers print their addresses", lambda: console_url() in brokers.read(), SECONDS)
    for example, pid in zip(column(shown, "PID"), column(brokers.read(), "PID"), strict=True):
        shown = shown.replace(f" {example} ", f" {pid} ")
    expect(brokers.read(), shown)
    return brokers


def expect_even_leaders() -> str:
    """Raises `NotYet` unless each of three brokers leads two partitions, and returns their list."""
    output = Terminal(blocks(3)[0].splitlines()[-1]).wait()
    if sorted(column(output, "LEADER")) != list("112233"):
        raise NotYet(f"the brokers do not lead two partitions each:\n{output}")
    return output


def create_topic() -> None:
    commands, shown = blocks(3)
    output = Terminal(commands).wait()
    expect(output, shown.splitlines()[0])
    eventually(lambda: expect(output + expect_even_leaders(), shown, any_numbers=True), SECONDS, 0.5)


def start_application(home: pathlib.Path) -> Terminal:
    source, commands, shown = blocks(4)
    enter, installation, start = commands.splitlines()
    client = installation.split("pip install ")[1]
    require(any(name.startswith(f"{client}==") for name in tools.PYTHON_PACKAGES), f"{client} is not installed")
    file = home / section(4).split("Save it as `~/")[1].split("`")[0]
    file.write_text(source)
    (file.parent / "venv").symlink_to(sys.prefix)
    application = Terminal(f"{enter}\n{start}")
    eventually(lambda: expect(application.read(), shown), SECONDS)
    return application


def wait_for_orders(application: Terminal) -> None:
    """Waits until the application has sent and received orders that it has not begun yet."""
    lines = application.read().count("\n")
    until("the application continues", lambda: application.read().count("\n") >= lines + 2, SECONDS)


def look_at_console() -> None:
    require_equal("the commands of step 5", blocks(5), [])
    with urllib.request.urlopen(console_url(), timeout=SECONDS) as response:
        require_equal("the type of the console's page", response.headers.get_content_type(), "text/html")

    def roles() -> dict[int, list[str]]:
        return {id: sorted(tile["role"] for tile in each) for id, each in tiles().items()}

    expected = dict.fromkeys([1, 2, 3], ["follower"] * 4 + ["leader"] * 2)
    until("the console shows all replicas", lambda: roles() == expected, SECONDS, 0.5)


def kill_broker(brokers: Terminal, application: Terminal) -> None:
    variable, commands, shown, health, healthy = blocks(6)
    variable = variable.replace(column(blocks(2)[1], "PID")[1], column(brokers.read(), "PID")[1])
    output = Terminal(variable + commands).wait(code=1)
    expect(output, shown, any_numbers=True)
    require("broker 2 is unreachable" in output, "another broker than broker 2 is unreachable")
    partitions = output.split("unhealthy")[0]
    require_equal("the leaders", set(column(partitions, "LEADER")), {"1", "3"})
    require_equal("the offline replicas", column(partitions, "OFFLINE"), ["2"] * 6)
    wait_for_orders(application)
    eventually(lambda: expect(Terminal(f"{health.strip()} || true").wait(), healthy), SECONDS, 1)
    eventually(expect_even_leaders, SECONDS, 0.5)


def add_broker() -> Terminal:
    start, moves, shown = blocks(7)
    fourth = Terminal(start)

    def has_moved() -> bool:
        fourth.read()
        found = tiles()
        return bool(found.get(4)) and not any(tile["motion"] for each in found.values() for tile in each)

    def expect_even_replicas() -> None:
        output = Terminal(moves).wait()
        expect(output, shown, any_numbers=True)
        counts = [int(count) for count in column(output, "REPLICAS")]
        # The planner leaves a broker alone within 10 % of its share.
        if any(abs(count * len(counts) / sum(counts) - 1) > 0.1 for count in counts):
            raise NotYet(f"the replicas are not spread evenly: {counts}")

    until("the console shows replicas on broker 4", has_moved, SECONDS, 0.5)
    eventually(expect_even_replicas, SECONDS, 1)
    return fourth


def read_reasons() -> None:
    """Checks the list Moves, and the explanation of a partition on the new broker."""
    moved = [group for group in console("/cores/moves")["groups"] if group["state"] == "moved"]
    example = " ".join(section(7).split('such as "')[1].split('"')[0].split())
    expect("\n".join(group["reason"] for group in moved), example, any_numbers=True)
    topics = {partition["topic"] for group in moved for partition in group["partitions"]}
    require("__consumer_offsets" in topics, f"the list of moves has only {topics}")
    tile = tiles()[4][0]
    explanation = console(f"/cores/partitions/{tile['topic']}/{tile['partition']}")
    require(explanation["last_move"], f"the console does not say why a partition has moved: {explanation}")


def clean_up(application: Terminal, fourth: Terminal, brokers: Terminal, home: pathlib.Path) -> None:
    lines = application.interrupt().splitlines()
    counts = range(100, 100 * len(lines) + 1, 100)
    require_equal("the application's output", lines, [f"sent {count}, received {count}" for count in counts])
    fourth.interrupt()
    brokers.interrupt()
    [command] = blocks(8)
    Terminal(command).wait()
    require_equal("the files that are left", os.listdir(home), ["bin"])
    print(f"result: {counts[-1]} orders were received once each")


def main(options: Options) -> None:
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    # A suite that runs in the background ignores SIGINT, and its commands would inherit that.
    signal.signal(signal.SIGINT, signal.default_int_handler)
    with tempfile.TemporaryDirectory(prefix="tutorial-", dir=tools.CACHE, ignore_cleanup_errors=True) as folder:
        home = pathlib.Path(folder)
        install(options.bin, home)
        brokers = start_brokers()
        create_topic()
        application = start_application(home)
        look_at_console()
        kill_broker(brokers, application)
        fourth = add_broker()
        read_reasons()
        wait_for_orders(application)
        clean_up(application, fourth, brokers, home)
