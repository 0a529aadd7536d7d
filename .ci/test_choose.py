"""Tests the choice of suites."""

import os
import pathlib
import re
import subprocess
import tempfile
import unittest

import choose

SUITES = choose.read_suites()


def chosen_by(path):
    return {name for name, cause in choose.causes_of(SUITES, [path]).items() if cause}


class Table(unittest.TestCase):
    def test_the_basic_suites_always_run(self):
        always = {suite.name for suite in SUITES if not suite.paths}
        self.assertLessEqual({"program", "test", "fmt", "lint", "clippy", "sim", "planted", "seeds", "crash", "faults", "clients", "cluster"}, always)

    def test_each_expression_finds_a_file(self):
        folders = (".ci", "bench", "compat", "crates", "docs", "fuzz", "packaging", "xtask")
        files = [path.name for path in choose.ROOT.iterdir()]
        for folder, below, names in (entry for top in folders for entry in os.walk(choose.ROOT / top)):
            below[:] = [name for name in below if name not in ("target", "node_modules")]
            files += [str(pathlib.Path(folder, name).relative_to(choose.ROOT)) for name in names]
        unused = [pattern for suite in SUITES for pattern in suite.paths if not any(re.search(pattern, path) for path in files)]
        self.assertEqual(unused, [])

    def test_the_manual_describes_each_suite(self):
        page = (choose.ROOT / "docs/developing.md").read_text()
        described = {name for row in re.findall(r"^\| (`.*?) \|", page, re.MULTILINE) for name in re.findall(r"`(.*?)`", row)}
        self.assertEqual({suite.name for suite in SUITES} - described, set())

    def test_a_file_chooses_the_suites_that_use_it(self):
        self.assertEqual(chosen_by("crates/mirror/src/lib.rs"), {"mirror"})
        self.assertEqual(chosen_by("crates/broker/tests/whole/mirror/mod.rs"), set())
        self.assertEqual(chosen_by("packaging/helm/ailurus/values.yaml"), {"helm", "release"})
        self.assertEqual(chosen_by("packaging/helm/ailurus/files/settings.yaml"), {"helm"})
        self.assertLessEqual({"helm", "mirror", "small"}, chosen_by("compat/driver/tools.py"))

    def test_a_page_chooses_only_the_suites_that_follow_it(self):
        self.assertEqual(chosen_by("docs/operations/mirrors.md"), set())
        self.assertEqual(chosen_by("docs/operations/securing-a-cluster.md"), {"rollout"})


class History(unittest.TestCase):
    def setUp(self):
        self.repository = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.git("init", "--quiet")

    def git(self, *words, hour=0):
        date = f"2030-01-01T{hour:02}:00:00Z"
        command = ["git", "-c", "user.name=test", "-c", "user.email=test@example.org", "-c", "commit.gpgSign=false", *words]
        subprocess.run(command, cwd=self.repository, env=os.environ | {"GIT_COMMITTER_DATE": date}, check=True)

    def test_the_head_comment_of_a_module_is_no_change(self):
        for name in ("head.rs", "code.rs"):
            (self.repository / name).write_text("//! Old.\nfn old() {}\n")
        self.git("add", ".")
        self.git("commit", "--quiet", "--message=old")
        (self.repository / "head.rs").write_text("//! New.\nfn old() {}\n")
        (self.repository / "code.rs").write_text("//! New.\nfn new() {}\n")
        self.assertEqual(choose.changed_files(self.repository, "HEAD"), ["code.rs"])

    def commit(self, name, hour):
        (self.repository / name).write_text(name)
        self.git("add", ".")
        self.git("commit", "--quiet", "--message", name, hour=hour)

    def publish(self):
        self.git("update-ref", "refs/remotes/origin/main", "HEAD")

    def changed(self):
        return sorted(choose.changed_files(self.repository, choose.find_base(self.repository)))

    def test_unpublished_commits_and_files_count(self):
        self.commit("old", 1)
        self.commit("published", 10)
        self.publish()
        (self.repository / "new").write_text("")
        self.assertEqual(self.changed(), ["new"])
        self.git("mv", "old", "renamed")
        self.commit("later", 20)
        self.assertEqual(self.changed(), ["later", "new", "old", "renamed"])

    def test_a_published_commit_counts_with_those_just_before_it(self):
        for name, hour in (("old", 1), ("first", 10), ("second", 12)):
            self.commit(name, hour)
        self.publish()
        self.assertEqual(self.changed(), ["first", "second"])

    def test_a_history_that_is_too_short_has_no_base(self):
        self.assertIsNone(choose.find_base(self.repository))
        self.commit("only", 1)
        self.publish()
        self.assertIsNone(choose.find_base(self.repository))

    def test_the_history_of_a_surrounding_repository_does_not_count(self):
        self.commit("old", 1)
        self.commit("new", 10)
        (self.repository / "unpacked").mkdir()
        self.assertIsNone(choose.find_base(self.repository / "unpacked"))

    def test_an_unknown_commit_is_not_an_empty_change(self):
        self.commit("only", 1)
        self.assertIsNone(choose.changed_files(self.repository, "nothing"))
