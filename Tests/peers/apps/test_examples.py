"""The stacks of deploy/examples. Run them with run.sh, which fetches their packages."""

import json
import os
import re
import subprocess
import time
from typing import Any

from example import DEPLOYMENT_SECONDS, RECOVERY_SECONDS, Example
from harness import eventually
from harness.guides import follow, read_page


class Patroni(Example):
    # The last worker is a spare.
    workers = 4
    example, stack = "patroni", "pg"
    services = {"etcd": 3, "postgres": 3}
    secret_names = ("postgres_app_password", "postgres_admin_password", "postgres_replication_password")

    def members(self) -> list[dict[str, Any]]:
        return json.loads(self.inside("postgres.1", "start.sh", "patronictl", "list", "--format=json").stdout)

    def busiest_node(self) -> str:
        (leader,) = [member["Member"] for member in self.members() if member["Role"] == "Leader"]
        return self.node_of("postgres", leader[-1])

    def assert_whole(self) -> None:
        self.assertEqual(
            sorted((member["Role"], member["State"]) for member in self.members()),
            [("Leader", "running"), ("Replica", "streaming"), ("Sync Standby", "streaming")],
        )
        self.assertEqual(
            self.inside("etcd.1", "etcdctl", "endpoint", "health", "--cluster").output.count("is healthy"), 3
        )

    def first_deployment(self) -> None:
        """Types in the manual's guide."""
        self.swarmctl("node", "drain", "n5")
        command = ("stack deploy pg", " ".join(self.deploy_command(version=1)))
        environment = os.environ | {"PATH": f"{self.programs}:{os.environ['PATH']}", "SWARM_HOST": self.bed.socket()}
        follow(read_page("deploy/examples/README.md", [command]), self.source, environment, DEPLOYMENT_SECONDS)

    def test_replica_without_its_primary(self) -> None:
        def ready() -> str:
            return self.swarmctl("service", "ls", "--filter=name=pg_postgres", "--format={{.Replicas}}").text[:3]

        with self.step("stuck replica"):
            names = {member["Role"]: member["Member"] for member in self.members()}
            psql = (f"postgres.{names['Leader'][-1]}", "psql", "-c")
            sender = f"pg_stat_replication WHERE application_name = '{names['Replica']}'"
            self.inside(*psql, "ALTER ROLE replicator NOLOGIN")
            self.inside(*psql, f"SELECT pg_terminate_backend(pid) FROM {sender}")
            self.becomes(ready, "2/3")
            self.inside(*psql, "ALTER ROLE replicator LOGIN")
            self.becomes(ready, "3/3")

    def test_replaced_node(self) -> None:
        with self.step("replaced node"):
            node = self.busiest_node()
            lost = [(name, slot) for name in self.services for slot in (1, 2, 3) if self.node_of(name, slot) == node]
            self.crash(node)
            self.bed.lost = {node}
            self.bed.wait_for_nodes()
            self.swarmctl("node", "activate", "n5")
            self.swarmctl("node", "rm", node)
            for name, slot in lost:
                self.swarmctl("volume", "use", f"pg_{name}.{slot}", "--empty", seconds=RECOVERY_SECONDS)


class RedisSentinel(Example):
    example, stack = "redis-sentinel", "redis"
    services = {"redis": 3, "sentinel": 3}
    secret_names = ("redis_password",)
    # Redis replicates after it has confirmed a write.
    unsafe_seconds = 1

    def ask(self, slot: int, *words: str) -> str:
        return self.inside(f"sentinel.{slot}", "member", "cli", "-p", "26379", "sentinel", *words, "main").stdout

    def master(self, slot: int = 1) -> str:
        return self.ask(slot, "get-master-addr-by-name").split()[0]

    def busiest_node(self) -> str:
        return self.node_of("redis", self.master()[-1])

    def assert_whole(self) -> None:
        master = self.master()
        self.assertEqual(
            self.inside(f"redis.{master[-1]}", "member", "cli", "info", "replication").text.count("=online"), 2
        )
        for slot in (1, 2, 3):
            self.assertEqual(self.master(slot), master)
            self.assertIn("OK 3 usable", self.ask(slot, "ckquorum"))
            replicas = self.ask(slot, "replicas")
            self.assertEqual(
                re.findall(r"^(?:flags|master-link-status)\n(.*)", replicas, re.MULTILINE), ["slave", "ok"] * 2
            )


class RedisCluster(Example):
    workers = 6
    example, stack = "redis-cluster", "shards"
    services = {"redis": 6, "form": 0}
    secret_names = ("redis_cluster_password",)
    unsafe_seconds = 1

    def replication(self, slot: int) -> str:
        return self.inside(f"redis.{slot}", "member", "cli", "info", "replication").text

    def busiest_node(self) -> str:
        return self.node_of("redis", next(slot for slot in range(1, 7) if "role:master" in self.replication(slot)))

    def assert_whole(self) -> None:
        self.assertEqual(sorted(self.replication(slot).count("=online") for slot in range(1, 7)), [0, 0, 0, 1, 1, 1])
        self.inside("redis.1", "member", "cli", "--cluster", "check", "localhost:6379")
        views = [self.inside(f"redis.{slot}", "member", "cli", "cluster", "nodes").text for slot in range(1, 7)]
        self.assertNotIn("fail", "".join(views))
        self.assertEqual(len(set(re.findall(r"\S+ \S+@16379", "\n".join(views)))), 6, "the servers' addresses")

    def test_emptied_server(self) -> None:
        with self.step("emptied server"):
            slot = next(slot for slot in range(1, 7) if "role:slave" in self.replication(slot))
            self.inside(f"redis.{slot}", "member", "cli", "cluster", "reset", "hard")
            self.swarmctl("service", "update", "--force", "shards_form", seconds=RECOVERY_SECONDS)

    def test_removal_and_new_deployment(self) -> None:
        """The servers have stored each other's addresses, and get other ones."""
        with self.step("removal"):
            self.swarmctl("service", "rm", "client")
            self.swarmctl("stack", "rm", self.stack)
            self.becomes(lambda: [task for node in self.nodes for task in self.bed.get("/containers/json", node)], [])
            self.swarmctl("network", "create", "takes-the-subnet")
            self.deploy_example(version=2)
            self.start_client()


