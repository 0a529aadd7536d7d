"""Tests the choice and the build of the previous release, the search in the brokers' logs, and the moving of unknown objects."""

import os
import pathlib
import shutil
import subprocess
import tempfile
import unittest
import unittest.mock

from driver import tools

from . import fleet, forgotten, releases

#: Stands in for cargo. Its "program" is the file `code` of the source.
CARGO = '#!/bin/sh\nmkdir -p "$CARGO_TARGET_DIR/debug" && cp code "$CARGO_TARGET_DIR/debug/ailurus"\n'


class PreviousRelease(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.out = self.enterContext((self.folder / "log").open("w"))
        self.cargo = self.folder / "cargo"
        self.cargo.write_text(CARGO)
        self.cargo.chmod(0o755)
        self.enterContext(unittest.mock.patch.dict(os.environ, PATH=f"{self.folder}:{os.environ['PATH']}"))
        self.repository = self.folder / "repository"
        self.repository.mkdir()
        self.git("init")
        self.commit("first", 'name = "first"\nrevision = "first"\ndirectory = 1')
        self.commit("second", 'name = "second"\nrevision = "second"\nlevel = 1\ndirectory = 5')

    def git(self, *words: str) -> None:
        identity = ["-c", "user.name=a", "-c", "user.email=a@b"]
        subprocess.run(["git", *identity, *words], cwd=self.repository, check=True, capture_output=True)

    def commit(self, tag: str, release: str = "") -> None:
        (self.repository / "code").write_text(tag)
        with (self.repository / "releases.toml").open("a") as file:
            file.write(release and f"[[release]]\n{release}\n")
        self.git("add", ".")
        self.git("commit", "--message", tag)
        self.git("tag", tag)

    def build(self, repository: pathlib.Path) -> str:
        return releases.build(repository, releases.previous(repository), self.folder / "cache", self.out).read_text()

    def test_it_is_the_last_release(self) -> None:
        self.commit("work")
        self.assertEqual(releases.previous(self.repository), releases.Release("second", "second", 1, 5))

    def test_an_earlier_release_is_found_by_its_name(self) -> None:
        self.commit("third", 'name = "third"\nrevision = "third"\nlevel = 2\ndirectory = 6')
        self.assertEqual(releases.previous(self.repository).name, "third")
        self.assertEqual(releases.named(self.repository, "second").level, 1)

    def test_a_release_without_a_level_is_refused(self) -> None:
        with self.assertRaisesRegex(tools.Failed, "no release first with a format level"):
            releases.named(self.repository, "first")

    def test_it_is_built_once_from_its_own_source(self) -> None:
        self.commit("work")
        self.assertEqual(self.build(self.repository), "second")
        self.cargo.write_text("#!/bin/sh\nexit 1\n")
        self.assertEqual(self.build(self.repository), "second")

    def test_a_shallow_clone_is_named_as_the_reason(self) -> None:
        self.commit("work")
        self.git("clone", "--depth=1", self.repository.as_uri(), str(self.folder / "shallow"))
        with self.assertRaisesRegex(tools.Failed, "this clone is shallow; run `git fetch --unshallow"):
            self.build(self.folder / "shallow")


class Logs(unittest.TestCase):
    def test_complaints_about_formats_are_found(self) -> None:
        lines = [
            'WARN ailurus_cluster::peers::gateway: a request on the port for brokers was refused reason="it cannot be decoded"',
            "WARN ailurus_replica::host: a message of another broker is not valid broker=2",
            "ERROR ailurus_cluster::controller: changes of the cluster cannot be applied and will be tried again",
            "WARN ailurus_stm: a record of coordinator state is unreadable and ignored",
            "ERROR ailurus_stm: coordinator state could not be loaded and will be tried again",
            "WARN ailurus_broker: a stored topic setting is invalid and ignored",
            "thread 'shard-0' panicked at crates/raft/src/lib.rs:1:1:",
        ]
        self.assertEqual(fleet.unreadable(lines), lines)

    def test_only_the_false_alarm_of_the_previous_release_is_no_complaint(self) -> None:
        cleaning = "WARN ailurus_storage::tasks::housekeeping: a log could not be cleaned replica=1 error=the log in /data is offline"
        real = [
            f"{cleaning}: it was closed, or a write has failed",
            "ERROR ailurus_cluster::node::housekeeping: partition is offline until the next start; its journal is kept",
        ]
        self.assertEqual(fleet.unreadable([f"{cleaning} after a failed write", *real]), real)
        erasing = cleaning.replace("a log could not be cleaned", "deleted records could not be dropped")
        reading = cleaning.replace("a log could not be cleaned", "a read failed") + " after a failed write"
        self.assertEqual(fleet.unreadable([f"{erasing} after a failed write", reading]), [reading])

    def test_a_load_of_the_previous_release_may_wait_for_the_store(self) -> None:
        loading = "ERROR ailurus_stm::runtime: coordinator state could not be loaded and will be tried again error=reading at offset 0 failed:"
        self.assertEqual(fleet.unreadable([f"{loading} Pending", f"{loading} Storage"]), [f"{loading} Storage"])

    def test_the_previous_release_may_miss_each_segment_once(self) -> None:
        old = "WARN ailurus_storage: cannot read the timestamps of a segment, so it is kept replica=1 error=open failed on"
        new = "WARN ailurus_storage: retention keeps a segment whose timestamps cannot be read replica=1 error=open failed on"
        missing = "No such file or directory (os error 2)"
        real = [f"{old} /1.log: {missing}", f"{old} /3.log: Input/output error (os error 5)", f"{new} /4.log: {missing}"]
        self.assertEqual(fleet.unreadable([f"{old} /1.log: {missing}", f"{old} /2.log: {missing}", *real]), real)

    def test_a_copy_may_find_that_its_source_has_moved(self) -> None:
        copying = "WARN ailurus_replica::host: records cannot be copied from another broker yet partition=a-1 error="
        refused = f"{copying}the other replica cannot provide the entries:"
        real = [f"{copying}the log is offline", f"{refused} offsets 1 to 2 are damaged"]
        self.assertEqual(fleet.unreadable([f"{refused} the log is offline", *real]), real)

    def test_the_absence_of_a_broker_is_no_complaint(self) -> None:
        self.assertEqual(fleet.unreadable(["WARN ailurus_cluster::events: broker is unreachable broker=2"]), [])


class Forgotten(unittest.TestCase):
    #: The fixture of the format, and the topic of its segment.
    OBJECT, TOPIC = pathlib.Path(__file__).parents[2] / "crates/tier/testdata/v1.object", "AAAAAAAAAAAAAAAAAAAAqw"
    REPORT = "the cluster does not know the object shared/a, and never deletes it"

    def setUp(self) -> None:
        self.store, self.aside = (pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())) for _ in range(2))
        (self.store / "shared").mkdir()
        shutil.copy(self.OBJECT, self.store / "shared/a")
        self.topics = forgotten.ForgottenTopics(self.store, self.aside)

    def test_an_object_of_a_topic_that_was_deleted_at_level_2_is_moved_once(self) -> None:
        self.topics.note_deletion(self.TOPIC, 2)
        others = ["the object shared/a has a damaged end", self.REPORT.replace("shared/a", "shared/b")]
        # Only a verification after the move shows that nothing needs the object.
        self.assertEqual(self.topics.resolve([self.REPORT, *others]), [self.REPORT, *others])
        self.assertEqual(self.topics.resolve([self.REPORT, *others]), others)
        self.assertFalse((self.store / "shared/a").exists())
        self.assertEqual((self.aside / "shared-a").read_bytes(), self.OBJECT.read_bytes())

    def test_any_other_unknown_object_stays_a_problem(self) -> None:
        self.topics.note_deletion(self.TOPIC, 3)
        self.topics.note_deletion("qwAAAAAAAAAAAAAAAAAAAA", 2)
        self.assertEqual(self.topics.resolve([self.REPORT]), [self.REPORT])
        self.assertTrue((self.store / "shared/a").exists())

    def test_an_object_with_a_damaged_end_is_not_moved(self) -> None:
        self.topics.note_deletion(self.TOPIC, 2)
        whole = self.OBJECT.read_bytes()
        flipped = [whole[:at] + bytes([whole[at] ^ 1]) + whole[at + 1 :] for at in range(len(whole) - 130, len(whole))]
        for content in [b"", whole[-8:], whole[:-1], *flipped]:
            (self.store / "shared/a").write_bytes(content)
            self.topics.resolve([self.REPORT])
            self.assertEqual(self.topics.moved, set())
