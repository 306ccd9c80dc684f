"""People install applications from catalogues. No test fetches the usual catalogue: each has its own."""

import json
import os
import pty
import re
import shutil
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor
from contextlib import nullcontext
from typing import Any

from peers.databases.cell import Cell
from total_loss import LossCase

from harness import IMAGE, ROOT, LabCase, Result, eventually, slow
from harness.distribution import RegistryServer
from harness.forge import Repository

SHARED = ROOT.parent / "shared/catalogue"
SCRIPTS = ROOT / "Tests/scenarios/dashboard"
PICTURES = ROOT / ".build/screenshots"
SITE = f"""name: fixed
services:
  # The web server stays.
  web:
    image: {IMAGE}
    stop_signal: KILL
    command: httpd -f -p 8000 -h /site
    env_file: .env
    environment: [TITLE]
    ports:
      - 8000
    deploy: {{update_config: {{monitor: 100ms}}}}
    volumes:
      - ../files/index.html:/site/index.html:ro
      - ../files/key.conf:/etc/key.conf
      - ../files/uploads:/uploads
      - ./certs:/certs:ro
      - ./extra.yaml:/etc/extra.yaml
"""
SETTINGS = """[variables]
main_domain = "${domain}"
key = "${password:32}"
[[config.domains]]
serviceName = "web"
port = 8000
host = "${main_domain}"
[config.env]
KEY = "${key}"
TITLE = "plain"
ADMIN_PASSWORD = "changeme"
[[config.mounts]]
filePath = "/index.html"
content = "site of ${main_domain}"
[[config.mounts]]
filePath = "key.conf"
content = "key=${key} $HOME"
"""


def template(name: str, compose: str = SITE, settings: str = SETTINGS, /, **meta: object) -> dict[str, str]:
    texts = {"docker-compose.yml": compose, "template.toml": settings, "meta.json": json.dumps(meta)}
    return {f"blueprints/{name}/{file}": text for file, text in texts.items()}


class CatalogueCase(LabCase):
    def offer(self, files: dict[str, str]) -> None:
        for name, text in files.items():
            self.write(f"catalogue/{name}", text)

    def app(self, *words: object, **options: Any) -> Result:
        return self.swarmctl("app", *words, **{"SWARM_CATALOGUE": str(self.folder / "catalogue")} | options)

    def install(self, name: str, *words: object, **options: Any) -> Result:
        return self.app("install", name, "--resolve-image=never", "--yes", *words, **options)

    def answer(self, host: str, path: str = "/", body: str | None = None, **headers: str) -> tuple[int, str]:
        answer = self.bed.request("n1", 80, path, body, Host=host, **headers)
        return answer.status, answer.body.strip()

    def logins(self, stack: str) -> dict[str, str]:
        return dict(line.split("=", 1) for line in self.app("logins", stack).text.splitlines())