class RabbitMQ(Example):
    example, stack = "rabbitmq", "mq"
    services = {"rabbitmq": 3}
    secret_names = ("rabbitmq_password", "rabbitmq_cookie")

    def overrides(self) -> dict[str, dict[str, Any]]:
        # Three brokers share this machine's processors.
        return {"rabbitmq": {"environment": {"ERL_FLAGS": "+S 1:1 +sbwt none +sbwtdcpu none +sbwtdio none"}}}

    def queue(self) -> dict[str, Any]:
        words = ("list_queues", "type", "leader", "online", "--formatter=json")
        queues = json.loads(self.inside("rabbitmq.1", "rabbitmqctl", *words).stdout)
        self.assertEqual([queue["type"] for queue in queues], ["quorum"])
        return queues[0]

    def busiest_node(self) -> str:
        return self.node_of("rabbitmq", self.queue()["leader"][-1])

    def assert_whole(self) -> None:
        self.assertEqual(sorted(self.queue()["online"]), [f"rabbit@rabbit{slot}" for slot in (1, 2, 3)])


class WordPress(Example):
    workers = 2
    example, stack = "wordpress", "blog"
    services = {"mariadb": 1, "wordpress": 1}
    secret_names = ("wordpress_admin_password", "wordpress_db_password", "wordpress_key")
    # MariaDB has no second copy, and waits for its node.
    fails_over = False
    site = "blog.lab.test"
    upload = "/var/lib/wordpress/wp-content/uploads/kept.txt"

    def client_options(self) -> list[str]:
        return [f"--env=SITE={self.site}", f"--add-host={self.site}:{self.bed.address('n1')}"]

    def busiest_node(self) -> str:
        return self.node_of("mariadb")

    def visit(self, path: str) -> str:
        trust = ("--cacert", self.ledger / "authority.pem", "--resolve", f"{self.site}:443:{self.bed.address('n1')}")
        return self.execute("curl", "-sS", "--noproxy", "*", *trust, f"https://{self.site}{path}").text

    def assert_whole(self) -> None:
        self.assertIn(f"<title>{self.site}</title>", self.visit("/"))
        for path in ("/wp-admin/install.php", "/wp-admin/install.php/x", "/wp-content/uploads/private/dump"):
            self.assertIn("403 Forbidden", self.visit(path))
        self.assertEqual(self.visit("/wp-content/uploads/kept.txt"), "kept")

    def start_authority(self) -> None:
        """Starts Pebble in place of Let's Encrypt. The lab has no name server, so it validates nothing."""
        certificate, key, address = self.folder / "pebble.pem", self.folder / "pebble.key", self.host_address
        self.execute(
            *("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"),
            *("-subj", "/CN=pebble", "-addext", f"subjectAltName=IP:{address}", "-keyout", key, "-out", certificate),
        )
        settings = {"listenAddress": f"{address}:14000", "managementListenAddress": f"{address}:15000"}
        settings |= {"certificate": str(certificate), "privateKey": str(key)}
        command = ["env", "PEBBLE_VA_NOSLEEP=1", "PEBBLE_VA_ALWAYS_VALID=1", "pebble", "-config"]
        pebble = subprocess.Popen([*command, self.write("pebble.json", {"pebble": settings})])
        self.addClassCleanup(pebble.kill)
        download = ("curl", "-fsS", "--noproxy", "*", "--cacert", certificate, "-o", self.ledger / "authority.pem")
        eventually(lambda: self.execute(*download, f"https://{address}:15000/roots/0"))
        directory = f"--acme-directory=https://{address}:14000/dir"
        self.swarmctl("http", "set", directory, "--acme-cacert", certificate, "--acme-skip-check")

    def start_client(self) -> None:
        self.inside("wordpress.1", "sh", "-c", f"echo kept >{self.upload}")
        protect = f"cd $(dirname {self.upload}); mkdir private; echo deny from all | tee private/.htaccess private/dump"
        self.inside("wordpress.1", "sh", "-c", protect)
        super().start_client()

    def test_deployment(self) -> None:
        self.start_authority()
        repository = str(self.bed.work / "backups")
        self.swarmctl("volume", "repository", "add", repository)
        type(self).variables = {"SITE": self.site, "ADMIN_EMAIL": f"admin@{self.site}", "BACKUP_TO": repository}
        super().test_deployment()

    def test_restore(self) -> None:
        """The commands of the README bring back what was there at the backup."""
        with self.step("restore"):
            volumes, began = ("blog_database", "blog_content"), max(self.confirmed().values())
            for volume in volumes:
                self.swarmctl("volume", "backup", volume, seconds=RECOVERY_SECONDS)
            self.inside("wordpress.1", "rm", self.upload)
            self.inside("mariadb.1", "mariadb", "-e", "DROP TABLE wordpress.wp_posts")
            self.swarmctl("service", "scale", "blog_wordpress=0", "blog_mariadb=0")
            self.unsafe_times.append((began, time.time()))
            for volume in volumes:
                self.swarmctl("volume", "restore", volume, seconds=RECOVERY_SECONDS)
            self.swarmctl("service", "scale", "blog_wordpress=1", "blog_mariadb=1")
