import os
from pathlib import Path

import pytest

pytest_plugins = ["pytester"]


@pytest.fixture(autouse=True)
def directory(tmp_path, monkeypatch):
    """Each test has its own working directory. `./daemon` is examples/quorumd, which QUORUMD names."""
    monkeypatch.chdir(tmp_path)
    Path("daemon").symlink_to(os.environ["QUORUMD"])
