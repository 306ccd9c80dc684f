"""Compares today's stored objects and API responses with those of a release."""

from collections.abc import Iterator
from typing import Any


Json = dict[str, Any]
# Stands for an absent field, which differs from null.
GONE = ...
# Fields of responses that are present only in some states.
TRANSIENT = {"Leader", "Err", "UpdateStatus", "PreviousSpec"}


def id_of(item: Any) -> str | None:
    return (item.get("ID") or item.get("Id")) if isinstance(item, dict) else None


def changed_values(old: Any, new: Any, path: str = "") -> Iterator[str]:
    """Yields the values of `old` that `new` lacks or has changed. It may have additional fields."""
    if isinstance(old, dict) and isinstance(new, dict):
        for key, value in old.items():
            yield from changed_values(value, new.get(key, GONE), f"{path}.{key}")
    elif isinstance(old, list) and isinstance(new, list) and len(old) == len(new):
        for index, value in enumerate(old):
            yield from changed_values(value, new[index], f"{path}[{index}]")
    elif old != new:
        yield f"{path} was {old} and is {'gone' if new is GONE else new}"


def lost_fields(old: Any, new: Any, path: str = "") -> Iterator[str]:
    """Yields the fields of an old response that a new one lacks, or has with another type."""
    if isinstance(old, dict) and isinstance(new, dict):
        for key in sorted(old.keys() - TRANSIENT):
            yield from lost_fields(old[key], new.get(key, GONE), f"{path}.{key}")
    elif isinstance(old, list) and isinstance(new, list):
        if old and id_of(old[0]):
            pairs = [(before, after) for before in old for after in new if id_of(before) == id_of(after)]
        else:
            # Elements without an ID all have the same shape.
            pairs = list(zip(old[:1], new[:1], strict=False))
        for before, after in pairs:
            yield from lost_fields(before, after, f"{path}[]")
    elif old is not None and type(old) is not type(new) and {type(old), type(new)} != {int, float}:
        yield f"{path} was {old} and is {'gone' if new is GONE else new}"
