"""The pieces of `make test-all`. Each aims at 20 minutes at most, and runs in the root of the project's copy."""

import re
import subprocess
from pathlib import Path

from planner import Piece, Refusal

INSIDE = "Tests/harness/inside.sh"
APPS = "Tests/peers/apps/run.sh"
PACKAGE = "Tests/machines/package/package.sh"
SHOP = "Tests/scenarios/shop/shop.sh"
PROGRAMS = ".build/release"
LAB_SHARES = 6


def tests() -> list[Piece]:
    script = "Tests/harness/runners/test.sh all"
    lab, unit = frozenset({"simulator"}), frozenset({"unit.xctest"})
    # Tests skip without Docker's client and the other peers.
    peers = ("client-deps", "bench-deps")
    return [
        Piece("tests/unit", f"{script} unit", 600, peers, unit),
        Piece("tests/simulation", f"{script} simulation", 300, (), unit),
        Piece("tests/cgroup2", f"{script} cgroup2", 300),
        *(
            Piece(f"tests/lab-{share}", f"{script} lab {share} {LAB_SHARES}", 600, peers, lab)
            for share in range(1, LAB_SHARES + 1)
        ),
    ]


def matrix(root: Path, step: str, options: str, seconds: int) -> list[Piece]:
    command = f"Tests/scenarios/matrix/matrix.py {PROGRAMS} {options}"
    listed = subprocess.run([*command.split(), "--list-labs"], cwd=root, stdout=subprocess.PIPE, text=True, check=True)
    if not (labs := listed.stdout.split()):
        raise Refusal(f"{command} --list-labs names no lab")
    return [Piece(f"{step}/{lab}", f"{INSIDE} {command} --lab {lab}", seconds, ("client-deps",)) for lab in labs]


def benchmarks(makefile: str) -> list[Piece]:
    """Reads the Makefile's rules, so that a new benchmark needs no change here."""
    rules = re.findall(r"^bench-([\w-]+):([^#\n]*).*\n((?:\t.*\n)*)", makefile, re.MULTILINE)
    return [
        Piece(
            f"benchmarks/{name}",
            f"Tests/benchmarks/benchmarks.sh {PROGRAMS} {name}",
            120,
            tuple(re.findall(r"\w+-deps", prerequisites)),
            frozenset(re.findall(r"\w+-bench", prerequisites)),
        )
        for target, prerequisites, recipe in rules
        for name in (re.findall(r"Tests/benchmarks/([\w-]+)\.py", recipe) if recipe else [target])
    ]


def apps(root: Path) -> list[Piece]:
    examples = sorted(path.parent.name for path in root.glob("deploy/examples/*/Dockerfile"))
    return [Piece(f"apps/{name}", f"{APPS} {PROGRAMS} {name}", 600, ("apps-deps",)) for name in examples]


