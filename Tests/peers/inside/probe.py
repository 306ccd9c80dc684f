"""probe.py main|health|exec SIGNALS: writes what a program sees in its container to /out, as names and values.

Some cases are privileged or in the machine's network. So it writes no kernel parameter, opens only harmless devices,
gives system calls invalid arguments, and asks only its own resolver, for the project's names.
"""
import ctypes
import errno
import fcntl
import glob
import json
import os
import re
import signal
import socket
import stat
import struct
import subprocess
import sys
import termios
import time

CASE = os.environ["CASE"]
# Their numbers on x86-64 and on ARM64. Each fails if all its arguments are -1, and the error shows who refused.
CALLS = {
    "add_key": (248, 217), "bpf": (321, 280), "chroot": (161, 51), "clone3": (435, 435), "fanotify_init": (300, 262),
    "fchmodat2": (452, 452), "fsopen": (430, 430), "get_mempolicy": (239, 236), "io_setup": (206, 0),
    "io_uring_setup": (425, 425), "kcmp": (312, 272), "keyctl": (250, 219), "landlock_create_ruleset": (444, 444),
    "mbind": (237, 235), "memfd_create": (319, 279), "mlock": (149, 228), "mount": (165, 40),
    "name_to_handle_at": (303, 264), "open_by_handle_at": (304, 265), "openat2": (437, 437),
    "perf_event_open": (298, 241), "pidfd_getfd": (438, 438), "pidfd_open": (434, 434), "pivot_root": (155, 41),
    "process_vm_readv": (310, 270), "ptrace": (101, 117), "seccomp": (317, 277), "set_mempolicy": (238, 237),
    "setns": (308, 268), "statx": (332, 291), "umount2": (166, 39), "unshare": (272, 97), "userfaultfd": (323, 282),
}
DEVICES = {"null": (1, 3), "full": (1, 7), "urandom": (1, 9), "tun": (10, 200), "fuse": (10, 229)}
STATUS = "Umask Uid Gid Groups CapInh CapPrm CapEff CapBnd CapAmb NoNewPrivs Seccomp Cpus_allowed_list".split()
seen = {}


def is_compared(link):
    """The machine's other links come and go with the containers."""
    return CASE != "net-host" or link in ("lo", "eth0", "all", "default")


def note(name, function, *arguments):
    """Records the result, or the name of the error."""
    try:
        result = function(*arguments)
        seen[name] = "ok" if result is None else str(result)
    except (socket.gaierror, socket.herror):
        seen[name] = "unknown"
    except OSError as error:
        seen[name] = errno.errorcode[error.errno]


def read(path):
    with open(path, errors="replace") as file:
        return file.read().strip()


def output(*command):
    return subprocess.run(command, capture_output=True, text=True).stdout.splitlines()


def opens(path, flags=os.O_RDONLY):
    os.close(os.open(path, flags | os.O_NONBLOCK | os.O_NOCTTY))


def described(path):
    found = os.lstat(path)
    if stat.S_ISLNK(found.st_mode):
        return os.readlink(path)
    device = f" {os.major(found.st_rdev)},{os.minor(found.st_rdev)}" if found.st_rdev else ""
    return f"{stat.filemode(found.st_mode)} {found.st_uid}:{found.st_gid}{device}"


def status(pid):
    return {name: " ".join(value.split()) for name, _, value in
            (line.partition(":") for line in read(f"/proc/{pid}/status").splitlines())}


def process(signals):
    seen.update({f"status.{name}": value for name, value in status("self").items() if name in STATUS})
    seen.update({f"signal.{name}": mask for name, mask in re.findall(r"(SigBlk|SigIgn):\s*(\w+)", signals)})
    seen.update({f"env.{name}": value for name, _, value in
                 (entry.partition("=") for entry in read("/proc/self/environ").split("\0") if entry)})
    for line in read("/proc/self/limits").splitlines()[1:]:
        seen["limit." + line[4:26].strip().replace(" ", "_")] = " ".join(line[26:].split()[:2])
    for name in ("oom_score_adj", "uid_map", "gid_map", "attr/current", "personality"):
        note(f"self.{name}", lambda n=name: " ".join(read(f"/proc/self/{n}").split()))
    note("self.folder", lambda: f"{os.getcwd()} {described('.')}")
    note("self.nice", os.nice, 0)
    note("self.descriptors", lambda: sorted(os.listdir("/proc/self/fd")))
    note("self.leads", lambda: f"session {os.getsid(0) == os.getpid()}, group {os.getpgrp() == os.getpid()}")
    for number, name in enumerate(("stdin", "stdout", "stderr")):
        note(f"stream.{name}", lambda n=number: re.sub(r":\[\d+\]", "", os.readlink(f"/proc/self/fd/{n}")))
        note(f"stream.{name}.opens", opens, f"/dev/{name}", os.O_WRONLY if number else os.O_RDONLY)
    note("terminal.opens", opens, "/dev/tty")
    if os.isatty(0):
        note("terminal.size", lambda: struct.unpack("4H", fcntl.ioctl(0, termios.TIOCGWINSZ, bytes(8))))
        note("terminal.modes", termios.tcgetattr, 0)
        note("terminal.foreground", lambda: os.tcgetpgrp(0) == os.getpgrp())


