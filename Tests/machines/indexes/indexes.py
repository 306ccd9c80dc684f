#!/usr/bin/python3 -B
"""Checks each package that the project's lists, pages and messages name against the indexes of Debian 12 and 13.

The indexes come from DEBIAN_MIRROR, or from the mirror that this machine's apt uses. Nothing is installed.
"""

import os
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
DEBIANS = {"12": "bookworm", "13": "trixie"}
BOTH = tuple(DEBIANS.values())
OWN_PACKAGE = "swarmd"
# The changelog tells of the past, and this folder has made-up names.
UNCHECKED = ("CHANGELOG.md", "Tests/machines/indexes/")
NAME = r"[a-z0-9][a-z0-9+.-]*[a-z0-9+]"
# A list ends where the command or the sentence does.
REST = r"((?:[^\n`'\"),;&|<>#.]|\.(?=\S))*)"
EVERYWHERE = [
    rf"\bapt(?:-get)?(?: +-\S+)* +(?:install|download)\b{REST}",
    rf"\bapt_install {REST}",
    rf"build/install\.sh \"[^\"]*\"{REST}",
    r"\bdebootstrap .*--include=([\w,+.-]+)",
    rf"(?:install |needs |needs root and |\()the package `?({NAME})",
]
# Other lists: the file, a pattern for the names, and the Debians that need them.
LISTS = [
    ("Makefile", r"^\w*DEPS [:+]?= (.*)", BOTH),
    ("deploy/package/notices.sh", r"^for name in (lib.*?);", BOTH),
    ("deploy/build/cross/toolchain.sh", r"^libraries=\(([^)]*)", ("bookworm",)),
    ("deploy/examples/shop/fetch.sh", r"^get \w+ (.*)", ("bookworm",)),
    ("Tests/harness/lint/linters.py", r"(?:^ESLINT = \[|from_debian\((?=\"))([^])]*)", BOTH),
    # The package's Depends are computed from the programs, and this test spells them out.
    ("Tests/machines/package/dockerfile.sh", r"\"(libgcc-s1, .*)\"", BOTH),
    ("Tests/machines/package/package.sh", r"\bpackages\+?=(\S*)", BOTH),
    ("Tests/peers/databases/fetch.py", r"^ +\"bookworm\": \"+([^\"]*)", ("bookworm",)),
    ("Tests/peers/databases/fetch.py", r"^ +\"trixie\": \"(.*)\"", ("trixie",)),
    ("Tests/peers/docker-clients.sh", r"^packages=\((.*)\)", ("trixie",)),
]
# Each Debian's packages, with their versions.
Indexes = Mapping[str, Mapping[str, str]]


@dataclass(frozen=True, order=True)
class Mention:
    path: str
    name: str
    # Empty if one of the Debians is enough.
    suites: tuple[str, ...] = BOTH
    least_version: str = ""

    def fault(self, indexes: Indexes) -> str:
        """A virtual package does not count, because install.sh would never see it as installed."""
        lacking = [suite for suite in self.suites or BOTH if not self.is_met_by(indexes[suite].get(self.name))]
        if not lacking or (not self.suites and len(lacking) < len(BOTH)):
            return ""
        return f"{self.path}: there is no {self.name} {self.least_version}".rstrip() + f" in {' and '.join(lacking)}"

    def is_met_by(self, version: str | None) -> bool:
        if not version or not self.least_version:
            return bool(version)
        return subprocess.run(["dpkg", "--compare-versions", version, "ge", self.least_version]).returncode == 0


def names(words: str) -> list[str]:
    """Leaves out options, files and variables."""
    return [word for word in re.split(r"[\s,\"]+", words) if re.fullmatch(NAME, word) and word != OWN_PACKAGE]


def unwrapped(path: str, text: str) -> str:
    """Joins continued lines, and drops make's variables."""
    text = re.sub(r"\\\n\s*|\$\(\w+\)", " ", text)
    if path.endswith(".md"):
        return re.sub(r"(?<!`)`[^`]+`(?!`)", lambda code: code[0].replace("\n", " "), text)
    return re.sub(r"\"\s+\+ \"", "", text) if path.endswith(".swift") else text


