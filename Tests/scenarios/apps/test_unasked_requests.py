"""A node's own request neither reaches a server of another protocol, nor a proxy whose application still starts."""

from typing import Any

from harness import IMAGE, LabCase, eventually, slow

Keys = dict[str, Any]
EDITION = {"x-swarm-edition": 2027}
BOX = {"image": IMAGE, "init": True, "deploy": {"update_config": {"monitor": "1s"}}}
ANSWER = r"printf 'HTTP/1.1 200 OK\r\n\r\n'; cat >/dev/null"
# The test decides when the application listens.
APP = BOX | {"command": ["sh", "-c", "until [ -e /tmp/go ]; do sleep 0.1; done; exec httpd -f -p 9000"]}


def server(port: int, script: str) -> Keys:
    return BOX | {"command": ["nc", "-ll", "-p", str(port), "-e", "sh", "-c", script]}


def proxy(target: str) -> Keys:
    """Logs for each request whether the application, at the end of all proxies, has accepted a connection."""
    relay = f"nc app 9000 </dev/null >/dev/null 2>&1; echo relayed with $$? >&2; {ANSWER}"
    return server(8000, relay) | {"depends_on": [target]}


class Requests(LabCase):
    at_once, budget_seconds = 6, 90

    def logged(self, service: str) -> list[str]:
        return self.swarmctl("service", "logs", "--raw", f"{self.name}_{service}").output.splitlines()

    def route(self, host: str = "web", port: int = 8000) -> Keys:
        return {"x-http": {"host": f"{host}.{self.name}.test", "port": port}}

    def release(self, number: int, top: Keys, **services: Keys) -> None:
        """Returns once the node has asked a web server that started after these services, and depends on none."""
        variables = {"environment": {"RELEASE": str(number)}}
        file = top | {"services": {name: keys | variables for name, keys in services.items()}}
        self.deploy(file)
        witness = server(80, f"echo asked {number} >&2; {ANSWER}") | self.route("witness", 80) | variables
        self.deploy(top | {"services": file["services"] | {"witness": witness}})
        eventually(lambda: self.assertIn(f"asked {number}", self.logged("witness")))

    def is_asked_after_its_app(self, number: int, top: Keys, **services: Keys) -> None:
        self.release(number, top, **services)
        self.assertEqual(self.logged("web"), ["relayed with 0"] * (number - 1))
        self.swarmctl("exec", f"{self.name}_app.1", "touch", "/tmp/go")
        self.becomes(lambda: self.logged("web"), ["relayed with 0"] * number)


class UnaskedRequests(Requests):
    def test_collector_at_a_published_port_gets_only_its_clients_bytes(self) -> None:
        logs = server(5000, "echo connected >&2") | {"ports": [f"{self.port}:5000"]}
        for number, top in enumerate(({}, EDITION), 1):
            self.release(number, top, logs=logs)
        self.assertEqual(self.logged("logs"), [])

    def test_proxy_at_a_route_is_asked_once_its_application_listens(self) -> None:
        setup = BOX | {"command": "true", "restart": "no"}
        app = APP | {"depends_on": {"setup": {"condition": "service_completed_successfully"}}}
        self.is_asked_after_its_app(1, {}, web=proxy("app") | self.route(), app=app, setup=setup)


@slow
class UnaskedRequestsOnTwoNodes(Requests):
    workers, budget_seconds = 1, 180

    def on_node(self, name: str, keys: Keys) -> Keys:
        return keys | {"deploy": BOX["deploy"] | {"placement": {"constraints": [f"node.hostname=={name}"]}}}

    def test_chain_of_proxies_across_nodes(self) -> None:
        web, app = self.on_node("n2", proxy("gateway") | self.route()), self.on_node("n1", APP | {"expose": [9000]})
        for number in (1, 2):
            self.is_asked_after_its_app(number, {}, web=web, gateway=proxy("app"), app=app)

    def test_dependency_without_a_tcp_port_counts_only_if_it_is_healthy(self) -> None:
        worker = BOX | {"command": "sleep 1d"}
        self.release(1, {}, web=proxy("app") | self.route(), app=worker)
        self.assertEqual(self.logged("web"), [])
        checked = worker | {"healthcheck": {"test": "true", "interval": "1s"}}
        self.release(2, {}, web=proxy("app") | self.route(), app=checked)
        self.becomes(lambda: self.logged("web"), ["relayed with 1"])
