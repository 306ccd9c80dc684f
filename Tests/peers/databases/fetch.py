#!/usr/bin/python3 -B
"""Gets the servers of Debian 12 and 13, and writes an archive of each to .build/databases. Installs nothing."""

import getpass
import re
import shutil
import subprocess
import sys
import tarfile
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

ARCHIVES = Path(__file__).resolve().parents[3] / ".build/databases"
KEYRING = "/usr/share/keyrings/debian-archive-keyring.gpg"
PACKAGES = {
    "bookworm": """postgresql-15 mariadb-server redis-server nginx
        python3-django python3-psycopg2 python3-gunicorn python3-pymysql""",
    "trixie": "postgresql-17 mariadb-server redis-server",
}
# The dependencies that are unpacked. LLVM, Z3 and Perl are large, and no test uses them.
NEEDED = re.compile(r"lib(?!llvm|z3|.*perl)|zlib|postgresql|mariadb|redis|nginx|python3|tzdata")
POSTGRES = """usr/lib/postgresql/*/bin/* usr/lib/postgresql/*/lib/plpgsql.so usr/lib/postgresql/*/lib/dict_snowball.so
    usr/share/postgresql/[0-9]* usr/share/zoneinfo/UTC"""
MARIADB = """usr/sbin/mariadbd usr/bin/mariadb usr/bin/mariadb-install-db usr/bin/mariadb-upgrade usr/bin/mariadb-check
    usr/bin/mariadb-dump usr/bin/my_print_defaults usr/share/mysql usr/share/mariadb"""
REDIS = "usr/bin/redis-server usr/bin/redis-cli"
# Each archive's files, by release. A library comes from the first release that has it.
CONTENTS = {
    "postgres-15": {"bookworm": POSTGRES},
    # pg_upgrade needs the old server too.
    "postgres-17": {"trixie": POSTGRES, "bookworm": POSTGRES},
    "mariadb-10": {"bookworm": MARIADB},
    "mariadb-11": {"trixie": MARIADB},
    "redis-7": {"bookworm": REDIS},
    "redis-8": {"trixie": REDIS},
    "django": {"bookworm": "usr/bin/python3 usr/lib/python3* usr/share/zoneinfo/UTC usr/share/zoneinfo/*.*"},
    "nginx": {"bookworm": "usr/sbin/nginx"},
}
# Each lab imports the archives again, so they omit the larger parts that no test uses.
UNUSED = re.compile(r"django/contrib/|/setuptools/|\.(po|mo|gz)$")


def unpack(root: Path, packages: str = "", needed: re.Pattern[str] = NEEDED) -> None:
    """Unpacks the release that the folder is named after. Separate lists keep it from the machine's apt."""
    work = root / "apt"
    (work / "lists/partial").mkdir(parents=True)
    (work / "status").touch()
    (work / "sources.list").write_text(f"deb [signed-by={KEYRING}] http://deb.debian.org/debian {root.name} main\n")
    settings = {
        "Dir::Etc::SourceList": work / "sources.list",
        "Dir::Etc::SourceParts": "-",
        "Dir::State": work,
        "Dir::State::status": work / "status",
        "Dir::Cache": work,
        "Dir::Cache::pkgcache": "packages.bin",
        "Acquire::Languages": "none",
        "APT::Sandbox::User": getpass.getuser(),
    }

    def apt(*words: str) -> str:
        options = [f"-o{name}={value}" for name, value in settings.items()]
        return subprocess.check_output(["apt-get", "-qq", *options, *words], cwd=work, text=True)

    apt("update", "--error-on=any")
    plan = apt("install", "--simulate", "--no-install-recommends", *(packages or PACKAGES[root.name]).split())
    apt("download", *filter(needed.match, re.findall(r"^Inst (\S+)", plan, re.MULTILINE)))
    for package in work.glob("*.deb"):
        subprocess.run(["dpkg", "-x", package, root], check=True)


def libraries(files: list[Path], roots: list[Path]) -> dict[str, Path]:
    """The shared libraries that the files need, directly or not."""
    folders = [folder for root in roots for lib in ("usr/lib", "lib") for folder in root.glob(f"{lib}/*-linux-gnu")]
    found: dict[str, Path] = {}
    while files:
        # readelf fails for the scripts among the files, but lists the others.
        listed = subprocess.run(["readelf", "-d", *files], capture_output=True, text=True, check=False).stdout
        names = set(re.findall(r"\(NEEDED\).*\[(.+)\]", listed)) - set(found)
        for name in names:
            paths = [folder / name for folder in folders if (folder / name).exists()]
            found[name] = paths[0] if paths else sys.exit(f"fetch.py: no unpacked package has {name}")
        files = [found[name] for name in names]
    return found


def pack(archive: Path, contents: dict[Path, str]) -> None:
    files = {
        str(file.relative_to(root)): file
        for root, patterns in contents.items()
        for pattern in patterns.split()
        for path in root.glob(pattern)
        for file in (path, *path.rglob("*"))
        if file.is_file() and not UNUSED.search(str(file)) and file.resolve().is_relative_to(root)
    }
    programs = [file for name, file in files.items() if "bin/" in name or name.endswith(".so")]
    for name, file in libraries(programs, list(contents)).items():
        files[f"lib/{name}"] = file
        if name.startswith("ld-linux"):
            files[f"lib64/{name}"] = file
    with tarfile.open(archive, "w", dereference=True) as tar:
        for name, file in sorted((files | {"bin/busybox": Path("/bin/busybox")}).items()):
            tar.add(file, name)


def main() -> None:
    stamp = ARCHIVES / "contents.txt"
    if stamp.exists() and stamp.read_text() == repr(CONTENTS):
        return
    print("getting PostgreSQL, MariaDB, Redis, Django and nginx from Debian 12 and 13", flush=True)
    ARCHIVES.parent.mkdir(exist_ok=True)
    with tempfile.TemporaryDirectory(dir=ARCHIVES.parent) as folder, ThreadPoolExecutor() as pool:
        work = Path(folder).resolve()
        list(pool.map(unpack, [work / release for release in PACKAGES]))
        (work / "new").mkdir()
        for name, contents in CONTENTS.items():
            pack(work / f"new/{name}.tar", {work / release: patterns for release, patterns in contents.items()})
        (work / "new" / stamp.name).write_text(repr(CONTENTS))
        shutil.rmtree(ARCHIVES, ignore_errors=True)
        (work / "new").rename(ARCHIVES)


if __name__ == "__main__":
    try:
        main()
    except (OSError, subprocess.CalledProcessError) as error:
        sys.exit(f"fetch.py: {error}")
