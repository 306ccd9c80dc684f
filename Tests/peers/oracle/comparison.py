"""Finds the differences between Docker's answer to a request and swarmd's."""

import json
import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Any

from session import Answer

SHOWN_CHARACTERS = 200
# Fields whose values differ between any two daemons, in all answers.
VARYING = ("message", "*Version.Index", "Warnings", "Warning")
# Fields that hold what a client has sent. Only in these is an additional field of swarmd a difference.
AS_SENT = ("Spec", "PreviousSpec", "Config", "HostConfig", "*Labels", "*Options")


@dataclass(frozen=True)
class Difference:
    # A field's path without list indexes, or both statuses: `500 → 400`.
    aspect: str
    detail: str

    def __str__(self) -> str:
        return f"`{self.aspect}` {self.detail}"


def matches(pattern: str, text: str) -> bool:
    """`*` stands for any text."""
    return re.fullmatch(".*".join(map(re.escape, pattern.split("*"))), text, flags=re.S) is not None


def within(patterns: Sequence[str], path: str) -> bool:
    """Whether a pattern names the field or one that contains it."""
    return any(matches(pattern, path) or matches(f"{pattern}.*", path) for pattern in patterns)


def shown(value: Any) -> str:
    return json.dumps(value, ensure_ascii=False)[:SHOWN_CHARACTERS]


def json_type(value: Any) -> type:
    return float if type(value) is int else type(value)


def is_empty(value: Any) -> bool:
    return all(map(is_empty, value.values())) if isinstance(value, dict) else not value


def field_differences(docker: Any, swarmd: Any, path: str, varying: Sequence[str]) -> Iterator[Difference]:
    exact = not within(varying, path)
    unequal = Difference(path or "body", f"is {shown(swarmd)}, Docker's is {shown(docker)}")
    if docker is None:
        # Go writes an empty list or map as null, so null says nothing about the type.
        if exact and not is_empty(swarmd):
            yield unequal
    elif json_type(docker) is not json_type(swarmd):
        yield unequal
    elif isinstance(docker, dict):
        for key in docker | swarmd:
            inner = f"{path}.{key}" if path else key
            if key not in swarmd:
                yield Difference(inner, f"is missing, Docker's is {shown(docker[key])}")
            elif key in docker:
                yield from field_differences(docker[key], swarmd[key], inner, varying)
            elif within(AS_SENT, path) and not within(varying, inner) and not is_empty(swarmd[key]):
                yield Difference(inner, f"is {shown(swarmd[key])}, Docker has none")
    elif isinstance(docker, list):
        if exact and len(docker) != len(swarmd):
            yield unequal
        else:
            for expected, actual in zip(docker, swarmd, strict=False):
                yield from field_differences(expected, actual, path, varying)
    elif exact and docker != swarmd:
        yield unequal


def compare(docker: Answer, swarmd: Answer) -> list[Difference]:
    if docker.status != swarmd.status:
        return [Difference(f"{docker.status} → {swarmd.status}", f"{shown(swarmd.body)}, Docker: {shown(docker.body)}")]
    return list(dict.fromkeys(field_differences(docker.body, swarmd.body, "", (*VARYING, *docker.varying))))
