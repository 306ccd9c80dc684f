"""After the loss of all machines, the kit and its repository bring the shop back on new ones."""

import http.client
import os
import shlex
import shutil
import ssl
import subprocess
import time
import unittest
from pathlib import Path

from total_loss import LossCase

from harness import IMAGE, PYTHON, ROOT, Fault, basic, eventually, slow
from harness.disks import VOLUMES, replace_disk

MOTO = ROOT / ".build/moto"
S3_ADDRESS = "10.213.69.1"
# moto accepts any credentials, so this server admits only the key that a file names.
S3_SERVER = """
import pathlib, sys, moto.server, werkzeug
storage = moto.server.DomainDispatcherApplication(moto.server.create_backend_app)
denial = werkzeug.Response("<Error><Code>AccessDenied</Code><Message>Access Denied.</Message></Error>", 403)
def serve(request, start):
    key = f"Credential={pathlib.Path(sys.argv[2]).read_text()}/"
    return (storage if key in request.get("HTTP_AUTHORIZATION", key) else denial)(request, start)
werkzeug.run_simple(sys.argv[1], 9000, serve, threaded=True)
"""


@basic
class TotalLoss(LossCase):
    budget_seconds = 60

    def test_shop_comes_back_on_a_new_machine(self) -> None:
        self.swarmctl("node", "update", "--label-add", "disk=fast", "n1")
        self.open_shop(on="node.labels.disk==fast")
        self.order(1, 2, 3)
        self.create_kit()
        self.lose_all()
        printed = self.restore().stdout
        self.assertRegex(printed, r"shop_data +n1 +n1 +\w{8} +\S+ +\d{4}-\d\d-\d\d ")
        self.assertRegex(printed, r"The recovery took .*: 1 of 1 services are back")
        self.assertRegex(printed, f"DNS.*{self.bed.address('n1')}")
        self.has_orders(1, 2, 3)
        self.assertEqual(self.labels(), [("n1", {"disk": "fast"})])
        self.order(4)
        self.assertIn("already recovered", self.restore().stdout)
        self.assertEqual(self.page("/data/orders").split(), list("1234"))


