"""Keeps compiled crates between runs of `.ci/run` in different checkouts.

    python3 .ci/cache.py restore|save

Cargo checks the options and dependencies of a restored crate like those of any other in its target
folder. It judges sources by their times, which mean nothing in another checkout. So a crate of this
project is restored only if each file that the compiler read has the same content.
"""

import dataclasses
import fcntl
import hashlib
import json
import os
import pathlib
import shutil
import subprocess
import sys
import time
import tomllib

ROOT = pathlib.Path(__file__).resolve().parent.parent
#: The name, the folder of the manifest and the target folder of each workspace that CI builds.
WORKSPACES = [("ailurus", ".", "target"), ("fuzz", "fuzz", "fuzz/target"), ("rdkafka", "compat/rdkafka", "target/rdkafka")]
#: These files change how C libraries are compiled, and Cargo does not know them.
C_SETTINGS = [".ci/bin/cc", "compat/librdkafka/quick.mk"]
#: In a profile, each compilation and each run of a build script has a folder `build/PACKAGE/HASH`.
FINGERPRINTS = "build/*/*/fingerprint"
#: The file in a cached profile that has the `Units`.
INDEX = "units.json"

#: For the folder of each compilation, the checksum of each of its sources. A published crate lists none.
Units = dict[str, dict[str, str]]


@dataclasses.dataclass(frozen=True)
class Workspace:
    """A Cargo workspace, with its folder in the cache."""

    source: pathlib.Path
    target: pathlib.Path
    cache: pathlib.Path
    #: Describes the compilers.
    tools: bytes

    def restore(self) -> None:
        """Fills the folders of those profiles that this checkout has not built yet."""
        # A source that changes after its checksum is taken must be newer than the crates.
        entry, now = self._entry(), time.time_ns()
        for profile in profiles_in(entry):
            if not (self.target / profile).exists():
                units: Units = json.loads((entry / profile / INDEX).read_text())
                equal = {unit: sums for unit, sums in units.items() if all(checksum(self.source / path) == sums[path] for path in sums)}
                copy(entry / profile, self.target / profile, equal, renewed_at=now)

    def save(self) -> None:
        """Replaces the profiles that this checkout has built, and removes the entries of other versions."""
        entry = self._entry()
        for profile in profiles_in(self.target):
            copy(self.target / profile, entry / profile, self._units(self.target / profile))
        for other in self.cache.glob("[0-9a-f]" * len(entry.name)):
            if other != entry:
                shutil.rmtree(other)

    def _entry(self) -> pathlib.Path:
        """Returns the folder for these manifests and compilers. A new one starts empty, which bounds its size."""
        manifests = b"".join((self.source / name).read_bytes() for name in ("Cargo.toml", "Cargo.lock"))
        return self.cache / hashlib.sha256(self.tools + manifests).hexdigest()[:16]

    def _units(self, profile: pathlib.Path) -> Units:
        """Returns the compilations that another checkout can use."""
        packages = tomllib.loads((self.source / "Cargo.lock").read_text())["package"]
        published = {each["name"] for each in packages} - {each["name"] for each in packages if "source" not in each}
        units: Units = {}
        for fingerprint in profile.glob(FINGERPRINTS):
            folder = fingerprint.parent
            unit = str(folder.relative_to(profile))
            # The output of a build script does not come from rustc, and does not list its sources.
            dep_info = None if (folder / "run").exists() else next(folder.glob("out/*.d"), None)
            if folder.parent.name in published:
                units[unit] = {}
            elif dep_info and (sums := self._sources(dep_info, fingerprint)):
                units[unit] = sums
        return units

    def _sources(self, dep_info: pathlib.Path, fingerprint: pathlib.Path) -> dict[str, str] | None:
        """Returns the checksums of the files in rustc's `dep_info`.

        Returns `None` if the compilation is out of date, or may contain the path of this checkout.
        """
        lines = dep_info.read_text().splitlines()
        paths = [line.removesuffix(":") for line in lines if line.endswith(":")]
        # Clippy names its settings by their absolute path, which reaches no program.
        paths = ["clippy.toml" if path == str(self.source / "clippy.toml") else path for path in paths]
        if any(os.path.isabs(path) for path in paths) or any(line.startswith("# env-dep:") and "=/" in line for line in lines):
            return None
        # Cargo gives this file the time at which the last successful compilation began.
        began = min((each.stat().st_mtime_ns for each in fingerprint.glob("dep-*")), default=0)
        sums = {path: checksum(self.source / path) for path in paths}
        # Unlike the time of modification, this one also advances when an older file is put back.
        return sums if all(sums[path] and (self.source / path).stat().st_ctime_ns <= began for path in paths) else None


def checksum(path: pathlib.Path) -> str:
    """Returns the checksum of a file, or an empty text if it is missing."""
    return hashlib.sha256(path.read_bytes()).hexdigest() if path.is_file() else ""


def copy(profile: pathlib.Path, to: pathlib.Path, units: Units, renewed_at: int | None = None) -> None:
    """Replaces `to` by some compilations of `profile`. An interrupted copy is never used."""
    partial, replaced = to.with_suffix(".partial"), to.with_suffix(".replaced")
    for leftover in (partial, replaced):
        shutil.rmtree(leftover, ignore_errors=True)
    partial.mkdir(parents=True)
    for unit in units:
        shutil.copytree(profile / unit, partial / unit, symlinks=True, ignore=shutil.ignore_patterns("*.rcgu.o"))
    (partial / INDEX).write_text(json.dumps(units))
    if renewed_at is not None:
        renew(partial, renewed_at)
    if to.exists():
        to.rename(replaced)
    partial.rename(to)
    shutil.rmtree(replaced, ignore_errors=True)


def renew(profile: pathlib.Path, now_ns: int) -> None:
    """Makes the files newer than the checkout. They keep their order, from which Cargo sees outdated dependents."""
    times = {path: path.lstat().st_mtime_ns for path in profile.rglob("*")}
    renewed = {old: new for new, old in enumerate(sorted(set(times.values())), now_ns)}
    for path, old in times.items():
        os.utime(path, ns=(renewed[old], renewed[old]), follow_symlinks=False)
        if path.lstat().st_mtime_ns != renewed[old]:
            sys.exit(f"error: the file system of {profile} rounds times, so it would lose the order of the crates")


def profiles_in(target: pathlib.Path) -> list[pathlib.Path]:
    """Returns the relative paths of the profiles in a target folder, including those of a named platform."""
    found = [*target.glob("*/"), *target.glob("*-linux-*/*/")]
    return [each.relative_to(target) for each in found if not each.suffix and any(each.glob(FINGERPRINTS))]


def main() -> None:
    """Restores or saves all workspaces."""
    action = {"restore": Workspace.restore, "save": Workspace.save}.get(" ".join(sys.argv[1:]))
    if action is None:
        sys.exit(__doc__)
    cache = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache") / "ailurus-ci"
    cache.mkdir(parents=True, exist_ok=True)
    versions = [subprocess.check_output([compiler, "--version"], cwd=ROOT) for compiler in ("rustc", "cc")]
    tools = b"".join(versions + [(ROOT / path).read_bytes() for path in C_SETTINGS])
    with (cache / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        for name, source, target in WORKSPACES:
            action(Workspace(ROOT / source, ROOT / target, cache / name, tools))


if __name__ == "__main__":
    main()
