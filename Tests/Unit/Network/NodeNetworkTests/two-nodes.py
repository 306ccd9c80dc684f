#!/usr/bin/env python3
"""Two nodes as network namespaces, processes in namespaces as containers. Runs as pid 1 of an own mount, pid and network
namespace; prints one line a check and exits with 1 when one failed. Argument: the network-node program."""
import os, shutil, signal, subprocess, sys, tempfile, threading, time, traceback

PROGRAM = sys.argv[1]
FOLDER = tempfile.mkdtemp(prefix="two-nodes-")
failed = 0
# Two threads carry each node's packets, however many processors this machine has.
os.environ["SWARM_OVERLAY_THREADS"] = "2"

SERVER = r"""
import socket, sys, threading
name = sys.argv[1]
listener = socket.create_server(("::", 80), family=socket.AF_INET6, backlog=64, dualstack_ipv6=True)
udp = socket.socket(socket.AF_INET6, socket.SOCK_DGRAM); udp.bind(("::", 80))
def text(peer): return peer[0].removeprefix("::ffff:")
def datagrams():
    while True:
        data, peer = udp.recvfrom(2048)
        udp.sendto(name.encode() + b" " + text(peer).encode() + b" " + data, peer)
def serve(connection, peer):
    connection.sendall((name + " " + text(peer) + "\n").encode())
    while True:
        data = connection.recv(4096)
        if not data: return
        connection.sendall(data)
threading.Thread(target=datagrams, daemon=True).start()
while True:
    connection, peer = listener.accept()
    threading.Thread(target=serve, args=(connection, peer), daemon=True).start()
"""

DNS = r"""
import socket, struct, sys
name, kind, transport = sys.argv[1], int(sys.argv[2]), sys.argv[3]
question = b"".join(bytes([len(l)]) + l.encode() for l in name.split(".")) + b"\0" + struct.pack(">HH", kind, 1)
message = struct.pack(">HHHHHH", 4242, 0x0100, 1, 0, 0, 0) + question
if transport == "tcp":
    s = socket.create_connection(("127.0.0.11", 53), timeout=5)
    s.sendall(struct.pack(">H", len(message)) + message)
    length = struct.unpack(">H", s.recv(2))[0]; answer = b""
    while len(answer) < length: answer += s.recv(4096)
else:
    s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM); s.settimeout(5)
    s.connect(("127.0.0.11", 53)); s.send(message); answer = s.recv(4096)
ident, flags, _, count, _, _ = struct.unpack(">HHHHHH", answer[:12])
assert ident == 4242
offset = 12 + len(question); found = []
for _ in range(count):
    kind, _, ttl, length = struct.unpack(">HHIH", answer[offset + 2:offset + 12])
    data = answer[offset + 12:offset + 12 + length]; offset += 12 + length
    if kind == 1: found.append(".".join(map(str, data)))
    elif kind == 28: found.append(socket.inet_ntop(socket.AF_INET6, data))
    else:
        labels = []; at = 0
        while data[at]: labels.append(data[at + 1:at + 1 + data[at]].decode()); at += data[at] + 1
        found.append(".".join(labels))
print(flags & 15, *found)
"""

UPSTREAM = r"""
import socket
s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM); s.bind(("10.9.0.9", 53))
while True:
    q, peer = s.recvfrom(4096)
    end = 12
    while q[end]: end += q[end] + 1
    question = q[12:end + 5]
    s.sendto(q[:2] + b"\x81\x80\0\1\0\1\0\0\0\0" + question + b"\xc0\x0c\0\1\0\1\0\0\0\x3c\0\4\x09\x09\x09\x09", peer)
"""

# Sends from a fixed source port, like a syslog forwarder, and prints which task answers from the address that it sent
# to.
SENDER = r"""
import socket, sys, time
s = socket.socket(socket.AF_INET6 if ":" in sys.argv[1] else socket.AF_INET, socket.SOCK_DGRAM); s.bind(("", 5140)); s.settimeout(0.1)
s.connect((sys.argv[1], int(sys.argv[2])))
while True:
    try: s.send(b"line"); print(s.recv(2048).split()[0].decode(), flush=True)
    except OSError: print("-", flush=True)
    time.sleep(0.02)
"""

# Connects until an attempt gets no answer, and waits for that one.
CALLER = r"""
import select, socket, sys
while True:
    s = socket.socket(); s.setblocking(False); s.connect_ex((sys.argv[1], 8080))
    if not select.select([], [s], [], 0.5)[1]: break
print("waits", flush=True)
print(s.makefile().readline() if select.select([], [s], [], 12)[1] and not s.setblocking(True) else "nothing", flush=True)
"""

# Keeps a connection open, and prints whether it survives.
KEEPER = r"""
import socket, sys, time
s = socket.create_connection((sys.argv[1], int((sys.argv + ["80"])[2])), timeout=20); lines = s.makefile()
print(lines.readline().split()[0], flush=True); sys.stdin.readline()
deadline = time.monotonic() + 20
try:
    while time.monotonic() < deadline: s.sendall(b"more\n"); lines.readline(); time.sleep(0.05)
    print("goes on", flush=True)
except OSError as error: print(type(error).__name__, flush=True)
"""

# Opens a connection and injects one packet far beyond its window, like a packet that the network delivers late. If that
# packet is not translated, its receiver knows no such connection and sends a reset. Arguments: the caller's namespace,
# the address, the port, and the namespace that sends the packet (`-` for the server's).
LATE = r"""
import ctypes, os, socket, struct, sys
caller, address, port, sender = sys.argv[1], sys.argv[2], int(sys.argv[3]), sys.argv[4]
def enter(name): assert ctypes.CDLL(None).setns(os.open("/run/netns/" + name, os.O_RDONLY), 0) == 0
def checksum(data):
    total = sum(struct.unpack("!%dH" % (len(data) // 2), data)); total = (total >> 16) + (total & 0xffff)
    return ~(total + (total >> 16)) & 0xffff
enter(caller); s = socket.create_connection((address, port), timeout=3); lines = s.makefile(); server = lines.readline().split()[0]
enter(server if sender == "-" else sender)
packets = socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM, socket.htons(0x800)); packets.settimeout(3)
raw = socket.socket(socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_RAW)
s.sendall(b"first\n"); lines.readline()
while True:
    p = packets.recv(2048); ports = struct.unpack("!HH", p[20:24])
    if p[9] == 6 and port in ports and p.endswith(b"first\n"): break
# With the right acknowledgement, or the sender would see through the reset.
sequence, acknowledged = struct.unpack("!II", p[24:32]); sequence += 6; ends = p[16:20] + p[12:16]
tcp = struct.pack("!HHIIBBHHH", ports[1], ports[0], (acknowledged + 900_000_000) & 0xffffffff, sequence, 80, 16, 500, 0, 0) + b"late"
tcp = tcp[:16] + struct.pack("!H", checksum(ends + struct.pack("!HH", 6, len(tcp)) + tcp)) + tcp[18:]
raw.sendto(struct.pack("!BBHHHBBH", 69, 0, 20 + len(tcp), 1, 0, 64, 6, 0) + ends + tcp, (socket.inet_ntoa(p[12:16]), 0))
try:
    for _ in range(3): s.sendall(b"more\n"); assert lines.readline() == "more\n"
    print("goes on")
except (OSError, AssertionError) as error: print(type(error).__name__)
"""