class Applications(CatalogueCase):
    at_once, budget_seconds = 4, 60

    def inside(self, script: str) -> str:
        return self.swarmctl("exec", f"{self.name}_web.1", "sh", "-c", script).text

    def test_installed_stack_is_an_ordinary_one_and_returns_with_its_data(self) -> None:
        self.offer(template(self.name) | {"LICENSE": "MIT License\n\nCopyright (c) Ann\n"})
        host = ("--host", f"{self.name}.test")
        self.fails_with("needs a host name", self.install, self.name)
        self.fails_with("add --yes", self.app, "install", self.name, "--resolve-image=never", *host)
        plan = self.install(self.name, *host, "--dry-run").output
        self.assertRegex(plan, r"(?s)ADMIN_PASSWORD \(stored\).*first person.*--protect")
        self.assertNotIn("changeme", plan)
        self.assertEqual(self.swarmctl("stack", "env", "ls", "-q", self.name).text, "")

        output = self.install(self.name, *host, "--set", "TITLE=a $b #c", TITLE="mine", KEY="mine").output
        self.assertRegex(output, f"Open http://{self.name}.test\n`swarmctl app logins {self.name}`")
        self.becomes(lambda: self.answer(host[1]), (200, f"site of {host[1]}"))
        key = self.logins(self.name)["KEY"]
        self.assertRegex(key, "^[a-z0-9]{32}$")
        self.assertNotIn(key, output)
        state = 'echo "$KEY,$TITLE,$(cat /etc/key.conf /uploads/order)"'
        self.inside("echo teapot >/uploads/order")
        self.assertEqual(self.inside(state), f"{key},a $b #c,key={key} $HOMEteapot")
        spec = self.bed.get(f"/services/{self.name}_web")["Spec"]
        container = spec["TaskTemplate"]["ContainerSpec"]
        self.assertEqual([secret["File"]["Name"] for secret in container["Secrets"]], ["/etc/key.conf"])
        mounts = {mount["Target"]: mount["Type"] for mount in container["Mounts"]}
        volumes = dict.fromkeys(("/etc/extra.yaml", "/etc/key.conf", "/uploads"), "volume")
        self.assertEqual(mounts, {"/certs": "tmpfs"} | volumes)
        self.assertFalse(spec["EndpointSpec"].get("Ports"))
        files = self.swarmctl("stack", "files", self.name).text
        self.assertRegex(files, r"(?s)# The template .*MIT License, Copyright \(c\) Ann.*# The web server stays")
        self.assertIn("Nothing would change", self.swarmctl("stack", "edit", self.name, EDITOR="true").output)

        self.fails_with("exists", self.install, self.name, *host)
        self.swarmctl("stack", "rm", self.name)
        self.fails_with("leave out --host", self.install, self.name, "--host", "other.test")
        self.install(self.name, *host)
        self.assertEqual(self.inside(state), f"{key},a $b #c,key={key} $HOMEteapot")
        self.swarmctl("stack", "rm", self.name)
        self.swarmctl("stack", "env", "rm", "--all", self.name)
        self.fails_with("has left data", self.install, self.name, *host)

    def test_application_changes_its_file_until_the_user_edits_it(self) -> None:
        compose = SITE.replace("    stop_signal", "    user: '1000'\n    stop_signal")
        self.offer(template(self.name, compose, SETTINGS.replace("key=${key} $HOME", "first")))
        self.install(self.name, "--host", f"{self.name}.test")
        self.inside("chmod 600 /etc/key.conf && echo ' changed' >>/etc/key.conf")
        self.swarmctl("stack", "restart", self.name)
        self.assertEqual(self.inside("cat /etc/key.conf"), "first changed")
        edit = ("stack", "edit", "--yes", self.name, "files/key.conf")
        self.swarmctl(*edit, EDITOR="sed -i s/first/second/")
        self.assertEqual(self.inside("cat /etc/key.conf"), "second")

    def test_terminal_presets_the_login_and_shows_the_instructions(self) -> None:
        self.offer(template(self.name) | {f"blueprints/{self.name}/instructions.md": "Log in as root.\n"})
        mine, theirs = pty.openpty()
        self.addCleanup(os.close, mine)
        self.addCleanup(os.close, theirs)
        os.write(mine, b"\ny\n")
        words = ("install", self.name, "--catalogue", self.folder / "catalogue", "--resolve-image=never")
        command = self.command("swarmctl", "app", *words, "--host", f"{self.name}.test")
        output, errors = self.spawn(command, stdin=theirs, text=True).communicate()
        self.assertRegex(output, "(?s)the user admin and the password.*Log in as root.*Open https://", errors)

    def test_missing_image_stops_before_anything_is_created(self) -> None:
        image = f"{RegistryServer(type(self)).host}/gone:1"
        self.offer(template(self.name, SITE.replace(IMAGE, image)))
        self.fails_with(f"no registry offers {image}", self.app, "install", self.name, "-y", "--host", "gone.test")
        self.assertEqual(self.swarmctl("stack", "env", "ls", "-q", self.name).text, "")
        self.assertNotIn(f"{self.name}_", self.swarmctl("network", "ls").text)

    def test_installation_is_resumed_after_an_edit_of_its_first_comment(self) -> None:
        self.offer(template(self.name))
        host = ("--host", f"{self.name}.test")
        self.install(self.name, *host)
        key = self.logins(self.name)["KEY"]
        self.swarmctl("stack", "edit", "--yes", self.name, EDITOR="sed -i 1d")
        self.assertNotIn("# The template", self.swarmctl("stack", "files", self.name).text)
        self.swarmctl("stack", "rm", self.name)
        self.assertIn("last files and passwords are deployed again", self.install(self.name, *host).output)
        self.assertEqual(self.inside("echo $KEY"), key)

    def test_front_door_asks_for_the_printed_password(self) -> None:
        self.offer(template(self.name))
        host = f"{self.name}.test"
        [password] = re.findall(r"the password (\w+)", self.install(self.name, "--host", host, "--protect").text)
        self.becomes(lambda: self.answer(host)[0], 308)
        visit = ("curl", "-s", "--insecure", "--noproxy", "*", "--connect-to", "::127.0.0.1:", f"https://{host}", "-u")
        self.becomes(lambda: self.on("n1", *visit, f"admin:{password}").text, f"site of {host}")
        self.assertIn("401", self.on("n1", *visit, "admin:wrong", "-i").text)

    def test_written_project_deploys(self) -> None:
        self.offer(template(self.name))
        host = f"{self.name}.test"
        output = self.install(self.name, "--host", host, "--to", "project", TITLE="mine").stderr
        self.assertIn("TITLE of your shell", output)
        self.assertEqual((self.folder / "project").stat().st_mode & 0o777, 0o700)
        self.fails_with("exists", self.install, self.name, "--host", host, "--to", "project")
        self.swarmctl("stack", "deploy", "--resolve-image=never", "-c", "project/compose.yml")
        self.becomes(lambda: self.answer(host), (200, f"site of {host}"))
        self.assertIn(f'KEY="{self.inside("echo $KEY")}"', (self.folder / "project/.env").read_text())

    def test_template_stays_within_its_stack(self) -> None:
        private = self.write("private", "SECRET=sesame\n")
        host = ("--host", f"{self.name}.test")
        self.offer(template("reads", SITE.replace("env_file: .env", f"env_file: {private}")))
        self.fails_with("cannot be used", self.install, "reads", *host)
        self.offer(template("writes", SITE, SETTINGS.replace("/index.html", "../../written")))
        self.fails_with("below its own folder", self.install, "writes", *host, "--to", "project")
        self.offer(template("linked"))
        (self.folder / "catalogue/blueprints/linked/template.toml").unlink()
        (self.folder / "catalogue/blueprints/linked/template.toml").symlink_to(private)
        self.fails_with("leads out of", self.app, "show", "linked")
        self.offer(template("parent", SITE + "      - ..:/parent:ro\n"))
        self.fails_with("--allow-host-access", self.install, "parent", *host, "--to", "project")
        optional = "env_file: [{path: ~/.env, required: false}]"
        for name, compose in {
            "ships": "x-ship-files: true\n" + SITE + "      - ./../../root/.ssh:/keys:ro\n",
            "optional": SITE.replace("env_file: .env", optional),
        }.items():
            self.offer(template(name, compose))
            self.fails_with("--allow-host-access", self.install, name, *host, "--to", "project")
        self.assertFalse((self.folder / "project").exists())

        self.offer(template(self.name, SITE + f"      - {private}:/private:ro\n"))
        self.assertIn(f"it binds {private}", self.app("show", self.name).text)
        self.fails_with("--allow-host-access", self.install, self.name, *host)
        self.install(self.name, *host, "--allow-host-access")
        self.assertEqual(self.inside("cat /private"), "SECRET=sesame")

    def test_addresses_are_those_of_the_front_door(self) -> None:
        self.offer(template("wiki", SITE, SETTINGS.replace('"plain"', '"http://${main_domain}:8000/start"')))
        plan = self.install("wiki", "--host", "wiki.example.com", "--dry-run").text
        self.assertIn("TITLE=https://wiki.example.com/start", plan)
        self.fails_with("leave out the scheme", self.install, "wiki", "--host", "https://wiki.test/", "--dry-run")
        self.fails_with("did you mean wiki", self.app, "show", "wiik")

    def test_fetched_catalogue_works_without_a_network(self) -> None:
        forge = self.start_forge()
        repository = Repository(forge.folder / "templates")
        repository.commit(template("wiki", description="first") | template("broken", SITE, "[variables"))
        first, url = repository.git("rev-parse", "HEAD"), forge.url("templates")

        def offline(*words: str, **options: Any) -> Result:
            """In a network namespace without routes."""
            return self.execute("unshare", "--net", self.lab.swarmctl, "app", *words, **options)

        self.fails_with("The first use needs git and a network", offline, "search", "--catalogue", url)
        self.assertEqual(self.app("search", "-q", "--catalogue", url).text, "broken\nwiki")
        self.fails_with("broken cannot be used: template.toml: line 1", self.app, "show", "broken", "--catalogue", url)
        self.assertIn("first", self.app("show", "wiki", "--catalogue", f"{url}#{first}").text)
        repository.commit(template("wiki", description="second"))
        self.assertIn("second", self.app("search", "wiki", "--catalogue", url).text)
        result = offline("show", "wiki", "--catalogue", url)
        self.assertRegex(result.output, "(?s)second.*the copy from before")
        result = offline("search", "wiki", "--catalogue", f"{url}#{first}")
        self.assertEqual(("first" in result.stdout, result.stderr), (True, ""))