@slow
@unittest.skipUnless(MOTO.is_dir(), "there is no S3 server in .build/moto: make client-deps")
class TotalLossWithS3(LossCase):
    workers, budget_seconds = 1, 300

    def equip(self) -> None:
        super().equip()
        for node in self.lab.nodes:
            self.on(node, "ip", "route", "add", S3_ADDRESS, "via", f"{self.lab.prefix}.1")

    def serve_s3(self) -> None:
        self.execute("ip", "address", "add", S3_ADDRESS, "dev", "lo")
        self.spawn(
            [PYTHON, "-c", S3_SERVER, S3_ADDRESS, str(self.write("s3-key", "test"))],
            env=os.environ | {"PYTHONPATH": str(MOTO), "RES_OPTIONS": "timeout:1 attempts:1"},
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
        )
        eventually(lambda: self.execute("busybox", "wget", "-Y", "off", "-qO-", f"http://{S3_ADDRESS}:9000/moto-api/"))
        self.repository = f"s3:http://{S3_ADDRESS}:9000/bucket"

    def open_site(self) -> None:
        self.write("site/index.html", "shipped")
        request = "req -x509 -newkey rsa:2048 -nodes -subj /CN=shop.test -addext subjectAltName=DNS:shop.test"
        self.write("tls.pem", self.execute("openssl", *request.split(), "-keyout", "-").stdout)
        route = {"x-http": {"host": "shop.test", "port": 80, "certificate": "tls"}}
        site = self.service("./site:/site:ro", command="httpd -f -h /site") | route
        stack = {"services": {"web": site}, "secrets": {"tls": {"file": "tls.pem"}}}
        self.swarmctl("stack", "deploy", "--build", "--ship-files", "-c", self.write("site.yml", stack), "site")

    def site(self) -> str:
        context = ssl.create_default_context(cafile=self.folder / "tls.pem")
        connection = http.client.HTTPConnection(self.bed.address("n1"), 443, timeout=10)
        try:
            connection.connect()
            connection.sock = context.wrap_socket(connection.sock, server_hostname="shop.test")
            connection.request("GET", "/", headers={"Host": "shop.test"})
            return connection.getresponse().read().decode()
        except OSError as error:
            raise Fault(repr(error)) from None
        finally:
            connection.close()

    def restore_until(self, text: str | tuple[str, ...]) -> subprocess.Popen:
        client = self.spawn(self.command("swarmctl", "restore", "--kit", "shop.kit"), text=True)
        if not any(line.startswith(text) for line in client.stdout):
            self.fail(client.stderr.read())
        return client

    def test_everything_comes_back_also_if_the_restore_is_killed(self) -> None:
        self.serve_s3()
        self.open_shop()
        self.open_site()
        self.swarmctl("user", "add", "ada", "--admin")
        self.swarmctl("exec", "shop_web.1", "dd", "if=/dev/urandom", "of=/data/bulk", "bs=1M", "count=40")
        self.order(*range(20))
        self.create_kit(AWS_ACCESS_KEY_ID="test", AWS_SECRET_ACCESS_KEY="test-secret")
        for name in ("app", "site"):
            shutil.rmtree(self.folder / name)
        self.lose_all()
        self.assertIn("DNS records of shop.test", self.restore().stdout)
        self.has_orders(*range(20))
        self.becomes(self.site, "shipped")
        self.assertIn("ada", self.swarmctl("user", "ls").text)

        self.order(*range(20, 30))
        self.swarmctl("kit", "backup")
        self.lose_all()
        self.restore_until("Downloading").kill()
        for text in ("Downloaded", ("The cluster has started", "This cluster was already")):
            client = self.restore_until(text)
            self.kill("n1")
            client.kill()
            self.start("n1")
        self.assertIn("2 of 2 services are back", self.restore().stdout)
        self.has_orders(*range(30))
        self.becomes(self.site, "shipped")
        self.assertEqual(self.on("n1", "find", self.disk, VOLUMES, "-path", "*/.*/_data").text, "")

        self.lose_all()
        self.write("s3-key", "rotated")
        self.is_refused("--env-file")
        self.restore("--env-file", self.write("s3.env", "AWS_ACCESS_KEY_ID=rotated\nAWS_SECRET_ACCESS_KEY=other\n"))
        self.has_orders(*range(30))
        self.swarmctl("kit", "backup")
        self.assertIn("refuses the kit's", self.swarmctl("kit", "check", "shop.kit", must_succeed=False).stderr)
        self.create_kit()
        self.swarmctl("kit", "check", "shop.kit")


@slow
class ThreeMachinesLost(LossCase):
    workers, budget_seconds = 2, 300

    def read(self, service: str, path: str = "/www/found") -> str:
        return self.swarmctl("exec", f"shop_{service}.1", "cat", path).text

    def test_one_machine_or_three(self) -> None:
        self.swarmctl("node", "update", "--label-add", "disk=fast", "n2")
        agent = self.service("own:/data", command="sh -c 'test -e /data/id || hostname >/data/id; exec sleep 1d'")
        job = self.service("data:/data", on="node.hostname==n2", command="sh -c 'echo ran >>/data/jobs'")
        job["deploy"]["mode"] = "replicated-job"
        queue = self.service("/data", on="node.hostname==n3")
        self.open_shop(on="node.labels.disk==fast", queue=queue, job=job, agent=agent | {"deploy": {"mode": "global"}})
        self.order(1, 2)
        self.swarmctl("exec", "shop_queue.1", "sh", "-c", "echo queued >/data/orders")

        def agents() -> list[str]:
            return [self.on(node, "cat", f"{VOLUMES}/shop_own/_data/id").text for node in self.lab.nodes]

        ids = agents()
        self.create_kit()
        self.lose_all()
        printed = self.restore("--drill").stdout
        self.assertIn("2 of 4 services are back", printed)
        self.assertIn("n2 (worker), n3 (worker)", printed)
        for words in [shlex.split(line)[1:] for line in printed.splitlines() if line.strip().startswith("swarmctl")]:
            if words[0] != "leave":
                last = self.swarmctl(*words).stdout
        self.assertIn("4 of 4 services are back", last)
        self.has_orders(1, 2)
        self.assertEqual((self.read("queue"), agents(), self.page("/data/jobs")), ("queued", ids[:1], "ran"))

        self.lose_all(3)
        self.restore()
        for node in ("n2", "n3"):
            self.assertNotIn("cannot reach", self.join(node).output)
        self.has_orders(1, 2)
        self.becomes(lambda: self.read("queue"), "queued")
        self.assertIn("4 of 4 services are back", self.restore().stdout)
        self.assertEqual((agents(), self.read("web", "/data/jobs")), (ids, "ran"))
        self.assertEqual(self.labels(), [("n1", {}), ("n2", {"disk": "fast"}), ("n3", {})])
        self.becomes(lambda: self.bed.get("/swarm/problems")["Problems"], [])


