#!/usr/bin/env python3
"""Checks the documents. It fails when
- a link, or a page that any file names by its path, leads to no file or heading;
- a page is outside the manual's folders, or missing from its index or from git;
- a page has a marker of a merge conflict;
- the troubleshooting page quotes a message that the programs do not have;
- the reference lacks a key of Compose or an option of swarmd."""
import functools
import re
import subprocess
import sys
from pathlib import Path

root = Path(__file__).resolve().parents[3]
INDEX = "docs/README.md"
TROUBLESHOOTING = "docs/cluster/troubleshooting.md"
FOLDERS = ("start", "apps", "data", "cluster", "reference", "development")
faults = []


def text_of(path):
    """Returns the text without code, in which brackets are not links."""
    text = re.sub(r"^```.*?^```", "", path.read_text(), flags=re.M | re.S)
    return re.sub(r"^    .*", "", text, flags=re.M)


def anchor_of(title):
    return re.sub(r"[^\w\- ]", "", title.strip().lower()).replace(" ", "-")


@functools.cache
def anchors(path):
    """Returns the anchors that GitHub generates from the headings."""
    titles = [re.sub(r"\[([^]]*)]\([^)]*\)", r"\1", line) for line in re.findall(r"^#+ +(.*)", text_of(path), flags=re.M)]
    return {anchor_of(title) for title in titles}


def check_target(name, target, other, anchor):
    if not other.exists() or not other.is_relative_to(root):
        faults.append(f"{name}: {target}: there is no such file")
    elif anchor and anchor not in anchors(other):
        faults.append(f"{name}: {target}: there is no such heading")


listing = ["git", "ls-files", "--cached", "--others", "--exclude-standard"]
files = subprocess.run(listing, cwd=root, capture_output=True, text=True, check=True).stdout.splitlines()
files = [name for name in files if (root / name).is_file()]
pages = [name for name in files if name.endswith(".md")]
tracked = subprocess.run(listing[:3], cwd=root, capture_output=True, text=True, check=True).stdout.splitlines()
indexed = set()
for name in pages:
    page = root / name
    if re.search(r"^(<{7} |={7}$|>{7} )", page.read_text(), flags=re.M):
        faults.append(f"{name}: it has a marker of a merge conflict")
    for target in re.findall(r"\]\(([^)\s]+)\)", re.sub(r"`[^`\n]*`", "", text_of(page))):
        if re.match(r"[a-z]+:", target):
            continue
        file, _, anchor = target.partition("#")
        other = (page.parent / file).resolve() if file else page
        check_target(name, target, other, anchor)
        if name == INDEX:
            indexed.add(other)

# Comments, messages and scripts name a page by its path, and a heading by its anchor or in quotes after a comma.
for name in files:
    text = (root / name).read_text(errors="replace")
    for found in re.finditer(r'(?<![\w/.-])((?:docs|Protocols|Sources|Tests|deploy)/[\w/-]+\.md)(?:#([\w-]+)|, "([^"\n]+)")?', text):
        check_target(name, found[0], root / found[1], found[2] or anchor_of(found[3] or ""))

for name in pages:
    if not name.startswith("docs/") or name == INDEX:
        continue
    if Path(name).parent.name not in FOLDERS:
        faults.append(f"{name}: a page belongs in one of the folders {', '.join(FOLDERS)}")
    if name not in tracked:
        faults.append(f"{name}: git does not have it, so its links would fail in a clone: git add it")
    if root / name not in indexed:
        faults.append(f"{INDEX}: the page {name} is missing")

# A message is code in bold, in which "…" stands for what varies. LegacyText has the messages of former releases.
programs = [name for name in files if re.match(r"Sources/(?!Tools/|.*/LegacyText\.swift).*\.swift$", name)]
code = re.sub(r"^ *//.*", "", "".join((root / name).read_text() for name in programs), flags=re.M)
code = re.sub(r'"\s*\+ "|\\\n *', "", code)
messages = re.findall(r"\*\*`([^`]+)`\*\*", (root / TROUBLESHOOTING).read_text())
if not messages:
    faults.append(f"{TROUBLESHOOTING}: it quotes no message")
for message in messages:
    if not re.search(".*".join(map(re.escape, message.split("…"))), code):
        faults.append(f"{TROUBLESHOOTING}: no program has the message `{message}`")

keys = (root / "Sources/CLI/Compose/KnownKeys.swift").read_text()
lists = [re.search(rf"let {name} = \[(.*?)\]", keys, flags=re.S).group(1) for name in ("otherSettings", "extensions")]
keys = re.findall(r'"([\w-]+)"', "".join(lists))
settings = (root / "Sources/Wire/DockerSchema/Conversion/ContainerSettings.swift").read_text()
keys += re.findall(r'\.init\("(\w+)"', settings)
compose = (root / "docs/reference/compose.md").read_text()
faults += [f"docs/reference/compose.md: the key {key} is missing" for key in keys if not re.search(rf"`{key}\b", compose)]

daemon = (root / "Sources/Daemon/swarmd/Swarmd.swift").read_text()
reference = (root / "docs/reference/daemon.md").read_text()
for option in re.findall(r"@(?:Option|Flag)(.*?\bvar \w+)", daemon, flags=re.S):
    own = re.search(r'name: \.customLong\("([^"]+)"', option)
    name = own.group(1) if own else re.sub(r"([A-Z])", r"-\1", option.split()[-1]).lower()
    if f"`--{name}`" not in reference:
        faults.append(f"docs/reference/daemon.md: the option --{name} of swarmd is missing")

print("\n".join(faults), end="\n" if faults else "")
sys.exit(1 if faults else 0)