@slow
@unittest.skipUnless(shutil.which("chromium"), "there is no chromium: make client-deps")
class Gallery(CatalogueCase):
    budget_seconds = 90

    def test_application_with_the_socket_needs_consent(self) -> None:
        # The editor looks the image up, and this registry is the node's own closed port.
        image, host = "127.0.0.1:1/box:1", "watcher.test"
        self.swarmctl("tag", IMAGE, image)
        compose = SITE.replace(IMAGE, image) + "      - /var/run/docker.sock:/var/run/docker.sock\n"
        self.offer(template("watcher", compose, name="Watcher", description="It watches <b id=markup>"))
        self.offer({"blueprints/watcher/instructions.md": "# First steps\nLog in as <i>root</i>.\n"})
        links = {"website": "https://wiki.example", "docs": "javascript:alert(1)"}
        self.offer(template("wiki", name="Wiki", description="Pages that everybody edits", tags=["wiki"], links=links))
        on_node = [self.lab.swarmctl, "lab", "exec", "--dir", self.lab.folder, "n1", "--"]
        dashboard = ["env", f"SWARM_CATALOGUE={self.folder}/catalogue", self.lab.swarmctl, "dashboard"]
        link = self.spawn(on_node + dashboard, text=True).stdout.readline().strip()
        PICTURES.mkdir(parents=True, exist_ok=True)
        script = f"const given = {json.dumps({'host': host, 'pictures': str(PICTURES)})};\n"
        script += "".join((SCRIPTS / name).read_text() for name in ("user.js", "apps.js"))
        self.on("n1", ROOT / "Tests/harness/browser.py", self.folder / "browser", link, 1360, input=script)
        self.becomes(lambda: self.answer(f"new.{host}"), (200, f"site of new.{host}"))
        inside = self.swarmctl("exec", "watcher_web.1", "sh", "-c", "echo $KEY $TITLE").text
        self.assertEqual(inside, self.logins("watcher")["KEY"] + " plain")


