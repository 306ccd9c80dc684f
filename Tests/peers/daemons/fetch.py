"""Writes a small Debian 12 with cron and WireGuard to .build/daemons.tar. Installs nothing."""

import re
import shutil
import tarfile
import tempfile
from pathlib import Path

from peers.databases.fetch import unpack

ARCHIVE = Path(__file__).resolve().parents[3] / ".build/daemons.tar"
PACKAGES = "base-passwd bash coreutils dash grep sed cron wireguard-tools wireguard-go iproute2 iptables"
NEEDED = re.compile(r"(?!.*(perl|dpkg|systemd$))")
UNUSED = re.compile(r"\./(apt|usr/share/(doc|man|info|locale)|usr/lib/[^/]+/gconv)$")
# The links and files that the packages' scripts would create.
LINKS = {"usr/sbin/iptables": "iptables-nft", "usr/bin/wireguard-go": "wireguard"}
PAM = ("auth", "account", "password", "session", "session-noninteractive")


def main() -> None:
    ARCHIVE.parent.mkdir(exist_ok=True)
    with tempfile.TemporaryDirectory(dir=ARCHIVE.parent) as folder:
        root = Path(folder).resolve() / "bookworm"
        unpack(root, PACKAGES, NEEDED)
        for name in ("passwd", "group"):
            shutil.copy(root / f"usr/share/base-passwd/{name}.master", root / f"etc/{name}")
        for link, target in LINKS.items():
            if not (root / link).exists():
                (root / link).symlink_to(target)
        for name in PAM:
            (root / f"etc/pam.d/common-{name}").write_text(f"{name.split('-')[0]} required pam_permit.so\n")
        for name in ("run", "tmp", "var/run"):
            (root / name).mkdir(exist_ok=True)
        with tarfile.open(root.with_suffix(".tar"), "w") as tar:
            tar.add(root, ".", filter=lambda entry: None if UNUSED.match(entry.name) else entry)
        root.with_suffix(".tar").rename(ARCHIVE)


if __name__ == "__main__" and not ARCHIVE.exists():
    main()
