"""The intended differences from Apache Kafka 4.4. Each has a row with the same subject in docs/protocol.md."""

import dataclasses

from .conversation import ABSENT, GROUP, METADATA, TRANSACTION
from .transcript import OWN_FEATURE, SAFE_DOWNGRADE, UPGRADE

INVALID_UPDATE_VERSION = 95


@dataclasses.dataclass
class Difference:
    """A difference, and the answers of Ailurus in the cases that show it."""

    subject: str
    answers: dict[str, object]


def _supported(name: str, levels: tuple[int, int]) -> dict[str, object]:
    """Version 3 of ApiVersions leaves out the features whose lowest level is 0."""
    return {f"ApiVersions v{version} supports {name}": levels for version in ((3, 4, 5) if levels[0] else (4, 5))}


def _refused(name: str, level: int, kind: int) -> dict[str, object]:
    answer = {"error": INVALID_UPDATE_VERSION, "about": [name], "results": [], "changed": {}}
    return {f"UpdateFeatures v2 [{name}={level}/{kind}] validate_only": answer}


_RELEASE_4_0 = [(GROUP, 1), ("kraft.version", 1), (METADATA, 25), (TRANSACTION, 2)]

ALL = [
    # Ailurus has formats of its own, so the level only tells tools which release it resembles.
    Difference("`metadata.version`", _supported(METADATA, (25, 25)) | _refused(METADATA, 24, SAFE_DOWNGRADE) | _refused(METADATA, 26, UPGRADE)),
    # Ailurus does not have what these levels switch on.
    *(Difference(f"`{name}`", _supported(name, (0, 0)) | _refused(name, 1, UPGRADE)) for name in ABSENT),
    # The tool asks for `kraft.version=1`.
    Difference(
        "`kafka-features upgrade --release-version 4.0`",
        {
            "kafka-features upgrade --release-version 4.0 --dry-run": {
                "output": [*(f"Can not upgrade {name} to {level}. MESSAGE" for name, level in _RELEASE_4_0), "4 out of 4 operation(s) failed.", "exit code 1"],
                "changed": {},
            }
        },
    ),
    # The format level of the cluster.
    Difference(
        f"`{OWN_FEATURE}`",
        _supported(OWN_FEATURE, (1, 3))
        | {f"ApiVersions v{version} has finalized {OWN_FEATURE}": (3, 3) for version in (3, 4, 5)}
        | {f"UpdateFeatures v2 [{OWN_FEATURE}=3/{UPGRADE}]": {"error": 0, "about": None, "results": [], "changed": {}}},
    ),
]
