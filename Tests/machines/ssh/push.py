"""`git push` to machines with the package, by real git and sshd. machines.py runs these functions."""

import os
import random
import statistics
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from http.client import HTTPConnection, HTTPException

from lab import COMMAND_SECONDS, run, wait_for

REQUESTS_PER_SECOND = 50
ROUNDS = int(os.environ.get("ROUNDS", "7"))
DOCKERFILE = """FROM scratch
ADD web.tar /
COPY start.sh /
EXPOSE 8080
CMD ["sh", "/start.sh"]
"""
COMPOSE = """
services:
  web:
    build: web
    image: {stack}/web:1
    x-http: {stack}.test
    deploy:
      replicas: 2
      update_config: &rollout {{order: start-first, parallelism: 0, monitor: 2s}}
      rollback_config: *rollout
  side:
    build: side
    deploy: {{update_config: {{monitor: 1s}}}}
"""
BROKEN = "echo the database is on fire; exit 3\n"


def serving(text):
    return f"echo {text} >/www/index.html; trap 'exit 0' TERM; httpd -f -p 8080 -h /www & wait\n"


def has(output, *texts):
    for text in texts:
        assert text in output, f"no {text!r} in:\n{output}"


def page(machine, host, path="/index.html"):
    """The answer of the front door, or the fault."""
    connection = HTTPConnection(machine.address, 80, timeout=10)
    try:
        connection.request("GET", path, headers={"Host": host})
        answer = connection.getresponse()
        return answer.read().decode().strip() if answer.status == 200 else f"fault: status {answer.status}"
    except (OSError, HTTPException) as error:
        return f"fault: {error}"
    finally:
        connection.close()


def expect_page(machine, host, text):
    """A node's front door may learn of a task later than the manager that reports the deployment."""
    wait_for(f"{host} says {text} at {machine.name}", lambda: page(machine, host) == text)


class Clone:
    """A repository on the laptop, of the user `dev`."""

    def __init__(self, lab, name, stack):
        self.lab, self.folder, self.stack = lab, lab.home / name, stack
        options = f"-F /dev/null -i {lab.folder}/dev -o UserKnownHostsFile={lab.folder}/known_hosts -o BatchMode=yes"
        options += " -o StrictHostKeyChecking=accept-new -o LogLevel=ERROR -o KexAlgorithms=curve25519-sha256"
        self.environment = lab.environment | {"GIT_SSH_COMMAND": f"/usr/bin/ssh {options}"}
        for role in ("AUTHOR", "COMMITTER"):
            self.environment |= {f"GIT_{role}_NAME": "Dev Eloper", f"GIT_{role}_EMAIL": "dev@example.com"}
        if not self.folder.exists():
            self.folder.mkdir()
            self.git("init", "-q", "-b", "main")

    def git(self, *arguments):
        return run("git", *arguments, cwd=self.folder, env=self.environment).strip()

    def copy(self, name, *options):
        self.git("clone", "-q", *options, f"file://{self.folder}", self.lab.home / name)
        return Clone(self.lab, name, self.stack)

    def add_server(self, folder):
        (self.folder / folder).mkdir(exist_ok=True)
        run("deploy/examples/web/image.sh", self.folder / folder)
        self.write({f"{folder}/Dockerfile": DOCKERFILE, f"{folder}/start.sh": serving("first")})

    def write(self, files):
        for name, text in files.items():
            (self.folder / name).parent.mkdir(exist_ok=True)
            (self.folder / name).write_text(text)

    def commit(self, subject, files=None):
        self.write(files or {})
        self.git("add", "-A")
        self.git("commit", "-q", "--allow-empty", "-m", subject)
        return self.git("rev-parse", "HEAD")[:7]

    def start(self, manager, *arguments):
        url = f"ssh://swarm-git@{self.lab[manager].address}/{self.stack}"
        return subprocess.Popen(
            ["git", "push", url, *(arguments or ["main"])],
            cwd=self.folder,
            env=self.environment,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            start_new_session=True,
        )

    def push(self, manager, *arguments, works=True):
        return finish(self.start(manager, *arguments), works)

    def state(self):
        return next(line for line in self.lab.swarmctl("git", "ls").splitlines() if line.split()[0] == self.stack)


def finish(process, works=True):
    """The output of a push. `works` may be None for either outcome."""
    try:
        output = process.communicate(timeout=COMMAND_SECONDS)[0]
    finally:
        process.kill()
    if os.environ.get("VERBOSE"):
        print(f"$ {' '.join(process.args)}\n{output}", flush=True)
    assert works in (None, process.returncode == 0), f"{process.args}: status {process.returncode}\n{output}"
    return output


def read_until(process, text):
    seen = ""
    while text not in seen:
        line = process.stdout.readline()
        assert line, f"no {text!r} in:\n{seen}"
        seen += line


