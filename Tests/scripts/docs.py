#!/usr/bin/env python3
"""Fails when documents link to a file or heading that does not exist, docs/compose.md lacks a key of Compose, or docs/reference.md
an option of swarmd."""
import re
import subprocess
import sys
from pathlib import Path

root = Path(__file__).resolve().parents[2]
faults = []


def text_of(path):
    """Returns the text without code, in which brackets are not links."""
    text = re.sub(r"^```.*?^```", "", path.read_text(), flags=re.M | re.S)
    return re.sub(r"^    .*", "", text, flags=re.M)


def anchors(path):
    """Returns the anchors that GitHub generates from the headings."""
    titles = [re.sub(r"\[([^]]*)]\([^)]*\)", r"\1", line) for line in re.findall(r"^#+ +(.*)", text_of(path), flags=re.M)]
    return {re.sub(r"[^\w\- ]", "", title.strip().lower()).replace(" ", "-") for title in titles}


pages = subprocess.run(["git", "ls-files", "*.md"], cwd=root, capture_output=True, text=True, check=True).stdout.split()
for name in pages:
    page = root / name
    if not page.exists():
        continue
    for target in re.findall(r"\]\(([^)\s]+)\)", re.sub(r"`[^`\n]*`", "", text_of(page))):
        if re.match(r"[a-z]+:", target):
            continue
        file, _, anchor = target.partition("#")
        other = (page.parent / file).resolve() if file else page
        if not other.exists():
            faults.append(f"{name}: {target}: there is no such file")
        elif anchor and anchor not in anchors(other):
            faults.append(f"{name}: {target}: there is no such heading")

keys = (root / "Sources/CLI/Compose/KnownKeys.swift").read_text()
keys = re.findall(r'"(\w+)"', re.search(r"let otherSettings = \[(.*?)\]", keys, flags=re.S).group(1))
settings = (root / "Sources/Wire/DockerSchema/Conversion/ContainerSettings.swift").read_text()
keys += re.findall(r'\.init\("(\w+)"', settings)
compose = (root / "docs/compose.md").read_text()
faults += [f"docs/compose.md: the key {key} is missing" for key in keys if not re.search(rf"`{key}\b", compose)]

daemon = (root / "Sources/Daemon/swarmd/Swarmd.swift").read_text()
reference = (root / "docs/reference.md").read_text()
for option in re.findall(r"@(?:Option|Flag)(.*?\bvar \w+)", daemon, flags=re.S):
    own = re.search(r'name: \.customLong\("([^"]+)"', option)
    name = own.group(1) if own else re.sub(r"([A-Z])", r"-\1", option.split()[-1]).lower()
    if f"`--{name}`" not in reference:
        faults.append(f"docs/reference.md: the option --{name} of swarmd is missing")

print("\n".join(faults), end="\n" if faults else "")
sys.exit(1 if faults else 0)