def first_process():
    seen.update({f"pid1.{name}": value for name, value in status(1).items() if name in STATUS})
    note("pid1.is_probe", lambda: os.getpid() == 1)
    note("pid1.name", read, "/proc/1/comm")
    note("pid1.cmdline", lambda: read("/proc/1/cmdline").split("\0")[:2])
    note("pid1.environ", lambda: f"CASE={CASE}" in read("/proc/1/environ").split("\0"))
    note("pid1.descriptors", lambda: sorted(os.listdir("/proc/1/fd")))
    for name in ("exe", "cwd", "root"):
        note(f"pid1.{name}", os.readlink, f"/proc/1/{name}")
    for number in (1, 2):
        note(f"pid1.fd{number}", opens, f"/proc/1/fd/{number}", os.O_WRONLY)
    note("pid1.signal", os.kill, 1, 0)


def kernel():
    for folder, _, names in os.walk("/proc/sys"):
        if re.search("/(conf|neigh)/", folder) and not is_compared(os.path.basename(folder)):
            continue
        for path in (f"{folder}/{name}" for name in names):
            name = path.removeprefix("/proc/sys/").replace("/", ".")
            # Root's own parameters hold keys, or make the kernel work when they are read.
            if os.stat(path).st_mode & stat.S_IROTH:
                note(f"sysctl.{name}", lambda p=path: " ".join(read(p).split()))
            else:
                note(f"sysctl.{name}.readable", os.access, path, os.R_OK)
    for name in ("kernel/shmmax", "net/ipv4/ip_forward", "vm/overcommit_memory"):
        note("writable.sysctl." + name.replace("/", "."), os.access, f"/proc/sys/{name}", os.W_OK)
    libc = ctypes.CDLL(None, use_errno=True)
    for name, numbers in CALLS.items():
        failed = libc.syscall(numbers[os.uname().machine == "aarch64"], *[ctypes.c_long(-1)] * 6) == -1
        seen[f"call.{name}"] = errno.errorcode[ctypes.get_errno()] if failed else "ok"
    for name in ("user", "mount", "net"):
        note(f"try.unshare_{name}", lambda n=name: output("unshare", f"--{n}", "echo", "ok"))
    note("try.mount", output, "unshare", "--mount", "sh", "-c", "mount -t tmpfs tmpfs /tmp && echo ok")
    note("try.priority", output, "sh", "-c", "renice -n -1 $$ && echo ok")
    note("try.terminal", lambda: [os.close(end) for end in os.openpty()] and None)


def files():
    for line in read("/proc/self/mountinfo").splitlines():
        words, (kind, _, options) = line.split(" - ")[0].split(), line.split(" - ")[1].split(" ")
        path = words[4]
        if path.startswith(("/proc/", "/sys/")) and kind in ("tmpfs", "devtmpfs") and path != "/sys/fs/cgroup":
            seen[f"masked.{path}"] = "yes"
            continue
        seen[f"mount.{path}.type"] = kind
        seen[f"mount.{path}.access"], *flags = words[5].split(",")
        # The other options, and the numbers of peer groups, are those of the machine.
        flags += [word.split(":")[0] for word in words[6:]]
        flags += re.findall(r"\b(?:size=\w+|\w*mode=\w+|gid=\w+|volatile)", options)
        seen.update({f"mount.{path}.{name}": value or "yes" for name, _, value in (f.partition("=") for f in flags)})
        if not path.startswith(("/proc/", "/sys/")):
            note(f"file.{path}", described, path)
    for path in [*glob.glob("/*"), *glob.glob("/.*"), *glob.glob("/etc/*"), *glob.glob("/run/*"), "/sbin/docker-init"]:
        note(f"file.{path}", described, path)
    for folder, folders, names in os.walk("/dev"):
        for name in folders + names:
            note(f"file.{folder}/{name}", described, f"{folder}/{name}")
    for path in """/ /tmp /run /dev /dev/shm /data /etc/hosts /etc/hostname /etc/resolv.conf /run/secrets/password
            /settings""".split():
        note(f"writable.{path}", os.access, path, os.W_OK)
    note("secret.size", lambda: len(read("/run/secrets/password")))
    note("config.text", read, "/settings")
    for name, numbers in DEVICES.items():
        note(f"try.mknod_{name}", os.mknod, f"/dev/probe-{name}", stat.S_IFCHR | 0o600, os.makedev(*numbers))
        note(f"try.mknod_{name}.opens", opens, f"/dev/probe-{name}")
    for folder in ("/tmp", "/dev/shm", "/out"):
        path = f"{folder}/{CASE}.sh"
        note(f"try.execute.{folder}", output, "sh", "-c", f"echo 'echo ok' >{path} && chmod +x {path} && {path}")
        note(f"try.attribute.{folder}", os.setxattr, path, "user.probe", b"1")
    for owner in (999, 100000):
        note(f"try.chown_{owner}", os.chown, f"/tmp/{CASE}.sh", owner, owner)


