"""Runs franz-go's own tests of its package `kgo`, from the published module, against the broker."""

import contextlib
import pathlib
import re
import typing

from . import tools

PACKAGE = "github.com/twmb/franz-go/pkg/kgo"
PROGRAM = tools.CACHE / "kgo.test"
#: The records in each of the chains of consume-transform-produce. The package's default is 500,000.
RECORDS, RECORDS_FULL = 20_000, 500_000
SCRAM_TESTS = ["TestSCRAMAuth", "TestSCRAMAuthBadCredentials"]
#: The tests skip themselves if the broker lacks a feature. Only these may.
SKIPS_ALLOWED = {
    **dict.fromkeys(SCRAM_TESTS, "needs a listener with SASL, and runs in the suite security-tests"),
    "TestIssueProduceBrokerTooOldFailsRecords": "needs a broker that does not advertise Produce v2",
    "TestOAuthAuth": "needs a listener that accepts unsigned tokens, which Ailurus never does",
}


def build(out: typing.TextIO) -> None:
    """Compiles the tests of the version that compat/franz/go.mod names."""
    tools.need_program(out, "go", "golang")
    tools.run(out, "go", "test", "-c", "-vet=off", "-o", PROGRAM, PACKAGE, cwd=tools.COMPAT / "franz")


def run(address: str, brokers: int, full: bool, only: list[str], out: typing.TextIO) -> int:
    """Returns the number of passed tests, without their subtests."""
    seconds = 3600 if full else 600
    words = ["-test.v", "-test.parallel=8", f"-test.timeout={seconds}s", f"-test.run={'|'.join(only)}"]
    env = {"KGO_SEEDS": address, "KGO_TEST_RF": min(brokers, 3), "KGO_TEST_RECORDS": RECORDS_FULL if full else RECORDS, "KGO_LOG_LEVEL": "none"}
    # One test reads the sources of its package.
    sources = pathlib.Path(tools.output("go", "-C", tools.COMPAT / "franz", "list", "-f", "{{.Dir}}", PACKAGE).strip())
    try:
        tools.run(out, PROGRAM, *words, cwd=sources, timeout=seconds + 60, **{name: str(value) for name, value in env.items()})
    except tools.Failed as failure:
        raise tools.Failed(f"{failure}; failed: {', '.join(_results(out, 'FAIL'))}") from None
    if skipped := [name for name in _results(out, "SKIP") if name not in SKIPS_ALLOWED]:
        raise tools.Failed(f"skipped: {', '.join(skipped)}")
    passed = [name for name in _results(out, "PASS") if "/" not in name]
    if not passed:
        raise tools.Failed("no test has run")
    return len(passed)


def run_scram(address: str, sasl_address: str, user: str, password: str) -> int:
    """Runs the tests that need a listener with SCRAM-SHA-256, and returns their number."""
    env = {"KGO_SEEDS": address, "KGO_TEST_SCRAM_SEEDS": sasl_address, "KGO_TEST_SCRAM": f"{user}:{password}"}
    with (tools.LOGS / "security-tests.kgo.log").open("w") as out:
        with contextlib.suppress(tools.Failed):
            tools.run(out, PROGRAM, "-test.v", f"-test.run={'|'.join(SCRAM_TESTS)}", **env)
        if missing := set(SCRAM_TESTS) - set(_results(out, "PASS")):
            raise tools.Failed(f"not passed: {', '.join(missing)}; see {out.name}")
    return len(SCRAM_TESTS)


def _results(out: typing.TextIO, state: str) -> list[str]:
    """Returns the tests that the log reports in this state."""
    with open(out.name, errors="replace") as log:
        return re.findall(rf"--- {state}: (\S+)", log.read())
