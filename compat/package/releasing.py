"""Tests `cargo xtask release`, and the commit that `ailurus --version` names.

    releasing.py XTASK

The tests use a miniature of this repository: the real build script and packaging files around a
program of a few lines. They need git and dpkg-deb, which `cargo test` does not. The images and the
licences of dependencies have stand-ins; the suite `dist` tests the real ones.
"""

import os
import pathlib
import re
import shutil
import signal
import subprocess
import sys
import tempfile

ROOT = pathlib.Path(__file__).resolve().parents[2]
COPIED = [
    ".gitattributes",
    "LICENSE",
    "crates/cli/build.rs",
    "crates/cli/src/version.rs",
    "docs/reference/metrics.md",
    "docs/reference/settings.md",
    "packaging",
    "pyproject.toml",
]
WRITTEN = {
    ".gitignore": "target\n*.log\n",
    "CHANGELOG.md": "# Changelog\n\n## Unreleased\n\n- New.\n\n## Release `0e9bfa30`\n\n- Old.\n",
    "releases.toml": '[[release]]\nname = "0e9bfa30"\nrevision = "0e9bfa30"\nlevel = 1\ndirectory = 5\n',
    "Cargo.toml": """[workspace]
resolver = "3"
members = ["crates/cli"]

[workspace.package]
version = "0.2.0-dev"

[profile.release]
opt-level = 0
""",
    "crates/cli/Cargo.toml": '[package]\nname = "ailurus"\nversion.workspace = true\nedition = "2024"\n',
    "crates/cli/src/main.rs": """#[allow(dead_code)]
mod version;

fn main() {
    match &std::env::args().collect::<Vec<_>>()[1..] {
        [man, folder] if man == "man" => std::fs::create_dir_all(folder).unwrap(),
        _ => println!("ailurus {}", version::RELEASE),
    }
}
""",
    "fuzz/Cargo.toml": """[workspace]

[package]
name = "fuzz"
version = "0.1.0"
edition = "2024"

[dependencies]
ailurus = { path = "../crates/cli" }
""",
    "fuzz/src/lib.rs": "",
    # `DISTURBANCE` is a command with which a test makes the release fail.
    "compat/fixtures/write": """#!/bin/sh -e
mkdir -p "crates/broker/testdata/releases/$3"
"$2" --version >"crates/broker/testdata/releases/$3/0.log"
eval "$DISTURBANCE"
""",
    "packaging/notices": '#!/bin/sh\ntouch "$2/dependencies.tsv"\n',
    "packaging/image/assemble": '#!/bin/sh\nmkdir -p "$3"\n',
    "tools/buildah": '#!/bin/sh\ncase "$*" in *" push "*) touch image.tar ;; esac\n',
}