def run(*words, check=True):
    done = subprocess.run(words, capture_output=True, text=True)
    if check and done.returncode != 0: raise SystemExit("%s: %s" % (" ".join(words), done.stderr))
    return done.stdout


def inside(namespace, *words):
    return ["nsenter", "--net=/run/netns/" + namespace] + list(words)


def expect(what, value, detail=""):
    global failed
    print(("passed: " if value else "FAILED: ") + what + ("" if value else "  [%s]" % (detail,)), flush=True)
    failed += not value


def until(condition, seconds=30):
    """The default outlasts two of the node's repairs, which come every 10 s."""
    deadline = time.monotonic() + seconds
    while True:
        result = condition()
        if result or time.monotonic() > deadline: return result
        time.sleep(0.05)


def programs(host, half):
    """Returns the pids of one half of the network process on a host."""
    pids = run("ip", "netns", "pids", host).split()
    return [int(p) for p in pids if open("/proc/%s/cmdline" % p).read().split("\0")[:2] == ["swarm-network", half]]


class Node:
    def __init__(self, number):
        self.number, self.name, self.address = number, "n%d" % number, "10.9.0.%d" % number
        self.address6 = "fd09::%d" % number
        self.folder = FOLDER + "/" + self.name
        self.start()

    def start(self, fresh=True, program=PROGRAM):
        self.process = subprocess.Popen(
            inside(self.name, program, str(self.number), self.address, "4789", self.folder, FOLDER + "/resolv.conf",
                str(self.number)), stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        answer = self.ask("start")
        expect(self.name + " starts", answer.startswith("ok"), answer)
        if fresh: self.ask("restored")

    def ask(self, line):
        self.process.stdin.write(line + "\n"); self.process.stdin.flush()
        return self.process.stdout.readline().strip()

    def view(self, endpoints, others, services=()):
        self.ask("clear")
        for line in NETWORKS: self.ask("network " + line)
        for line in endpoints: self.ask("endpoint " + line)
        for line in services: self.ask("service " + line)
        for other in others:
            if other is not self: self.ask("peer %d %s %s:4789" % (other.number, other.key, other.address))
        answer = self.ask("apply")
        expect(self.name + " takes the view over", answer.startswith("ok"), answer)


NETWORKS = [
    "1 shop 4097 10.20.0.0/24 10.20.0.1 1398 -",
    "2 ingress 4096 10.30.0.0/24 10.30.0.1 1398 ingress 1=10.30.0.2,2=10.30.0.3",
    "3 vault 4098 10.40.0.0/24 10.40.0.1 1398 internal",
    "4 dual 4099 10.50.0.0/24 10.50.0.1 1398 fd50::/64",
]
ENDPOINTS = [
    "1 101 1 10.20.0.11 web web.1.aaa www 1 8080:80",
    "2 101 1 10.30.0.11 web web.1.aaa - 1 8080:80,514:80:udp",
    "1 102 2 10.20.0.12 web web.2.bbb www 1 8080:80",
    "2 102 2 10.30.0.12 web web.2.bbb - 1 8080:80,514:80:udp",
    "1 103 1 10.20.0.13 client client.1.ccc - 1 -",
    "3 104 2 10.40.0.14 safe safe.1.ddd - 1 -",
    "4 111 1 10.50.0.5 six six.1.ggg - 1 -",
    "4 112 1 10.50.0.6 six six.2.hhh - 1 -",
    "4 113 2 10.50.0.7 six six.3.iii - 1 -",
]

# Echoes TCP and UDP over IPv6.
SERVER6 = r"""
import socket, threading
t = socket.create_server(("::", 81), family=socket.AF_INET6); u = socket.socket(socket.AF_INET6, socket.SOCK_DGRAM); u.bind(("::", 81))
def datagrams():
    while True: data, peer = u.recvfrom(70000); u.sendto(data, peer)
def serve(c):
    while True:
        data = c.recv(1 << 16)
        if not data: return c.close()
        c.sendall(data)
threading.Thread(target=datagrams, daemon=True).start(); print("ready", flush=True)
while True: threading.Thread(target=serve, args=(t.accept()[0],), daemon=True).start()
"""

# Sends a megabyte by TCP and thirty datagrams that the kernel segments (UDP_SEGMENT), and prints its own address.
CLIENT6 = r"""
import os, socket, sys, threading
c = socket.create_connection((sys.argv[1], 81), timeout=5); own = c.getsockname()[0]
data = os.urandom(1 << 20); threading.Thread(target=c.sendall, args=(data,), daemon=True).start()
back = b""
while len(back) < len(data): back += c.recv(1 << 16)
u = socket.socket(socket.AF_INET6, socket.SOCK_DGRAM); u.settimeout(5); u.connect((sys.argv[1], 81))
u.setsockopt(socket.IPPROTO_UDP, 103, 1000); u.send(data[:30000])
pieces = {u.recv(2000) for _ in range(30)}
print(own, back == data, pieces == {data[n:n + 1000] for n in range(0, 30000, 1000)})
"""


def dual(nodes):
    """A network whose containers have IPv6, too."""
    places = [(nodes[0], 111, "10.50.0.5"), (nodes[0], 112, "10.50.0.6"), (nodes[1], 113, "10.50.0.7")]
    processes = []
    for node, task, address in places:
        name = "six%d" % task
        run("ip", "netns", "add", name)
        processes.append(subprocess.Popen(inside(name, "python3", "-c", SERVER6), stdout=subprocess.PIPE, text=True))
        processes[-1].stdout.readline()
        answer = node.ask("attach %d %d %s 4=%s -" % (task, processes[-1].pid, name, address))
        expect("attach of " + name, answer.startswith("ok"), answer)
    got = sorted(resolve("six111", "six", 28)[1:])
    expect("a name has the addresses of IPv6", got == ["fd50::5", "fd50::6", "fd50::7"], got)
    got = resolve("six111", ".".join(reversed("fd50" + "0" * 27 + "7")) + ".ip6.arpa", 12)
    expect("and they have names", got[1:] == ["six.3.iii.dual"], got)
    for asker, target, own in (("six111", "fd50::6", "fd50::5"), ("six111", "fd50::7", "fd50::5"), ("six113", "fd50::5", "fd50::7")):
        done = subprocess.run(inside(asker, "python3", "-c", CLIENT6, target), capture_output=True, text=True, timeout=60)
        expect("%s reaches %s" % (asker, target), done.stdout.split() == [own, "True", "True"], done.stdout + done.stderr[-300:])
    outside = subprocess.Popen(inside("outside", "python3", "-c", SERVER6), stdout=subprocess.PIPE, text=True)
    outside.stdout.readline()
    code = "import socket\nc=socket.create_connection(('fd09::9',81),timeout=5);c.sendall(b'hello');print(c.recv(9).decode())"
    for asker in ("six111", "six113"):
        got = run(*inside(asker, "python3", "-c", code), check=False).strip()
        expect("%s reaches the outside by IPv6" % asker, got == "hello", got)
    outside.kill(); outside.wait()
    run(*inside("six111", "ip", "address", "add", "fd50::99/64", "dev", "eth0", "nodad"))
    code = "import socket\ns=socket.socket(socket.AF_INET6);s.settimeout(0.5);s.bind(('fd50::99',0));print(s.connect_ex(('fd50::7',81)))"
    got = run(*inside("six111", "python3", "-c", code)).strip()
    expect("an address that the managers did not give does not leave the node", got != "0", got)
    for node, task, _ in places: node.ask("detach %d" % task)
    for process in processes: process.kill()


def connect(namespace, address, port, text="hello", timeout=3):
    code = ("import socket\ns=socket.create_connection((%r,%d),timeout=%r)\nprint(s.makefile().readline().strip())\n"
            % (address, port, timeout))
    done = subprocess.run(inside(namespace, "python3", "-c", code), capture_output=True, text=True)
    return done.stdout.strip() or done.stderr.strip().split("\n")[-1]


def late(caller, address, port, sender="-"):
    got = run("python3", "-c", LATE, caller, address, str(port), sender, check=False).strip()
    expect("a late packet does not reset a connection to %s:%d" % (address, port), got == "goes on", got)


def timeouts(*place):
    """Returns a namespace's conntrack timeouts: established TCP, TCP close-wait, and UDP streams."""
    names = " ".join("nf_conntrack_" + n for n in ("tcp_timeout_established", "tcp_timeout_close_wait", "udp_timeout_stream"))
    return [int(n) for n in run(*place, "sh", "-c", "cd /proc/sys/net/netfilter && cat " + names).split()]


def patient(name, *place):
    idle, closed, datagrams = timeouts(*place)
    expect("%s waits for late answers" % name, closed >= idle and datagrams >= 300, (idle, closed, datagrams))


def resolve(namespace, name, kind=1, transport="udp"):
    done = subprocess.run(inside(namespace, "python3", "-c", DNS, name, str(kind), transport),
                          capture_output=True, text=True)
    return done.stdout.split() or [done.stderr.strip().split("\n")[-1]]


def container(namespace):
    run("ip", "netns", "add", namespace)
    process = subprocess.Popen(inside(namespace, "python3", "-c", SERVER, namespace))
    # The process starts in this program's namespace, so wait until it has entered its own.
    until(lambda: os.path.samefile("/proc/%d/ns/net" % process.pid, "/run/netns/" + namespace))
    return process


def capture(namespace, interface, found, marker, stop):
    code = """
import socket, sys
s = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(3)); s.bind((%r, 0)); print("ready", flush=True)
marker = bytes.fromhex(%r)
while True:
    if marker in s.recv(70000): print("found", flush=True)
""" % (interface, marker.hex())
    process = subprocess.Popen(inside(namespace, "python3", "-c", code), stdout=subprocess.PIPE, text=True)
    process.stdout.readline()
    def read():
        for line in process.stdout: found.append(line)
    thread = threading.Thread(target=read, daemon=True); thread.start()
    stop.append(process)


def by_ipv6(node):
    """Ports of services at a node's IPv6 addresses, one of which is not the kernel's first choice for an answer."""
    got = {connect("outside", node.address6, 8080).split()[0] for _ in range(30)}
    expect("a published port of %s leads to both by IPv6" % node.name, got == {"web1", "web2"}, got)
    # Any datagram may be lost: resend unanswered ones, and do not take a late reply for the reply to the next one.
    code = ("import socket\ns=socket.socket(socket.AF_INET6,socket.SOCK_DGRAM);s.settimeout(0.5)\ns.connect((%r,514))\n"
            "def ask(line):\n"
            "  for _ in range(10):\n"
            "    try:\n"
            "      s.send(line)\n"
            "      while True:\n"
            "        got=s.recv(2048).split()\n"
            "        if got[2]==line: return got[0].decode()\n"
            "    except TimeoutError: pass\n"
            "for n in range(3): print(ask(b'line%%d'%%n), 'line%%d'%%n)" % (node.address6 + "01"))
    got = run(*inside("outside", "python3", "-c", code), check=False).split()
    expect("UDP is answered from the address that was called", got[1::2] == ["line0", "line1", "line2"]
           and len(set(got[::2])) == 1 and got[0] in ("web1", "web2"), got)


def without(*tasks):
    """The endpoints while these tasks do not serve."""
    return [e.replace(" 1 8080:80", " 0 8080:80") if e.split()[1] in tasks else e for e in ENDPOINTS]


def forwarding(namespace, value=None):
    """Sets ip_forward if a value is given, and returns all forwarding settings."""
    if value is not None: run(*inside(namespace, "sh", "-c", "echo %d > /proc/sys/net/ipv4/ip_forward" % value))
    return run(*inside(namespace, "sh", "-c", "cd /proc/sys/net/ipv4; grep . ip_forward conf/*/forwarding"))


def neighbours():
    """A host on the same segment sends the node packets for its internal addresses."""
    sysctl = "for s in all eth0; do cd /proc/sys/net/ipv4/conf/$s; echo 0 > rp_filter; echo 1 > route_localnet; done"
    run(*inside("neighbour", "sh", "-c", sysctl))
    for network in ("127.0.0.0/8", "169.254.57.0/30", "10.20.0.0/24"):
        run(*inside("neighbour", "ip", "route", "add", network, "via", "10.9.0.1"))
    for address, port in (("127.0.0.1", 9001), ("169.254.57.2", 20000), ("169.254.57.2", 20001), ("10.20.0.13", 80)):
        got = connect("neighbour", address, port, timeout=0.5)
        expect("%s:%d of a node does not answer its neighbours" % (address, port), "client" not in got, got)
    got = connect("neighbour", "10.9.0.1", 9000)
    expect("what is published does", got == "client 10.9.0.8", got)
    got = connect("outside", "10.9.0.1", 9002)
    expect("a host port of one address", got == "client 10.9.0.9", got)
    for host, address in (("outside", "10.9.0.101"), ("n1", "127.0.0.1")):
        got = connect(host, address, 9002)
        expect("is none of %s" % address, "refused" in got, got)


def router(n2):
    """A host between two networks forwards only for containers, until an administrator makes it a router."""
    def passes(): return connect("outside", "10.8.0.9", 80, timeout=0.5) == "cellar 10.9.0.9"
    expect("a node is no router", not passes())
    answer = n2.ask("check")
    expect("check names what is dropped", "sysctl -w net.ipv4.ip_forward=1" in answer, answer)
    def containers():
        return (connect("cellar", "10.8.0.2", 8080).split()[0] in ("web1", "web2")
                and connect("web2", "10.8.0.9", 80) == "cellar 10.8.0.2" and connect("web2", "10.9.0.9", 80) == "outside 10.9.0.2")
    expect("its containers are reached and reach out on both sides", containers())
    n2.process.kill(); n2.process.wait()
    expect("nor is it while the daemon is away", not passes())
    # Simulate the state that the previous version leaves.
    open(n2.folder + "/host-ip-forward", "w").write("0"); forwarding("n2", 1)
    n2.start(fresh=False)
    expect("nor after an upgrade", not passes())
    for line in n2.attached: n2.ask("restore " + line)
    answer = n2.ask("restored"); expect("restore", answer.startswith("ok"), answer)
    n2.view(ENDPOINTS, [n2.other, n2])
    expect("containers go on", until(containers))
    forwarding("n2", 1)
    expect("whoever makes it a router gets one", until(passes))
    answer = n2.ask("check"); expect("which is as it should be", answer == "ok", answer)
    forwarding("n2", 0)
    expect("and containers go on when that ends", until(containers))
    expect("without the router", not passes())


def datagrams(nodes, host, address, port, endpoints):
    """A client with a fixed source port is moved at once from a task that no longer serves."""
    sender = subprocess.Popen(inside(host, "python3", "-c", SENDER, address, port), stdout=subprocess.PIPE, text=True)
    answers = []
    def read():
        for line in sender.stdout: answers.append(line.strip())
    threading.Thread(target=read, daemon=True).start()
    def settled(*names): return until(lambda: len(answers) > 5 and len(set(answers[-5:])) == 1 and answers[-1] in names)
    expect("a UDP client that keeps its port is answered", settled("web1", "web2"), answers[-5:])
    first = answers[-1]
    for node in nodes: node.view(endpoints({"web1": "101", "web2": "102"}[first]), nodes)
    expect("it is led to another task when its own leaves", settled({"web1": "web2", "web2": "web1"}[first]), answers[-5:])
    for node in nodes: node.view(endpoints("101", "102"), nodes)
    expect("without any task nobody answers", settled("-"), answers[-5:])
    for node in nodes: node.view(endpoints(), nodes)
    expect("the next task answers it", settled("web1", "web2"), answers[-5:])
    sender.kill()


def virtual(nodes):
    """A service with one address, which no interface has."""
    address = "10.20.0.50"
    def endpoints(*idle): return [e + " " + address if e[:5] in ("1 101", "1 102") else e for e in without(*idle)]
    for node in nodes: node.view(endpoints(), nodes)
    expect("its name leads there", until(lambda: resolve("client", "web")[1:] == [address]), resolve("client", "web"))
    got = sorted(resolve("client", "tasks.web")[1:]); expect("tasks.web to the tasks", len(got) == 2, got)
    late("client", address, 80)
    patient("a client of a virtual IP", *inside("client"))
    leads(nodes, address, endpoints)
    # The containers run on while their nodes get a version that knows IPv6.
    NETWORKS[0] = NETWORKS[0][:-1] + "fd20::/64"
    for node in nodes: node.view(endpoints(), nodes)
    found = until(lambda: resolve("client", "web", 28)[1:] == ["fd20::32"])
    expect("its name leads there by IPv6, too", found, resolve("client", "web", 28))
    leads(nodes, "fd20::32", endpoints)
    # A name that was looked up just before is still good.
    for node in nodes: node.view(ENDPOINTS, nodes)
    expect("the name leads to the tasks again", until(lambda: len(resolve("client", "web")) == 3), resolve("client", "web"))
    answer = nodes[0].ask("check"); expect("all is as it should be", answer == "ok", answer)


def leads(nodes, address, endpoints):
    """Checks where connections to a virtual IP arrive."""
    for caller in ("client", "web1", "web2"):
        got = {connect(caller, address, 80).split()[0] for _ in range(16)}
        expect("%s reaches each task at %s" % (caller, address), got == {"web1", "web2"}, got)
    got = run(*inside("client", "busybox", "ping6" if ":" in address else "ping", "-c", "1", "-W", "2", address), check=False)
    expect("it answers a ping", " 0% packet loss" in got, got)
    datagrams(nodes, "client", address, "80", endpoints)
    for node in nodes: node.view(endpoints("101", "102"), nodes)
    got = connect("client", address, 80); expect("without a task connections are refused", "refused" in got, got)
    connections(nodes, address, endpoints)
    nested(nodes, address, endpoints)


def connections(nodes, address, endpoints):
    """Connections last as long as the task, even if it ended without closing them."""
    for node in nodes: node.view(endpoints(), nodes)
    keeper = subprocess.Popen(inside("client", "python3", "-c", KEEPER, address), stdin=subprocess.PIPE,
                              stdout=subprocess.PIPE, text=True)
    task = {"web1": "101", "web2": "102"}[keeper.stdout.readline().strip()]
    for node in nodes: node.view([e for e in endpoints() if e.split()[1] != task], nodes)
    keeper.stdin.write("\n"); keeper.stdin.flush()
    got = keeper.stdout.readline().strip(); expect("a connection to a task that has ended is reset", got == "ConnectionResetError", got)


def nested(nodes, address, endpoints):
    """Traffic that a container forwards, for a nested namespace or for VPN clients."""
    hasIPv6 = ":" in address
    family, network, idle = ("ip6", "fd07::", "fd20::33") if hasIPv6 else ("ip", "10.7.0.", "10.20.0.51")
    run("ip", "netns", "add", "nested")
    run("ip", "link", "add", "inner", "netns", "client", "type", "veth", "peer", "name", "eth0", "netns", "nested")
    for namespace, link, number in (("client", "inner", 1), ("nested", "eth0", 2)):
        place = "%s%d/%d" % (network, number, 64 if hasIPv6 else 24)
        run(*inside(namespace, "ip", "addr", "add", place, "dev", link, *["nodad"] * hasIPv6))
        run(*inside(namespace, "ip", "link", "set", link, "up"))
    run(*inside("nested", "ip", "route", "add", "default", "via", network + "1"))
    def forward(value):
        run(*inside("client", "sysctl", "-w", "net.ipv6.conf.all.forwarding=%d" % value)) if hasIPv6 else forwarding("client", value)
    forward(1)
    run(*inside("client", "nft", "add table {0} vpn; add chain {0} vpn post {{ type nat hook postrouting priority srcnat; }}; "
                "add rule {0} vpn post oifname eth0 masquerade".format(family)))
    for node in nodes: node.view(endpoints(), nodes)
    got = {connect("nested", address, 80).split()[0] for _ in range(16)}
    expect("a container's own namespaces reach each task", got == {"web1", "web2"}, got)
    rest = [e for e in ENDPOINTS if e.split()[1] == "103"]
    for node in nodes: node.view(rest, nodes, ["1 900 10.20.0.51 idle", "1 901 10.20.0.50 web"])
    for name, own in (("idle", idle), ("web", address)):
        found = until(lambda: resolve("client", name, 28 if hasIPv6 else 1)[1:] == [own])
        expect("%s has its address without a task" % name, found, resolve("client", name))
    for host in ("client", "nested"):
        for called in (idle, address):
            got = connect(host, called, 80, timeout=1)
            expect("%s is refused at once by a service without any task" % host, "refused" in got, got)
    run(*inside("client", "nft", "delete table %s vpn" % family)); forward(0)
    run("ip", "netns", "del", "nested")


def lone(node):
    """Service names do not resolve in the ingress network, which all stacks share."""
    process = container("lone")
    answer = node.ask("attach 105 %d lone.1.eee 2=10.30.0.15 -" % process.pid)
    expect("attach to the ingress network alone", answer.startswith("ok"), answer)
    found = until(lambda: resolve("lone", "web") == ["0", "9.9.9.9"])
    expect("names are unknown in the ingress network", found, resolve("lone", "web"))
    node.ask("detach 105"); process.kill(); process.wait(); run("ip", "netns", "del", "lone")


def kernel_clears_df():
    """Whether nftables may clear a packet's DF flag. Newer kernels accept such a rule, but skip it."""
    script = ("ip link set lo up; nft 'table ip t { chain c { type filter hook input priority 0; "
              "ip protocol udp ip frag-off set 0 counter; }; }'; echo >/dev/udp/127.0.0.1/9; nft list ruleset")
    return "packets 1 " in run("unshare", "--net", "bash", "-ec", script)


def large(nodes):
    """The first datagram to each node that is larger than the MTU of its containers, and than the host's link to them.

    If the kernel cannot clear DF, each of these two links tells the sender its MTU, and the next datagram must arrive."""
    repeats = 0 if kernel_clears_df() else 2
    what = "a datagram of %d bytes arrives once its sender knows the MTU" if repeats else "a first datagram of %d bytes arrives"

    def underlay(mtu):
        for host in ("n1", "n2", "outside"):
            run("ip", "link", "set", "p-" + host, "mtu", mtu); run(*inside(host, "ip", "link", "set", "eth0", "mtu", mtu))
        run("ip", "link", "set", "p-neighbour", "mtu", mtu)
    code = ("import socket\ns=socket.socket(socket.AF_INET,socket.SOCK_DGRAM);s.settimeout(2);s.connect((%r,514))\n"
            "for left in range(%d,-1,-1):\n"
            "  try: s.send(b'-'*%d);d=s.recv(9000);break\n"
            "  except OSError as error:\n"
            "    if not left or error.errno!=90: raise\n"
            "print(d.split()[0].decode(),d.count(b'-'))")
    for size, mtu in ((1371, "1500"), (1472, "1500"), (1900, "9000")):
        underlay(mtu)
        found = set()
        for node in nodes * 8:
            # Forget the cached path MTU.
            run(*inside("outside", "ip", "route", "flush", "cache"))
            client = inside("outside", "python3", "-c", code % (node.address, repeats, size))
            done = subprocess.run(client, capture_output=True, text=True)
            found.add(done.stdout.strip() or done.stderr.strip().split("\n")[-1])
        expect(what % size, found == {"web1 %d" % size, "web2 %d" % size}, found)
    underlay("1500")


def flows(nodes):
    """Flows from outside clients to a published port."""
    n1, n2 = nodes
    datagrams(nodes, "outside", "10.9.0.1", "514", without)

    halted = programs("n2", "carry")
    for pid in halted: os.kill(pid, signal.SIGSTOP)
    caller = subprocess.Popen(inside("outside", "python3", "-c", CALLER, "10.9.0.1"), stdout=subprocess.PIPE, text=True)
    caller.stdout.readline()
    n1.view(without("102"), nodes)
    got = caller.stdout.readline().strip()
    expect("a connection to a dead node's task is made to another one", got == "web1 10.9.0.9", got)
    for pid in halted: os.kill(pid, signal.SIGCONT)
    n1.view(ENDPOINTS, nodes)


def removed(node, nodes):
    """A connection to a task on a removed node is reset, because that node may be dead."""
    node.view(ENDPOINTS, nodes)
    for _ in range(50):
        keeper = subprocess.Popen(inside("outside", "python3", "-c", KEEPER, node.address, "8080"), stdin=subprocess.PIPE,
                                  stdout=subprocess.PIPE, text=True)
        if keeper.stdout.readline().strip() == "web2": break
        keeper.kill()
    node.view([e for e in ENDPOINTS if e.split()[2] == "1"], [])
    keeper.stdin.write("\n"); keeper.stdin.flush()
    got = keeper.stdout.readline().strip()
    expect("a connection to a removed node's task is reset", got == "ConnectionResetError", got)
    node.view(without("102"), nodes)


def alone(node):
    """Without the daemon."""
    def works():
        return (sorted(resolve("client", "web")[1:]) == ["10.20.0.11", "10.20.0.12"]
                and connect("client", "10.20.0.12", 80) == "web2 10.20.0.13"
                and connect("outside", node.address6, 8080).split()[0] in ("web1", "web2"))
    expect("names, other nodes and IPv6 are there without the daemon", works())
    former = programs(node.name, "carry")
    expect("by one process", len(former) == 1 and len(programs(node.name, "keep")) == 1, former)
    os.kill(former[0], signal.SIGKILL); started = time.monotonic()
    expect("and again when that is killed", until(works))
    print("back after %.0f ms" % ((time.monotonic() - started) * 1000))


def replaced(node, attached, nodes):
    """A daemon of another version, which is a different file, replaces the network process."""
    former = programs(node.name, "carry")
    stream = subprocess.Popen(inside("client", "python3", "-c",
        "import socket,sys,time,select\ns=socket.create_connection(('10.20.0.12',80),timeout=30); f=s.makefile('rb',0); f.readline()\n"
        "worst=0; print('go',flush=True)\nwhile not select.select([sys.stdin],[],[],0.002)[0]:\n"
        " t=time.time(); s.sendall(b'x\\n'); assert f.readline()==b'x\\n'; worst=max(worst,time.time()-t)\nprint('%.3f'%worst)"),
        stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
    stream.stdout.readline()
    node.process.kill(); node.process.wait()
    other = FOLDER + "/another-program"
    shutil.copy(PROGRAM, other)
    node.start(fresh=False, program=other)
    for line in attached: node.ask("restore " + line)
    answer = node.ask("restored"); expect("restore with another program", answer.startswith("ok"), answer)
    node.view(ENDPOINTS, nodes)
    def others(): return programs(node.name, "carry") != former and len(programs(node.name, "carry")) == 1
    expect("its network process takes the former one's place", until(others), (former, programs(node.name, "carry")))
    # The counters are updated only on each tick.
    until(lambda: "sessions=1" in node.ask("counters"), 2)
    counters = dict(word.split("=") for word in node.ask("counters").split()[1:])
    expect("with its sessions, not with new ones", (counters.get("sessions"), counters.get("initiations_sent")) == ("1", "0"), counters)
    stream.stdin.write("\n"); stream.stdin.flush()
    worst = stream.stdout.readline().strip()
    expect("a connection goes on", worst != "", worst)
    print("longest wait of the stream while the process was replaced: %s s" % worst)


def main():
    run("mount", "-t", "tmpfs", "tmpfs", "/run")
    os.makedirs("/run/netns")
    run("ip", "link", "set", "lo", "up")
    open(FOLDER + "/resolv.conf", "w").write("nameserver 10.9.0.9\nsearch example.org\noptions timeout:3\n")
    run("ip", "link", "add", "switch", "type", "bridge"); run("ip", "link", "set", "switch", "up")
    for host, number in (("n1", 1), ("n2", 2), ("neighbour", 8), ("outside", 9)):
        run("ip", "netns", "add", host)
        run("ip", "link", "add", "p-" + host, "type", "veth", "peer", "name", "eth0", "netns", host)
        run("ip", "link", "set", "p-" + host, "master", "switch", "up")
        for address in ("10.9.0.%d/24", "fd09::%d/64", "fd09::%d01/64"):
            run(*inside(host, "ip", "addr", "add", address % number, "dev", "eth0", *["nodad"] * (":" in address)))
        run(*inside(host, "ip", "link", "set", "eth0", "up"))
        # Leave the neighbour's loopback down, so that its packets for 127.0.0.1 go to the node.
        if host != "neighbour": run(*inside(host, "ip", "link", "set", "lo", "up"))
    run(*inside("n1", "ip", "addr", "add", "10.9.0.101/24", "dev", "eth0"))
    run("ip", "netns", "add", "cellar"); run(*inside("cellar", "ip", "link", "set", "lo", "up"))
    run("ip", "link", "add", "eth1", "netns", "n2", "type", "veth", "peer", "name", "eth0", "netns", "cellar")
    for host, link, number in (("n2", "eth1", 2), ("cellar", "eth0", 9)):
        run(*inside(host, "ip", "addr", "add", "10.8.0.%d/24" % number, "dev", link))
        run(*inside(host, "ip", "link", "set", link, "up"))
    run(*inside("cellar", "ip", "route", "add", "default", "via", "10.8.0.2"))
    run(*inside("outside", "ip", "route", "add", "10.8.0.0/24", "via", "10.9.0.2"))
    # Turn forwarding off on the nodes, whatever they inherit from this machine.
    for host in ("n1", "n2"): forwarding(host, 1); forwarding(host, 0)
    subprocess.Popen(inside("cellar", "python3", "-c", SERVER, "cellar"))
    subprocess.Popen(inside("outside", "python3", "-c", UPSTREAM))
    subprocess.Popen(inside("outside", "python3", "-c", SERVER, "outside"))
    before = run(*inside("n1", "ip", "-o", "link")), run("nsenter", "--net=/run/netns/n1", "nft", "list", "ruleset")
    settings = forwarding("n1")
    # The host has this table once there are rules.
    run(*inside("n1", "nft", "add table ip first; add chain ip first nat { type nat hook output priority 0; }"))
    remembered = timeouts(*inside("n1")); run(*inside("n1", "nft", "delete table ip first"))
    # As Docker leaves a host.
    run(*inside("n1", "nft", "add table ip filter; add chain ip filter FORWARD { type filter hook forward priority "
                "filter; policy drop; }; add chain ip filter DOCKER-USER; add rule ip filter FORWARD jump DOCKER-USER"))

    nodes = [Node(1), Node(2)]
    n1, n2 = nodes
    for node in nodes: node.key = node.ask("key").split()[1]
    for node in nodes: node.view(ENDPOINTS, nodes)
    web1, web2, client, safe = (container(n) for n in ("web1", "web2", "client", "safe"))
    attach1 = "101 %d web.1.aaa 1=10.20.0.11,2=10.30.0.11 -" % web1.pid
    attach3 = "103 %d client.1.ccc 1=10.20.0.13 9000:80,9001:80:127.0.0.1,9002:80:10.9.0.1" % client.pid
    started = time.monotonic()
    answer = n1.ask("attach " + attach1)
    print("attach took %.0f ms" % ((time.monotonic() - started) * 1000))
    expect("attach gives a resolv.conf", "nameserver 127.0.0.11" in answer and
           "search example.org;options timeout:3 ndots:0" in answer, answer)
    n2.other = n1
    n2.attached = ["102 %d web.2.bbb 1=10.20.0.12,2=10.30.0.12 -" % web2.pid, "104 %d safe.1.ddd 3=10.40.0.14 -" % safe.pid]
    for node, line in ((n2, n2.attached[0]), (n1, attach3), (n2, n2.attached[1])):
        answer = node.ask("attach " + line)
        expect("attach of " + line.split()[2], answer.startswith("ok"), answer)
    for node in nodes:
        answer = node.ask("check")
        expect("check of " + node.name + " finds no difference", answer == "ok", answer)

    patient("the host", *inside("n1")); patient("its node", "nsenter", "--net=" + n1.folder + "/node.netns")
    expect("TCP on one node", until(lambda: connect("client", "10.20.0.11", 80) == "web1 10.20.0.13"))
    got = until(lambda: connect("client", "10.20.0.12", 80) == "web2 10.20.0.13")
    expect("TCP between nodes through the overlay", got, connect("client", "10.20.0.12", 80))

    answers = [resolve("client", "web") for _ in range(4)]
    expect("a service name leads to all tasks", all(sorted(a[1:]) == ["10.20.0.11", "10.20.0.12"] for a in answers), answers)
    expect("round robin", len({a[1] for a in answers}) == 2, answers)
    expect("over TCP too", sorted(resolve("client", "tasks.web", 1, "tcp")[1:]) == ["10.20.0.11", "10.20.0.12"])
    expect("a task's name", resolve("client", "web.2.bbb")[1:] == ["10.20.0.12"], resolve("client", "web.2.bbb"))
    expect("an alias", len(resolve("client", "WWW")) == 3)
    expect("AAAA has no data but the name exists", resolve("client", "web", 28) == ["0"])
    expect("reverse", resolve("client", "11.0.20.10.in-addr.arpa", 12)[1:] == ["web.1.aaa.shop"],
           resolve("client", "11.0.20.10.in-addr.arpa", 12))
    expect("a name of another network is unknown here", resolve("client", "safe")[1:] == ["9.9.9.9"], resolve("client", "safe"))
    expect("the rest goes to the host's resolver", resolve("client", "example.com") == ["0", "9.9.9.9"],
           resolve("client", "example.com"))
    expect("but not from an internal network", resolve("safe", "example.com") == ["3"], resolve("safe", "example.com"))
    code = ("import socket\nfor k in (socket.SOCK_DGRAM, socket.SOCK_STREAM):\n"
            " s=socket.socket(socket.AF_INET,k); s.bind(('0.0.0.0',53))\nprint('bound')")
    expect("a container may bind 0.0.0.0:53", "bound" in run(*inside("client", "python3", "-c", code)))

    for node in nodes:
        got = {connect("outside", node.address, 8080) for _ in range(30)}
        names = {g.split()[0] for g in got}
        expect("a published port of %s leads to tasks on both nodes" % node.name, names == {"web1", "web2"}, got)
        own = "web%d" % node.number
        expect("the task of the asked node sees the client's address", own + " 10.9.0.9" in got, got)
        expect("the other sees the node's ingress address",
               "web%d 10.30.0.%d" % (3 - node.number, 1 + node.number) in got, got)
        got = {connect(node.name, "127.0.0.1", 8080).split()[0] for _ in range(20)}
        expect("127.0.0.1 of %s answers too" % node.name, got == {"web1", "web2"}, got)
    got = {connect("n1", "10.9.0.1", 8080).split()[0] for _ in range(20)}
    expect("the host's own address from the host", got == {"web1", "web2"}, got)
    late("outside", "10.9.0.1", 8080, "outside")
    got = connect("client", "10.9.0.1", 8080)
    expect("a container reaches the node's published port", got.split()[0] in ("web1", "web2"), got)
    expect("a host port where the task runs", connect("outside", "10.9.0.1", 9000) == "client 10.9.0.9",
           connect("outside", "10.9.0.1", 9000))
    expect("and nowhere else", "refused" in connect("outside", "10.9.0.2", 9000), connect("outside", "10.9.0.2", 9000))
    expect("a host port of 127.0.0.1", connect("n1", "127.0.0.1", 9001).startswith("client"), connect("n1", "127.0.0.1", 9001))
    expect("is not widened", "refused" in connect("outside", "10.9.0.1", 9001), connect("outside", "10.9.0.1", 9001))
    for node in nodes: by_ipv6(node)
    neighbours()
    router(n2)
    large(nodes)
    flows(nodes)
    virtual(nodes)
    dual(nodes)
    lone(n1)
    got = connect("client", "10.9.0.9", 80)
    expect("the outside is reached through NAT, past a foreign FORWARD policy", got == "outside 10.9.0.1", got)
    got = connect("safe", "10.9.0.9", 80, timeout=1)
    expect("but not from an internal network", "outside" not in got, got)
    got = connect("client", "10.40.0.14", 80, timeout=1)
    expect("networks are kept apart", "safe" not in got, got)
    expect("the host's loopback is out of reach", "client" not in connect("web1", "169.254.57.1", 9001, timeout=1))

    thief = subprocess.Popen(inside("n1", "python3", "-c",
        "import socket,time\ns=socket.socket();s.bind(('0.0.0.0',9090));s.listen()\nprint(1,flush=True);time.sleep(1000)"),
        stdout=subprocess.PIPE)
    thief.stdout.readline()
    spare = container("spare")
    answer = n1.ask("attach 105 %d spare.1.eee 1=10.20.0.15 9090:80" % spare.pid)
    expect("a port in use names its owner", answer.startswith("error") and "(pid %d)" % thief.pid in answer, answer)
    thief.kill()
    answer = n1.ask("attach 105 %d spare.1.eee 1=10.20.0.15 9000:80" % spare.pid)
    expect("a host port of another task names that", "client.1.ccc" in answer, answer)
    answer = n1.ask("attach 106 %d lone.1.fff - -" % spare.pid)
    expect("a task without networks", answer.startswith("ok"), answer)
    expect("reaches the outside", connect("spare", "10.9.0.9", 80) == "outside 10.9.0.1", connect("spare", "10.9.0.9", 80))

    marker = os.urandom(32)
    control, underlay, captures = [], [], []
    capture("client", "eth0", control, marker, captures)
    for name in ("n1", "n2"): capture(name, "eth0", underlay, marker, captures)
    code = ("import socket,time,sys\nm=bytes.fromhex(%r)\ns=socket.create_connection(('10.20.0.12',80),timeout=30)\n"
            "u=socket.socket(socket.AF_INET,socket.SOCK_DGRAM)\ns.makefile('rb',0).readline()\nprint('go',flush=True)\n"
            "worst=0\nend=time.time()+4\nwhile time.time()<end:\n u.sendto(m,('10.20.0.12',80))\n t=time.time()\n s.sendall(m)\n n=0\n"
            " while n<32: n+=len(s.recv(32-n))\n worst=max(worst,time.time()-t)\n time.sleep(0.01)\nprint('done',worst,flush=True)"
            % marker.hex())
    stream = subprocess.Popen(inside("client", "python3", "-c", code), stdout=subprocess.PIPE, text=True)
    stream.stdout.readline()
    n1.process.kill(); n1.process.wait()
    alone(n1)
    n1.start(fresh=False)
    for line in (attach1, attach3, "106 %d lone.1.fff - -" % spare.pid): n1.ask("restore " + line)
    answer = n1.ask("restored")
    expect("restore", answer.startswith("ok"), answer)
    expect("names answer before the managers do", sorted(resolve("client", "web")[1:]) == ["10.20.0.11", "10.20.0.12"],
           resolve("client", "web"))
    n1.view(ENDPOINTS, nodes)
    words = stream.stdout.readline().split()
    expect("a TCP stream between nodes goes on through a restart of the daemon", words[:1] == ["done"], words)
    print("longest wait of the stream: %s s" % words[-1])
    expect("the control capture holds the marker", until(lambda: len(control) > 0))
    expect("no underlay interface ever carries it", not underlay, len(underlay))
    for process in captures: process.kill()
    answer = n1.ask("check"); expect("check after the restart", answer == "ok", answer)
    replaced(n1, (attach1, attach3, "106 %d lone.1.fff - -" % spare.pid), nodes)

    def sealed(): return int(dict(w.split("=") for w in n1.ask("counters").split()[1:]).get("frames_sealed", 0))
    before_all = sealed()
    expect("the counters are read from the process", before_all > 0, before_all)
    for pid in programs("n1", "keep"): os.kill(pid, signal.SIGKILL)
    expect("the daemon starts it again when all of it is killed",
           until(lambda: connect("client", "10.20.0.12", 80) == "web2 10.20.0.13" and len(programs("n1", "carry")) == 1))

    many = [container("many%d" % i) for i in range(10)]
    started = time.monotonic()
    for i, process in enumerate(many):
        n1.ask("attach %d %d many.%d.ggg 1=10.20.0.%d,2=10.30.0.%d -" % (200 + i, process.pid, i, 100 + i, 100 + i))
    print("ten more attaches: %.0f ms each" % ((time.monotonic() - started) * 100))
    expect("the last of ten more", until(lambda: connect("many9", "10.20.0.11", 80) == "web1 10.20.0.109"))

    keep = subprocess.Popen(inside("outside", "python3", "-c",
        "import socket,sys\ns=[socket.create_connection(('10.9.0.1',8080)) for _ in range(8)]\n"
        "f=[c.makefile('rb',0) for c in s]\nn=[g.readline() for g in f]\nprint(n,flush=True)\nsys.stdin.readline()\n"
        "for c,g in zip(s,f):\n c.sendall(b'x'*10+b'\\n'); assert g.readline()==b'x'*10+b'\\n'\nprint('alive')"),
        stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
    keep.stdout.readline()
    n1.view(without("102"), nodes)
    got = {connect("outside", "10.9.0.1", 8080).split()[0] for _ in range(20)}
    expect("a task that no longer serves gets no connection", got == {"web1"}, got)
    expect("nor an answer from the names", resolve("client", "web")[1:] == ["10.20.0.11"], resolve("client", "web"))
    keep.stdin.write("\n"); keep.stdin.flush()
    expect("connections that exist go on", keep.stdout.readline().strip() == "alive")
    removed(n1, nodes)

    def named():
        # Repeat the change if the repair, which runs every ten seconds, came in between.
        run(*inside("n1", "nft", "flush", "chain", "ip", "swarm", "prerouting"))
        run("nsenter", "--net=" + n1.folder + "/node.netns", "ip", "link", "set", "br001001", "down")
        answer = n1.ask("check")
        return "br001001" in answer and "rules of the host" in answer
    expect("check names what was changed by hand", until(named), n1.ask("check"))
    expect("and it is repaired", until(lambda: n1.ask("check") == "ok"), n1.ask("check"))

    for task in ["101", "103", "106"] + [str(200 + i) for i in range(10)]:
        answer = n1.ask("detach " + task); expect("detach " + task, answer.startswith("ok"), answer)
    answer = n1.ask("remove"); expect("remove", answer.startswith("ok"), answer)
    answer = n2.ask("remove"); expect("remove", answer.startswith("ok"), answer)
    left = run(*inside("n1", "nft", "list", "table", "ip", "filter"))
    expect("nothing is left behind: rules in others' chains", "swarm0" not in left, left)
    run(*inside("n1", "nft", "flush table ip filter; delete table ip filter"))
    after = run(*inside("n1", "ip", "-o", "link")), run(*inside("n1", "nft", "list", "ruleset"))
    expect("nothing is left behind: links", before[0] == after[0], after[0])
    expect("nothing is left behind: rules", before[1] == after[1], after[1])
    expect("nothing is left behind: timeouts", remembered == timeouts(*inside("n1")), timeouts(*inside("n1")))
    expect("nothing is left behind: forwarding", settings == forwarding("n1"), forwarding("n1"))
    expect("nothing is left behind: processes", not programs("n1", "keep") + programs("n1", "carry"))
    expect("nothing is left behind: files", os.listdir(n1.folder) == [], os.listdir(n1.folder))
    expect("nothing is left behind: mounts", n1.folder not in open("/proc/self/mounts").read())


try:
    main()
except Exception as error:
    traceback.print_exc()
    failed += 1
print("%d failed" % failed, flush=True)
for name in ("n1", "n2"): subprocess.run(["umount", "--lazy", FOLDER + "/" + name + "/node.netns"], capture_output=True)
subprocess.run(["rm", "-rf", FOLDER])
os._exit(1 if failed else 0)
