#!/usr/bin/env python3
"""newest.py: fetches the newest Docker, Podman, crun, runc and etcd from Debian sid, and Nomad from conda-forge.

They are unpacked into NEWEST (.build/newest), and not installed. Delete that folder to get newer ones.
"""
import os
import shutil
import subprocess
import sys
from pathlib import Path

FOLDER = Path(os.environ.get("NEWEST") or Path(__file__).resolve().parents[2] / ".build/newest").resolve()
DEBIAN = FOLDER / "sid"
NOMAD = FOLDER / "nomad/bin/nomad"
PACKAGES = "docker.io containerd runc crun podman netavark aardvark-dns conmon iptables nftables etcd-server".split()
KEYRING = "/usr/share/keyrings/debian-archive-keyring.gpg"
# The programs need sid's libraries, and find each other by PATH.
OVERLAY = f'mount -t overlay usr -o "lowerdir={DEBIAN}/usr:/usr" /usr && exec "$@"'


def require() -> None:
    if not DEBIAN.is_dir():
        sys.exit(f"{Path(sys.argv[0]).name}: the programs to compare with are not in {FOLDER}: make newest-deps")


def wrap(*command: str) -> list[str]:
    """Wraps a command, so that it sees sid's /usr over the machine's."""
    require()
    return ["unshare", "--mount", "sh", "-c", OVERLAY, "sh", *command]


def fetch_packages() -> None:
    """apt gets a state of its own, in which nothing is installed, so it also fetches all libraries."""
    known = subprocess.check_output(["apt-get", "indextargets", "--format", "$(REPO_URI)"], text=True).split()
    if not (mirrors := [address for address in known if address.endswith("/debian/")]):
        sys.exit("newest.py: apt knows no mirror of Debian: run `apt-get update` on Debian")
    work = FOLDER / "apt"
    shutil.rmtree(work, ignore_errors=True)
    for folder in ("lists/partial", "archives/partial", "parts", "root"):
        (work / folder).mkdir(parents=True)
    (work / "status").touch()
    (work / "sources.list").write_text(f"deb [signed-by={KEYRING}] {mirrors[0]} sid main\n")
    places = {"Etc::sourcelist": "sources.list", "Etc::sourceparts": "parts", "State::lists": "lists",
              "State::status": "status", "Cache": "."}
    apt = ["apt-get", "-qq", *(f"-oDir::{name}={work / path}" for name, path in places.items())]
    subprocess.run([*apt, "update"], check=True)
    subprocess.run([*apt, "-y", "--download-only", "--no-install-recommends", "install", *PACKAGES], check=True)
    for package in sorted(work.glob("archives/*.deb")):
        subprocess.run(["dpkg-deb", "-x", package, work / "root"], check=True)
    (work / "root").rename(DEBIAN)
    shutil.rmtree(work)


if __name__ == "__main__":
    if not DEBIAN.is_dir():
        print(f"fetching for the benchmarks: {' '.join(PACKAGES)}", flush=True)
        fetch_packages()
    if not NOMAD.exists() and shutil.which("micromamba"):
        channel = ["--override-channels", "-c", "conda-forge"]
        subprocess.run(["micromamba", "create", "-qy", "-p", NOMAD.parents[1], *channel, "nomad"], check=True)
