"""Finds the fields and labels of a service that have no row in the matrix.

Fields come from Protocols/*.proto, which ProtocolFileTests compares with the model. Labels come from its sources.
"""
import re
from pathlib import Path

from settings import ALWAYS_SET, SETTINGS, WITHOUT_ROW

ROOT = Path(__file__).resolve().parents[3]
TOKEN = re.compile(r"(message|enum|oneof) (\w+) \{|(\})|(\w+) (\w+) = \d+")


def messages(text: str) -> dict[str, dict[str, str]]:
    """Maps each message to its fields' types. Nested messages go by their own names."""
    found: dict[str, dict[str, str]] = {}
    scopes: list[str | None] = []
    for kind, name, end, field_type, field in TOKEN.findall(re.sub(r"//.*", "", text)):
        if end:
            scopes.pop()
        elif kind:
            scopes.append({"message": name, "enum": None, "oneof": scopes[-1] if scopes else None}[kind])
            if kind == "message":
                found[name] = {}
        elif scopes[-1]:
            found[scopes[-1]][field] = field_type
    return found


def model() -> tuple[set[str], set[str]]:
    """Returns the fields that need a row, and those that only hold others."""
    # Later files win, so that a nested message of a spec is not mistaken for an object of the same name.
    types = messages("".join((ROOT / f"Protocols/{name}.proto").read_text() for name in ("objects", "specs")))
    values, holders, pending = set(), set(), ["ServiceSpec"]
    while pending:
        message = pending.pop()
        for field, field_type in types[message].items():
            # A map or list of plain items is a setting of its own.
            is_holder = bool(types.get(field_type))
            is_setting = not is_holder or field_type in ("KeyValue", "PathList", "FileReference", "ContainerHook")
            (values if is_setting else holders).add(f"{message}.{field}")
            if is_holder:
                pending.append(field_type)
    for module in ("ClusterModel", "SettingParsers"):
        for path in (ROOT / "Sources/Cluster" / module).rglob("*.swift"):
            values |= set(re.findall(r'"(swarm\.[\w-]+(?:\.[\w-]+)*)', path.read_text()))
    return values, holders


def problems() -> list[str]:
    values, holders = model()
    named = set(" ".join([ALWAYS_SET, *WITHOUT_ROW, *(row.fields for row in SETTINGS.values())]).split())
    # A label stands for those below it.
    missing = [value for value in values if not any(f"{value}.".startswith(f"{name}.") for name in named)]
    unknown = [name for name in named - holders if not name.startswith("swarm.") and name not in values]
    references = {name for row in SETTINGS.values() for name in f"{row.needs} {row.excludes}".split()}
    return ([f"{name} has no row in Tests/scenarios/matrix/settings.py" for name in sorted(missing)]
            + [f"matrix/settings.py names {name}, which the model does not have" for name in sorted(unknown)]
            + [f"Tests/scenarios/matrix/settings.py has no row {name}" for name in sorted(references - set(SETTINGS))])