@slow
class RealApplication(CatalogueCase, LossCase, Cell):
    is_in_memory, budget_seconds = False, 300
    COMPOSE = """services:
  web:
    image: notes:1
    environment: [DATABASE_PASSWORD]
    volumes: [../files/uploads:/uploads]
    depends_on: [db]
  db:
    image: postgres:15
    environment: {POSTGRES_USER: app, POSTGRES_PASSWORD: $DATABASE_PASSWORD}
    volumes: [data:/var/lib/postgresql/data]
volumes:
  data:
"""
    SETTINGS = """[config]
env = ["DATABASE_PASSWORD=${password:32}"]
domains = [{serviceName = "web", port = 8000}]
"""

    def test_django_returns_from_a_kit_and_after_its_removal(self) -> None:
        def note(text: str, expected: str) -> None:
            self.becomes(lambda: self.answer("notes.test")[0], 200)
            self.assertEqual(self.answer("notes.test", "/notes", text), (200, expected))

        for image in ("notes:1", "postgres:15"):
            self.build(image)
        self.offer(template("notes", self.COMPOSE, self.SETTINGS))
        self.install("notes", "--host", "notes.test")
        note("a", "a")
        logins = self.logins("notes")
        self.create_kit()
        self.lose_all()
        self.restore(seconds=300)
        note("b", "a b")
        self.swarmctl("stack", "rm", "notes")
        self.install("notes", "--host", "notes.test")
        note("c", "a b c")
        self.assertEqual(self.logins("notes"), logins)