def init_with_logins(lab, package):
    """Makes all machines managers whose sshd admits the cluster's users."""
    for machine in lab.machines.values():
        machine.sh("cd /etc/ssh; mkdir -p sshd_config.d; sed -i '1i Include /etc/ssh/sshd_config.d/*.conf' sshd_config")
    logins = [f"root@{name}" for name in lab.machines]
    lab.swarmctl("init", "--package", package.deb, "--managers", len(logins), *logins)
    for machine in lab.machines.values():
        machine.sh("systemctl kill -s HUP --kill-whom=main lab-sshd")
        wait_for(f"sshd of {machine.name}", machine.answers)


def set_up(lab, package):
    """A cluster of managers, and a repository with two services."""
    init_with_logins(lab, package)
    run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", lab.folder / "dev")
    lab.swarmctl("user", "add", "dev", "--deploy", "shop", "--deploy", "tiny", "--ssh-key", lab.folder / "dev.pub")
    for stack in ("shop", "tiny"):
        lab.swarmctl("stack", "allow", stack, "--http-host", f"{stack}.test")
    shop = Clone(lab, "shop", "shop")
    shop.add_server("web")
    shop.add_server("side")
    shop.commit("Open the shop", {"compose.yml": COMPOSE.format(stack="shop")})
    return shop


def tasks(lab, service):
    return lab.swarmctl("service", "ps", "-q", "--filter", "desired-state=running", service).split()


def pushes(lab, package):
    shop = set_up(lab, package)
    has(shop.push("a"), "Building shop/web", "Stack shop runs", "http://shop.test", "[new branch]")
    expect_page(lab["b"], "shop.test", "first")
    has(shop.push("a"), "Everything up-to-date")
    side = tasks(lab, "shop_side")
    behind = shop.copy("behind")

    # The other manager has neither the repository nor the builder's cache.
    good = shop.commit("Say second", {"web/start.sh": serving("second")})
    output = shop.push("b")
    assert "Building shop/side" not in output, output
    expect_page(lab["a"], "shop.test", "second")
    has(shop.state(), good, "Dev Eloper", "deployed")

    behind.commit("Lose a commit")
    has(behind.push("a", works=False), f"runs commit {good}", "-o force")
    has(behind.push("b", works=False), "fetch first")

    shop.commit("Burn", {"web/start.sh": BROKEN})
    has(shop.push("b", works=False), "the database is on fire", "The stack was rolled back", "[remote rejected]")
    assert page(lab["a"], "shop.test") == "second"
    has(shop.state(), good, "failed")
    shop.git("reset", "-q", "--hard", good)

    refusals(shop)
    rivals(lab, shop)
    assert tasks(lab, "shop_side") == side
    only_a_dockerfile(lab)


def refusals(shop):
    shop.git("tag", "v1")
    has(shop.push("b", "main:topic", "v1", works=False), "push topic:main", "tags and other references")
    has(shop.push("b", ":main", works=False), "swarmctl stack rm shop")
    stranger = shop.copy("stranger")
    stranger.stack = "bank"
    has(stranger.push("b", works=False), "the right to deploy the stack bank")

    def refused(name, change, *texts):
        clone = shop.copy(name)
        change(clone)
        clone.git("commit", "-qam", name)
        has(clone.push("b", works=False), *texts)

    def submodule(clone):
        clone.git("update-index", "--add", "--cacheinfo", f"160000,{'1' * 40},theme")
        (clone.folder / "theme").mkdir()

    def large(clone):
        # 600 names of one object of 1 MiB.
        clone.write({"zero": "\0" * (1 << 20)})
        blob = clone.git("hash-object", "-w", "zero")
        names = [f"zero{number}" for number in range(600)]
        clone.git("update-index", "--add", *(w for name in names for w in ("--cacheinfo", f"100644,{blob},{name}")))
        clone.git("update-index", "--skip-worktree", *names)

    def link(clone):
        (clone.folder / "web/Dockerfile").unlink()
        (clone.folder / "web/Dockerfile").symlink_to("/etc/hostname")

    def privilege(clone):
        clone.write({"compose.yml": COMPOSE.format(stack="shop") + "    cap_add: [SYS_ADMIN]\n"})

    refused("submodule", submodule, "submodules, which are not fetched: theme")
    refused("large", large, "limit of 512 MiB")
    refused("link", link, "web/Dockerfile", "repository")
    refused("privilege", privilege, "nothing was deployed", "stack allow")


def rivals(lab, shop):
    """A push whose client hangs up ends by itself, and those that come meanwhile wait for it."""
    shop.commit("Say third", {"web/start.sh": serving("third")})
    later = shop.copy("later")
    last = later.commit("Say fourth", {"web/start.sh": serving("fourth")})
    first = shop.start("b")
    read_until(first, "Deploying")
    # A child has its parent's name until it executes git.
    server = lab["b"].sh("pgrep --oldest -u swarm-git -x swarmctl")
    lab["b"].sh(f"kill -STOP {server}")
    os.killpg(first.pid, 9)
    first.wait()
    others = [later.start("a"), later.start("b")]
    for process in others:
        read_until(process, "Waiting for another push")
    lab["b"].sh(f"kill -CONT {server}")
    for process in others:
        finish(process)
    expect_page(lab["a"], "shop.test", "fourth")
    has(shop.state(), last, "deployed")
    has(lab.swarmctl("git", "inspect", "shop"), "Say third")

    # A pipeline's shallow clone cannot show that it contains the running commit.
    last = later.commit("Change no input of a build", {"README": "a shop"})
    shallow = later.copy("pipeline", "--depth=1")
    has(shallow.push("b", "--force", "-o", "force", "main"), "Unchanged service shop_web", f"runs {last}")


