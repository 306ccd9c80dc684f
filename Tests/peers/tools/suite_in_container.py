"""suite_in_container.py IMAGE: what a CI job does with Testcontainers. It prints what it finds, as JSON."""

import json
import sys
import urllib.request

from testcontainers.core.container import DockerContainer
from testcontainers.core.network import Network
from testcontainers.core.wait_strategies import HttpWaitStrategy, LogMessageWaitStrategy


def server() -> DockerContainer:
    return DockerContainer(sys.argv[1]).with_command(["sh", "-c", "echo ready; exec httpd -f -h /www"])


found = {}
with server().with_exposed_ports(80).waiting_for(HttpWaitStrategy(80).with_startup_timeout(30)) as web:
    with urllib.request.urlopen(f"http://{web.get_container_host_ip()}:{web.get_exposed_port(80)}") as answer:
        found["by port"] = answer.read().decode().strip()
with (
    Network() as network,
    server().with_network(network).with_network_aliases("web").waiting_for(LogMessageWaitStrategy("ready")),
    server().with_network(network) as client,
):
    found["by alias"] = client.exec(["wget", "-qO-", "http://web"]).output.decode().strip()
print(json.dumps(found))
