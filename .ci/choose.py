"""Chooses the suites of `.ci/run` from `suites.toml`, and takes the same arguments.

Each chosen suite is a line `NAME|SECONDS|PLACE|COMMAND` on the standard output. The reasons, and the
suites that are left out, go to the standard error.
"""

import argparse
import dataclasses
import pathlib
import re
import subprocess
import sys
import textwrap
import tomllib

ROOT = pathlib.Path(__file__).resolve().parent.parent
#: A published commit does not say where its push began. Commits that are this close to it count.
PUSH_SECONDS = 3 * 3600
#: Tests and benchmarks, which the suites of `compat/run` do not use.
NOT_IN_PROGRAM = re.compile(r"bench/|sim/|crates/[^/]+/tests/")
#: The chart's lists of settings. Like the settings themselves, they are tested without `release`.
SETTINGS_LISTS = ["packaging/helm/ailurus/files/settings.yaml", "packaging/helm/ailurus/files/kafka-settings.yaml"]


@dataclasses.dataclass(frozen=True)
class Suite:
    """One table of `suites.toml`."""

    name: str
    seconds: int
    command: str
    background: bool = False
    needs: str | None = None
    paths: list[str] = dataclasses.field(default_factory=list)

    def cause(self, changed: list[str]) -> str | None:
        """Returns the first of the changed files that chooses this suite."""
        for path in changed:
            if "{compat}" in self.command and NOT_IN_PROGRAM.match(path):
                continue
            patterns = [each for each in self.paths if each.startswith("docs/") or not path.endswith(".md")]
            if any(re.search(pattern, path) for pattern in patterns):
                return path
        return None


def causes_of(suites: list[Suite], changed: list[str]) -> dict[str, str | None]:
    """Returns, for each suite that does not always run, the changed file that chooses it."""
    causes = {suite.name: suite.cause(changed) for suite in suites if suite.paths}
    for suite in suites:
        if suite.needs:
            causes[suite.needs] = causes[suite.needs] or suite.cause([path for path in changed if path not in SETTINGS_LISTS])
    return causes


def read_suites() -> list[Suite]:
    """Returns all suites in their order."""
    tables = tomllib.loads((ROOT / ".ci/suites.toml").read_text())
    shared = tables.pop("shared_paths")
    for table in tables.values():
        if "paths" in table and "{compat}" in table["command"]:
            table["paths"] += shared
    return [Suite(name, **table) for name, table in tables.items()]


def git(repository: pathlib.Path, *words: str) -> list[str] | None:
    """Returns the lines that git prints, or `None` if it fails."""
    try:
        ended = subprocess.run(["git", "-c", "core.quotePath=false", *words], cwd=repository, capture_output=True, text=True, check=False)
    except FileNotFoundError:
        return None
    return ended.stdout.splitlines() if ended.returncode == 0 else None


def find_base(repository: pathlib.Path) -> str | None:
    """Returns the commit before the work that is to be tested, if the history has it."""
    head = git(repository, "log", "-1", "--format=%H%n%ct")
    if not head or not (repository / ".git").exists():
        return None
    published = git(repository, "merge-base", "HEAD", "origin/HEAD") or git(repository, "merge-base", "HEAD", "origin/main")
    if published and (published[0] != head[0] or git(repository, "status", "--porcelain")):
        return published[0]
    older = git(repository, "rev-list", "-1", "--first-parent", f"--min-age={int(head[1]) - PUSH_SECONDS}", "HEAD")
    return older[0] if older else None


def changed_files(repository: pathlib.Path, base: str) -> list[str] | None:
    """Returns the files that differ from `base`, with both names of a renamed one, and the new files."""
    changed = git(repository, "diff", "--name-only", "--no-renames", f"{base}^{{commit}}", "--")
    if changed is None:
        return None
    # The head comment of a Rust module is no part of any program.
    counts = git(repository, "diff", "--numstat", "--no-renames", "--ignore-matching-lines=^//!", f"{base}^{{commit}}", "--")
    beyond_heads = changed if counts is None else [line.split("\t", 2)[2] for line in counts]
    changed = [path for path in changed if not path.endswith(".rs") or path in beyond_heads]
    return changed + (git(repository, "ls-files", "--others", "--exclude-standard") or [])


def by_changes(suites: list[Suite], since: str | None) -> list[Suite]:
    """Returns the suites that always run, and those that a changed file chooses."""
    base = since or find_base(ROOT)
    if base is None:
        print("All suites run, because git does not know what has changed.", file=sys.stderr)
        return suites
    changed = changed_files(ROOT, base)
    if changed is None:
        sys.exit(f"error: this repository has no commit {base}")
    causes = causes_of(suites, changed)
    print(f"{len(changed)} files differ from {base[:12]}.", file=sys.stderr)
    for name, cause in causes.items():
        if cause:
            print(f"  {name} runs because of {cause}", file=sys.stderr)
    if left_out := [name for name, cause in causes.items() if not cause]:
        print(textwrap.fill(f"Left out: {', '.join(left_out)}. `bash .ci/run --all` runs them too.", 100, break_on_hyphens=False), file=sys.stderr)
    return [suite for suite in suites if suite.name not in left_out]


def main() -> None:
    """Prints the chosen suites."""
    suites = read_suites()
    names = [suite.name for suite in suites]
    parser = argparse.ArgumentParser(prog="bash .ci/run", description="Runs the checks that a change must pass.", allow_abbrev=False)
    choice = parser.add_mutually_exclusive_group()
    choice.add_argument("suites", nargs="*", default=[], metavar="SUITE", help=f"only these suites: {', '.join(names)}")
    choice.add_argument("--all", action="store_true", help="every suite")
    choice.add_argument("--since", metavar="COMMIT", help="choose by the changes since this commit")
    parser.add_argument("--list", action="store_true", help="print the choice, and run nothing")
    options = parser.parse_args()
    if unknown := [name for name in options.suites if name not in names]:
        parser.error(f"no suite {unknown[0]}; there are: {', '.join(names)}")
    if options.suites:
        suites = [suite for suite in suites if suite.name in options.suites]
    elif not options.all:
        suites = by_changes(suites, options.since)
    for suite in suites:
        # Suites that are asked for by name run one after the other.
        place = "alone" if options.suites else "background" if suite.background else "foreground"
        print(f"{suite.name}|{suite.seconds}|{place}|{suite.command}")


if __name__ == "__main__":
    main()