@slow
class ReplicasLost(LossCase):
    workers, budget_seconds = 1, 100

    def test_each_replica_gets_its_own_data(self) -> None:
        deploy = {"replicas": 2, "placement": {"max_replicas_per_node": 1}}
        self.open_shop(db=self.service("own:/data", deploy=deploy) | {"x-sticky": True})
        for slot in "12":
            self.swarmctl("exec", f"shop_db.{slot}", "sh", "-c", f"echo {slot} >/data/orders")
        self.create_kit()
        self.lose_all(2)
        self.assertIn("shop_db: it waits for the backup of n2/shop_own", self.restore().stdout)
        self.join("n2")
        self.assertIn("2 of 2 services are back", self.restore().stdout)
        for slot in "12":
            self.assertEqual(self.swarmctl("exec", f"shop_db.{slot}", "cat", "/www/found").text, slot)


@slow
class NamesWithNodeIDs(LossCase):
    workers, budget_seconds = 1, 150

    def in_each_task(self, script: str) -> list[str]:
        return [
            self.swarmctl("exec", row["Id"], "sh", "-c", script.format(node=node), node=node).text
            for node in self.lab.nodes
            for row in self.bed.get("/containers/json", node)
        ]

    def test_data_follows_the_host_name(self) -> None:
        services = {
            "all": self.service("all:/data", deploy={"mode": "global"}),
            "one": self.service("one:/data", on="node.hostname==n1") | {"x-sticky": True},
            "two": self.service("two:/data", on="node.hostname==n2"),
        }
        volumes = {name: {"name": name + "-{{.Node.ID}}"} for name in services}
        self.deploy({"services": services, "volumes": volumes}, "--build")
        self.in_each_task("echo {node} >/data/orders")
        self.create_kit()
        self.lose_all(2)
        self.restore()
        self.join("n2")
        self.becomes(lambda: self.in_each_task("cat /www/found"), ["n1", "n1", "n2", "n2"])


@slow
class DataWithoutBackup(LossCase):
    def test_empty_volume_returns_and_a_foreign_folder_is_missed(self) -> None:
        self.on("n1", "mkdir", self.disk / "mine")
        self.open_shop(db=self.service("own:/data") | {"x-sticky": True}, files=self.service(f"{self.disk}/mine:/data"))
        self.swarmctl("kit", "exclude", self.disk / "mine")
        self.create_kit()
        self.lose_all()
        result = self.restore(must_succeed=False)
        self.assertRegex(result.stderr, "(?s)mine has no backup.*shop_files cannot start")
        self.assertEqual((result.status, len(self.tasks("shop_db")), self.tasks("shop_files")), (1, 1, []))
        self.on("n1", "sh", "-c", f"mkdir {self.disk}/mine && touch {self.disk}/mine/orders")
        self.becomes(lambda: len(self.tasks("shop_files")), 1)