def all_pieces(root: Path) -> list[Piece]:
    runtimes = "RUNTIMES_TIMEOUT_SECONDS=1200 ROUNDS=1 RUNS=2 Tests/machines/runtimes/runtimes.sh"
    dashboard = f"{INSIDE} Tests/scenarios/dashboard/screenshots.sh {PROGRAMS} .build/screenshots"
    kubernetes = f"{INSIDE} Tests/peers/kubernetes/export.py {PROGRAMS} .build/kubernetes/bin"
    machines = f"{INSIDE} Tests/machines/ssh/machines.py {PROGRAMS}"
    arm64 = "make --no-print-directory package ARCH=arm64 && Tests/machines/ssh/arm64-disk.sh"
    # A folder of its own spares the cluster of `make demo`.
    demo = f"LAB_DIR=/run/swarm-test-all {INSIDE} deploy/build/demo.sh"
    compose = f"Tests/peers/migration/compose.py {PROGRAMS}"
    basic = "Tests/harness/runners/test.sh basic"
    return [
        *tests(),
        Piece("year", f"Tests/scenarios/year/run.py {PROGRAMS}", 1300, ("year-deps",)),
        Piece("mutants", "Tests/harness/runners/mutants.py", 1800),
        *matrix(root, "matrix", "--all --shrink", 900),
        Piece("oracle", f"Tests/peers/oracle/oracle.py {PROGRAMS}", 600, ("bench-deps",)),
        Piece("migration", f"Tests/peers/migration/migration.py {PROGRAMS} ledger kills", 700, ("bench-deps",)),
        Piece("inside", f"Tests/peers/inside/inside.py {PROGRAMS}", 240, ("bench-deps",)),
        Piece("compose", f"{compose} Shop OwnDaemon TwoNodes Kinds Obstacles Failures Speed Guide", 1100),
        Piece("compose/data", f"{compose} OwnFiles ShiftedOwners ThreeMachines", 300),
        Piece("compose/today", f"TODAYS_DOCKER=1 {compose} TodaysDocker Shop Kinds OwnFiles ShiftedOwners", 900,
              ("newest-deps",)),
        Piece("migration/today", f"TODAYS_DOCKER=1 Tests/peers/migration/migration.py {PROGRAMS} ledger", 300,
              ("newest-deps",)),
        Piece("compose/kills", f"{compose} Interruptions.test_kills", 400),
        Piece("compose/reboots", f"{compose} Interruptions.test_reboots", 500),
        Piece("docker-py", f"Tests/peers/docker-py/docker-py.sh {PROGRAMS}", 800, ("client-deps",)),
        Piece("peers", f"Tests/scenarios/run.py {PROGRAMS} --folder Tests/peers/tools", 240, ("peers-deps",)),
        Piece("lexicon", "Tests/peers/lexicon/hook.py", 60, ("client-deps",)),
        Piece("databases/table", f"Tests/scenarios/run.py {PROGRAMS} --folder Tests/peers/databases", 1200),
        Piece("databases/recipes",
              f"Tests/scenarios/run.py {PROGRAMS} --all --folder Tests/peers/databases test_recipes", 400),
        Piece("daemons", f"Tests/peers/daemons/run.sh {PROGRAMS}", 300),
        Piece("shop", f"{SHOP} {PROGRAMS}", 1100, ("client-deps",)),
        Piece("shop/follow", f"{SHOP} {PROGRAMS} FollowedShop", 1100, ("client-deps",)),
        Piece("shop/contained", f"{SHOP} {PROGRAMS} ContainedShop", 600, ("client-deps",)),
        Piece("shop/kills", f"{SHOP} {PROGRAMS} KilledShop", 1100, ("client-deps",)),
        Piece("shop/teams", f"{SHOP} {PROGRAMS} ShopsOfTeams", 900, ("client-deps",)),
        # It takes the images that the piece `shop` has built.
        Piece("shop/migration", f"Tests/peers/migration/migration.py {PROGRAMS} shop", 600, ("bench-deps",)),
        *apps(root),
        Piece("apparmor", f"PROGRAMS={PROGRAMS} Tests/machines/apparmor/apparmor.sh", 400),
        Piece("kubernetes", kubernetes, 400, ("kubernetes-deps",)),
        Piece("machines", f"{machines} long", 700),
        # Ten runs in a row, because its faults have been races.
        Piece("machines/tutorial", f"{machines}{' tutorial' * 10}", 900),
        Piece("machines/release", f"{machines} signed_release", 250, ("package-deps",)),
        Piece("arm64", f"{arm64} && {machines} mixed_cluster", 3600, ("arm64-deps",)),
        *benchmarks((root / "Makefile").read_text()),
        Piece("package/indexes", "Tests/machines/indexes/indexes.py", 60),
        Piece("package/files", f"{PACKAGE} files", 300, ("package-deps",)),
        Piece("package/release", f"{PACKAGE} release", 150, ("package-deps",)),
        Piece("package/dockerfile", f"Tests/machines/package/dockerfile.sh {PROGRAMS}", 600, ("package-deps",)),
        Piece("package/first-boot", f"{PACKAGE} first-boot", 240, ("package-deps",)),
        Piece("package/cloud-init", f"{PACKAGE} cloud-init", 900, ("package-deps",)),
        Piece("package/debian-13", f"DEBIAN_SUITE=trixie {PACKAGE} lifecycle", 1100, ("package-deps",)),
        Piece("package/debian-13-small", f"DEBIAN_SUITE=trixie {PACKAGE} small", 1200, ("package-deps",)),
        Piece("package/lifecycle", f"{PACKAGE} lifecycle", 1100, ("package-deps",)),
        Piece("package/reboot", f"{PACKAGE} reboot", 600, ("package-deps",)),
        Piece("package/installations", f"{PACKAGE} installations", 700, ("package-deps",)),
        Piece("package/lxc", f"{PACKAGE} lxc", 1200, ("package-deps",)),
        Piece("package/lxc-shop", f"{PACKAGE} lxc-shop", 1200, ("package-deps", "client-deps")),
        Piece("storage", "STORAGE_TIMEOUT_SECONDS=2400 Tests/machines/storage/storage.sh", 800, ("storage-deps",)),
        Piece("power", "Tests/machines/power/power.sh", 600, ("bench-deps",)),
        Piece("runtimes", runtimes, 300, ("bench-deps",), frozenset({"runtime-bench"})),
        Piece("clone", f"Tests/harness/runners/clone.sh {PROGRAMS}", 90),
        Piece("debug", "swift build --build-tests", 1500),
        Piece("demo", f"{demo} {PROGRAMS}", 120),
        Piece("demo/unoptimized", f"deploy/build/build.sh --unoptimized && {demo} .build/unoptimized", 1200),
        Piece("demo/tests", f"deploy/build/build.sh --unoptimized && {basic} .build/unoptimized", 1200),
        Piece("clone/debian-13", f"Tests/machines/newcomer/newcomer.sh trixie {PROGRAMS}", 550, ("package-deps",)),
        Piece("dashboard", dashboard, 300, ("client-deps",)),
        Piece("dashboard/people", f"{INSIDE} Tests/scenarios/dashboard/people.sh {PROGRAMS}", 200, ("client-deps",)),
    ]
