"""The types of the matrix's rows."""
import json
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from enum import Enum, Flag, auto
from typing import TYPE_CHECKING, Any

from harness.commands import Fault as Fault

if TYPE_CHECKING:
    from service import Service

JSON = dict[str, Any]


class Mode(Enum):
    SINGLE = "single"
    REPLICATED = "replicated"
    GLOBAL = "global"
    REPLICATED_JOB = "replicated-job"
    GLOBAL_JOB = "global-job"

    @property
    def is_job(self) -> bool:
        return self in (Mode.REPLICATED_JOB, Mode.GLOBAL_JOB)


ALL_MODES = tuple(Mode)
SERVICES = (Mode.SINGLE, Mode.REPLICATED, Mode.GLOBAL)
SCALABLE = (Mode.SINGLE, Mode.REPLICATED)


class Trait(Flag):
    """The ways in which a setting changes the expected outcome of operations, according to the manual."""

    NONE = 0
    ONE_PER_NODE = auto()
    WORKERS_ONLY = auto()
    # A service's only task takes its volume along in a drain, and waits for a lost node.
    LOCAL_VOLUME = auto()
    # Each task waits for its drained or lost node.
    STICKY = auto()
    # Tasks on a lost node are not replaced for a long time.
    OUTLASTS_LOSS = auto()
    # The service can have only one task, so neither more replicas nor start-first.
    ONE_TASK = auto()
    # An update replaces all tasks at once.
    ALL_AT_ONCE = auto()
    # Only nodes with a task answer at published ports.
    LOCAL_PORTS = auto()
    PUBLISHED = auto()
    ROUTED = auto()
    # A new task gets no clients until it listens.
    AWAITED = auto()
    # No overlay network, so no name leads to the tasks.
    NAMELESS = auto()
    # A change of the job starts no run.
    SCHEDULED = auto()


@dataclass(frozen=True)
class Setting:
    """A setting with a value, and the ways to see its effect.

    In all texts, @N@ stands for the service's number, and @WORK@ for the folder with the files to mount.
    """

    name: str
    # The fields of Protocols/*.proto and the labels that the row sets, separated by spaces.
    fields: str
    # Keys of the service in a compose file, and keys next to `services`.
    keys: JSON = field(default_factory=dict)
    top: JSON = field(default_factory=dict)
    # Part of the API's spec, for a setting that compose files cannot express.
    spec: JSON = field(default_factory=dict)
    # A shell command that runs in each task, and a regular expression for its output.
    probe: tuple[str, str] | None = None
    # The probe runs at the program's start, by `exec` after each operation, or both.
    at_start: bool = True
    by_exec: bool = True
    # Paths in `docker inspect` of a task's container, with their values.
    inspect: JSON = field(default_factory=dict)
    # A regular expression for the log of a task that was stopped.
    last_words: str | None = None
    # A check from outside, which raises Fault.
    check: Callable[["Service"], None] | None = None
    # A second value: replacements in the JSON of `keys`, `top`, `inspect` and the probe's expected output.
    second: dict[str, str] = field(default_factory=dict)
    modes: tuple[Mode, ...] = ALL_MODES
    traits: Trait = Trait.NONE
    # The names of settings that it needs or cannot have, separated by spaces. A service has one setting of each group.
    needs: str = ""
    excludes: str = ""
    group: str = ""
    # The machine must have one of these files.
    requires: tuple[str, ...] = ()

    def with_second_value(self) -> "Setting":
        text = json.dumps([self.keys, self.top, self.inspect, self.probe and self.probe[1]], ensure_ascii=False)
        for old, new in self.second.items():
            if old not in text:
                raise ValueError(f"the row {self.name} has no {old} to replace")
            text = text.replace(old, new)
        keys, top, inspect, output = json.loads(text)
        return replace(self, keys=keys, top=top, inspect=inspect, probe=self.probe and (self.probe[0], output))

    def conflicts(self, other: "Setting") -> bool:
        if self.name == other.name:
            return False
        is_named = other.name in self.excludes.split() or self.name in other.excludes.split()
        return is_named or bool(self.group) and self.group == other.group
