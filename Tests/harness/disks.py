"""File systems for the nodes of a lab."""

import tempfile

from .lab import Lab

STATE = "/var/lib/swarm"
VOLUMES = f"{STATE}/volumes"


def replace_disk(
    lab: Lab, node: str, system: str, mebibytes: int, place: str = VOLUMES, folder: str = "/var/tmp"
) -> None:
    """Restarts a node's swarmd with its files of `place` on a new file system, in an unnamed file of `folder`.

    Only the node's mount namespace has it, so the file and its loop device end with the lab.
    """
    lab.run("lab", "kill", "--dir", lab.folder, node)
    with tempfile.NamedTemporaryFile(dir=folder) as image:
        image.truncate(mebibytes << 20)
        mount = f"mkfs.{system} -q {image.name} && mount -o loop {image.name}"
        if system == "tmpfs":
            mount = f"mount -t tmpfs -o size={mebibytes}m,nr_inodes=4000 tmpfs"
        # The working directory stays on the former file system.
        script = f"cd {place} && {mount} {place} && cp -ax . {place}"
        lab.run("lab", "exec", "--dir", lab.folder, node, "--", "sh", "-c", script)
    lab.run("lab", "start", "--dir", lab.folder, node)
