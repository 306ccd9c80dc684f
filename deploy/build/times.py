#!/usr/bin/env python3
"""Waits for a `swift build`, watches it to its end, and lists the processor seconds of each module.

Run it beside `make build`. It only reads /proc, so the build's options and its cache stay as they are.
"""
import argparse
import json
import os
import re
import time
from collections import Counter
from dataclasses import dataclass
from pathlib import Path

POLL_SECONDS = 0.2
WAIT_SECONDS = 3600
TICKS_PER_SECOND = os.sysconf("SC_CLK_TCK")


@dataclass
class Process:
    name: str
    parent: int
    started: int
    ticks: int
    ended_children_ticks: int


def read(pid: int, file: str) -> str:
    """Empty if the process has ended."""
    try:
        return Path(f"/proc/{pid}/{file}").read_text(errors="replace")
    except (FileNotFoundError, ProcessLookupError):
        return ""


def sample(pids: set[int]) -> dict[int, Process]:
    found = {}
    for pid in pids:
        name, _, rest = read(pid, "stat").partition("(")[2].rpartition(")")
        if (fields := rest.split()) and fields[0] != "Z":
            ticks = [int(field) for field in fields[11:15]]
            found[pid] = Process(name, int(fields[1]), int(fields[19]), sum(ticks[:2]), sum(ticks[2:]))
    return found


def all_pids() -> set[int]:
    return {int(name) for name in os.listdir("/proc") if name.isdigit()}


def find_build() -> int:
    for _ in range(WAIT_SECONDS):
        for pid, process in sample(all_pids()).items():
            if process.name == "swift-build":
                return pid
        time.sleep(1)
    raise SystemExit(f"no build has begun within {WAIT_SECONDS} s: start `make build` beside this script")


def watch(build: int) -> tuple[Counter[str], dict[str, list[str]]]:
    """Returns the ticks of each module, and the command with which the build has compiled it."""
    seen: dict[tuple[int, int], tuple[str, int]] = {}
    commands = {}
    strangers: set[int] = set()
    total = 0
    while build in (processes := sample((pids := all_pids()) - strangers)):
        total = processes[build].ticks + processes[build].ended_children_ticks
        family = {build}
        while children := {pid for pid, process in processes.items() if process.parent in family} - family:
            family |= children
        strangers = pids - family
        for pid in family - {build}:
            line, process = read(pid, "cmdline"), processes[pid]
            if match := re.search(r"\0-module-name\0(\w+)", line) or re.search(r"/release/(\w+)\.build/", line):
                seen[pid, process.started] = match[1], process.ticks
                if process.parent == build and "-emit-module" in line:
                    commands[match[1]] = line.split("\0")[:-1]
        time.sleep(POLL_SECONDS)
    modules: Counter[str] = Counter()
    for module, ticks in seen.values():
        modules[module] += ticks
    modules["(planning, linking, and the last moments of each compiler)"] = max(0, total - modules.total())
    return modules, commands


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--commands", type=Path, metavar="FILE", help="write the Swift modules' commands as JSON")
    arguments = parser.parse_args()
    modules, commands = watch(find_build())
    for module, ticks in [*modules.most_common(), ("in all", modules.total())]:
        print(f"{ticks / TICKS_PER_SECOND:8.1f} s  {module}")
    if arguments.commands:
        arguments.commands.write_text(json.dumps(commands))


if __name__ == "__main__":
    main()
