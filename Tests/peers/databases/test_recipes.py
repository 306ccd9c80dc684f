"""The recipes of the manual's page on databases, typed in while a client keeps writing."""

import os
import shutil
import unittest
from collections.abc import Callable

from harness import LabCase, eventually, slow
from harness.guides import Command, File, follow, read_page
from peers.databases.cell import IMAGES
from peers.databases.fetch import ARCHIVES

Step = File | Command | Callable[[], object]
# Inserts numbers by the command in its arguments, and logs each that the server has acknowledged.
CLIENT = """#!/bin/sh
PGPASSWORD=$(cat /run/secrets/db-password)
export PGPASSWORD PGCONNECT_TIMEOUT=2 MYSQL_PWD=$PGPASSWORD
trap 'exit 0' TERM
while :; do
    number=$((${number:-0} + 1))
    "$@" "INSERT INTO orders VALUES ('$number')" >/dev/null 2>&1 && echo $number
    sleep 0.2
done
"""
SHOP = """
FROM files:postgres-15
RUN ["/bin/busybox", "--install", "-s", "/bin"]
COPY --chmod=755 client /bin/
CMD ["client", "/usr/lib/postgresql/15/bin/psql", "-h", "db", "-U", "postgres", "-c"]
"""
WIKI = """
FROM mariadb:11
COPY --chmod=755 client /bin/
ENTRYPOINT ["client", "mariadb", "--connect-timeout=2", "-h", "db", "-u", "root", "wiki", "-e"]
"""


def around(steps: list[Step], text: str) -> tuple[list[Step], list[Step]]:
    """Splits the steps before the first command that contains the text."""
    index = next(i for i, step in enumerate(steps) if isinstance(step, Command) and text in step.text)
    return steps[:index], steps[index:]