@slow
class RefusedRecoveries(LossCase):
    workers, budget_seconds = 1, 300

    def test_nothing_changes_before_an_error(self) -> None:
        self.swarmctl("leave", node="n2")
        self.swarmctl("node", "rm", "--force", "n2")
        self.open_shop()
        self.order(1)
        self.create_kit()
        earlier = time.strftime("%F %T")
        self.becomes(lambda: time.strftime("%F %T") > earlier, True)
        self.order(2)
        self.swarmctl("exec", "shop_web.1", "dd", "if=/dev/urandom", "of=/data/bulk", "bs=1M", "count=12")
        self.swarmctl("kit", "backup")
        self.assertIn("already part of a swarm", self.restore(must_succeed=False).stderr)
        self.is_refused("still answers", node="n2")

        self.lose_all(2)
        self.assertIn("Would restore", self.restore("--dry-run").stdout)
        self.assertIn("restore --kit shop.kit\n", self.restore("--dry-run", "--keep-for", "n1", node="n2").stdout)
        self.is_untouched()
        self.is_refused("not a recovery kit", "--kit", "token")
        self.is_refused("the oldest is of", "--at", "3 days ago")
        self.is_refused("no such volume", "--without", "shop_dta")
        replace_disk(self.lab, "n2", "tmpfs", 8)
        self.is_refused("too small", node="n2")
        self.on("n2", "mount", "--bind", "/dev/null", shutil.which("restic"))
        self.is_refused("apt install restic", node="n2")
        broken = self.write("repository/snapshots/" + "a" * 64, "x" * 300)
        self.is_refused("newest backup may be missing")
        broken.unlink()
        with max(Path(self.repository).glob("data/*/*"), key=lambda pack: pack.stat().st_size).open("r+b") as pack:
            pack.write(bytes(1 << 20))
        self.is_refused("is damaged", "--dry-run")
        advice = self.is_refused("has damaged data").split("--backup ")[1][:8]
        self.restore("--drill", "--backup", advice)
        self.has_orders(1)

        self.lose_all(2)
        self.assertIn("--kit shop.kit", self.swarmctl("restore", "shop.kit", must_succeed=False).stderr)
        printed = self.restore("--at", earlier, "--keep-for", "n1", node="n2").stdout
        self.assertRegex(printed, r"(?s)0 of 1 services.*swarmctl restore --kit shop.kit\n")
        self.restore(node="n2")
        self.has_orders(1, node="n2")


@slow
class StoredVariablesLost(LossCase):
    def test_a_change_is_saved_unasked_and_comes_back(self) -> None:
        value = 'it\'s "$5"\n<b>'
        self.swarmctl("stack", "env", "set", "shop", "GREETING=first")
        self.create_kit()
        saved = set(Path(self.repository).glob("snapshots/*"))
        self.swarmctl("stack", "env", "set", "shop", f"GREETING={value}")
        self.becomes(lambda: {len(path.name) for path in set(Path(self.repository).glob("snapshots/*")) - saved}, {64})
        self.lose_all()
        self.restore()
        self.lab.import_image()
        web = {"image": IMAGE, "init": True, "command": "sleep 1d", "environment": ["GREETING"]}
        self.deploy({"services": {"web": web}}, stack="shop")
        self.assertEqual(self.swarmctl("exec", "shop_web.1", "sh", "-c", 'echo "$GREETING"').text, value)


@slow
class ForcedCopy(LossCase):
    workers, budget_seconds = 1, 150

    def test_copy_beside_production_leaves_its_backups_alone(self) -> None:
        self.swarmctl("leave", node="n2")
        self.swarmctl("node", "rm", "--force", "n2")
        self.open_shop()
        self.order(1)
        self.create_kit()
        self.assertIn("makes no backups for the kit", self.restore("--force", node="n2").output)
        self.has_orders(1, node="n2")
        self.order(2)
        self.swarmctl("kit", "backup")
        self.assertEqual(self.page("/cgi-bin/order?9", node="n2"), "taken")
        self.assertIn("no recovery kit", self.swarmctl("kit", "backup", node="n2", must_succeed=False).stderr)
        self.swarmctl("kit", "create", "copy.kit", "--to", self.repository, node="n2")
        self.lose_all()
        self.restore()
        self.has_orders(1, 2)


@slow
class StateWithoutKit(LossCase):
    managers, workers, budget_seconds = 2, 1, 60

    def test_labels_follow_host_names(self) -> None:
        for node in self.nodes:
            self.swarmctl("node", "update", "--label-add", f"rack={node}", node)
        former = [self.bed.get(f"/nodes/{node}")["ID"] for node in ("n2", "n3")]
        self.swarmctl("backup", "--key-file", "key", "state")
        self.lose_all(2)
        advice = self.swarmctl("restore", "--key-file", "key", "state").text.split("`")[-2]
        self.assertNotIn("no answer", self.join("n2").output)
        self.swarmctl(*advice.split()[1:], *former)
        self.assertEqual(self.labels(), [("n1", {"rack": "n1"}), ("n2", {"rack": "n2"})])