def mentions(path: str, text: str) -> Iterator[Mention]:
    text = unwrapped(path, text)
    # An image needs its packages only in the Debian that it starts from.
    for stage in re.split(r"(?m)^(?=FROM )", text):
        base = re.match(r"FROM debian:(\w+)", stage)
        suites = (DEBIANS.get(base[1], base[1]),) if base else BOTH
        for pattern in EVERYWHERE:
            yield from (Mention(path, name, suites) for words in re.findall(pattern, stage) for name in names(words))
    for suite, words in re.findall(rf"\bprivate_apt (bookworm|trixie) amd64 (?:install|download){REST}", text):
        yield from (Mention(path, name, (suite,)) for name in names(words))
    yield from (Mention(path, name, ()) for name in re.findall(rf"\(call if_available,({NAME})\)", text))
    for field in re.findall(r"(?m)^(?:Pre-Depends|Depends|Recommends|Suggests): (.*)", text):
        for entry in re.sub(r"\$\{.*?\}", "", field).split(","):
            for name, version in re.findall(rf"({NAME})(?: \(>= (\S+)\))?", entry):
                yield Mention(path, name, () if "|" in entry else BOTH, version)
    for file, pattern, suites in LISTS:
        if file == path:
            listed = names(" ".join(re.findall(pattern, text, re.MULTILINE)))
            if not listed:
                raise LookupError(f"{path} no longer has the list {pattern}: correct LISTS in {__file__}")
            yield from (Mention(path, name, suites) for name in listed)


def all_mentions() -> list[Mention]:
    paths = subprocess.check_output(["git", "ls-files", "-z"], cwd=ROOT, text=True).split("\0")
    files = [path for path in paths if (ROOT / path).is_file() and not path.startswith(UNCHECKED)]
    texts = ((path, (ROOT / path).read_text(errors="replace")) for path in files)
    return sorted({mention for path, text in texts for mention in mentions(path, text)})


def configured_mirror() -> str:
    if not shutil.which("apt-get"):
        return ""
    ask = ["apt-get", "indextargets", "--format", "$(REPO_URI)", "Label: Debian", "Identifier: Packages"]
    return os.environ.get("DEBIAN_MIRROR") or subprocess.check_output(ask, text=True).partition("\n")[0]


def apt(folder: str, mirror: str, suite: str, *words: str) -> subprocess.CompletedProcess[str]:
    """apt-get for an empty Debian on x86-64, with its state in the folder."""
    script = 'fail() { exit 1; }; . deploy/build/cross/debian.sh; private_apt "$@"'
    variables = os.environ | {"downloads": folder, "DEBIAN_MIRROR": mirror}
    command = ["bash", "-ec", script, "bash", suite, "amd64", *words]
    return subprocess.run(command, cwd=ROOT, env=variables, capture_output=True, text=True, check=False)


def main() -> int:
    if not (mirror := configured_mirror()):
        print("skipped: apt knows no mirror of Debian here: run apt-get update, or set DEBIAN_MIRROR")
        return 0
    with tempfile.TemporaryDirectory() as folder:
        indexes = {}
        for suite in BOTH:
            listed = apt(folder, mirror, suite, "indextargets", "--format", "$(FILENAME)", "Identifier: Packages")
            if listed.returncode:
                print(f"{listed.stderr}skipped: the mirror does not give the index of {suite}")
                return 0
            index = subprocess.check_output(["/usr/lib/apt/apt-helper", "cat-file", *listed.stdout.split()], text=True)
            indexes[suite] = dict(re.findall(r"(?m)^Package: (\S+)\n(?:.+\n)*?Version: (\S+)", index))
        found = all_mentions()
        faults = [mention.fault(indexes) for mention in found]
        # `make test-all` installs all of the Makefile's lists on one machine.
        for suite, index in indexes.items():
            wanted = [mention.name for mention in found if mention.path == "Makefile" and mention.name in index]
            plan = apt(folder, mirror, suite, "install", "--simulate", "-o", "quiet=1", *wanted)
            faults.append(f"Makefile: its packages conflict in {suite}:\n{plan.stderr}" if plan.returncode else "")
    failures = [f"not ok {fault}" for fault in faults if fault]
    print(*failures, f"indexes: {len(faults) - len(failures)} passed, {len(failures)} failed", sep="\n")
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main())