def interruption(lab, shop):
    """The leader completes a push whose process is killed, and a later push that fails does not undo it."""
    fifth = shop.commit("Say fifth", {"web/start.sh": serving("fifth")})
    process = shop.start("a")
    read_until(process, "Updating service")
    lab["a"].sh("kill -KILL $(pgrep --newest -u swarm-git -x swarmctl)")
    finish(process, works=False)
    wait_for("the commit counts as deployed", lambda: fifth in shop.state() and "deployed" in shop.state())
    shop.commit("Spoil the file", {"compose.yml": "services: ["})
    has(shop.push("b", works=False), "compose.yml")
    assert page(lab["a"], "shop.test") == "fifth"
    has(shop.state(), fifth, "failed")


def only_a_dockerfile(lab):
    tiny = Clone(lab, "tiny", "tiny")
    tiny.add_server(".")
    tiny.commit("Burn", {"start.sh": BROKEN})
    has(tiny.push("a", works=False), "failed 3 times", "the database is on fire", "did not exist before")
    tiny.commit("Greet", {"start.sh": serving("$WORD"), ".env": "WORD=hello\n"})
    has(tiny.push("a"), "http://tiny.test")
    expect_page(lab["b"], "tiny.test", "hello")


def twenty_pushes(lab, package, seed, leader):
    """Five commits are broken, and the leader is killed during five, while requests arrive."""
    chance, shop = random.Random(seed), set_up(lab, package)
    shop.push("a")
    broken, killed = (set(chance.sample(range(20), 5)) for _ in range(2))
    stop, answers, good = threading.Event(), [], "first"

    def load():
        machines, start = list(lab.machines.values()), time.monotonic()
        with ThreadPoolExecutor(100) as pool:
            while not stop.wait(start + len(answers) / REQUESTS_PER_SECOND - time.monotonic()):
                answers.append(pool.submit(page, machines[len(answers) % len(machines)], "shop.test"))

    sender = threading.Thread(target=load)
    sender.start()
    try:
        for number in range(20):
            works, victim = number not in broken, leader(lab)
            script = serving(f"v{number}") if works else f"# {number}\n{BROKEN}"
            shop.commit(f"Commit {number}", {"web/start.sh": script})
            manager = chance.choice([name for name in lab.machines if number not in killed or name != victim])
            process = shop.start(manager)
            if number in killed:
                read_until(process, "Updating service")
                lab[victim].sh("systemctl kill -s KILL --kill-whom=main swarmd")
            output = finish(process, None if number in killed else works)
            if number in killed:
                wait_for("all managers", lambda m=lab[victim]: m.attempt("swarmctl node ls").returncode == 0)
                if "interrupted" in output:
                    print(f"# commit {number} is pushed again")
                    output = shop.push(manager, works=works)
            has(output, "Stack shop runs" if works else "The stack was rolled back")
            good = f"v{number}" if works else good
            assert page(lab["a"], "shop.test") == good
    finally:
        stop.set()
        sender.join()
    lost = [text for answer in answers if (text := answer.result()).startswith("fault")]
    print(f"# {len(answers)} requests, {len(lost)} lost")
    assert answers and not lost, lost[:10]
    interruption(lab, shop)


def push_speed(lab, package):
    """From a changed line to the first answer of the new version: by `git push`, and by hand from the same laptop."""
    shop = set_up(lab, package)
    shop.push("a")
    hand = shop.copy("hand")
    deploy = "swarmctl stack deploy -c compose.yml hand"
    # A stack's service with `image` is built only once.
    hand.write({"compose.yml": COMPOSE.format(stack="hand") + "    image: hand/side:1\n"})
    run("sh", "-c", deploy, cwd=hand.folder, env=lab.environment)

    def by_hand():
        return subprocess.Popen(
            ["sh", "-c", f"swarmctl build -t hand/web:1 web && {deploy}"],
            cwd=hand.folder,
            env=lab.environment,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        )

    ways = {"git push": (shop, "shop.test", lambda: shop.start("a")), "by hand": (hand, "hand.test", by_hand)}
    times = {name: [] for name in ways}
    for number in range(ROUNDS):
        for name, (clone, host, begin) in ways.items():
            clone.commit(f"Round {number}", {"web/start.sh": serving(f"{host}-{number}")})
            start, process = time.monotonic(), begin()
            while page(lab["a"], host) != f"{host}-{number}":
                assert process.poll() is None, finish(process)
                time.sleep(0.02)
            times[name].append(time.monotonic() - start)
            finish(process)
    for name, values in times.items():
        print(f"{name:20} median {statistics.median(values):.2f} s, {min(values):.2f} to {max(values):.2f} s")
    pushed, manual = map(statistics.median, times.values())
    print(f"git push takes {pushed - manual:+.2f} s; the aim is at most +1 s")
