"""Keeps the compiled crates of other projects between runs of `.ci/run` in different checkouts.

    python3 .ci/cache.py restore|save

The project's own crates are never kept, so each checkout compiles all of them. Cargo checks a restored
crate like any other in its target folder, and compiles it again if its inputs differ.
"""

import dataclasses
import fcntl
import hashlib
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tomllib

ROOT = pathlib.Path(__file__).resolve().parent.parent
#: The name, the folder of the manifest and the target folder of each workspace that CI builds.
WORKSPACES = [("ailurus", ".", "target"), ("fuzz", "fuzz", "fuzz/target"), ("rdkafka", "compat/rdkafka", "target/compat/rdkafka")]
#: These files change how C libraries are compiled, and Cargo does not know them.
C_SETTINGS = [".ci/bin/cc", "compat/librdkafka/quick.mk"]
#: Cargo names all files and folders of one compilation with the same hash.
UNIT = re.compile(r"(?P<name>.+)-(?P<hash>[0-9a-f]{16})(\..+)?")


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
        entry = self._entry()
        for profile in profiles_in(entry):
            if not (self.target / profile).exists():
                self._copy(entry / profile, self.target / profile)

    def save(self) -> None:
        """Replaces the profiles that this checkout has built, and removes the entries of other versions."""
        entry = self._entry()
        for profile in profiles_in(self.target):
            self._copy(self.target / profile, entry / profile)
        for other in self.cache.glob("[0-9a-f]" * len(entry.name)):
            if other != entry:
                shutil.rmtree(other)

    def _entry(self) -> pathlib.Path:
        """Returns the folder for these manifests and compilers. A new one starts empty, which bounds its size."""
        manifests = b"".join((self.source / name).read_bytes() for name in ("Cargo.toml", "Cargo.lock"))
        return self.cache / hashlib.sha256(self.tools + manifests).hexdigest()[:16]

    def _copy(self, profile: pathlib.Path, to: pathlib.Path) -> None:
        """Replaces `to` by the published crates of `profile`. An interrupted copy is never used."""
        packages = tomllib.loads((self.source / "Cargo.lock").read_text())["package"]
        published = {each["name"] for each in packages} - {each["name"] for each in packages if "source" not in each}
        hashes = {unit["hash"] for _, unit in units_in(profile / ".fingerprint") if unit["name"] in published}
        partial, replaced = to.with_suffix(".partial"), to.with_suffix(".replaced")
        for leftover in (partial, replaced):
            shutil.rmtree(leftover, ignore_errors=True)
        for part in ("deps", "build", ".fingerprint"):
            (partial / part).mkdir(parents=True)
            # Cargo compares the times of the files, so the copies keep them.
            if paths := [path for path, unit in units_in(profile / part) if unit["hash"] in hashes]:
                subprocess.run(["cp", "--archive", "--target-directory", partial / part, *paths], check=True)
        if to.exists():
            to.rename(replaced)
        partial.rename(to)
        shutil.rmtree(replaced, ignore_errors=True)


def profiles_in(target: pathlib.Path) -> list[pathlib.Path]:
    """Returns the relative paths of the profiles in a target folder, including those of a named platform."""
    found = [*target.glob("*/.fingerprint"), *target.glob("*-linux-*/*/.fingerprint")]
    return [each.parent.relative_to(target) for each in found if not each.parent.suffix]


def units_in(folder: pathlib.Path) -> list[tuple[pathlib.Path, re.Match[str]]]:
    """Returns the entries of a folder that belong to a compilation."""
    return [(path, unit) for path in folder.glob("*") if (unit := UNIT.fullmatch(path.name))]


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
