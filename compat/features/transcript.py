"""Sends requests and commands to one cluster, and records its answers in a comparable form."""

import contextlib
import itertools
import re
import subprocess
import threading
import typing

from admin.clusters import Target, until
from admin.codec import Message
from driver import tools
from driver.tools import Failed

#: The feature that only Ailurus has.
OWN_FEATURE = "ailurus.version"
UPGRADE, SAFE_DOWNGRADE, UNSAFE_DOWNGRADE = 1, 2, 3
#: A feature, its new level, and the type of the change.
Update = tuple[str, int, int]
SOFTWARE = {"client_software_name": "compat", "client_software_version": "1"}


class Java:
    """A JVM that runs the commands of Clients.java."""

    def __init__(self, child: subprocess.Popen[str]):
        assert child.stdin and child.stdout
        self.input, self.output = child.stdin, child.stdout
        self.lock = threading.Lock()

    def run(self, *words: object) -> list[str]:
        """Returns the lines that a command prints."""
        lines = []
        with self.lock:
            self.input.write(" ".join(map(str, words)) + "\n")
            self.input.flush()
            while (line := self.output.readline()) != ".\n":
                if not line:
                    raise Failed(f"the JVM has ended during {words}")
                lines.append(" ".join(line.split()))
        return lines


@contextlib.contextmanager
def started_java() -> typing.Iterator[Java]:
    """Runs a JVM for the duration of the `with` block."""
    classes = f"{tools.CACHE / 'java'}/*:{tools.CACHE / 'features-classes'}"
    words = [*tools.JAVA, "-Dorg.slf4j.simpleLogger.defaultLogLevel=off", "-cp", classes, "Clients"]
    with subprocess.Popen(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as child:
        try:
            yield Java(child)
        finally:
            child.kill()


class Transcript:
    """The answers of a cluster, by the names of the cases."""

    def __init__(self, target: Target, address: str, sasl_address: str, java: Java):
        self.target, self.address, self.sasl_address, self.java = target, address, sasl_address, java
        self.answers: dict[str, object] = {}
        #: The brokers take turns, so most requests do not go to the controller.
        self.brokers = itertools.cycle(target.running)
        self.levels, self.epochs = self._finalized()

    def record(self, case: str, answer: object) -> None:
        """Adds an answer. A case that is repeated gets a number."""
        names = itertools.chain([case], (f"{case} ({count})" for count in itertools.count(2)))
        name = next(name for name in names if name not in self.answers)
        self.answers[name] = answer
        self.log(f"{name}: {answer}")

    def log(self, *lines: str) -> None:
        """Prints lines in one piece, because the other cluster prints at the same time."""
        print("".join(f"{self.target.name}: {line}\n" for line in lines), end="")

    def expect(self, case: str, answer: object, expected: object) -> None:
        """Adds an answer, and fails if it is not the expected one. Both clusters could be wrong alike."""
        self.record(case, answer)
        if answer != expected:
            raise Failed(f"{self.target.name}: {case}: expected {expected}, found {answer}")

    def update(self, version: int, *updates: Update, validate_only: bool = False, through: Target | None = None) -> None:
        """Records the response to UpdateFeatures, and the levels that it has changed."""
        entries = [{"feature": name, "max_version_level": level, "upgrade_type": kind, "allow_downgrade": kind != UPGRADE} for name, level, kind in updates]
        target, broker = (through, None) if through else (self.target, next(self.brokers))
        response = target.call("UpdateFeatures", version, broker, feature_updates=entries, validate_only=validate_only)
        message = response["error_message"]
        self.log(*([f"  | {message}"] if message else []))
        answer = {
            "error": response["error_code"],
            # The texts differ, but they must name the same feature.
            "about": None if message is None else sorted({name for name, _, _ in updates if name and name in message}),
            "results": [(it["feature"], it["error_code"]) for it in response.get("results", [])],
            "changed": self._changed(),
        }
        listed = " ".join(f"{name}={level}/{kind}" for name, level, kind in updates)
        self.record(f"UpdateFeatures v{version} [{listed}]{' validate_only' * validate_only}{f' as {through.name}' if through else ''}", answer)

    def tool(self, command: str) -> None:
        """Records the output of kafka-features, and the levels that it has changed."""
        lines = self.java.run("kafka-features", self.address, command)
        self.log(*(f"  | {line}" for line in lines))
        kept = [_without_free_text(line) for line in lines if not line.startswith(f"Feature: {OWN_FEATURE} ")]
        self.record(f"kafka-features {command}", {"output": kept, "changed": self._changed()})

    def _changed(self) -> dict[str, int]:
        """Returns the levels that have changed since the last call, and checks the epochs."""
        levels, epochs = self._finalized()
        changed = {name: levels.get(name, 0) for name in sorted(levels | self.levels) if levels.get(name) != self.levels.get(name)}
        # Clients ignore levels that come with an epoch that they know already.
        if any(new < old + bool(changed) for old, new in zip(self.epochs, epochs, strict=True)):
            raise Failed(f"{self.target.name} has gone from the epochs {self.epochs} to {epochs} with the changes {changed}")
        self.levels, self.epochs = levels, epochs
        return changed

    def _finalized(self) -> tuple[dict[str, int], list[int]]:
        """Returns the levels after all changes so far, and the epoch of each broker."""
        self.target.catch_up()
        responses = [self.target.call("ApiVersions", 4, id, **SOFTWARE) for id in self.target.running]
        first, *others = ({it["name"]: it["max_version_level"] for it in each["finalized_features"]} for each in responses)
        if any(other != first for other in others):
            raise Failed(f"the brokers of {self.target.name} have different levels: {[first, *others]}")
        return first, [each["finalized_features_epoch"] for each in responses]

    def epoch_of(self, transactional_id: str) -> int:
        """Returns the epoch of a producer whose transaction is being committed or has been committed."""

        def committed() -> Message | None:
            response = self.target.at_coordinator("DescribeTransactions", 0, transactional_id, 1, {"transactional_ids": [transactional_id]})
            state: Message = response["transaction_states"][0]
            return state if state["transaction_state"] == "CompleteCommit" else None

        return int(until(f"{self.target.name} has committed {transactional_id}", committed)["producer_epoch"])


def _without_free_text(line: str) -> str:
    """Removes the epoch, the supported levels and the broker's message from a line of kafka-features.

    The supported levels are compared in the response to ApiVersions.
    """
    line = re.sub(r" SupportedMinVersion: \S+ SupportedMaxVersion: \S+| Epoch: \d+$", "", line)
    return re.sub(r"^((Can|Could) not (upgrade|downgrade|disable) \S+( to -?\d+)?\.|.* had the following error:) \S.*", r"\1 MESSAGE", line)
