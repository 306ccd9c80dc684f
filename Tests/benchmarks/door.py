#!/usr/bin/env python3
"""door.py PROGRAMS: measures the front door's requests a second, beside HAProxy, nginx, Traefik and Caddy.

All proxies run in one cgroup on the only node of a lab, listen in its host's network, and reach the same task: an nginx that
answers two bytes. The peers have the smallest configuration that adds X-Forwarded-For and reuses connections. wrk
(HTTP/1.1) and h2load (HTTP/2 with TLS) keep CONNECTIONS (64) busy for SECONDS (5), in ROUNDS (5) that alternate between
the proxies. Prints the ranges and medians of the rates, and of each proxy's processor time for a request. Then curl uploads
by HTTP/2 through a relay that adds DELAY_MS (40), to an ordinary host and to one for gRPC, and h2load calls the latter.
The front door of the BASELINE runs in the same cgroup of a second lab. PROXIES is the folder with traefik and caddy.
"""
import contextlib
import json
import os
import re
import shutil
import subprocess
import sys
import tarfile
import tempfile
import time
from pathlib import Path

from baseline import ROOT, compare, find_sides, in_order
from cluster import HERE, PYTHON, add_libraries, median, setting, spread, table

SECONDS = setting("SECONDS", 5, 1)
ROUNDS = setting("ROUNDS", 5, 1)
CONNECTIONS = setting("CONNECTIONS", 64, 8)
DELAY_MS = setting("DELAY_MS", 40, 40)
START_SECONDS = 60
DELAYED_PORT = 8443
UPLOAD_BYTES = 64 << 20
PROTOCOLS = ("HTTP/1.1", "HTTP/2, TLS")
UPLOAD_HOSTS = {"http": "localhost", "grpc": "grpc.localhost"}
# The ports for HTTP and HTTPS.
PORTS = {"front door": (80, 443), "HAProxy": (8001, 8002), "nginx": (8003, 8004), "Traefik": (8005, 8006), "Caddy": (8007, 8008)}
PROXIES = os.path.abspath(os.environ.get("PROXIES", ROOT / ".build/proxies/bin"))
TASK = """daemon off; user root; pid /tmp/pid; error_log stderr; events {}
http { access_log off; keepalive_requests 1000000; %s server { listen 80; listen 81 http2; location / { return 200 "ok"; }
location /upload { client_max_body_size 0; proxy_pass http://127.0.0.1:80/; proxy_pass_request_body off;
proxy_set_header Content-Length ""; } } }"""
# Matches the command of the front door's HAProxy.
DOOR = "master.sock"
TEMPORARY = "".join(f"{kind}_temp_path /tmp;" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
HAPROXY = """defaults
    mode http
    option forwardfor
    timeout connect 1s
    timeout client 60s
    timeout server 60s
listen web
    bind fd@3
    bind fd@4 ssl crt {work}/own.pem alpn h2,http/1.1
    server task {task}:80
"""
NGINX = """daemon off; worker_processes auto; pid {work}/pid; error_log stderr; events {{}}
http {{ access_log off; keepalive_requests 1000000; upstream task {{ server {task}:80; keepalive 1000; keepalive_requests 1000000; }}
server {{ listen 8003; listen 8004 ssl http2; ssl_certificate {work}/own.pem; ssl_certificate_key {work}/own.pem;
location / {{ proxy_pass http://task; proxy_http_version 1.1; proxy_set_header Connection "";
proxy_set_header X-Forwarded-For $remote_addr; }} }} }}"""
TRAEFIK = """http:
  routers:
    plain: {{entryPoints: [plain], rule: "PathPrefix(`/`)", service: task}}
    secure: {{entryPoints: [secure], rule: "PathPrefix(`/`)", service: task, tls: {{}}}}
  services: {{task: {{loadBalancer: {{servers: [url: "http://{task}:80"]}}}}}}
tls: {{certificates: [{{certFile: {work}/own.pem, keyFile: {work}/own.pem}}]}}
"""
CADDY = """{{
    admin off
    auto_https off
    ocsp_stapling off
    persist_config off
    log {{
        level ERROR
    }}
    servers {{
        protocols h1 h2
    }}
}}
(task) {{
    reverse_proxy {task}:80 {{
        transport http {{
            keepalive_idle_conns_per_host 1000
        }}
    }}
}}
http://:8007 {{
    bind fd/3
    import task
}}
https://:8008 {{
    bind fd/4
    tls {work}/own.pem {work}/own.pem
    import task
}}
"""
# The name and text of each peer's configuration, and its command, which that file's path follows.
PEERS = {
    "HAProxy": ("haproxy.cfg", HAPROXY, ["haproxy", "-f"]),
    "nginx": ("nginx.conf", NGINX, ["nginx", "-e", "stderr", "-c"]),
    "Traefik": ("routes.yml", TRAEFIK, [
        f"{PROXIES}/traefik", "--global.checknewversion=false", "--global.sendanonymoususage=false",
        "--entrypoints.plain.address=:8005", "--entrypoints.secure.address=:8006", "--providers.file.filename"]),
    "Caddy": ("Caddyfile", CADDY, [f"{PROXIES}/caddy", "run", "--config"]),
}
# Listens in the host's network, and runs a program in the node's, as the front door does.
INHERIT = """import os, socket, sys
kept = [socket.create_server(("", int(port)), backlog=4096) for port in sys.argv[1:3]]
for each in kept: each.set_inheritable(True); each.setblocking(False)
variables = dict(PATH=os.environ["PATH"], HOME=os.path.dirname(sys.argv[-1]), NGINX="3;4;",
                 LISTEN_PID=str(os.getpid()), LISTEN_FDS="2", LISTEN_FDNAMES="plain:secure")
os.execvpe("nsenter", ["nsenter", "--net=/run/swarm/network/node.netns"] + sys.argv[3:], variables)"""


def on_node(lab, *command):
    return [lab.swarmctl, "lab", "exec", "--dir", lab.folder, "n1", "--", *command]


def deploy(lab, work):
    """Starts the task behind the front door, and returns its address."""
    subprocess.run(
        f"openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=localhost -keyout - "
        f"-addext subjectAltName=DNS:localhost,DNS:grpc.localhost >{work}/own.pem", shell=True, check=True, capture_output=True)
    with open(f"{work}/task.conf", "w") as file:
        file.write(TASK % TEMPORARY)

    def extend(archive):
        with tarfile.open(archive, "a") as image:
            add_libraries(image)
            image.add(f"{work}/task.conf", "task.conf")
            image.add("/etc/group", "etc/group")
    lab.import_image(extend)
    lab.on("n1", "secret", "create", "own", f"{work}/own.pem")
    labels = {"": "127.0.0.1", ".port": 80, ".2": "localhost", ".2.port": 80, ".2.certificate": "own"}
    lab.on("n1", "service", "create", "--name", "web", "--detach", "--no-resolve-image", "--mount", "type=bind,src=/usr,dst=/usr,ro",
           *[f"--label=swarm.http{key}={value}" for key, value in labels.items()],
           "box:1", "/usr/sbin/nginx", "-e", "stderr", "-c", "/task.conf")
    await_answer(lab, 80)
    return lab.api("n1").call("GET", "/tasks")[0]["NetworksAttachments"][0]["Addresses"][0].split("/")[0]


def await_answer(lab, port):
    deadline = time.monotonic() + START_SECONDS
    while subprocess.run(on_node(lab, "curl", "-sf", "-m", "5", f"http://127.0.0.1:{port}/"), capture_output=True).stdout != b"ok":
        if time.monotonic() > deadline:
            sys.exit(f"door.py: port {port} does not answer after {START_SECONDS} s")
        time.sleep(0.1)


def processes(lab, pattern):
    """Returns the node's processes whose command matches the pattern, and their children."""
    found = subprocess.check_output(["pgrep", "-d,", "--ns", str(lab.daemon("n1")), "--nslist", "pid", "-f", pattern], text=True).strip()
    return subprocess.check_output(["ps", "-o", "pid=", "-p", found, "--ppid", found], text=True).split()


def processor_microseconds(lab, pattern):
    threads = [file for pid in processes(lab, pattern) for file in Path(f"/proc/{pid}/task").glob("*/schedstat")]
    return sum(int(file.read_text().split()[0]) for file in threads) / 1000


def join_cgroup_of_door(lab, pattern):
    """The kernel divides busy processors by cgroups, so a peer in another one would get another share."""
    wanted = Path(f"/proc/{processes(lab, DOOR)[0]}/cgroup").read_text().splitlines()
    for pid in processes(lab, pattern):
        own = Path(f"/proc/{pid}/cgroup")
        for line in set(wanted) - set(own.read_text().splitlines()):
            _, controllers, path = line.split(":", 2)
            hierarchy = controllers.removeprefix("name=") or ("unified" if len(wanted) > 1 else "")
            Path(f"/sys/fs/cgroup/{hierarchy}{path}/cgroup.procs").write_text(pid)
        if own.read_text().splitlines() != wanted:
            sys.exit(f"door.py: the process of {pattern} is not in the front door's cgroup")


def generate(lab, command):
    """Runs a load generator, and returns its output."""
    output = subprocess.run(on_node(lab, *command), capture_output=True, text=True, check=True).stdout
    if re.search(r"Non-2xx|Socket errors|[1-9]\d* (failed|3xx|4xx|5xx)", output):
        sys.exit(f"door.py: requests to {command[-1]} have failed:\n{output}")
    return output


def load(lab, port, is_tls, pattern):
    """Returns the requests a second, and the microseconds for each of the proxy whose command matches the pattern."""
    before = processor_microseconds(lab, pattern)
    if is_tls:
        command = ["h2load", "-t1", f"-c{CONNECTIONS}", f"-D{SECONDS}", f"https://localhost:{port}/"]
    else:
        command = ["wrk", "-t1", f"-c{CONNECTIONS}", f"-d{SECONDS}s", f"http://127.0.0.1:{port}/"]
    output = generate(lab, command)
    requests = int(re.search(r"(\d+) (succeeded|requests in)", output)[1])
    rate = float(re.search(r"([\d.]+) req/s" if is_tls else r"Requests/sec: +([\d.]+)", output)[1])
    return rate, (processor_microseconds(lab, pattern) - before) / requests


@contextlib.contextmanager
def running(command):
    with subprocess.Popen(command) as process:
        try:
            yield
        finally:
            process.terminate()


def uploads(lab, work):
    """Adds a route for gRPC, and returns the megabytes a second of each round by the route's protocol."""
    labels = {"": UPLOAD_HOSTS["grpc"], ".port": 81, ".protocol": "grpc", ".certificate": "own"}
    lab.on("n1", "service", "update", "--no-resolve-image",
           *[f"--label-add=swarm.http.3{key}={value}" for key, value in labels.items()], "web")
    with open(f"{work}/upload", "w") as file:
        file.truncate(UPLOAD_BYTES)
    curl = on_node(lab, "curl", "-sf", "--http2", "--noproxy", "*", "--cacert", f"{work}/own.pem",
                   "--connect-to", f"::127.0.0.1:{DELAYED_PORT}")

    def upload(host):
        options = ["-m", str(SECONDS), "-T", f"{work}/upload", "-o", "/dev/null", "-w", "%{speed_upload}"]
        done = subprocess.run([*curl, *options, f"https://{host}/upload"], capture_output=True, text=True)
        # 28 ends an upload that is still under way.
        if done.returncode not in (0, 28):
            sys.exit(f"door.py: the upload to {host} has failed: curl exits with {done.returncode}")
        return float(done.stdout) / 1e6

    with running(on_node(lab, PYTHON, f"{HERE}/delay.py", str(DELAYED_PORT), "443", str(DELAY_MS))):
        subprocess.run([*curl, "--retry", str(START_SECONDS), "--retry-delay", "1", "--retry-all-errors",
                        f"https://{UPLOAD_HOSTS['grpc']}/"], capture_output=True, check=True)
        return {protocol: [upload(host) for _ in range(ROUNDS)] for protocol, host in UPLOAD_HOSTS.items()}


def small_calls(lab):
    """Returns the requests a second of each round at the route for gRPC, with eight streams on each connection."""
    command = ["h2load", "-t1", f"-c{max(1, CONNECTIONS // 8)}", "-m8", f"-D{SECONDS}", "--connect-to=127.0.0.1:443",
               f"https://{UPLOAD_HOSTS['grpc']}/"]
    return [float(re.search(r"([\d.]+) req/s", generate(lab, command))[1]) for _ in range(ROUNDS)]


def report(title, figures, share):
    """Prints each proxy's rounds, and the front door's share of HAProxy's performance in the same round."""
    shares = [[100 * share(own, peer) for own, peer in zip(*both)] for both in zip(figures["front door"], figures["HAProxy"])]
    table([(title, *PROTOCOLS)] + [(name, *map(spread, both)) for name, both in figures.items()]
          + [("front door, % of HAProxy", *map(spread, shares))])
    print()


def main():
    sides = find_sides()
    with contextlib.ExitStack() as stack:
        labs = [stack.enter_context(side.lab("/run/swarm-bench-door", managers=1)) for side in sides]
        works = [stack.enter_context(tempfile.TemporaryDirectory()) for _ in sides]
        tasks = [deploy(lab, work) for lab, work in zip(labs, works)]
        lab, work, task = labs[0], works[0], tasks[0]
        proxies = {side.label("front door"): (own, PORTS["front door"], DOOR) for side, own in zip(sides, labs)}
        with contextlib.ExitStack() as peers:
            for name, (file, text, command) in PEERS.items():
                if command[0].startswith(PROXIES) and not shutil.which(command[0]):
                    print(f"skipped: {name}: it is not in {PROXIES}: make proxy-deps, with micromamba", file=sys.stderr)
                    continue
                path = f"{work}/{file}"
                Path(path).write_text(text.format(work=work, task=task))
                peers.enter_context(running(on_node(lab, PYTHON, "-c", INHERIT, *map(str, PORTS[name]), *command, path)))
                proxies[name] = (lab, PORTS[name], path)
                await_answer(lab, PORTS[name][0])
                join_cgroup_of_door(lab, path)
            rates, times = ({name: ([], []) for name in proxies} for _ in range(2))
            for number in range(ROUNDS):
                for is_tls in (False, True):
                    for name, (own, ports, pattern) in in_order(proxies.items(), number):
                        rate, microseconds = load(own, ports[is_tls], is_tls, pattern)
                        rates[name][is_tls].append(rate)
                        times[name][is_tls].append(microseconds)
        uploaded = {side.label("front door"): uploads(own, folder) for side, own, folder in zip(sides, labs, works)}
        called = {side.label("front door"): small_calls(own) for side, own in zip(sides, labs)}
    report("requests a second", rates, lambda own, peer: own / peer)
    report("processor µs a request", times, lambda own, peer: peer / own)
    table([(f"MB/s of an upload at {DELAY_MS} ms", *UPLOAD_HOSTS)]
          + [(name, *(spread(values, 1) for values in both.values())) for name, both in uploaded.items()])
    table([("small calls a second", "grpc")] + [(name, spread(values)) for name, values in called.items()])
    figures = {f"{title}, {protocol}: {name}": round(median(values), 1)
               for title, found in (("requests/s", rates), ("µs a request", times))
               for name, both in found.items() for protocol, values in zip(PROTOCOLS, both)}
    figures |= {f"upload MB/s, {protocol}: {name}": round(median(values), 1)
                for name, both in uploaded.items() for protocol, values in both.items()}
    figures |= {f"calls/s, grpc: {name}": round(median(values), 1) for name, values in called.items()}
    print(json.dumps(figures | compare(sides, figures)))


main()
