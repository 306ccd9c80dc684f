"""What test_older_deployers.py shares with other scenarios."""

from pathlib import Path

from harness import releases


def release(version: str = "0.5.0") -> Path:
    return releases.programs(version)