def cgroup():
    note("cgroup.path", lambda: sorted({line.split(":", 2)[2] for line in read("/proc/self/cgroup").splitlines()}))
    for name in """memory.max memory.high memory.low memory.swap.max memory.oom.group cpu.max cpu.weight pids.max
            cgroup.controllers memory/memory.limit_in_bytes memory/memory.soft_limit_in_bytes pids/pids.max
            memory/memory.memsw.limit_in_bytes memory/memory.swappiness cpu/cpu.cfs_quota_us cpu/cpu.cfs_period_us
            cpu/cpu.shares cpuset/cpuset.cpus""".split():
        note(f"cgroup.{os.path.basename(name)}{'.v1' * ('/' in name)}", read, f"/sys/fs/cgroup/{name}")


def network():
    name = socket.gethostname()
    seen["name.host"] = name
    note("name.file", read, "/etc/hostname")
    for words in (line.split("#")[0].split() for line in read("/etc/hosts").splitlines()):
        for host in words[1:]:
            seen[f"hosts.{host}"] = f"{seen.get(f'hosts.{host}', '')} {words[0]}".strip()
    for words in (line.split("#")[0].split() for line in read("/etc/resolv.conf").splitlines()):
        if words:
            seen[f"resolver.{words[0]}"] = " ".join([*seen.get(f"resolver.{words[0]}", "").split(), *words[1:]])
    for link in filter(is_compared, os.listdir("/sys/class/net")):
        for fact in ("mtu", "flags", "type", "tx_queue_len", "operstate"):
            note(f"link.{link}.{fact}", read, f"/sys/class/net/{link}/{fact}")
        for family in "46":
            lines = output("ip", "-o", f"-{family}", "address", "show", "dev", link)
            seen[f"link.{link}.ipv{family}"] = " ".join(line.split()[3] for line in lines)
    for family in "46":
        lines = [" ".join(line.split()) for line in output("ip", f"-{family}", "route")]
        routes = "; ".join(line for line in lines if is_compared(line.split("dev ")[-1].split()[0]))
        # Docker numbers the links of several networks at random.
        seen[f"route.ipv{family}"] = re.sub(r"dev eth\d", "dev eth", routes)
    for kind, arguments in {
        "raw": (socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_ICMP), "packet": (socket.AF_PACKET, socket.SOCK_RAW),
        "ping": (socket.AF_INET, socket.SOCK_DGRAM, socket.IPPROTO_ICMP),
        "netlink": (socket.AF_NETLINK, socket.SOCK_RAW), "crypto": (socket.AF_ALG, socket.SOCK_SEQPACKET),
    }.items():
        note(f"socket.{kind}", lambda a=arguments: socket.socket(*a).close())
    for family, address in ((socket.AF_INET, "127.0.0.1"), (socket.AF_INET6, "::1")):
        note(f"socket.port_81.{address}", lambda f=family, a=address: socket.socket(f).bind((a, 81)))
    if CASE in ("net-host", "net-none", "net-bridge"):
        return
    for host in (name, "peer", "probe-peer-1", "peer.probe_default", "alias"):
        note(f"lookup.{host}", lambda h=host: socket.gethostbyname(h))
    note("lookup.count", lambda: len(socket.gethostbyname_ex("peer")[2]))
    note("lookup.full_name", socket.getfqdn)
    note("lookup.reverse", lambda: socket.gethostbyaddr(socket.gethostbyname("peer"))[0])
    note("socket.at_service_name", lambda: socket.socket().bind((CASE, 0)))
    note("route.source_is_own_address", lambda: source_towards("peer") in socket.gethostbyname_ex(name)[2])


def source_towards(host):
    with socket.socket(type=socket.SOCK_DGRAM) as unsent:
        unsent.connect((host, 9))
        return unsent.getsockname()[0]


def save(part):
    path = f"/out/{CASE}.{part}"
    with open(f"{path}.new", "w") as file:
        json.dump(seen, file)
    os.rename(f"{path}.new", f"{path}.json")
    seen.clear()


def await_stop():
    """Records the signal that stops the program, and whether its child got it too."""
    signals = {signal.SIGTERM, signal.SIGINT, signal.SIGHUP, signal.SIGQUIT, signal.SIGUSR1}
    signal.pthread_sigmask(signal.SIG_BLOCK, signals)
    child = subprocess.Popen(["sleep", "3600"])
    save("main")
    seen["signal.stop"] = signal.Signals(signal.sigwait(signals)).name
    seen["signal.stop.child"] = status(child.pid)["ShdPnd"]
    save("stop")


def main(part, signals):
    if os.path.exists(f"/out/{CASE}.{part}.json"):
        return
    process(signals)
    if part != "main":
        return save(part)
    # The test creates this file when all services run.
    while not os.path.exists("/out/start"):
        time.sleep(0.2)
    for look in (first_process, files, kernel, cgroup, network):
        look()
    await_stop()


main(*sys.argv[1:])
