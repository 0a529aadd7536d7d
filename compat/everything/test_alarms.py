"""A check of the store refutes only the reports of missing objects that it has followed."""

import unittest

from .alarms import alarms, missing_objects

DAMAGE = "ERROR ailurus_partition::remote::damage: an object in the store is damaged damage=the object topics/a/1/0-1"
MISSING = f"{DAMAGE} is missing, so the offsets 0 to 9 cannot be read"


class Alarms(unittest.TestCase):
    def test_a_missing_object_is_an_alarm_until_it_is_refuted(self) -> None:
        self.assertEqual(alarms(MISSING, set()), [MISSING])
        self.assertEqual(alarms(MISSING, missing_objects(MISSING)), [])

    def test_a_later_report_of_the_same_object_is_an_alarm(self) -> None:
        first, later = f"10:00 {MISSING}", f"10:01 {MISSING}"
        self.assertEqual(alarms(f"{first}\n{later}", missing_objects(first)), [later])

    def test_other_damage_and_repairs_cannot_be_refuted(self) -> None:
        for line in [f"{DAMAGE} has a wrong checksum", "INFO repair: a damaged object was replaced", "WARN a replica has lost flushed records"]:
            log = f"{MISSING}\n{line}"
            self.assertEqual(alarms(log, missing_objects(log)), [line])
