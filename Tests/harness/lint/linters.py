#!/usr/bin/env python3
"""linters.py [--install]: runs shellcheck, ruff, mypy and eslint on all scripts except those in `lint-exempt`.

actionlint checks GitHub's workflows, if it is in PATH or micromamba can install it.
Files that are not committed yet count, too. mypy leaves out Tests, and the examples, whose libraries are only in their
images. `--install` installs the linters that have a file to check, and runs none.
"""
import os
import re
import shutil
import subprocess
import sys
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
EXEMPT = Path("Tests/harness/lint/lint-exempt")
TOOLS = Path(".build/lint")
# Debian's Python, for which the packages from PyPI are installed.
PYTHON = "/usr/bin/python3"
RUFF = ["ruff==0.17.5"]
MYPY = [
    "mypy==2.4.1", "ast_serialize==0.13.1", "librt==0.17.0", "mypy_extensions==1.2.0", "pathspec==1.1.1",
    "typing_extensions==4.16.0"]
ACTIONLINT = ["actionlint==1.7.12"]
# Debian's eslint only recommends the other packages, but does not start without them.
ESLINT = ["eslint", "node-chalk", "node-js-yaml", "node-strip-ansi", "node-text-table"]
SUFFIXES = {
    ".sh": "shell", ".bash": "shell", ".py": "python", ".pyi": "python", ".js": "javascript", ".mjs": "javascript",
    ".cjs": "javascript"}
INTERPRETERS = {"shell": rb"(ba|da|k|a)?sh", "python": rb"python[\d.]*", "javascript": rb"node(js)?"}


def interpreted_as(path: Path) -> str | None:
    """Returns the language that the file's `#!` line names."""
    with path.open("rb") as file:
        line = file.readline(256)
    for name, interpreter in INTERPRETERS.items():
        if re.match(rb"#!(.*[/ ])?" + interpreter + rb"(\s|$)", line):
            return name
    return None


def language_of(path: Path) -> str | None:
    return "workflow" if path.match(".github/workflows/*.y*ml") else SUFFIXES.get(path.suffix) or interpreted_as(path)


def scripts() -> dict[Path, str]:
    """Maps each script that git tracks, or would add, to its language."""
    listed = subprocess.run(
        ["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"], stdout=subprocess.PIPE, check=True)
    paths = sorted({Path(os.fsdecode(name)) for name in listed.stdout.split(b"\0") if name})
    return {
        path: language for path in paths
        if path.is_file() and not path.is_symlink() and (language := language_of(path))}


def from_debian(*packages: str) -> None:
    if subprocess.run(["deploy/build/install.sh", "for make lint", *packages], check=False).returncode != 0:
        sys.exit(f"linters.py: cannot install {' '.join(packages)}")


def folder_of(packages: list[str]) -> Path:
    """The name includes the version, so that a new pin takes effect."""
    return TOOLS / packages[0].replace("==", "-")


def from_pypi(packages: list[str]) -> None:
    folder = folder_of(packages)
    if folder.is_dir():
        return
    from_debian("python3-pip")
    print(f"installing for make lint: {packages[0]}", flush=True)
    part = f"{folder}.new"
    shutil.rmtree(part, ignore_errors=True)
    pip = [PYTHON, "-m", "pip", "install", "--quiet", "--root-user-action", "ignore", "--no-compile", "--no-deps"]
    if subprocess.run([*pip, "--target", part, *packages], check=False).returncode != 0:
        sys.exit(f"linters.py: cannot install {packages[0]} from PyPI")
    os.rename(part, folder)


def find_actionlint() -> str | None:
    return shutil.which(folder_of(ACTIONLINT) / "bin/actionlint") or shutil.which("actionlint")


def install_actionlint() -> None:
    if find_actionlint() or not shutil.which("micromamba"):
        return
    print(f"installing for make lint: {ACTIONLINT[0]}", flush=True)
    create = ["micromamba", "create", "--quiet", "--yes", "--override-channels", "--channel", "conda-forge"]
    if subprocess.run([*create, "--prefix", ROOT / folder_of(ACTIONLINT), *ACTIONLINT], check=False).returncode != 0:
        sys.exit(f"linters.py: cannot install {ACTIONLINT[0]} from conda-forge")


