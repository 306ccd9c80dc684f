"""The guides of the manual, typed in from their pages. The tutorial needs machines: see Tests/machines."""

import os
import shutil
import unittest
from pathlib import Path

from harness import IMAGE, LabCase, slow
from harness.guides import follow, read_page

POSTGRES = Path("/usr/lib/postgresql/15")
# The reader's application. Version 3 crashes, and version 4 never becomes ready.
SHOP = f"""
FROM {IMAGE}
ARG VERSION
WORKDIR /app
COPY --chmod=755 manage serve ./
RUN echo "shop, version $VERSION" >/www/index.html && if [ $VERSION != 4 ]; then echo ok >/www/ready; fi
RUN echo orders >/www/admin
ENV VERSION=$VERSION
EXPOSE 80
CMD ["./serve"]
"""
SERVE = """#!/bin/sh
[ "$VERSION" != 3 ] || { echo "error: DATABASE_URL is not set" >&2; exit 1; }
trap 'exit 0' TERM
echo "listening on port 80"
httpd -f -p 80 -h /www &
wait
"""
MANAGE = """#!/bin/sh
case $1 in
migrate) echo "applied 2 migrations" ;;
report) echo "report sent" ;;
reindex) echo "indexed 120 products" ;;
*) echo "unknown command: $1" >&2 && exit 1 ;;
esac
"""
# Debian's PostgreSQL, with the variable, the folders and the defaults that the guide uses of the official image.
DATABASE = f"""
FROM {IMAGE}
COPY root /
RUN echo postgres:x:999:999::/tmp:/bin/sh >>/etc/passwd && echo postgres:x:999: >>/etc/group && chmod 1777 /tmp \\
    && mkdir -p -m 700 /var/lib/postgresql/data /var/run/postgresql \\
    && chown 999:999 /var/lib/postgresql/data /var/run/postgresql
ENV PATH={POSTGRES}/bin:/bin PGDATA=/var/lib/postgresql/data
VOLUME /var/lib/postgresql/data
STOPSIGNAL SIGINT
COPY --chmod=755 docker-entrypoint.sh /bin/
ENTRYPOINT ["docker-entrypoint.sh"]
CMD ["postgres"]
"""
ENTRYPOINT = """#!/bin/sh -e
[ "$(id -u)" != 0 ] || exec su postgres -c "PATH=$PATH exec $0 $*"
if [ ! -e "$PGDATA/PG_VERSION" ]; then
    initdb --pwfile "$POSTGRES_PASSWORD_FILE" --auth-local trust --auth-host scram-sha-256 --locale C
    echo "host all all all scram-sha-256" >>"$PGDATA/pg_hba.conf"
    echo "listen_addresses = '*'" >>"$PGDATA/postgresql.conf"
fi
exec "$@"
"""


class GuideCase(LabCase):
    managers, workers = 1, 1

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        context = cls.bed.work / "shop"
        context.mkdir()
        for name, text in {"Dockerfile": SHOP, "serve": SERVE, "manage": MANAGE}.items():
            (context / name).write_text(text)
        for version in "1234":
            options = ("--push", "-t", f"shop-web:{version}", "--build-arg", f"VERSION={version}")
            cls.lab.on("n1", "build", *options, str(context))

    def follow(self, page: str, *replacements: tuple[str, str]) -> None:
        self.addCleanup(self.swarmctl, "stack", "rm", "shop")
        path = f"{self.programs}:{os.environ['PATH']}"
        environment = os.environ | {"PATH": path, "SWARM_HOST": self.bed.socket()}
        follow(read_page(page, [("192.0.2.11", self.bed.address("n1")), *replacements]), self.folder, environment)


class Guides(GuideCase):
    budget_seconds = 120

    def test_deploy(self) -> None:
        self.follow("docs/apps/deploy.md")

    def test_updates(self) -> None:
        self.follow("docs/apps/updates.md")

    def test_jobs(self) -> None:
        self.follow("docs/apps/jobs.md")


@slow
class LongGuides(GuideCase):
    budget_seconds = 400

    def test_readiness(self) -> None:
        self.follow("docs/apps/readiness.md")

    def test_autoscaling(self) -> None:
        self.follow("docs/apps/autoscaling.md")

    def test_ci(self) -> None:
        self.write("Dockerfile", "FROM shop-web:1\n")
        # The pipeline has to replace the image of an earlier run.
        self.swarmctl("tag", "shop-web:2", "shop/web")
        self.swarmctl("push", "--to-cluster", "shop/web")
        self.follow("docs/apps/ci.md")

    def test_login(self) -> None:
        name = ("-subj", "/CN=shop.example.com", "-addext", "subjectAltName=DNS:shop.example.com")
        files = ("-keyout", "key.pem", "-out", "cert.pem")
        self.execute("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", *name, *files)
        self.follow("docs/apps/login.md")

    @unittest.skipUnless(POSTGRES.exists() and shutil.which("restic"), "needs PostgreSQL and restic: make bench-deps")
    def test_database(self) -> None:
        names = ("postgres", "initdb", "psql", "pg_isready", "pg_dump", "pg_dumpall")
        programs = [str(POSTGRES / "bin" / name) for name in names]
        libraries = {word for word in self.execute("ldd", *programs).stdout.split() if Path(word).is_file()}
        root = self.folder / "image/root"
        # The base image links /lib and /lib64 into /usr.
        for file in {*programs, *libraries}:
            target = root / "usr" / file.removeprefix("/usr").lstrip("/")
            target.parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(file, target)
        for folder in (POSTGRES / "lib", Path("/usr/share/postgresql/15"), Path("/usr/share/zoneinfo/Etc")):
            shutil.copytree(folder, root / folder.relative_to("/"), ignore=shutil.ignore_patterns("bitcode", "man"))
        self.write("image/Dockerfile", DATABASE)
        self.write("image/docker-entrypoint.sh", ENTRYPOINT)
        self.swarmctl("build", "--push", "-t", "postgres:15", "image")
        self.follow("docs/data/database.md", ("/mnt/backup", str(self.folder / "backup")))


@slow
class NodeGuides(GuideCase):
    managers, workers, budget_seconds = 3, 0, 120

    def test_replace_a_node(self) -> None:
        self.swarmctl("node", "drain", "n1", "n3")
        options = ("--name", "shop_db", "--label", "swarm.sticky=true", "--mount", "src=shop_data,dst=/data")
        self.swarmctl("service", "create", *options, "shop-web:1")
        self.swarmctl("exec", "shop_db.1", "sh", "-c", "echo teapot >/data/orders")
        self.swarmctl("node", "activate", "n1", "n3")
        self.follow("docs/cluster/nodes.md", ("ssh://root@n2", self.bed.socket("n2")))
        read = ("exec", "shop_db.1", "cat", "/data/orders")
        self.becomes(lambda: self.swarmctl(*read, must_succeed=False).text, "teapot")
