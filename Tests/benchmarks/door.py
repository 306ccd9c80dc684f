#!/usr/bin/env python3
"""door.py PROGRAMS: measures the front door's requests a second, beside Debian's HAProxy and nginx alone.

All three proxies run on the only node of a lab, listen in its host's network, and reach the same task: an nginx that
answers two bytes. The peers have the smallest configuration that adds X-Forwarded-For and reuses connections. wrk
(HTTP/1.1) and h2load (HTTP/2 with TLS) keep CONNECTIONS (64) busy for SECONDS (5), in ROUNDS (5) that alternate between
the proxies. Prints the medians. The front door of the BASELINE runs in a second lab.
"""
import contextlib
import json
import re
import subprocess
import sys
import tarfile
import tempfile
import time

from baseline import compare, find_sides, in_order
from cluster import PYTHON, add_libraries, median, setting, table

SECONDS = setting("SECONDS", 5, 1)
ROUNDS = setting("ROUNDS", 5, 1)
CONNECTIONS = setting("CONNECTIONS", 64, 8)
START_SECONDS = 60
# The ports for HTTP and HTTPS.
PORTS = {"front door": (80, 443), "HAProxy": (8001, 8002), "nginx": (8003, 8004)}
TASK = """daemon off; user root; pid /tmp/pid; error_log stderr; events {}
http { access_log off; keepalive_requests 1000000; %s server { listen 80; return 200 "ok"; } }"""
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
# Listens in the host's network, and runs a program in the node's, as the front door does.
INHERIT = """import os, socket, sys
kept = [socket.create_server(("", int(port)), backlog=4096) for port in sys.argv[1:3]]
for each in kept: each.set_inheritable(True); each.setblocking(False)
os.environ["NGINX"] = "3;4;"
os.execvp("nsenter", ["nsenter", "--net=/run/swarm/network/node.netns"] + sys.argv[3:])"""


def on_node(lab, *command):
    return [lab.swarmctl, "lab", "exec", "--dir", lab.folder, "n1", "--", *command]


def deploy(lab, work):
    """Starts the task behind the front door, and returns its address."""
    subprocess.run(
        f"openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=localhost -keyout - "
        f"-addext subjectAltName=DNS:localhost >{work}/own.pem", shell=True, check=True, capture_output=True)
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


def rate(lab, port, is_tls):
    if is_tls:
        command = ["h2load", "-t1", f"-c{CONNECTIONS}", f"-D{SECONDS}", f"https://localhost:{port}/"]
    else:
        command = ["wrk", "-t1", f"-c{CONNECTIONS}", f"-d{SECONDS}s", f"http://127.0.0.1:{port}/"]
    output = subprocess.run(on_node(lab, *command), capture_output=True, text=True, check=True).stdout
    if re.search(r"Non-2xx|Socket errors|[1-9]\d* (failed|3xx|4xx|5xx)", output):
        sys.exit(f"door.py: requests to port {port} have failed:\n{output}")
    return float(re.search(r"([\d.]+) req/s" if is_tls else r"Requests/sec: +([\d.]+)", output)[1])


def main():
    sides = find_sides()
    with contextlib.ExitStack() as stack:
        labs = [stack.enter_context(side.lab(managers=1)) for side in sides]
        works = [stack.enter_context(tempfile.TemporaryDirectory()) for _ in sides]
        tasks = [deploy(lab, work) for lab, work in zip(labs, works)]
        lab, work, task = labs[0], works[0], tasks[0]
        proxies = {side.label("front door"): (own, PORTS["front door"]) for side, own in zip(sides, labs)}
        proxies |= {name: (lab, ports) for name, ports in PORTS.items()}
        rates = {name: ([], []) for name in proxies}
        peers = []
        for name, text, command in (("HAProxy", HAPROXY, ["haproxy", "-f"]), ("nginx", NGINX, ["nginx", "-e", "stderr", "-c"])):
            with open(f"{work}/{name}", "w") as file:
                file.write(text.format(work=work, task=task))
            peers.append(subprocess.Popen(on_node(lab, PYTHON, "-c", INHERIT, *map(str, PORTS[name]), *command, f"{work}/{name}")))
        try:
            for plain, _ in PORTS.values():
                await_answer(lab, plain)
            for number in range(ROUNDS):
                for is_tls in (False, True):
                    for name, (own, ports) in in_order(proxies.items(), number):
                        rates[name][is_tls].append(rate(own, ports[is_tls], is_tls))
        finally:
            for peer in peers:
                peer.terminate()
                peer.wait()
    medians = {name: [round(median(values)) for values in both] for name, both in rates.items()}
    shares = [f"{100 * own / peer:.0f} %" for own, peer in zip(medians["front door"], medians["HAProxy"])]
    table([("requests a second", "HTTP/1.1", "HTTP/2, TLS")] + [(name, *both) for name, both in medians.items()]
          + [("front door of HAProxy", *shares)])
    baseline = compare(sides, {f"requests/s, {protocol}: {name}": value for name, both in medians.items()
                               for protocol, value in zip(("HTTP/1.1", "HTTP/2, TLS"), both)})
    print(json.dumps(medians | baseline))


main()
