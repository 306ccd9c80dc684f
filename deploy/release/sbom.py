#!/usr/bin/python3 -B
"""sbom.py PROGRAMS VERSION [SYSROOT]: prints what the programs contain, as CycloneDX 1.5. release-files.sh calls it.

Swift packages come from the linker's lists of objects and Package.resolved, and Debian's libraries from the programs'
symbols. Versions are those of the build folder and of this machine, or of the cross compiler's SYSROOT.
"""

import json
import platform
import re
import subprocess
import sys
from functools import cache
from pathlib import Path
from typing import Any
from urllib.parse import quote

Component = dict[str, Any]
ROOT = Path(__file__).resolve().parents[2]
# Our modules that contain the scripts or headers of Debian's packages.
EMBEDDED = {"DashboardPage": ["node-xterm", "libjs-codemirror"], "CToml": ["libtomlplusplus-dev"]}
# Modules of Swift packages that are copies of other projects: the project, and a file and pattern for its version.
COPIES = {
    "CCryptoBoringSSL": ("boringssl", "../../Package.swift", r"BoringSSL Commit: (\w+)"),
    "CNIOBoringSSL": ("boringssl", "../../Package.swift", r"BoringSSL Commit: (\w+)"),
    "CNIOExtrasZlib": ("zlib", "include/nioextras-zlib.h", r'define \w*ZLIB_VERSION "(.+)"'),
    "CNIOLLHTTP": ("llhttp", "include/c_nio_llhttp.h", r"define LLHTTP_VERSION_\w+ (\d+)"),
    "CXKCP": ("xkcp", "vendored-sources.txt", r"-g([0-9a-f]+)\)"),
}


def output(*words: str | Path) -> str:
    return subprocess.check_output(words, text=True).strip()


def library(name: str, version: str, place: str = "", qualifiers: str = "") -> Component:
    if not version:
        sys.exit(f"sbom.py: cannot find the version of {name}: update its pattern in COPIES")
    purl = f"pkg:{place or 'generic/' + name}@{quote(version)}{qualifiers}"
    return {"type": "library", "bom-ref": purl, "name": name, "version": version, "purl": purl}


@cache
def functions(file: Path) -> set[str]:
    return set(re.findall(r" [Tt] (\S+)", output("nm", "--quiet", "--no-sort", *["-g"] * (file.suffix == ".a"), file)))


def debian(package: str, sysroot: str = "", suite: str = "bookworm") -> Component:
    form = "--showformat=${source:Package} ${source:Version}"
    if sysroot:
        folder = Path(sysroot).parents[1] / f"apt/{suite}-arm64/cache/archives"
        files = list(folder.glob(f"{package}_*.deb"))
        if len(files) != 1:
            sys.exit(f"sbom.py: {folder} must have one version of {package}: make clean, and build again")
        name, version = output("dpkg-deb", form, "--show", files[0]).split()
    else:
        name, version = output("dpkg-query", form, "--show", package).split()
        suite = platform.freedesktop_os_release().get("VERSION_CODENAME", "sid")
    return library(name, version, f"deb/debian/{name}", f"?arch=source&distro={suite}")


def system_libraries(program: Path, sysroot: str) -> list[Component]:
    if not functions(program):
        sys.exit(f"sbom.py: {program} is stripped, and its symbols are needed: make build")
    shared = re.findall(r"NEEDED +(lib[^._]+)", output("objdump", "-p", program))
    scripts = " ".join(file.read_text() for file in (ROOT / "Sources/Base/StaticLibraries").glob("*.so"))
    found = [debian("libisal2", sysroot)] if "libisal" in shared else []
    for name in {"libc", "libgcc", *re.findall(r"(lib[\w+]+)\.a\b", scripts)}.difference(shared):
        archive = Path(output("clang", f"-print-file-name={name}.a")).resolve()
        if functions(archive) & functions(program):
            found.append(debian(output("dpkg", "--search", archive).split(":")[0], sysroot))
    return found


def swift_packages(program: str, build: Path) -> list[Component]:
    objects = (build / f".build/release/{program}.product/Objects.LinkFileList").read_text()
    modules = set(re.findall(r"([^/]+)\.build/", objects))
    found = [debian(package) for module in modules & EMBEDDED.keys() for package in EMBEDDED[module]]
    for pin in json.loads((build / "Package.resolved").read_text())["pins"]:
        place = pin["location"].removeprefix("https://").removesuffix(".git")
        for folder in (build / ".build/checkouts" / Path(place).name / "Sources").iterdir():
            if folder.name not in modules:
                continue
            found.append(library(pin["identity"], pin["state"]["version"], f"swift/{place}"))
            if folder.name in COPIES:
                name, file, pattern = COPIES[folder.name]
                found.append(library(name, ".".join(re.findall(pattern, (folder / file).read_text()))))
    return found


def document(programs: Path, version: str, sysroot: str = "") -> Component:
    mirrors = Path(output(ROOT / "deploy/build/cache-folder.sh"))
    if sysroot:
        builds, runtime = [mirrors / "arm64/swarm"], debian("swiftlang", sysroot, "sid")
    else:
        builds = [programs.parent / "mirror", programs.parents[1], mirrors / "swarm"]
        runtime = library("swift", re.findall(r"Swift version (\S+)", output("swift", "-print-target-info"))[0])
    build = next((folder for folder in builds if (folder / "Package.resolved").exists()), builds[-1])
    components: dict[str, Component] = {}
    parts = {"swarm": ["container-init", "swarmctl", "swarmd"]}
    for name in parts["swarm"]:
        found = [runtime, *system_libraries(programs / name, sysroot), *swift_packages(name, build)]
        components[name] = {"type": "application", "bom-ref": name, "name": name, "version": version}
        components |= {item["bom-ref"]: item for item in found}
        parts[name] = sorted({item["bom-ref"] for item in found})
    return {
        "bomFormat": "CycloneDX",
        "specVersion": "1.5",
        "version": 1,
        "metadata": {"component": {"type": "application", "bom-ref": "swarm", "name": "swarm", "version": version}},
        "components": [components[name] for name in sorted(components)],
        "dependencies": [{"ref": name, "dependsOn": found} for name, found in parts.items()],
    }


if __name__ == "__main__":
    if len(sys.argv) not in (3, 4):
        sys.exit(__doc__)
    try:
        print(json.dumps(document(Path(sys.argv[1]).absolute(), *sys.argv[2:]), indent=1))
    except (OSError, subprocess.CalledProcessError) as error:
        sys.exit(f"sbom.py: cannot read what the programs were built from ({error}): make build")