@slow
@unittest.skipUnless(SHARED.is_dir(), f"there are no other people's templates in {SHARED}")
class SharedCatalogue(CatalogueCase):
    """APPS_STEP=5 installs only every fifth template, and APPS=a,b only those."""

    budget_seconds = 1000

    def names(self) -> list[str]:
        return sorted(folder.name for folder in (SHARED / "blueprints").iterdir())

    def judge(self, what: str, faults: dict[str, str], share: float) -> None:
        failed = [f"{name}: {fault}" for name, fault in faults.items() if fault]
        self.figures = f"{len(faults) - len(failed)} of {len(faults)} {what}"
        print("\n".join([self.figures, *failed]))
        self.assertGreaterEqual(1 - len(failed) / len(faults), share, "\n".join(failed))

    def test_templates_translate(self) -> None:
        def fault(name: str) -> str:
            result = self.app("show", name, "--catalogue", SHARED, must_succeed=False)
            return result.stderr.strip() or "no reason" if result.status else ""

        self.judge("translate", {name: fault(name) for name in self.names()}, 0.98)

    def stand_in(self, name: str) -> set[tuple[str, int]]:
        """Offers the template with a web server for each program, which tells its service and port."""
        import yaml

        folder = SHARED / "blueprints" / name
        settings = (folder / "template.toml").read_text()
        file = yaml.safe_load((folder / "docker-compose.yml").read_text())
        wanted = set()
        for block in re.findall(r"\[\[config\.domains\]\][^\[]*", re.sub(r"(?m)^\s*#.*", "", settings)):
            service = re.search(r"serviceName\s*=\s*[\"'](.*?)[\"']", block)
            port = re.search(r"port\s*=\s*\"?([\d_]+)", block)
            if service and port:
                wanted.add((service[1], int(port[1])))
        needs = [service.get("depends_on") for service in file["services"].values()]
        pairs = [pair for need in needs if isinstance(need, dict) for pair in need.items()]
        jobs = {key for key, need in pairs if need.get("condition") == "service_completed_successfully"}
        for key, service in file["services"].items():
            serve = "cd $(mktemp -dp /dev/shm); echo {0}:{1} >index.html; echo E404:index.html >c; httpd -c c -p {1};"
            script = "".join(serve.format(*pair) for pair in wanted if pair[0] == key)
            script += "true" if key in jobs else "exec sleep 9999"
            service.update(image=IMAGE, entrypoint=["/bin/sh", "-c", script], stop_signal="KILL")
            for setting in ("command", "platform"):
                service.pop(setting, None)
            if not str(service.get("user", "0"))[0].isdigit():
                service["user"] = "1000"
            if "healthcheck" in service:
                service["healthcheck"] = {"test": ["CMD", "/bin/true"], "interval": "1s"}
        self.offer(template(name, yaml.safe_dump(file), settings))
        return wanted

    def test_templates_answer_on_stand_in_images(self) -> None:
        ports = threading.Lock()

        def fault(name: str) -> str | None:
            shown = self.app("show", name, "--catalogue", SHARED, must_succeed=False)
            if "Access to the machine:" in shown.stdout or not shown.status and "Addresses:" not in shown.stdout:
                return None
            stack, wanted = re.sub(r"[._]", "-", name), self.stand_in(name)
            with ports if "Published ports:" in shown.stdout else nullcontext():
                try:
                    words = ("--name", stack, "--host", f"{stack}.test", "--timeout", "60s")
                    result = self.install(name, *words, must_succeed=False)
                    if result.status:
                        return " ".join(result.stderr[result.stderr.find("swarmctl:") :].split())[:300]
                    addresses = re.findall(r"(?m)^Open http://([^/\s]+)(\S*)", result.stdout)

                    def check() -> None:
                        found = {self.answer(host, path or "/")[1] for host, path in addresses}
                        self.assertEqual(found, {f"{service}:{port}" for service, port in wanted})

                    eventually(check, 15)
                    return ""
                except AssertionError as error:
                    return str(error)[:300]
                finally:
                    self.swarmctl("stack", "rm", stack, must_succeed=False)
                    self.swarmctl("stack", "env", "rm", "--all", stack, must_succeed=False)

        names = os.environ["APPS"].split(",") if "APPS" in os.environ else self.names()
        names = names[:: int(os.environ.get("APPS_STEP", "1"))]
        with ThreadPoolExecutor(4) as pool:
            faults = dict(zip(names, pool.map(fault, names), strict=True))
        self.judge("answer", {name: fault for name, fault in faults.items() if fault is not None}, 0.9)