@slow
@unittest.skipUnless(ARCHIVES.exists() and shutil.which("restic"), "needs the databases and restic: make test-deps")
class RecipeCase(LabCase):
    """Each class has one test, because the page's names are fixed."""

    workers, budget_seconds, is_in_memory = 1, 250, True
    # The service that writes.
    client_name = "shop_web"

    def build(self, image: str) -> None:
        name, version = image.split(":")
        files = f"files:{name}-{version}"
        self.swarmctl("image", "import", ARCHIVES / f"{name}-{version}.tar", files)
        arguments = (f"--build-arg=FILES={files}", f"--build-arg=VERSION={version}")
        self.swarmctl("build", "--push", "--target", name, *arguments, "-t", image, IMAGES)

    def build_client(self, image: str, dockerfile: str) -> None:
        self.write("client/client", CLIENT)
        self.write("client/Dockerfile", dockerfile)
        self.swarmctl("build", "--push", "-t", image, "client")

    def page(self, section: str, *replacements: tuple[str, str]) -> list[Step]:
        repository = ("/mnt/backup", str(self.folder / "backup"))
        return [*read_page("docs/data/databases.md", [repository, *replacements], [section])]

    def loading(self, version: int, volume: str, *replacements: tuple[str, str]) -> list[Step]:
        """The steps that load a dump, beginning with the edit that the page describes."""
        edit = rf"sed -Ei 's/postgres:[0-9]+/postgres:{version}/; s/\bdata[0-9]*:/{volume}:/' compose.yml"
        return [Command(edit), *self.page("Load the dump", ("data17", volume), *replacements)]

    def follow(self, *steps: Step) -> None:
        """Deploys the page's shop first."""
        self.build("postgres:15")
        self.build_client("shop-web:1", SHOP)
        variables = os.environ | {"PATH": f"{self.programs}:{os.environ['PATH']}", "SWARM_HOST": self.bed.socket()}
        start = [*self.page("Deploy it"), *self.page("Connect to it"), self.check_orders]
        follow([*start, *steps], self.folder, variables)

    def sql(self, statement: str) -> str:
        return self.swarmctl("exec", "shop_db.1", "psql", "-U", "postgres", "-Atc", statement).text

    def acknowledged(self) -> set[str]:
        return set(self.swarmctl("service", "logs", "--raw", self.client_name).stdout.split())

    def await_orders(self) -> set[str]:
        """Waits until the client has written again, and returns all its acknowledged orders."""
        known = self.acknowledged()
        eventually(lambda: self.assertGreaterEqual(len(self.acknowledged() - known), 3))
        return self.acknowledged()

    def check_orders(self, wanted: set[str] | None = None) -> None:
        wanted = wanted or self.await_orders()
        self.assertEqual(wanted - set(self.sql("SELECT item FROM orders").split()), set())

    def check_version(self, version: int) -> None:
        self.assertEqual(int(self.sql("SHOW server_version_num")) // 10000, version)
        self.check_orders()


class MajorUpgrade(RecipeCase):
    def test_an_upgrade_and_both_ways_back_lose_no_order(self) -> None:
        self.build("postgres:17")
        # A script for new databases, whose table the dump has too.
        self.write("scripted/orders.sql", "CREATE TABLE orders (item text);")
        self.write("scripted/Dockerfile", "FROM postgres:17\nCOPY orders.sql /docker-entrypoint-initdb.d/\n")
        self.swarmctl("build", "--push", "-t", "postgres:17", "scripted")
        abandoned, _ = around(self.loading(17, "abandoned"), "volume backup")
        self.follow(
            *self.page("Upgrade it"),
            *abandoned,
            Command("mv compose.yml.old compose.yml && swarmctl stack deploy --allow-loss -c compose.yml shop"),
            lambda: self.check_version(15),
            # The image creates this database, which the dump creates too.
            Command("sql 'CREATE DATABASE shop'"),
            Command("sed -i '/POSTGRES_PASSWORD_FILE/a\\      POSTGRES_DB: shop' compose.yml"),
            *self.page("Upgrade it"),
            *self.loading(17, "data17"),
            lambda: self.check_version(17),
            *self.page("Upgrade it"),
            *self.loading(15, "data15"),
            lambda: self.check_version(15),
        )


class OneTable(RecipeCase):
    def test_the_other_tables_keep_their_newer_rows(self) -> None:
        create, rest = around(self.page("Get one table back"), "volume backup")
        mistake, repair = around(rest, "volume restore")
        # Deleting the prices in the usual way would delete all orders.
        key = (
            "ALTER TABLE prices ADD PRIMARY KEY (item), ADD id serial; "
            "ALTER TABLE orders ADD product text DEFAULT 'teapot' REFERENCES prices ON DELETE CASCADE"
        )
        newer = Command("sql \"INSERT INTO prices VALUES ('cup', 5) RETURNING id\"", ["2"])
        self.follow(*create, lambda: self.sql(key), *mistake, newer, self.await_orders, *repair, self.check_orders)
        self.assertEqual(self.sql("SELECT nextval('prices_id_seq')"), "3")


class NightlyDumps(RecipeCase):
    def mariadb(self, statement: str) -> str:
        script = 'MYSQL_PWD=$(cat /run/secrets/db-password) mariadb -Ne "$0" wiki'
        return self.swarmctl("exec", "wiki_db.1", "sh", "-c", script, statement).text

    def check_failure(self, stack: str, program: str) -> None:
        """A dump that breaks off fails its backup, and leaves the last one."""
        task, look = f"{stack}_db.1", ("md5sum", f"/dumps/{stack}.sql")
        good = self.swarmctl("exec", task, *look).text
        script = 'file=$(which $0); mv $file $file.real; echo "echo partial; exit 1" >$file; chmod +x $file'
        self.swarmctl("exec", task, "sh", "-c", script, program)
        self.fails_with("the command before the backup", self.swarmctl, "kit", "backup")
        self.assertEqual(self.swarmctl("exec", task, *look).text, good)
        self.swarmctl("exec", task, "sh", "-c", "file=$(which $0); mv $file.real $file", program)

    def postgres_steps(self) -> list[Step]:
        saved: set[str] = set()
        setup, rest = around(self.page("Dump it every night"), "kit backup")
        backup, fetch = around(rest, "export")
        closed, _ = around(self.page("Upgrade it"), "stack deploy")
        return [
            *setup,
            lambda: saved.update(self.await_orders()),
            *backup,
            self.check_orders,
            lambda: self.check_failure("shop", "pg_dumpall"),
            *fetch,
            *closed,
            *self.loading(17, "data17", ("-c compose.yml", "-c compose.yml -c dump.yml")),
            lambda: self.check_orders(saved),
        ]

    def mariadb_steps(self) -> list[Step]:
        saved: set[str] = set()

        def start_client() -> None:
            self.swarmctl("stack", "rm", "shop")
            self.mariadb("CREATE TABLE orders (item text)")
            self.build_client("wiki-web:1", WIKI)
            self.client_name = "writer"
            options = ("--name", "writer", "--network", "wiki_default", "--secret", "db-password")
            self.swarmctl("service", "create", *options, "wiki-web:1")
            saved.update(self.await_orders())

        def check(wanted: set[str]) -> None:
            self.assertEqual(wanted - set(self.mariadb("SELECT item FROM orders").split()), set())

        setup, rest = around(self.page("MariaDB"), "kit backup")
        backup, load = around(rest, "restic")
        return [
            *setup,
            start_client,
            *backup,
            lambda: check(self.await_orders()),
            lambda: self.check_failure("wiki", "mariadb-dump"),
            lambda: self.mariadb("DROP TABLE orders"),
            *load,
            lambda: check(saved),
        ]

    def test_a_dump_in_the_kit_has_all_earlier_orders(self) -> None:
        self.build("postgres:17")
        self.build("mariadb:11")
        self.follow(*self.postgres_steps(), *self.mariadb_steps())
