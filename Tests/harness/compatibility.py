"""Compares today's stored objects, API responses and command lines with those of a release."""

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from .commands import run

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


def command_line(program: Path) -> Json:
    """A program's commands and options as it reports them itself: the content of `--help`, as data."""
    command: Json = json.loads(run(program, "--experimental-dump-help").stdout)["command"]
    return command


def names(command: Json) -> set[str]:
    return {command["commandName"], *command.get("aliases", [])}


def spellings(argument: Json) -> list[str]:
    return [("--" if name["kind"] == "long" else "-") + name["name"] for name in argument.get("names", [])]


def options(command: Json) -> dict[str, Json]:
    """Maps each spelling to the first option that has it."""
    return {name: argument for argument in reversed(command.get("arguments", [])) for name in spellings(argument)}


def positionals(command: Json) -> list[Json]:
    return [argument for argument in command.get("arguments", []) if argument["kind"] == "positional"]


def lost_usages(old: Json, new: Json, parent: str = "") -> Iterator[str]:
    """Yields the usages of an old command and its subcommands that the new one does not accept."""
    path = parent + old["commandName"]
    yield from (f"{path}: the name {name}" for name in sorted(names(old) - names(new)))
    if "subcommands" not in old and "defaultSubcommand" in new:
        # A command that has become a group passes its arguments to its default.
        new = next(other for other in new["subcommands"] if other["commandName"] == new["defaultSubcommand"])
    old_options, new_options = options(old), options(new)
    for name, option in sorted(old_options.items()):
        yield from (f"{path} {name}: {loss}" for loss in lost_forms(option, new_options.get(name)))
    old_words, new_words = positionals(old), positionals(new)
    repeating = next((word for word in reversed(new_words) if word["isRepeating"]), None)
    for index, word in enumerate(old_words):
        counterpart = new_words[index] if index < len(new_words) else repeating
        yield from (f"{path} {word.get('valueName')}: {loss}" for loss in lost_forms(word, counterpart))
    added = [
        argument
        for argument in new.get("arguments", [])
        if argument["kind"] != "positional" and old_options.keys().isdisjoint(spellings(argument))
    ]
    for argument in added + new_words[len(old_words) :]:
        if not argument["isOptional"]:
            yield f"{path} now requires {argument.get('valueName')}"
    for command in old.get("subcommands", []):
        found = next((other for other in new.get("subcommands", []) if command["commandName"] in names(other)), None)
        yield from lost_usages(command, found, f"{path} ") if found else [f"{path} {command['commandName']} is gone"]


def lost_forms(old: Json, new: Json | None) -> Iterator[str]:
    """Yields the ways to give an old argument that the new one does not accept."""
    if new is None:
        yield "it is gone"
        return
    if old["kind"] != new["kind"]:
        yield f"it was of the kind {old['kind']}"
    if old["isOptional"] and not new["isOptional"]:
        yield "it could be left out"
    if old["isRepeating"] and not new["isRepeating"]:
        yield "it could be repeated"
    if "defaultValue" in old and old["defaultValue"] != new.get("defaultValue"):
        yield f"without it, it was {old['defaultValue']}"
    if "allValues" in new:
        yield from (f"it could be {value}" for value in old.get("allValues", []) if value not in new["allValues"])
