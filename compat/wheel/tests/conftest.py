import pathlib

import ailurus
import pytest


@pytest.fixture(scope="session")
def ailurus_settings() -> ailurus.Settings:
    return {"num.partitions": 2, "message.max.bytes": 2_000_000}


@pytest.fixture
def temporary(tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> pathlib.Path:
    """An empty folder that child processes use for temporary files."""
    folder = tmp_path / "temporary"
    folder.mkdir()
    monkeypatch.setenv("TMPDIR", str(folder))
    return folder
