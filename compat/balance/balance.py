"""Runs the rounds of the example and the two other tests of balancing, several at a time.

Started by `compat/run balance`.
"""

import argparse
import concurrent.futures
import pathlib
import sys
import time
import traceback

COMPAT = pathlib.Path(__file__).resolve().parent.parent
sys.path[:0] = [str(COMPAT), str(COMPAT / "faults")]

import example  # noqa: E402
import picture  # noqa: E402
import quota  # noqa: E402
import reassign  # noqa: E402
from driver import tools  # noqa: E402
from timeline import Timeline  # noqa: E402

#: Rounds mostly wait, so two cores are enough for this number of them.
CONCURRENT = 5
OTHERS = {"reassign": reassign.run, "quota": quota.run}


def attempt(program: pathlib.Path, test: str, timeline: Timeline) -> str | None:
    """Runs a round or another test, and returns its failure. Deletes the logs if it passes."""
    name, begun = f"balance-{test}", time.monotonic()
    try:
        summary = OTHERS[test](program, name) if test in OTHERS else example.run(program, name, int(test), timeline)
    except Exception as failure:
        print(f"{name} failed\n{timeline.table()}{traceback.format_exc()}")
        return f"--only {test} failed: {failure}; see {tools.LOGS / name}[-.]*"
    print(f"{name} ok, {time.monotonic() - begun:.0f} s: {summary}\n{timeline.table()}")
    for log in tools.LOGS.glob(f"{name}[-.]*"):
        log.unlink()
    return None


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=pathlib.Path)
    parser.add_argument("--rounds", type=int, required=True)
    parser.add_argument("--table", type=pathlib.Path, required=True)
    parser.add_argument("--picture", type=pathlib.Path)
    parser.add_argument("--only")
    options = parser.parse_args()
    tests = options.only.split(",") if options.only else [*OTHERS, *map(str, range(1, options.rounds + 1))]
    timelines = {test: Timeline() for test in tests}
    with concurrent.futures.ThreadPoolExecutor(CONCURRENT) as pool:
        failures = list(filter(None, pool.map(lambda test: attempt(options.program, test, timelines[test]), tests)))
    if failures:
        sys.exit("\n".join(failures))
    if first := next((timelines[test] for test in tests if test not in OTHERS), None):
        options.table.write_text(first.table())
        if options.picture:
            options.picture.write_text(picture.draw(first))


if __name__ == "__main__":
    main()
