"""The dashboard's tab Files and its remedies, with the data on a worker. The clicks are in `dashboard/week.js`."""

import hashlib
import http.client
import json
import os
import re
import shutil
import subprocess
import tarfile
import unittest
from pathlib import Path
from typing import Any
from urllib.parse import quote, urlencode

from dashboard import BROWSER, PICTURES, SCRIPTS

from harness import IMAGE, ROOT, LabCase, slow

POSTGRES = ROOT / ".build/databases/postgres-15.tar"
ON_WORKER = {"placement": {"constraints": ["node.hostname == n2"]}, "update_config": {"monitor": "1s"}}
SLOTS = "/swarm/volumes/slots"
ODD_NAME = "<img id=markup src=x>\n\"a\" & b.html"


class FileCase(LabCase):
    workers = 1

    def open_dashboard(self) -> str:
        """Returns the link, which works once."""
        command = self.command("swarmctl", "dashboard", "--listen", "127.0.0.1:0")
        server = self.spawn(command, stderr=subprocess.STDOUT, text=True)
        return next(filter(None, (re.search(r"http://127\.0\.0\.1:\S+", line) for line in server.stdout)))[0]

    def site(self, **keys: Any) -> dict[str, Any]:
        web = {"image": IMAGE, "stop_signal": "KILL", "command": "httpd -f -h /www", "volumes": ["uploads:/uploads"]}
        return web | {"deploy": ON_WORKER} | keys

    def shell(self, script: str, *words: str, stack: str = "") -> str:
        return self.swarmctl("exec", f"{stack or self.name}_web.1", "sh", "-c", script, "sh", *words).text


class TransfersOfTheDashboard(FileCase):
    """A client without a browser, which can also do what the page does not."""

    budget_seconds, at_once = 40, 3

    def setUp(self) -> None:
        self.deploy({"services": {"web": self.site()}, "volumes": {"uploads": {}}})
        self.host, path = re.fullmatch(r"http://([^/]+)(.*)", self.open_dashboard()).groups()
        self.headers = {"Origin": f"http://{self.host}"}
        self.headers["Cookie"] = self.ask("GET", path).headers["Set-Cookie"].split(";")[0]
        (store,) = json.load(self.ask("GET", f"/files/stores?name={self.name}"))
        self.store = {"store": store["Name"], "node": store["NodeID"]}

    def connect(self) -> http.client.HTTPConnection:
        connection = http.client.HTTPConnection(self.host, timeout=60)
        self.addCleanup(connection.close)
        return connection

    def ask(self, method: str, url: str, body: bytes = b"", **headers: str) -> http.client.HTTPResponse:
        connection = self.connect()
        connection.request(method, url, body or None, self.headers | headers)
        return connection.getresponse()

    def url(self, route: str, path: str, **more: str) -> str:
        return f"/{route}?" + urlencode(self.store | {"path": path} | more, quote_via=quote)

    def ticket(self, path: str) -> str:
        return "/" + json.load(self.ask("POST", self.url("transfer", path)))["url"]

    def test_a_file_goes_up_and_comes_down_once(self) -> None:
        content = os.urandom(20 << 20)
        self.assertEqual(self.ask("PUT", self.url("transfer", f"/{ODD_NAME}"), content).status, 200)
        self.assertEqual(self.shell('md5sum <"/uploads/$1"', ODD_NAME).split()[0], hashlib.md5(content).hexdigest())
        url = self.ticket(f"/{ODD_NAME}")
        self.assertEqual(self.ask("GET", url, Cookie="").status, 403)
        self.assertEqual(self.ask("HEAD", url).status, 405)
        answer = self.ask("GET", url)
        self.assertEqual(answer.headers["Content-Type"], "application/octet-stream")
        self.assertEqual(answer.headers["Content-Disposition"], f"attachment; filename*=UTF-8''{quote(ODD_NAME)}")
        self.assertTrue(answer.read() == content)
        self.assertEqual(self.ask("GET", url).status, 404)
        with tarfile.open(fileobj=self.ask("GET", self.ticket("/")), mode="r|") as archive:
            files = [(Path(entry.name).name, entry.size) for entry in archive if entry.isfile()]
        self.assertEqual(files, [(ODD_NAME, len(content))])

    def test_a_refused_or_cut_upload_changes_nothing(self) -> None:
        self.shell("echo first >/uploads/note")
        version = self.ask("GET", self.url("files/text", "/note")).headers["X-File-Version"]
        self.shell("echo second >/uploads/note")
        large, replacing = bytes(9 << 20), self.url("transfer", "/note", replace="1")
        self.assertEqual(self.ask("PUT", self.url("transfer", "/note") + f"&version={version}", b"third").status, 409)
        self.assertEqual(self.ask("PUT", self.url("transfer", "/note"), large).status, 409)
        self.assertEqual(self.ask("PUT", replacing, large, Origin="http://other.test").status, 403)
        self.assertEqual(self.ask("PUT", replacing, large, Cookie="").status, 403)
        for framing, start in ({"Content-Length": "99999999"}, b""), ({"Transfer-Encoding": "chunked"}, b"ffffff\r\n"):
            connection = self.connect()
            connection.request("PUT", replacing, start + large, self.headers | framing)
            connection.close()
        self.becomes(lambda: self.shell("ls -A /uploads; cat /uploads/note"), "note\nsecond")

    def test_what_is_too_large_is_refused_in_words(self) -> None:
        self.shell("head -c 1000001 /dev/zero >/uploads/large")
        self.assertIn(b"the editor takes at most", self.ask("GET", self.url("files/text", "/large")).read())
        answer = self.ask("POST", "/stack/preview", bytes(9 << 20))
        self.assertEqual(answer.status, 413)
        self.assertIn(b"the dashboard takes at most", answer.read())


