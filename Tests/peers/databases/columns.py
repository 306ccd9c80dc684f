"""The table's columns: each server's part of a compose file, and its client's commands."""

from dataclasses import dataclass, replace

PASSWORD = "s3cret-one"


@dataclass(frozen=True)
class Software:
    name: str
    # The service that an upgrade changes, with its image and that image's tags.
    service: str
    image: str
    old: str
    new: str
    # The service `db`.
    database: str
    folder: str
    port: int
    environment: dict[str, str]
    # A shell command that takes one of the statements below.
    client: str
    insert: str = "INSERT INTO entries VALUES ('{}')"
    select: str = "SELECT entry FROM entries ORDER BY entry"
    version: str = "SELECT version()"
    # The cluster knows it as a database, and never puts the old image on files that the new one has served.
    is_known: bool = True


POSTGRES = Software(
    name="postgres",
    service="db",
    image="postgres",
    old="15",
    new="17",
    database="postgres:15",
    folder="/var/lib/postgresql/data",
    port=5432,
    environment={"POSTGRES_USER": "app", "POSTGRES_PASSWORD": PASSWORD, "POSTGRES_AUTO_UPGRADE": "1"},
    client=f'PGPASSWORD={PASSWORD} psql -h 127.0.0.1 -U app -Atc "$0"',
)
MARIADB = Software(
    name="mariadb",
    service="db",
    image="mariadb",
    old="10",
    new="11",
    database="mariadb:10",
    folder="/var/lib/mysql",
    port=3306,
    environment={
        "MARIADB_ROOT_PASSWORD": PASSWORD,
        "MARIADB_DATABASE": "app",
        "MARIADB_USER": "app",
        "MARIADB_PASSWORD": PASSWORD,
        "MARIADB_AUTO_UPGRADE": "1",
    },
    client=f'mariadb -h 127.0.0.1 -u app -p{PASSWORD} -Ne "$0" app',
)
REDIS = Software(
    name="redis",
    service="db",
    image="redis",
    old="7",
    new="8",
    database="redis:7",
    folder="/data",
    port=6379,
    environment={},
    client="redis-cli -e $0",
    insert="RPUSH entries {}",
    select="LRANGE entries 0 -1",
    version="INFO server",
    is_known=False,
)
DJANGO = replace(POSTGRES, name="django", service="web", image="notes", old="1", new="2", is_known=False)
DATABASES = (POSTGRES, MARIADB, REDIS)
ALL = (*DATABASES, DJANGO)