def passes(program: str | Path, options: list[str], files: list[Path], text: str = "", **environment: str) -> bool:
    """Runs a linter on the files, with `text` as its standard input."""
    if not shutil.which(program):
        sys.exit(f"linters.py: {program} is missing: make lint-deps")
    command = [program, *options, *(f"./{path}" for path in files)]
    return subprocess.run(command, input=text.encode(), env=os.environ | environment, check=False).returncode == 0


def shellcheck(files: list[Path]) -> bool:
    return passes("shellcheck", ["--norc", "--external-sources", "--source-path=SCRIPTDIR"], files)


def ruff(files: list[Path]) -> bool:
    options = ["check", "--quiet", "--no-cache", "--config", "Tests/harness/lint/ruff.toml"]
    return passes(folder_of(RUFF) / "bin/ruff", options, files)


def mypy(files: list[Path]) -> bool:
    # New code may import and call exempt modules, which have no annotations.
    options = [
        "--strict", "--follow-imports=silent", "--allow-untyped-calls", "--scripts-are-modules", "--no-error-summary",
        f"--cache-dir={TOOLS}/mypy-cache"]
    modules = str(folder_of(MYPY))
    # One run per file, because scripts in different folders may have the same name.
    results = [passes(folder_of(MYPY) / "bin/mypy", options, [path], PYTHONPATH=modules) for path in files]
    return all(results)


def eslint(files: list[Path]) -> bool:
    def check(path: Path) -> bool:
        is_for_node = path.suffix in (".mjs", ".cjs") or interpreted_as(path)
        is_module = path.suffix == ".mjs" or path.parts[0] == "Sources"
        options = [
            "--no-eslintrc", "--no-ignore", "--max-warnings=0", "--config=Tests/harness/lint/eslint.json",
            f"--env={'node' if is_for_node else 'browser'}", "--stdin", f"--stdin-filename={path}",
            f"--parser-options=sourceType:{'module' if is_module else 'script'}"]
        text = path.read_text()
        if path.parts[0] == "Tests" and not is_for_node:
            # browser.py wraps the tests' scripts like this, so they may await and return at the top level.
            text = f"(async () => {{ {text}\n}})();"
        # Only Debian's own build of node finds Debian's modules without NODE_PATH.
        return passes("/usr/bin/eslint", options, [], text, NODE_PATH="/usr/share/nodejs")

    results = [check(path) for path in files]
    return all(results)


def actionlint(files: list[Path]) -> bool:
    return passes(find_actionlint() or "actionlint", [], files)


@dataclass(frozen=True)
class Linter:
    check: Callable[[list[Path]], bool]
    language: str
    install: Callable[[], None]
    leaves_out: tuple[str, ...] = ()


LINTERS = [
    Linter(shellcheck, "shell", lambda: from_debian("shellcheck")),
    Linter(ruff, "python", lambda: from_pypi(RUFF)),
    Linter(mypy, "python", lambda: from_pypi(MYPY), leaves_out=("Tests/", "deploy/examples/")),
    Linter(eslint, "javascript", lambda: from_debian(*ESLINT)),
    Linter(actionlint, "workflow", install_actionlint),
]


def main() -> int:
    if sys.argv[1:] not in ([], ["--install"]):
        sys.exit("usage: linters.py [--install]")
    os.chdir(ROOT)
    found = scripts()
    exempt = {Path(line) for line in EXEMPT.read_text().splitlines() if line and not line.startswith("#")}
    work = {
        linter: [
            path for path, language in found.items()
            if language == linter.language and path not in exempt and not str(path).startswith(linter.leaves_out)]
        for linter in LINTERS}
    if sys.argv[1:]:
        for linter, files in work.items():
            if files:
                linter.install()
        return 0
    gone = sorted(exempt - found.keys())
    for path in gone:
        print(f"{EXEMPT}: the script {path} is gone: remove its line", file=sys.stderr)
    failed = bool(gone)
    for linter, files in work.items():
        if linter.check is actionlint and not find_actionlint():
            print("actionlint: skipped, because it is not installed: install it, or micromamba and `make lint-deps`")
            continue
        is_clean = not files or linter.check(files)
        print(f"{linter.check.__name__}: {len(files)} to check{'' if is_clean else ', FAILED'}", flush=True)
        failed |= not is_clean
    return int(failed)


if __name__ == "__main__":
    sys.exit(main())
