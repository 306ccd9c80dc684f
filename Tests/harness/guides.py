"""Follows a page of the manual as its reader does: writes its files, types its commands, and compares their output.

Tests/README.md says how to write such a page.
"""

import os
import re
import select
import signal
import subprocess
import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from .commands import POLL_SECONDS, TIMEOUT_SECONDS, Fault
from .lab import ROOT

# Commands that only look. A reader repeats them until the cluster has caught up, but never a request or a change.
LOOKS = re.compile(r"swarmctl (status|(service|stack|node|volume|http|git) (ls|ps|services|logs|status))\b")
ELAPSED = r"(?:\d+|[Aa]bout an?|[Ll]ess than a) (?:second|minute|hour)s?\b"
# What differs between two runs: a pattern for the page, and one for the real output. A group marks a handle, which is a
# value that later commands may name.
VARYING = (
    (r"SWMINV-1-…", r"(SWMINV-1-\S+)"),
    (r"\b(?=[a-f]*\d)[0-9a-f]{8}\b", r"([0-9a-f]{8})"),
    (r"\b(?=[a-z]*\d)[0-9a-z]{12,64}\b", r"[0-9a-z]{12,64}"),
    (r"\d{4}-\d\d-\d\d", r"\d{4}-\d\d-\d\d"),
    (r"\d\d:\d\d(?::\d\d)?", r"\d\d:\d\d(?::\d\d)?"),
    (ELAPSED, ELAPSED),
    (r"\b\d+(?:\.\d+)? ?(?:s|[kKMG]i?B|B|bytes|processors)\b", r"[\d.]+ ?(?:m?s|[kKMG]?i?B|bytes|processors)"),
    (r"\bn\d\b", r"n\d"),
    (r"\b\d+\.\d+\.\d+(?![.\d])", r"\d+\.\d+\.\d+"),
    (r"…", r".*"),
    (r"\s+", r"\s+"),
)
TOKENS = re.compile("|".join(f"({shown})" for shown, _ in VARYING))
END = "end-of-command"


@dataclass(frozen=True)
class File:
    name: str
    content: str


@dataclass
class Command:
    text: str
    output: list[str] = field(default_factory=list)


def steps_of(page: str) -> list[File | Command]:
    steps: list[File | Command] = []
    for language, block in re.findall(r"^```(\w*)\n(.*?)^```", page, re.DOTALL | re.MULTILINE):
        if language == "console":
            for text, output in re.findall(r"^\$ ((?:.*\\\n)*.*)\n((?:(?!\$ ).*\n)*)", block, re.MULTILINE):
                steps.append(Command(text, [line.strip() for line in output.splitlines() if line.strip()]))
        elif named := re.match(r"(?:#!.*\n)?(?:#|//) ([\w./-]+)\n", block):
            steps.append(File(named[1], block))
    return steps


def match(shown: str, line: str) -> dict[str, str] | None:
    """Returns the real values of the shown line's handles, or None if the lines differ in more than what varies."""
    pattern, handles, position = "", [], 0
    for token in TOKENS.finditer(shown):
        real = VARYING[token.lastindex - 1][1]
        pattern += re.escape(shown[position : token.start()]) + real
        handles += [token[0]] * re.compile(real).groups
        position = token.end()
    found = re.fullmatch(pattern + re.escape(shown[position:]), line.strip())
    return found and dict(zip(handles, found.groups(), strict=True))


def compare(shown: list[str], output: str) -> tuple[list[str], dict[str, str]]:
    """Returns the shown lines that the output lacks, and the handles. Each real line counts once, in any order."""
    lines, missing, handles = output.splitlines(), [], {}
    for expected in (line for line in shown if line != "…"):
        for line in lines:
            if (found := match(expected, line)) is not None:
                handles |= found
                lines.remove(line)
                break
        else:
            missing.append(expected)
    return missing, handles


class Shell:
    """One bash for all commands of a page, so that variables, functions and `$?` carry over."""

    def __init__(self, folder: Path, environment: Mapping[str, str]):
        streams = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
        self.process = subprocess.Popen(
            ["bash", "-o", "pipefail"], cwd=folder, env=environment, bufsize=0, start_new_session=True, **streams
        )
        self.status = 0

    def __enter__(self) -> "Shell":
        return self

    def __exit__(self, *_: object) -> None:
        with self.process:
            os.killpg(self.process.pid, signal.SIGKILL)

    def type(self, command: str, seconds: float) -> str:
        script = f"(exit {self.status}); {{ {command}\n}} </dev/null; printf '\\n{END} %d\\n' $?\n"
        self.process.stdin.write(script.encode())
        deadline, output = time.monotonic() + seconds, b""
        while not (end := re.search(rf"\n{END} (\d+)\n".encode(), output)):
            is_ready = select.select([self.process.stdout], [], [], max(0, deadline - time.monotonic()))[0]
            if not is_ready or not (data := self.process.stdout.read(65536)):
                raise Fault(f"`{command}` has ended its shell, or takes over {seconds} s: {output[-1000:]!r}")
            output += data
        self.status = int(end[1])
        return output[: end.start()].decode(errors="replace")


def read_page(
    name: str, replacements: Iterable[tuple[str, str]] = (), sections: Sequence[str] = ()
) -> list[File | Command]:
    """Takes a path from the project's root. `replacements` turn the page's addresses into those of the lab.

    `sections` chooses parts of the page by their headings, each without its subsections.
    """
    page = (ROOT / name).read_text()
    if sections:
        parts = dict(part.split("\n", 1) for part in re.split(r"^##+ ", page, flags=re.MULTILINE))
        page = "".join(parts[heading] for heading in sections)
    for shown, real in replacements:
        page = page.replace(shown, real)
    return steps_of(page)


def follow(
    steps: Sequence[File | Command | Callable[[], object]],
    folder: Path,
    environment: Mapping[str, str],
    seconds: float = TIMEOUT_SECONDS,
) -> None:
    """Stops at a command that fails, unless `echo $?` follows it. Reports all output that differs from the page.

    A test may put functions among the steps, to act or check between two commands.
    """
    if not any(isinstance(step, Command) and step.output for step in steps):
        raise Fault("the page shows no command with its output")
    faults, handles = [], {}
    with Shell(folder, environment) as shell:
        for step, following in zip(steps, [*steps[1:], None], strict=True):
            if callable(step):
                step()
                continue
            if isinstance(step, File):
                (folder / step.name).parent.mkdir(parents=True, exist_ok=True)
                (folder / step.name).write_text(step.content)
                continue
            command = TOKENS.sub(lambda token: handles.get(token[0], token[0]), step.text)
            may_fail = isinstance(following, Command) and following.text == "echo $?"
            deadline = time.monotonic() + (seconds if LOOKS.match(command) and not faults else 0)
            while True:
                output = shell.type(command, seconds)
                missing, found = compare(step.output, output)
                if not missing or time.monotonic() >= deadline:
                    break
                time.sleep(4 * POLL_SECONDS)
            print(f"{time.strftime('%T')} $ {command}\n{output}", end="", flush=True)
            handles.update(found)
            if missing:
                faults.append(f"`{command}` does not print {missing}, but:\n{output}")
            if shell.status != 0 and not may_fail:
                faults.append(f"`{command}` exits with {shell.status}:\n{output}")
                break
    if faults:
        raise Fault("\n".join(faults))
