"""Finds the previous release in `releases.toml`, and builds it from the project's git history."""

import dataclasses
import pathlib
import shutil
import subprocess
import tomllib
import typing

from driver import tools

BUILD_SECONDS = 3600


@dataclasses.dataclass(frozen=True)
class Release:
    """A release that can form a cluster."""

    name: str
    #: A commit or a tag.
    revision: str
    #: The highest format level.
    level: int
    #: The version of the data directory at that level.
    directory: int


def previous(repository: pathlib.Path) -> Release:
    """Returns the last release, or the one before it if the last one is checked out."""
    tables = tomllib.loads((repository / "releases.toml").read_text())["release"]
    head = _commit(repository, "HEAD")
    if tables and head is not None and head == _commit(repository, tables[-1]["revision"]):
        tables.pop()
    if not tables or "level" not in tables[-1]:
        raise tools.Failed("releases.toml has no previous release with a format level")
    table = tables[-1]
    return Release(table["name"], table["revision"], table["level"], table["directory"])


def build(repository: pathlib.Path, release: Release, cache: pathlib.Path, out: typing.TextIO) -> pathlib.Path:
    """Returns the program of a release. It is built into `cache` unless it is there already."""
    commit = _commit(repository, release.revision)
    if commit is None:
        is_shallow = _git(repository, "rev-parse", "--is-shallow-repository") == "true"
        reason, flags = ("this clone is shallow", "--unshallow --tags") if is_shallow else ("git does not know it", "--tags")
        raise tools.Failed(
            f"the revision {release.revision} of release {release.name} cannot be built, because {reason}; "
            f"run `git fetch {flags}`, or name its program with --previous"
        )
    folder = cache / f"release-{release.name}"
    tools.once(out, folder, commit, lambda: _build(repository, commit, folder, out))
    return folder / "ailurus"


def _build(repository: pathlib.Path, commit: str, folder: pathlib.Path, out: typing.TextIO) -> None:
    """Builds with the profile `dev`, which compiles faster than `release`, and keeps only the program."""
    source, archive = folder / "source", folder / "source.tar"
    source.mkdir(parents=True)
    tools.run(out, "git", "archive", "--output", archive, commit, cwd=repository)
    tools.run(out, "tar", "--extract", "--file", archive, cwd=source)
    archive.unlink()
    tools.run(
        out,
        *("cargo", "build", "--locked", "--package", "ailurus"),
        cwd=source,
        timeout=BUILD_SECONDS,
        CARGO_TARGET_DIR=str(source / "target"),
        CARGO_INCREMENTAL="0",
        CARGO_PROFILE_DEV_DEBUG="false",
        # A build script must not take the commit of the surrounding repository for its own.
        GIT_CEILING_DIRECTORIES=str(folder),
    )
    (source / "target" / "debug" / "ailurus").rename(folder / "ailurus")
    shutil.rmtree(source)


def _commit(repository: pathlib.Path, revision: str) -> str | None:
    return _git(repository, "rev-parse", "--verify", f"{revision}^{{commit}}")


def _git(repository: pathlib.Path, *words: str) -> str | None:
    """Returns the output of git, or None if it fails."""
    ended = subprocess.run(["git", *words], cwd=repository, capture_output=True, text=True, check=False)
    return ended.stdout.strip() if ended.returncode == 0 else None