class Folder:
    """A folder with sources, in which commands run."""

    def __init__(self, path: pathlib.Path) -> None:
        self.path = path

    def attempt(self, *command: object, **env: str) -> tuple[int, str]:
        """Runs a program, and returns its exit code and all its output."""
        words = [str(word) for word in command]
        done = subprocess.run(words, cwd=self.path, env=os.environ | env, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
        return done.returncode, done.stdout.strip()

    def run(self, *command: object, **env: str) -> str:
        code, said = self.attempt(*command, **env)
        assert code == 0, f"{command}: {said}"
        return said

    def head(self, revision: str = "HEAD") -> str:
        return self.run("git", "rev-parse", f"{revision}^{{commit}}")[:8]

    def commit(self) -> None:
        self.run("git", "add", "--all")
        self.run("git", "commit", "--allow-empty", "--message", "A change")

    def build(self) -> bool:
        """Builds the program, and returns whether cargo compiled anything."""
        return "Compiling" in self.run("cargo", "build", "--locked", "--release", "--verbose")

    def version(self) -> str:
        return self.run(self.path / "target/release/ailurus", "--version")

    def state(self) -> list[str]:
        """Returns the branches, the tags and the changes that are not committed."""
        return [self.run("git", "show-ref"), self.run("git", "status", "--porcelain")]


def main(xtask: pathlib.Path) -> None:
    isolate()
    with tempfile.TemporaryDirectory(prefix="ailurus-release-") as name:
        place = pathlib.Path(name)
        repository = miniature(place / "repository")
        commits_are_noticed(repository, place)
        copies_name_their_commit(repository, place)
        refusals_and_failures_change_nothing(repository, xtask)
        released(repository, xtask, place)


def isolate() -> None:
    """Keeps the developer's configuration of git and cargo out of the tests, but not the compiler."""
    sysroot = Folder(ROOT).run("rustc", "--print", "sysroot").splitlines()[-1]
    for name in list(os.environ):
        if name.startswith(("GIT_", "CARGO_TARGET_DIR", "CARGO_TERM_", "BUILD_AILURUS_")):
            del os.environ[name]
    os.environ.update(GIT_CONFIG_GLOBAL=os.devnull, GIT_CONFIG_NOSYSTEM="1", PATH=f"{sysroot}/bin:{os.environ['PATH']}")


def miniature(path: pathlib.Path) -> Folder:
    for name in [*COPIED, *WRITTEN]:
        (path / name).parent.mkdir(parents=True, exist_ok=True)
        if name in WRITTEN:
            (path / name).write_text(WRITTEN[name])
        elif (ROOT / name).is_dir():
            shutil.copytree(ROOT / name, path / name)
        else:
            shutil.copy(ROOT / name, path / name)
    # In an archive of the sources, the placeholder has been replaced.
    script = path / "crates/cli/build.rs"
    script.write_text(re.sub(r'(const ARCHIVED: &str = )"[0-9a-f]+"', r'\1"$Format:%H$"', script.read_text()))
    for name in ("compat/fixtures/write", "tools/buildah"):
        (path / name).chmod(0o755)
    os.environ["PATH"] = f"{path}/tools:{os.environ['PATH']}"
    repository = Folder(path)
    for manifest in ("Cargo.toml", "fuzz/Cargo.toml"):
        repository.run("cargo", "generate-lockfile", "--offline", "--manifest-path", manifest)
    repository.run("git", "init", "--initial-branch", "topic/one")
    repository.run("git", "config", "user.name", "Test")
    repository.run("git", "config", "user.email", "test@localhost")
    repository.commit()
    return repository


def commits_are_noticed(repository: Folder, place: pathlib.Path) -> None:
    def builds_once(folder: Folder) -> None:
        folder.build()
        assert folder.version() == f"ailurus 0.2.0-dev ({folder.head()})", folder.version()
        folder.run("git", "status")
        assert not folder.build(), "a second build compiles nothing"

    repository.run("git", "pack-refs", "--all")
    builds_once(repository)
    repository.commit()
    builds_once(repository)
    worktree = Folder(place / "worktree")
    repository.run("git", "worktree", "add", "-b", "other", worktree.path)
    builds_once(worktree)
    worktree.commit()
    builds_once(worktree)
    worktree.run("git", "checkout", "--detach", "HEAD~2")
    builds_once(worktree)
    print("ok    a new commit is noticed, and nothing else")


def copies_name_their_commit(repository: Folder, place: pathlib.Path) -> None:
    shallow, inner = place / "shallow", repository.path / "target/inner"
    repository.run("git", "clone", "--depth", "1", repository.path.as_uri(), shallow)
    shutil.copytree(shallow, inner, ignore=shutil.ignore_patterns(".git"))
    # Running the compiled script is much faster than a build for each case.
    script = next(repository.path.glob("target/release/build/ailurus*/*/out/build_script_build"))
    for sources, env, line in [
        (shallow, {}, f"BUILT_COMMIT={repository.head()}"),
        (shallow, {"BUILD_AILURUS_COMMIT": ""}, f"BUILT_COMMIT={repository.head()}"),
        (shallow, {"BUILD_AILURUS_COMMIT": "0123456789abcdef"}, "BUILT_COMMIT=01234567"),
        (shallow, {"BUILD_AILURUS_COMMIT": "main"}, "cargo::error=BUILD_AILURUS_COMMIT"),
        (shallow, {"PATH": str(place)}, "BUILT_COMMIT=unknown commit"),
        (inner, {}, "BUILT_COMMIT=unknown commit"),
    ]:
        said = Folder(sources / "crates/cli").run(script, **env)
        assert line in said, f"{sources} with {env}: {said}"
    print("ok    copies of the sources name their commit or none")


def refusals_and_failures_change_nothing(repository: Folder, xtask: pathlib.Path) -> None:
    def fails(version: str, reason: str, **env: str) -> None:
        before = repository.state()
        code, said = repository.attempt(xtask, "release", version, **env)
        assert code == 1 and reason in said, said
        assert repository.state() == before

    fails("0.2", "MAJOR.MINOR.PATCH")
    fails("0.1.0", "not above")
    (repository.path / "notes").touch()
    fails("0.2.0", "?? notes")
    repository.commit()
    repository.run("git", "tag", "v0.9.0")
    fails("0.9.0", "the tag v0.9.0 exists")
    repository.run("git", "tag", "--delete", "v0.9.0")
    fails("0.2.0", "run the command again", DISTURBANCE="false")
    source = repository.path / "target/dist/worktree/crates/cli/src/main.rs"
    written = source.stat().st_mtime_ns

    code, said = repository.attempt(xtask, "release", "0.2.0", DISTURBANCE=f"git -C '{repository.path}' commit --allow-empty -m Meanwhile")
    assert code == 1 and "changed during the release" in said, said
    assert repository.run("git", "tag") == ""
    assert source.stat().st_mtime_ns == written, "a repeated release must not make cargo compile unchanged files"

    before = repository.state()
    assert "fuzz/Cargo.lock" in repository.run(xtask, "release", "0.2.0", "--dry-run")
    code, said = repository.attempt(xtask, "release", "0.2.0", DISTURBANCE="kill -KILL $PPID")
    assert code == -signal.SIGKILL, said
    assert repository.state() == before
    print("ok    refusals, failures and a dry run change nothing")


def released(repository: Folder, xtask: pathlib.Path, place: pathlib.Path) -> None:
    said = repository.run(xtask, "release", "0.2.0")
    assert said.count("Finished `release`") == 1, said
    subjects = repository.run("git", "log", "-4", "--format=%s").splitlines()
    assert subjects == ["Begin 0.3.0-dev", "Record the release 0.2.0", "Release 0.2.0", "Meanwhile"]
    commit = repository.head("v0.2.0")
    assert commit == repository.head("HEAD~2")
    assert "0.2.0" not in repository.run("git", "show", "v0.2.0:releases.toml"), "a release is not its own predecessor"
    assert repository.run("git", "status", "--porcelain") == ""
    assert "target/dist" not in repository.run("git", "worktree", "list")
    for revision, name, text in [
        ("v0.2.0", "CHANGELOG.md", "# Changelog\n\n## Release 0.2.0\n\n- New.\n"),
        ("HEAD~1", "releases.toml", f'name = "0.2.0"\nrevision = "{commit}'),
        ("v0.2.0", "fuzz/Cargo.lock", 'name = "ailurus"\nversion = "0.2.0"\n'),
        ("HEAD~1", "crates/broker/testdata/releases/0.2.0/0.log", f"ailurus 0.2.0 ({commit})"),
        ("HEAD", "CHANGELOG.md", "# Changelog\n\n## Unreleased\n\n## Release 0.2.0\n"),
        ("HEAD", "Cargo.toml", 'version = "0.3.0-dev"'),
    ]:
        assert text in repository.run("git", "show", f"{revision}:{name}"), f"{revision}:{name}"
    for manifest in ("Cargo.toml", "fuzz/Cargo.toml"):
        repository.run("cargo", "metadata", "--locked", "--format-version", "1", "--manifest-path", manifest)
    code, said = repository.attempt(xtask, "release", "0.3.0")
    assert code == 1 and "is empty" in said, said

    packages, name = Folder(repository.path / "target/dist/0.2.0"), f"ailurus 0.2.0 ({commit})"
    assert packages.run("sha256sum", "--check", "SHA256SUMS").count(": OK") == 8
    [debian] = packages.path.glob("ailurus_0.2.0_*.deb")
    packages.run("dpkg-deb", "--extract", debian, place / "installed")
    assert packages.run(place / "installed/usr/bin/ailurus", "--version") == name
    packages.run("tar", "--extract", "--file", "ailurus-0.2.0.tar.gz", "--directory", place)
    sources = Folder(place / "ailurus-0.2.0")
    sources.build()
    assert sources.version() == name and not sources.build()
    print("ok    released")


if __name__ == "__main__":
    main(pathlib.Path(sys.argv[1]).resolve())