@slow
@unittest.skipUnless(shutil.which("chromium"), "there is no chromium: make client-deps")
@unittest.skipUnless(shutil.which("restic") and POSTGRES.exists(), "needs restic and PostgreSQL: make test-deps")
class WeekInTheBrowser(FileCase):
    budget_seconds = 400

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        PICTURES.mkdir(parents=True, exist_ok=True)

    def browse(self, story: str, stack: str = "", **given: object) -> str:
        given |= {"story": story, "stack": stack or self.name, "pictures": PICTURES, "downloads": self.folder / "saved"}
        script = "".join((SCRIPTS / name).read_text() for name in ("user.js", "week.js"))
        script = f"const given = {json.dumps(given, default=str)};\n{script}"
        browser = ("env", "SECONDS=300", BROWSER, self.folder / story, self.open_dashboard(), 1360)
        return self.execute(*browser, input=script, seconds=310).text

    def back_up(self, volume: str) -> None:
        repository = self.bed.work / "repository"
        if not repository.exists():
            self.swarmctl("volume", "repository", "add", repository, RESTIC_PASSWORD="a lantern in the orchard")
        self.swarmctl("volume", "backup", f"n2/{volume}")

    def await_data(self) -> None:
        """Waits until the managers know that the task has written to its volume."""
        filters = {"service": [f"{self.name}_web"]}
        self.becomes(
            lambda: [slot["Written"] and "NodeID" in slot for slot in self.bed.get(SLOTS, filters=filters)], [True]
        )

    def test_a_dump_a_lost_picture_and_a_broken_release(self) -> None:
        self.swarmctl("image", "import", POSTGRES, "files:1")
        options = ("--target=postgres", "--build-arg=FILES=files:1", "--build-arg=VERSION=15")
        self.swarmctl("build", "--push", *options, "-t", "postgres:15", ROOT / "Tests/peers/databases/images")
        db = {"image": "postgres:15", "environment": {"POSTGRES_PASSWORD": "secret"}, "deploy": ON_WORKER}
        db["volumes"] = ["data:/var/lib/postgresql/data", "import:/import"]
        db["healthcheck"] = {"test": "pg_isready -h 127.0.0.1", "interval": "1s", "start_period": "60s"}
        pausing = ON_WORKER | {"update_config": {"monitor": "5s", "failure_action": "pause"}}
        web = self.site(command="httpd -f -h /uploads", ports=[f"{self.port}:80"], deploy=pausing)
        volumes = {"data": {}, "import": {}, "uploads": {}}
        self.deploy({"services": {"db": db, "web": web}, "volumes": volumes}, stack="shop")
        self.shell("mkdir /uploads/2027; echo teapot >/uploads/2027/teapot.png", stack="shop")
        self.back_up("shop_uploads")

        self.browse("dump", "shop")
        count = ("exec", "shop_db.1", "psql", "-U", "postgres", "-Atc", "SELECT count(*) FROM orders")
        self.assertEqual(self.swarmctl(*count).text, "200000")
        self.browse("picture", "shop")
        self.assertEqual(self.page("/2027/teapot.png"), "teapot")
        self.assertEqual((self.folder / "saved/teapot.png").read_text(), "teapot\n")
        self.browse("release", "shop")
        self.becomes(lambda: self.page("/2027/teapot.png"), "teapot")

    def test_names_and_texts_stay_as_they_are(self) -> None:
        self.deploy({"services": {"web": self.site()}, "volumes": {"uploads": {}}})
        texts = {"dos": r"\357\273\277a\r\n\303\274\r\n", "mixed": r"a\r\nb\nc\r", "latin": r"a\n\374\200\n"}
        for name, text in (texts | {"binary": r"a\0b", ODD_NAME: "a"}).items():
            self.shell('printf "$2" >"/uploads/$1"', name, text)
        self.shell("mkdir /uploads/many; cd /uploads/many; seq 1000 1449 | xargs touch")
        self.browse("texts", names=list(texts), odd=ODD_NAME)
        for name, text in texts.items():
            self.shell('printf "$2" | cmp - "/uploads/$1"', name, text.replace("a", "edited a"))
        self.assertEqual(self.shell("cd /uploads; cat raced plain.html; ls -d new*"), "othera" + "new <b>")

    def test_a_service_gets_an_image_through_its_file(self) -> None:
        self.swarmctl("tag", IMAGE, "box:2")
        self.swarmctl("push", "box:2")
        self.deploy({"services": {"web": self.site()}, "volumes": {"uploads": {}}})
        self.browse("image")
        self.assertIn('"image": "box:2"', self.swarmctl("stack", "files", self.name).stdout)

    def test_a_renamed_volume_continues_with_its_data_or_empty(self) -> None:
        self.deploy({"services": {"web": self.site()}, "volumes": {"uploads": {}}})
        self.shell("echo teapot >/uploads/photo")
        for story, old, volume, files in ("volume", "uploads", "second", "photo"), ("empty", "second", "third", ""):
            self.await_data()
            # Only the rename of a protected volume waits for a choice.
            self.back_up(f"{self.name}_{old}")
            (former,) = self.tasks(f"{self.name}_web")
            renamed = {"services": {"web": self.site(volumes=[f"{volume}:/uploads"])}, "volumes": {volume: {}}}
            self.deploy(renamed, "--detach")
            self.browse(story)
            self.becomes(
                lambda former=former: [task["ID"] == former["ID"] for task in self.tasks(f"{self.name}_web")], [False]
            )
            self.assertEqual(self.shell("ls /uploads"), files)

    def test_the_task_of_a_lost_node_continues_with_a_backup(self) -> None:
        self.deploy({"services": {"web": self.site()}, "volumes": {"uploads": {}}})
        self.swarmctl("service", "update", "--constraint-rm", "node.hostname == n2", f"{self.name}_web")
        self.shell("echo teapot >/uploads/photo")
        self.back_up(f"{self.name}_uploads")
        self.shell("touch /uploads/later")
        self.await_data()
        self.kill("n2")
        self.addCleanup(self.start, "n2")
        self.browse("lost")
        self.becomes(lambda: self.shell("ls /uploads"), "photo")
