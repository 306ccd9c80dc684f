"""The harness of the scenarios. Tests/README.md shows how to write one."""

from .case import CLIENTS, IMAGE, LabCase, Result, basic, slow
from .commands import TIMEOUT_SECONDS, Fault, eventually, past_moment, run, wait_for
from .lab import PYTHON, ROOT, SUPPORT, Lab, add_libraries
from .testbed import Testbed

__all__ = [
    "CLIENTS",
    "IMAGE",
    "PYTHON",
    "ROOT",
    "SUPPORT",
    "TIMEOUT_SECONDS",
    "Fault",
    "Lab",
    "LabCase",
    "Result",
    "Testbed",
    "add_libraries",
    "basic",
    "eventually",
    "past_moment",
    "run",
    "slow",
    "wait_for",
]
