#!/usr/bin/env python3
"""One node as a network namespace, processes in namespaces as plain containers: without a cluster, then in one, then without again.
Runs as pid 1 of an own mount, pid and network namespace; prints one line a check and exits with 1 when one failed. Argument: the
network-node program."""
import os, subprocess, sys, time, traceback

PROGRAM = sys.argv[1]
FOLDER = "/run/one-node"
failed = 0


def from_two_nodes():
    """Loads the container programs and their helpers from two-nodes.py."""
    text = open(os.path.join(os.path.dirname(os.path.abspath(__file__)), "two-nodes.py")).read()
    scope = {"__name__": "shared", "__file__": __file__}
    exec(compile(text[:text.index("\ndef main():")], "two-nodes.py", "exec"), scope)
    return scope


shared = from_two_nodes()
run, inside, until, connect, resolve, container = (
    shared[n] for n in ("run", "inside", "until", "connect", "resolve", "container"))


def expect(what, value, detail=""):
    global failed
    print(("passed: " if value else "FAILED: ") + what + ("" if value else "  [%s]" % (detail,)), flush=True)
    failed += not value


class Node:
    def __init__(self, *commands):
        self.process = subprocess.Popen(
            inside("n1", PROGRAM, "1", "10.9.0.1", "4789", FOLDER + "/n1", FOLDER + "/resolv.conf", "1"),
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        for command in commands: self.must(command)

    def ask(self, line):
        self.process.stdin.write(line + "\n"); self.process.stdin.flush()
        return self.process.stdout.readline().strip()

    def must(self, line):
        answer = self.ask(line)
        expect(line.split(" ")[0] + " " + " ".join(line.split(" ")[1:3]), answer.startswith("ok"), answer)
        return answer

    def stop(self, command="stop"):
        self.must(command); self.process.kill(); self.process.wait()


def state():
    """Returns all host state that could be left behind."""
    forwarding = "cd /proc/sys/net; grep . ipv4/ip_forward ipv4/conf/*/forwarding ipv6/conf/*/forwarding ipv6/conf/*/accept_ra"
    return [run(*inside("n1", *words)) for words in (
        ("ip", "-o", "link"), ("ip", "-4", "-o", "addr"), ("ip", "route"), ("nft", "list", "ruleset"), ("ss", "-Hltun"),
        ("sh", "-c", forwarding))]


def change(before):
    """Returns the host state that was added or removed."""
    now = state()
    return [line for old, new in zip(before, now) for line in set(old.splitlines()) ^ set(new.splitlines())]


# Listens on the given address of the host.
GATEWAY = r"""
import socket, sys
s = socket.socket(); s.bind((sys.argv[1], 5432)); s.listen(8); print("listens", flush=True)
while True:
    c, peer = s.accept(); c.sendall(("host " + peer[0] + "\n").encode()); c.close()
"""

# Replies with the client's address.
SERVER6 = r"""
import socket, sys
s = socket.create_server(("::", 82), family=socket.AF_INET6); print("ready", flush=True)
while True: c, peer = s.accept(); c.sendall((sys.argv[1] + " " + peer[0] + "\n").encode()); c.close()
"""

LOCALS = ["1 bridge 172.17.0.0/16 172.17.0.1 default", "2 back 172.18.0.0/16 172.18.0.1 -",
          "3 vault 172.19.0.0/16 172.19.0.1 internal", "4 six 172.20.0.0/16 172.20.0.1 - fd20::/64",
          "5 apart 172.21.0.0/16 172.21.0.1 - fd21::/64", "6 cell 172.22.0.0/16 172.22.0.1 internal fd22::/64"]


def dual(n1):
    """Dual-stack networks must be as isolated from each other and from the outside over IPv6 as over IPv4."""
    names = {"six": "106 %d six 4=172.20.0.2 -", "apart": "107 %d apart 5=172.21.0.2 -", "cell": "108 %d cell 6=172.22.0.2 -"}
    containers = {name: container(name) for name in names}
    servers = []
    for name in [*names, "n1", "outside"]:
        servers.append(subprocess.Popen(inside(name, "python3", "-c", SERVER6, name), stdout=subprocess.PIPE, text=True))
        servers[-1].stdout.readline()
    started = time.monotonic()
    for name, line in names.items(): n1.must("plain " + line % containers[name].pid)
    got = connect("six", "fd09::9", 82); expect("the outside by IPv6", got == "outside fd09::1", got)
    print("three containers with IPv6, and an answer: %.0f ms" % ((time.monotonic() - started) * 1000))
    for caller, address, answer in (("n1", "fd20::2", "six fd20::1"), ("six", "fd20::1", "n1 fd20::2"), ("cell", "fd22::1", "n1 fd22::2")):
        got = connect(caller, address, 82); expect("%s reaches %s" % (caller, address), got == answer, got)
    routes = ("fd20::/64", "fd73:7761:726d:57::/126")
    for route in routes: run(*inside("outside", "ip", "route", "add", route, "via", "fd09::1"))
    for caller, address in (("six", "fd21::2"), ("cell", "fd09::9"), ("cell", "fd20::2"), ("outside", "fd20::2"),
                            ("outside", "fd73:7761:726d:57::1")):
        got = connect(caller, address, 82, timeout=0.5)
        expect("%s does not reach %s by IPv6" % (caller, address), "::" not in got, got)
    for route in routes: run(*inside("outside", "ip", "route", "del", route))
    expect("a name has the address of IPv6", resolve("six", "six", 28) == ["0", "fd20::2"], resolve("six", "six", 28))
    links = run(*inside("app", "cat", "/proc/net/if_inet6")).split()[5::6]
    expect("whose network has no IPv6 has none", links == ["lo"], links)
    answer = n1.ask("check"); expect("check with IPv6", answer == "ok", answer)
    run(*inside("n1", "sh", "-c", "echo 0 > /proc/sys/net/ipv6/conf/all/forwarding"))
    expect("forwarding that somebody turns off is on again, and told",
           until(lambda: "the host does not forward IPv6" in n1.ask("repairs")), n1.ask("repairs"))
    for number in (106, 107, 108): n1.must("detach %d" % number)
    for process in [*containers.values(), *servers]: process.kill(); process.wait()


# A table like firewalld's: no other program can change it, and its rules alone do not show what it accepts.
OWNED = """add table inet firewalld { flags owner; }
add chain inet firewalld forward { type filter hook forward priority filter + 10; policy accept; }
add rule inet firewalld forward ct state { new, established, related } accept
add rule inet firewalld forward reject
"""


def firewalls(n1):
    """A firewall table with an owner must not prevent swarmd from opening another table."""
    owner = subprocess.Popen(inside("n1", "nft", "-i"), stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, text=True)
    owner.stdin.write(OWNED); owner.stdin.flush()
    until(lambda: "reject" in run(*inside("n1", "nft", "list", "ruleset")))
    run(*inside("n1", "nft", "add table ip filter; add chain ip filter FORWARD { type filter hook forward priority filter; policy drop; }"))
    expect("Docker's chain is opened beside a table that has an owner",
           until(lambda: connect("app", "10.9.0.9", 80, timeout=0.5) == "outside 10.9.0.1"), run(*inside("n1", "nft", "list", "ruleset")))
    answer = n1.ask("check"); expect("check names that table alone", "inet firewalld" in answer and ";" not in answer.replace("it; with", ""), answer)
    run(*inside("n1", "nft", "delete table ip filter"))
    owner.stdin.close(); owner.wait()


def parameters(n1):
    """Sysctls of interfaces that exist only after the network has created them."""
    own = container("own")
    value = lambda: run(*inside("own", "cat", "/proc/sys/net/ipv4/conf/eth0/arp_ignore")).strip()
    n1.must("sysctl net.ipv4.conf.eth0.arp_ignore 1"); n1.must("plain 110 %d own 2=172.18.0.10 -" % own.pid)
    expect("a kernel parameter of its interface is set", value() == "1", value())
    n1.must("detach 110"); own.kill(); own.wait()
    own = container("own2")
    for name, reason in (("eth7.arp_ignore", "no interface eth7"), ("eth0.nothing", "no such file")):
        n1.must("sysctl net.ipv4.conf.%s 1" % name)
        answer = n1.ask("plain 111 %d own2 2=172.18.0.11 -" % own.pid)
        expect("one that is not there is named: " + name, reason in answer, answer)
    own.kill(); own.wait()


def main():
    run("mount", "-t", "tmpfs", "tmpfs", "/run")
    os.makedirs("/run/netns"); os.makedirs(FOLDER)
    run("ip", "link", "set", "lo", "up")
    open(FOLDER + "/resolv.conf", "w").write("nameserver 10.9.0.9\n")
    run("ip", "link", "add", "switch", "type", "bridge"); run("ip", "link", "set", "switch", "up")
    for host, number in (("n1", 1), ("outside", 9)):
        run("ip", "netns", "add", host)
        run("ip", "link", "add", "p-" + host, "type", "veth", "peer", "name", "eth0", "netns", host)
        run("ip", "link", "set", "p-" + host, "master", "switch", "up")
        for address in ("10.9.0.%d/24", "fd09::%d/64"):
            run(*inside(host, "ip", "addr", "add", address % number, "dev", "eth0", *["nodad"] * (":" in address)))
        for link in ("eth0", "lo"): run(*inside(host, "ip", "link", "set", link, "up"))
        for value in "10": run(*inside(host, "sh", "-c", "echo %s > /proc/sys/net/ipv4/ip_forward" % value))
    subprocess.Popen(inside("outside", "python3", "-c", shared["SERVER"], "outside"))
    subprocess.Popen(inside("outside", "python3", "-c", shared["UPSTREAM"]))
    expect("the host's link is up", until(lambda: "NO-CARRIER" not in state()[0]))
    before = state()

    n1 = Node("open", "replained", "alone", *("local " + line for line in LOCALS))
    expect("without containers a host is as it was", state() == before, change(before))
    web, db, app, safe = (container(name) for name in ("web", "db", "app", "safe"))
    plain = {
        "web": "101 %d web 1=172.17.0.2 8080:80" % web.pid,
        "db": "102 %d db 2=172.18.0.2,3=172.19.0.2 9001:80:127.0.0.1,9002:80:::1,9003:80:0.0.0.0" % db.pid,
        "app": "103 %d app 2=172.18.0.3 - sql db" % app.pid,
        "safe": "104 %d safe 3=172.19.0.3 -" % safe.pid,
    }
    started = time.monotonic()
    for name in plain: n1.must("plain " + plain[name])
    print("four containers: %.0f ms" % ((time.monotonic() - started) * 1000))
    answer = n1.ask("check"); expect("check finds no difference", answer == "ok", answer)

    def talk(when):
        expect(when + ": by name", resolve("app", "db") == ["0", "172.18.0.2"], resolve("app", "db"))
        expect(when + ": by address", connect("app", "172.18.0.2", 80) == "db 172.18.0.3", connect("app", "172.18.0.2", 80))
        expect(when + ": a published port", connect("outside", "10.9.0.1", 8080) == "web 10.9.0.9",
               connect("outside", "10.9.0.1", 8080))
        got = connect("outside", "fd09::1", 8080); expect(when + ": by IPv6", got == "web 169.254.57.1", got)
        expect(when + ": from the host", connect("n1", "172.18.0.2", 80) == "db 172.18.0.1", connect("n1", "172.18.0.2", 80))
        expect(when + ": the outside", connect("app", "10.9.0.9", 80) == "outside 10.9.0.1", connect("app", "10.9.0.9", 80))

    talk("alone")
    dual(n1)
    expect("a link", resolve("app", "sql") == ["0", "172.18.0.2"], resolve("app", "sql"))
    expect("a link is one container's", resolve("db", "sql")[1:] == ["9.9.9.9"], resolve("db", "sql"))
    expect("an address has its name", resolve("app", "2.0.18.172.in-addr.arpa", 12)[1:] == ["db.back"])
    expect("the default network has no names", resolve("web", "web")[1:] == ["9.9.9.9"], resolve("web", "web"))
    expect("an internal network asks nobody outside", resolve("safe", "example.com") == ["3"], resolve("safe", "example.com"))
    for name, address in (("web", "172.18.0.2"), ("app", "172.17.0.2"), ("safe", "10.9.0.9"), ("safe", "172.18.0.3")):
        got = connect(name, address, 80, timeout=0.5)
        expect("%s does not reach %s" % (name, address), "." not in got, got)
    expect("an internal network within", connect("safe", "172.19.0.2", 80) == "db 172.19.0.3", connect("safe", "172.19.0.2", 80))
    for address, port, answers in (("::1", 8080, True), ("::1", 9002, True), ("127.0.0.1", 9002, False), ("127.0.0.1", 9003, True),
                                   ("::1", 9003, False), ("fd09::1", 9002, False)):
        got = connect("n1", address, port)
        expect("port %d %s at %s" % (port, "answers" if answers else "does not answer", address), ("refused" not in got) == answers, got)
    expect("127.0.0.1 answers the host", connect("n1", "127.0.0.1", 9001).startswith("db"), connect("n1", "127.0.0.1", 9001))
    expect("and nobody else", "refused" in connect("outside", "10.9.0.1", 9001), connect("outside", "10.9.0.1", 9001))
    for address in ("10.9.0.1", "172.17.0.1", "172.18.0.1"):
        for name in ("app", "web"):
            got = connect(name, address, 8080)
            expect("%s calls the published port at %s" % (name, address), got.startswith("web "), got)
    run(*inside("outside", "ip", "route", "add", "172.16.0.0/12", "via", "10.9.0.1"))
    for address in ("172.17.0.2", "172.17.0.1"):
        got = connect("outside", address, 80, timeout=0.5)
        expect("whoever routes to %s gets no answer" % address, "." not in got, got)
    # The rules of a published port must not apply to connections to a container's own address.
    expect("the host finds a port of a container, published by another or not",
           "refused" in connect("n1", "172.18.0.2", 8080), connect("n1", "172.18.0.2", 8080))
    for address, name, client in (("172.17.0.1", "web", "172.17.0.2"), ("172.19.0.1", "safe", "172.19.0.3")):
        host = subprocess.Popen(inside("n1", "python3", "-c", GATEWAY, address), stdout=subprocess.PIPE, text=True)
        host.stdout.readline()
        got = connect(name, address, 5432)
        expect("a program of the host answers at %s" % address, got == "host " + client, got)
        host.kill(); host.wait()

    answer = n1.ask("plain 105 %d thief 1=172.17.0.9 8080:80" % safe.pid)
    expect("a port in use names who has it", "container web" in answer and "port is already allocated" in answer, answer)

    n1.must("change 103 %d app 2=172.18.0.3,1=172.17.0.3 -" % app.pid)
    expect("a network is added while it runs", connect("app", "172.17.0.2", 80) == "web 172.17.0.3", connect("app", "172.17.0.2", 80))
    route = run(*inside("app", "ip", "route"))
    expect("the default route follows", "default via 172.17.0.1" in route, route)
    n1.must("change " + plain["app"])
    expect("and taken away", "." not in connect("app", "172.17.0.2", 80, timeout=0.5))

    late = container("late")
    first = "change 109 %d late 2=172.18.0.9 -" % late.pid
    for line in ("idle 109 %d late - -" % late.pid, "change 109 %d renamed - -" % late.pid, first): n1.must(line)
    expect("a container without a network gets one while it runs", connect("late", "172.18.0.2", 80) == "db 172.18.0.9",
           connect("late", "172.18.0.2", 80))
    expect("with its names", resolve("late", "db") == ["0", "172.18.0.2"], resolve("late", "db"))
    answer = n1.ask("check"); expect("check finds it as it should be", answer == "ok", answer)
    n1.must("detach 109"); late.kill(); late.wait()
    answer = n1.ask(first); expect("once it has ended it gets none", "is not attached" in answer, answer)

    # The link of a container that has just ended had the same name, and goes by itself.
    n1.must("change 101 %d web 1=172.17.0.2,2=172.18.0.9 8080:80" % web.pid)
    n1.must("change " + plain["web"])
    links = run(*inside("web", "ip", "-o", "link"))
    expect("an interface goes with its network, whose address was another's before", "eth1" not in links, links)
    parameters(n1)
    firewalls(n1)

    stream = subprocess.Popen(inside("app", "python3", "-c",
        "import socket,sys,time\ns=socket.create_connection(('172.18.0.2',80)); f=s.makefile('rb',0); f.readline(); worst=0\n"
        "print('go',flush=True)\nwhile not sys.stdin.closed:\n t=time.time(); s.sendall(b'x\\n'); f.readline(); worst=max(worst,time.time()-t)\n"
        " import select\n if select.select([sys.stdin],[],[],0.01)[0]: break\nprint('%.3f'%worst)"),
        stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
    stream.stdout.readline()
    n1.must("start"); n1.must("tasks"); n1.must("apply")
    talk("in a cluster")
    answer = n1.ask("check"); expect("check in a cluster", answer == "ok", answer)
    n1.process.kill(); n1.process.wait()
    n1 = Node("open", *("local " + line for line in LOCALS))
    for line in plain.values(): n1.must("replain " + line)
    n1.must("replained"); n1.must("start"); n1.must("tasks"); n1.must("apply")
    talk("after a restart")
    n1.must("remove")
    talk("after the node has left")
    stream.stdin.write("\n"); stream.stdin.flush()
    worst = stream.stdout.readline().strip()
    expect("a connection goes on through all of it", worst != "", worst)
    print("longest wait of the stream: %s s" % worst)
    n1.stop()
    expect("containers talk on without the daemon", connect("app", "172.18.0.2", 80) == "db 172.18.0.3")
    n1 = Node("open", *("local " + line for line in LOCALS))
    for line in plain.values(): n1.must("replain " + line)
    n1.must("replained"); n1.must("alone")
    for number in (101, 102, 103, 104): n1.must("detach %d" % number)
    n1.stop("stop-busy")
    run(*inside("outside", "ip", "route", "del", "172.16.0.0/12"))
    expect("after the last container a host is as it was", state() == before, change(before))
    expect("no file is left", os.listdir(FOLDER + "/n1") == [], os.listdir(FOLDER + "/n1"))
    for process in (web, db, app, safe): process.kill()


try:
    main()
except BaseException:
    traceback.print_exc()
    failed += 1
print("%d failed" % failed, flush=True)
os._exit(1 if failed else 0)
