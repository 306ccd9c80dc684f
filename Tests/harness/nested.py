"""One more machine in a lab's network: a user namespace that is set up like an unprivileged LXC container."""

import contextlib
import os
import signal
import stat
import subprocess
from pathlib import Path

from .commands import eventually, run, wait_for
from .testbed import MANAGER, Testbed

ROOT_ID, IDS = 100000, 65536
# The host's part. The kernel locks the flags of these mounts. `cat` reaps orphans, and ends all with its input.
HOST = f"""
echo $$ >"$1/cgroup.procs"
cd "$2"
umount -R /sys/fs/cgroup
mount -t tmpfs -o mode=755,uid={ROOT_ID},gid={ROOT_ID} tmpfs dev
cp -a /dev/null /dev/zero /dev/full /dev/random /dev/urandom /dev/tty dev
mkdir -m 1777 dev/shm dev/net
mount --bind "$3" programs
mount --bind -o nosuid,nodev share share
mount --bind resolv.conf /etc/resolv.conf
for place in dev run var/lib; do mount --no-mtab --bind $place /$place; done
exec unshare --user --mount --net --uts --ipc --cgroup --pid --fork --kill-child env --ignore-signal=CHLD cat
"""
GUEST = """
mount -t proc proc /proc
mount -t sysfs sysfs /sys
mount -t cgroup2 cgroup2 /sys/fs/cgroup
mkdir /run/systemd
echo lxc >/run/systemd/container
hostname "$1"
ip link set lo up
ip address add "$2/24" dev eth0
ip link set eth0 up
ip route add default via "$3"
"""


class NestedNode(contextlib.ExitStack):
    """It is in no cluster, and has no /dev/net/tun. Clients reach it by its name, like the lab's own nodes."""

    def __init__(self, bed: Testbed, name: str) -> None:
        super().__init__()
        self.bed, self.name, self.folder = bed, name, bed.work / name
        self.in_lab = Path(bed.lab.folder, name)

    def boot(self) -> None:
        lab = self.bed.lab
        words = Path(f"/proc/{lab.daemon(MANAGER)}/cmdline").read_text().split("\0")
        tree = run("findmnt", "-nro", "TARGET", "-t", "cgroup2").stdout.split()[0]
        # `lab down` removes the groups below its own.
        self.cgroup = Path(tree + words[words.index("--cgroup-parent") + 1]).with_name(self.name)
        (self.cgroup / "init").mkdir(parents=True)
        for place in ("dev", "run", "var/lib/swarm", "programs", "share"):
            (self.folder / place).mkdir(parents=True)
        (self.folder / "resolv.conf").write_text(f"nameserver {lab.prefix}.2\n")
        run("chown", "-R", f"{ROOT_ID}:{ROOT_ID}", self.folder, self.cgroup)
        host = ["unshare", "--mount", "sh", "-ec", HOST, "sh", self.cgroup, self.folder, Path(lab.swarmctl).parent]
        holder = self.enter_context(subprocess.Popen(host, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0))
        holder.stdin.write(b"ready\n")
        assert holder.stdout.readline() == b"ready\n", "the namespaces were not created"
        self.pid = int(Path(f"/proc/{holder.pid}/task/{holder.pid}/children").read_text())
        for pid in (holder.pid, self.pid):
            (self.cgroup / "init/cgroup.procs").write_text(str(pid))
        for name in ("uid_map", "gid_map"):
            Path(f"/proc/{self.pid}/{name}").write_text(f"0 {ROOT_ID} {IDS}\n")
        switch = ("nsenter", "--net", "--target", Path(lab.folder, "lab.pid").read_text().strip(), "ip", "link")
        run(*switch, "add", f"p-{self.name}", "type", "veth", "peer", "name", "eth0", "netns", self.pid)
        run(*switch, "set", f"p-{self.name}", "master", "lab0", "up")
        run(*self.command("sh", "-ec", GUEST, "sh", self.name, self.bed.address(self.name), f"{lab.prefix}.2"))
        self.in_lab.mkdir()
        (self.in_lab / "swarm.sock").symlink_to(self.folder / "run/swarm/swarm.sock")
        self.start()

    def command(self, *words: object) -> list[str]:
        """The command line that runs a command as the machine's root."""
        enter = ("sh", "-c", 'echo $$ >"$0" && exec "$@"', self.cgroup / "init/cgroup.procs")
        variables = ("HOME=/run", "TMPDIR=/run", f"PATH={self.folder}/programs:/usr/sbin:/usr/bin:/sbin:/bin")
        return [str(word) for word in (*enter, "nsenter", "--all", "--target", self.pid, "env", *variables, *words)]

    def start(self) -> None:
        with (self.in_lab / "swarmd.log").open("a") as log:
            daemon = self.command("setsid", "--fork", "swarmd")
            subprocess.run(daemon, stdin=subprocess.DEVNULL, stdout=log, stderr=log, check=True)
        eventually(lambda: self.bed.get("/info", self.name))

    def stop(self) -> None:
        pid = self.bed.lab.daemon(self.name)
        os.kill(pid, signal.SIGKILL)
        wait_for("swarmd has ended", lambda: not Path(f"/proc/{pid}").exists())

    def pass_tun_device(self) -> None:
        path = Path(f"/proc/{self.pid}/root/dev/net/tun")
        os.mknod(path, stat.S_IFCHR, os.makedev(10, 200))
        os.chown(path, ROOT_ID, ROOT_ID)
        path.chmod(0o666)
