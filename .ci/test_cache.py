"""Tests with Cargo itself which crates a second checkout compiles."""

import os
import pathlib
import re
import subprocess
import tempfile
import unittest

from cache import Workspace

PUBLISHED = {
    "Cargo.toml": 'package = { name = "the-other", version = "1.0.0", edition = "2021" }',
    ".cargo-checksum.json": '{"files": {}}',
    "build.rs": 'fn main() { std::fs::write(std::env::var("OUT_DIR").unwrap() + "/n", "7").unwrap() }',
    "src/lib.rs": 'pub const N: u8 = include!(concat!(env!("OUT_DIR"), "/n"));',
}
OWN = {
    "Cargo.toml": 'package = { name = "own", version = "1.0.0", edition = "2021" }\ndependencies.the-other = "1"\n[workspace]',
    "src/lib.rs": "const _: () = assert!(the_other::N == 7); pub const TEXT: &str = include_str!(\"../text\");",
    "text": "one",
}


def write(folder, files):
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)


class Checkouts(unittest.TestCase):
    def setUp(self):
        self.root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        write(self.root / "registry/the-other", PUBLISHED)
        self.assertEqual(self.run_in("first"), ["the-other", "own"])

    def cargo(self, checkout, *words):
        registry = ["--config", 'source.crates-io.replace-with="here"', "--config", f'source.here.directory="{self.root}/registry"']
        command = ["cargo", *words, *registry, "--offline", "--color=never", "--manifest-path", checkout / "Cargo.toml"]
        return subprocess.run(command, capture_output=True, text=True, check=True).stderr

    def run_in(self, name, tools=b"", changes=None):
        """Builds a checkout between `restore` and `save`, and returns the compiled crates."""
        checkout = self.root / name
        if not checkout.exists():
            write(checkout, OWN | (changes or {}))
            self.cargo(checkout, "generate-lockfile")
        workspace = Workspace(checkout, checkout / "target", self.root / "cache", tools)
        workspace.restore()
        printed = self.cargo(checkout, "build", "--target-dir", workspace.target)
        workspace.save()
        return re.findall(r"Compiling (\S+)", printed)

    def test_only_changed_crates_are_compiled(self):
        (self.root / "first").rename(self.root / "gone")
        self.assertEqual(self.run_in("second"), [])
        self.assertEqual(self.run_in("third", changes={"text": "two"}), ["own"])

    def test_a_file_that_changed_after_the_build_is_compiled(self):
        first = self.root / "first"
        write(first, {"text": "two"})
        os.utime(first / "text", (0, 0))
        Workspace(first, first / "target", self.root / "cache", b"").save()
        self.assertEqual(self.run_in("second", changes={"text": "two"}), ["own"])

    def test_a_crate_that_knows_its_checkout_is_compiled(self):
        changes = {"src/lib.rs": 'pub const HOME: &str = env!("CARGO_MANIFEST_DIR");'}
        self.assertEqual([self.run_in(name, changes=changes) for name in ("second", "third")], [["own"], ["own"]])

    def test_a_crate_that_is_older_than_its_dependency_is_compiled(self):
        first = self.root / "first"
        for library in first.glob("target/debug/build/the-other/*/out/libthe_other-*"):
            library.touch()
        Workspace(first, first / "target", self.root / "cache", b"").save()
        self.assertEqual(self.run_in("second"), ["own"])

    def test_other_compilers_replace_the_entry(self):
        self.assertEqual(self.run_in("second", b"newer"), ["the-other", "own"])
        self.assertEqual(len(list((self.root / "cache").iterdir())), 1)
