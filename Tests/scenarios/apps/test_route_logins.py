"""A route with a login asks for no password by plain HTTP, and those who need plain HTTP keep it."""

import re
from typing import Any

from harness import IMAGE, LabCase, Result, run
from harness.upgrades import ReleaseCase

LOGIN = ("-u", "ann:teapot")


class LoginCase(LabCase):
    def file(self, *routes: dict[str, Any], release: int = 1) -> dict[str, Any]:
        users = self.write("users", run("htpasswd", "-nbB", "ann", "teapot").stdout)
        web = {"image": IMAGE, "init": True, "command": "httpd -f -h /www", "environment": {"RELEASE": release}}
        web |= {"x-http": [route | {"port": 80} for route in routes], "deploy": {"update_config": {"monitor": "100ms"}}}
        return {"services": {"web": web}, "secrets": {"users": {"file": str(users)}}}

    def curl(self, url: str, *options: object, node: str = "n1") -> Result:
        door = ("--noproxy", "*", "--connect-to", f"::{self.bed.address(node)}:")
        return self.execute("curl", "-sS", "--path-as-is", "-o", "/dev/null", *door, *options, url)

    def answer(self, url: str, *options: object, node: str = "n1") -> str:
        """The status, and the target of a redirect."""
        return self.curl(url, "-w", "%{http_code} %{redirect_url}", *options, node=node).text


class PrivateLogins(LoginCase):
    managers, budget_seconds = 2, 60

    def trust(self, url: str) -> tuple[str, str]:
        """The options with which curl accepts only the certificate that n1 presents."""
        shown = self.curl(url, "--insecure", "-w", "%{certs}").stdout
        (pem,) = re.findall(r"(?s)-----BEGIN.*?END CERTIFICATE-----", shown)
        return "--cacert", str(self.write("trusted.pem", pem))

    def test_only_the_route_with_the_login_moves_to_https(self) -> None:
        routes = ({"host": "shop.internal"}, {"host": "shop.internal", "path": "/admin", "auth": "users"})
        output = self.deploy(self.file(*routes)).output
        self.assertIn("https://shop.internal/admin: self-signed certificate", output)
        self.assertEqual(self.answer("http://shop.internal/"), "200")
        for path in ("/admin/?a=b", "/ADMIN/"):
            self.assertEqual(self.answer(f"http://shop.internal{path}", *LOGIN), f"308 https://shop.internal{path}")
        url = "https://shop.internal/admin/"
        trust = self.trust(url)
        for node in self.nodes:
            # The task has no such folder.
            self.assertEqual([self.answer(url, *trust, *login, node=node) for login in ((), LOGIN)], ["401", "404"])

    def test_an_address_and_a_wildcard_get_certificates(self) -> None:
        address = self.bed.address("n1")
        routes = ({"host": [address, "*.wiki.internal"], "auth": "users"}, {"host": "a.wiki.internal", "path": "/api"})
        self.deploy(self.file(*routes))
        for host in (address, "a.wiki.internal", "b.wiki.internal"):
            url = f"https://{host}/"
            self.assertEqual(self.answer(f"http://{host}/", *LOGIN), f"308 {url}")
            self.assertEqual(self.answer(url, *self.trust(url), *LOGIN), "200")

    def test_only_a_trusted_proxy_may_end_tls(self) -> None:
        self.deploy(self.file({"host": "behind.internal", "auth": "users"}))
        request = ("http://behind.internal/", *LOGIN, "-H", "X-Forwarded-Proto: https")
        self.assertEqual(self.answer(*request), "308 https://behind.internal/")
        self.swarmctl("http", "set", "--trusted-proxy", self.host_address)
        self.becomes(lambda: self.answer(*request), "200")
        self.assertEqual(self.answer("http://behind.internal/", *LOGIN), "308 https://behind.internal/")


class LoginsThroughAnUpgrade(LoginCase, ReleaseCase):
    budget_seconds = 60

    def test_a_script_keeps_plain_http_until_the_next_change_and_gets_it_back(self) -> None:
        route, request = {"host": "shop.internal", "auth": "users"}, ("http://shop.internal/", *LOGIN)
        file = self.file(route)
        # The edition of 0.9.0 gives a service with this port the label `swarm.stack.keep-visitors`.
        file["x-swarm-edition"] = 2027
        file["services"]["port"] = file["services"]["web"] | {"x-http": [], "ports": [f"{self.port}:80"]}
        services = (f"{self.name}_web", f"{self.name}_port")
        self.old_swarmctl("stack", "deploy", "--resolve-image=never", "-c", self.write("old.yml", file), self.name)

        def state() -> list[object]:
            return [(self.bed.get(f"/services/{name}")["Spec"], self.tasks(name)[0]["ID"]) for name in services]

        self.assertIn("swarm.stack.keep-visitors", str(before := state()))
        self.upgrade("n1")
        self.deploy(file)
        self.assertEqual(state(), before)
        self.swarmctl("service", "scale", f"{services[0]}=2")
        self.assertEqual(self.answer(*request), "200")

        file["services"]["web"]["environment"] = {"RELEASE": 2}
        self.assertRegex(self.deploy(file).stderr, "shop.internal now needs HTTPS.*certificate: none")
        self.assertEqual(self.answer(*request), "308 https://shop.internal/")
        self.assertEqual(self.answer(*request, "--location-trusted", "--insecure"), "200")

        file["services"]["web"]["x-http"][0]["certificate"] = "none"
        self.assertIn("http://shop.internal: no certificate", self.deploy(file).output)
        self.assertEqual(self.answer(*request), "200")
