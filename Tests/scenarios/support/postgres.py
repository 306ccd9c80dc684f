"""Builds the image postgres:15 in a lab."""

import shutil
from pathlib import Path

from harness import IMAGE, LabCase

POSTGRES = Path("/usr/lib/postgresql/15")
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
[ "$(id -u)" != 0 ] || chown postgres "$PGDATA"
[ "$(id -u)" != 0 ] || exec su postgres -c "PATH=$PATH exec $0 $*"
if [ ! -e "$PGDATA/PG_VERSION" ]; then
    [ -z "$POSTGRES_PASSWORD" ] || echo "$POSTGRES_PASSWORD" >"${POSTGRES_PASSWORD_FILE:=/tmp/password}"
    initdb --pwfile "$POSTGRES_PASSWORD_FILE" --auth-local trust --auth-host scram-sha-256 --locale C
    echo "host all all all scram-sha-256" >>"$PGDATA/pg_hba.conf"
    echo "listen_addresses = '*'" >>"$PGDATA/postgresql.conf"
fi
exec "$@"
"""


def copy_programs(case: LabCase, programs: list[str]) -> Path:
    """Copies programs of this machine with their libraries to image/root, and returns that folder."""
    libraries = {word for word in case.execute("ldd", *programs).stdout.split() if Path(word).is_file()}
    root = case.folder / "image/root"
    # The base image links /lib and /lib64 into /usr.
    for file in {*programs, *libraries}:
        target = root / "usr" / file.removeprefix("/usr").lstrip("/")
        target.parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(file, target)
    return root


def build_postgres(case: LabCase) -> None:
    names = ("postgres", "initdb", "psql", "pg_isready", "pg_dump", "pg_dumpall")
    programs = [str(POSTGRES / "bin" / name) for name in names]
    root = copy_programs(case, programs)
    for folder in (POSTGRES / "lib", Path("/usr/share/postgresql/15"), Path("/usr/share/zoneinfo/Etc")):
        shutil.copytree(folder, root / folder.relative_to("/"), ignore=shutil.ignore_patterns("bitcode", "man"))
    case.write("image/Dockerfile", DATABASE)
    case.write("image/docker-entrypoint.sh", ENTRYPOINT)
    case.swarmctl("build", "--push", "-t", "postgres:15", "image")
