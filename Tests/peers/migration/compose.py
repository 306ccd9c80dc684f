#!/usr/bin/python3 -B
"""Moves Compose's projects from Docker's daemon to swarmd and back, with `swarmctl migrate compose`. Needs root."""
import argparse
import contextlib
import itertools
import json
import os
import random
import re
import shlex
import shutil
import sys
import time
import unittest
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2]))

from compose_case import OPTION, OTHER, PASSWORD, ComposeCase, ShopCase
from compose_machine import BUILDX
from harness import ROOT
from harness.guides import follow, read_page
from harness.outcomes import State, flattened, outcome_of, summary, write_xunit
from machines import FIRST_SHIFTED_ID, SSH_CLIENT, WAIT_SECONDS, run, wait
from visitors import Orders

# The beginnings of the lines that a move prints, in their order.
STEPS = {
    "swarmd": ("Stopping", "Copied volume", "Starting"),
    "docker": ("Kept Docker's former data", "Stopping", "Copied volume", "Starting"),
}
OURS = "docker -H unix:///run/swarm/swarm.sock"


class Shop(ShopCase):
    def test_there_and_back(self):
        plan = self.migrate()
        for text in ("shop", "proxy", "shop_stock", "shop_receipts", "Downtime"):
            self.assertIn(text, plan)
        self.refused("shop", "proxy", "edge")
        first = len(self.orders.acknowledged) - 1
        output = self.move("swarmd")
        away, first = self.orders.longest_gap(first), len(self.orders.acknowledged) - 1
        self.deploy_unchanged(output, "shop", "proxy")
        self.move("docker")
        self.figures = f"the shop was away for {away:.1f} s, and {self.orders.longest_gap(first):.1f} s at its return"

    def test_next_release(self):
        """The files are deployed again after a reboot, then with new code. Its return needs --force."""
        output = self.move("swarmd")
        self.machine.reboot()
        self.check("swarmd")
        self.deploy_unchanged(output, "shop", "proxy")
        # This stands for the registry of the Dockerfile's base image.
        self.sh("docker save django:3 | swarmctl image load")
        self.write("shop/app/release", "2\n")
        databases = self.ask("swarmctl service ps -q shop_db shop_stock shop_cache")
        self.sh(f"{self.next_deployments(output)['shop']} --build")
        self.release, self.migrations = "2", ["1", "2"]
        self.SERVICES = self.SERVICES | {"shop_migrate": self.services()["shop_migrate"]}
        self.check("swarmd")
        self.assertEqual(self.ask("swarmctl service ps -q shop_db shop_stock shop_cache"), databases)
        self.assertIn("--force", self.migrate("--back shop proxy", status=1))
        self.check("swarmd")
        self.release = "1"
        self.move("docker", "--force")
        self.machine.reboot()
        self.check("docker")

    def test_moved_tags(self):
        """Docker has built and pulled newer images since `up`, and swarmd has other images under the same tags."""
        self.write("shop/app/release", "2\n")
        self.sh("docker compose build; docker tag box:1 redis:7", "shop")
        self.sh("docker save box:1 | swarmctl image load; swarmctl tag box:1 postgres:15")
        self.deploy_unchanged(self.move("swarmd"), "shop", "proxy")
        self.move("docker")

    def test_removal_of_docker(self):
        output = self.move("swarmd")
        self.machine.stop()
        shutil.rmtree(f"{self.machine.folder}/docker")
        self.machine.reboot()
        self.original = {}
        self.check("swarmd")
        self.deploy_unchanged(output, "shop", "proxy")


class OwnDaemon(ShopCase):
    docker, origin = OURS, "swarmd"

    def test_there_and_back(self):
        output = self.move("swarmd")
        self.deploy_unchanged(output, "shop", "proxy")
        self.machine.reboot()
        self.check("swarmd")
        self.move("docker")


class TwoNodes(ShopCase):
    machine_options = {"workers": 1}

    def test_tasks_stay_with_their_data(self):
        """The other node is empty, so the scheduler would prefer it."""
        output = self.move("swarmd")
        self.deploy_unchanged(output, "shop", "proxy")
        names = "shop_db shop_stock shop_cache shop_web proxy_nginx"
        self.sh(f"for name in {names}; do swarmctl service update --force $name; done")
        self.check("swarmd")
        self.assertEqual(set(self.ask(f"swarmctl service ps --format '{{{{.Node}}}}' {names}")), {"m1"})
        self.move("docker")


class Interruptions(ShopCase):
    """Each step is cut at a moment that SEED chooses, once before the move is repeated and once before it is undone."""

    def durations(self, goal):
        """Moves the shop, and returns the seconds from each step's first line to the next step's."""
        lines = self.timed(f"{OPTION[goal]} shop proxy")
        self.check(goal)
        starts = [next(moment for line, moment in lines if line.startswith(step)) for step in STEPS[goal]]
        end = next(moment for line, moment in lines if re.search(r" runs? (here|on Docker)", line))
        self.assertEqual(starts, sorted(starts))
        return {step: after - start for step, start, after in zip(STEPS[goal], starts, [*starts[1:], end], strict=True)}

    def await_restarted_tasks(self):
        """Docker has started its containers before it answers, but swarmd starts its tasks afterwards."""
        wait("the cluster has a leader", lambda: "Leader" in self.host.sh("swarmctl node ls", status=None))
        waiting = {name for name, replicas in self.services().items() if not replicas.endswith("/0")}

        def have_started():
            label = '{{.Label "com.docker.swarm.service.name"}}'
            waiting.intersection_update(self.services())
            waiting.difference_update(self.ask(f"swarmctl ps --format '{label}'"))
            # nginx exits at once without the shop.
            return waiting <= {"proxy_nginx"}

        wait("the services have started again", have_started)

    def interrupt(self, goal, step, seconds, reboots):
        with self.migrating(f"{OPTION[goal]} shop proxy") as process:
            self.assertTrue(any(line.startswith(step) for line in process.stdout), f"no line begins with {step}")
            time.sleep(seconds)
            if reboots:
                self.machine.reboot()
        if reboots:
            self.await_restarted_tasks()
        label = '{{.Label "swarm.migration.phase"}}'
        phases = self.ask(f"{OURS} config ls --format '{label}'")
        print(f"cut {seconds:.2f} s after {step!r}; journal: {phases}; running: {self.watcher.sides()}", flush=True)
        self.assertLessEqual(len(self.watcher.sides()), 1)
        return phases

    def interrupt_each_step(self, reboots):
        chance = random.Random(int(os.environ.get("SEED", "1")))
        # Only the first take-over copies images.
        self.interrupt("swarmd", "Copied image", chance.random() / 4, reboots)
        self.settle("docker")
        durations = {goal: self.durations(goal) for goal in ("swarmd", "docker")}
        self.remove_returned_volumes()
        side = "docker"
        for index, goal, is_undone in itertools.product(range(len(STEPS["docker"])), STEPS, (True, False)):
            if index >= len(STEPS[goal]):
                continue
            if side == goal:
                self.settle(OTHER[goal])
            step = STEPS[goal][index]
            phases = self.interrupt(goal, step, chance.random() * durations[goal][step], reboots)
            # Once Docker's containers may have written, a return can only be finished.
            is_final = goal == "docker" and phases in ([], ["restarting"])
            self.settle(side := OTHER[goal] if is_undone and not is_final else goal)

    def settle(self, side):
        self.move(side)
        if side == "docker":
            self.remove_returned_volumes()

    def test_kills(self):
        self.interrupt_each_step(reboots=False)

    def test_reboots(self):
        self.interrupt_each_step(reboots=True)


class Kinds(ComposeCase):
    """Other ways in which people use Compose. A script must print the same in a container and in its task."""

    def there_and_back(self, project, scripts):
        """`scripts` has one for each replica, such as `web.1`."""
        def printed(command):
            return {key: self.sh(f"{command(key)} sh -ec {shlex.quote(script)}") for key, script in scripts.items()}

        def under_compose():
            return printed(lambda key: f"docker exec {project}-{key.replace('.', '-')}")

        containers, before = self.containers(), under_compose()
        output = self.migrate(f"--take-over {project}")
        self.assertEqual(self.ask("docker ps -q"), [])
        self.assertEqual(printed(lambda key: f"swarmctl exec {project}_{key}"), before)
        self.deploy_unchanged(output, project)
        self.migrate(f"--back {project}")
        self.assertEqual((self.containers(), under_compose()), (containers, before))

    def test_replicas_keep_their_anonymous_volumes(self):
        self.up("site", {"web": {"deploy": {"replicas": 2}, "volumes": ["/data"]}})
        self.sh("for n in 1 2; do docker exec site-web-$n touch /data/of-$n; done")
        script = "ls /data; nslookup -type=a site-web-1. >/dev/null; nslookup -type=a site-web-2. >/dev/null"
        self.there_and_back("site", {"web.1": script, "web.2": script})

    def test_settings(self):
        self.write("site/key.txt", "a key")
        self.write("site/site.conf", "a config")
        web = {
            "entrypoint": ["env", "A=$$B"], "user": "999:999", "working_dir": "/tmp/", "hostname": "www",
            "environment": {"EMPTY": "", "UNSET": None, "NUMBER": 1, "LINES": "a\nb=c"}, "labels": ["a.b=c", "bare"],
            "secrets": ["key"], "configs": [{"source": "site", "target": "/etc/site.conf"}], "tmpfs": ["/cache"],
            "read_only": True, "cap_add": ["NET_ADMIN"], "extra_hosts": ["bank:192.0.2.7", "up:host-gateway"],
            "ports": ["127.0.0.1:8080:80", "8081-8082:81-82", "8053:53/udp", "90"], "devices": ["/dev/null:/dev/sink"],
            "healthcheck": {"test": ["CMD", "true"], "interval": "1s"}, "volumes": ["/etc/passwd:/host/passwd:ro"],
        }
        self.up("site", {"web": web}, secrets={"key": {"file": "key.txt"}}, configs={"site": {"file": "site.conf"}})
        script = """id; pwd; hostname; echo "$EMPTY ${UNSET-unset} $NUMBER $LINES"
            grep -c " /cache " /proc/mounts
            cat /run/secrets/key /etc/site.conf; grep -o 192.0.2.7 /etc/hosts; ls /dev/sink /host"""
        self.there_and_back("site", {"web.1": script})

    def test_networks(self):
        server = {"command": "httpd -f -p 80 -h /etc"}
        services = {
            "api": server | {"networks": {"back": {"ipv4_address": "10.77.0.10", "aliases": ["backend"]}}},
            "web": {"networks": ["default", "back"], "links": ["api:linked"]},
            "sidecar": {"network_mode": "service:api"},
            "agent": {"network_mode": "host"},
            "offline": {"network_mode": "none"},
        }
        back = {"internal": True, "ipam": {"config": [{"subnet": "10.77.0.0/24"}]}}
        self.up("site", services, networks={"back": back})
        fetch = "for host in {}; do timeout 5 wget -qO- http://$host/group; done".format
        self.there_and_back("site", {
            "web.1": fetch("api backend linked site-api-1 10.77.0.10"), "sidecar.1": fetch("127.0.0.1"),
            "agent.1": "cat /sys/class/net/eth0/address", "offline.1": "ls /sys/class/net | grep -c eth || true"})

    def test_volumes(self):
        self.sh("mkdir -p site/disk; docker volume create outer")
        volumes = {
            "named": {"name": "custom"}, "outer": {"external": True}, "empty": {},
            "disk": {"driver_opts": {"type": "none", "o": "bind", "device": f"{self.home}/site/disk"}},
        }
        mounts = [f"{name}:/v/{name}" for name in volumes] + ["${PWD}/here:/v/here", "./folder/:/v/folder"]
        services = {"web": {"volumes": mounts}, "reader": {"volumes": [f"{mount}:ro" for mount in mounts]}}
        self.up("site", services, volumes=volumes)
        self.sh("""docker exec site-web-1 sh -ec 'cd /v; for v in named outer disk here folder; do echo $v >$v/file
            done; chown 70:71 empty named/file; chmod 1770 empty; ln -s file named/link; ln named/file named/hard'""")
        script = "cd /v; cat */file; stat -c '%N %a %u:%g' empty; stat -c '%N %a %u:%g %h' */*"
        self.there_and_back("site", {"web.1": script, "reader.1": script})

    def test_files_of_every_kind(self):
        self.up("site", {"web": {"volumes": ["data:/data"]}}, volumes={"data": {}})
        self.sh("""docker exec site-web-1 sh -ec 'cd /data; mkdir -p .hidden/deep; echo x >.hidden/deep/file
            ln .hidden/deep/file hard; ln -s /etc absolute; ln -s nowhere dangling; touch "a b" gone; mknod null c 1 3
            truncate -s 1G sparse; chown -h 70:71 . hard absolute; chmod 4711 hard; chmod 2750 .
            mkfifo pipe; touch -d 2020-01-02 hard .hidden'""")
        listing = """sh -c 'cd /data; find . -exec stat -c "%N %a %u:%g %F" {} + | sort
            stat -c "%n %h %Y" hard .hidden; stat -c "%s %b" sparse'"""
        before = self.sh(f"docker exec site-web-1 {listing}")
        self.migrate("--take-over site")
        self.assertEqual(self.sh(f"swarmctl exec site_web.1 {listing}"), before)
        self.sh("swarmctl exec site_web.1 mv /data/gone /data/new")
        after = self.sh(f"swarmctl exec site_web.1 {listing}")
        self.migrate("--back site")
        self.assertEqual(self.sh(f"docker exec site-web-1 {listing}"), after)

    def test_options_of_compose(self):
        web = {"image": "box:1", "init": True, "command": "sleep 1000000", "volumes": ["./data:/data"]}
        self.write("my site/deploy/base.yml", {"services": {"web": web}})
        self.write("my site/live.yml", {"services": {"web": {"environment": ["STAGE=${STAGE}"]}}})
        self.write("my site/live.env", "STAGE=live\n")
        self.write("my site/deploy/data/file", "a row")
        self.sh("docker compose -p live -f deploy/base.yml -f live.yml --env-file live.env up -d", "my site")
        self.there_and_back("live", {"web.1": "echo $STAGE; cat /data/file"})

    def test_ended_containers_stay_ended(self):
        logs = {"volumes": ["./log:/log"], "restart": "no"}
        self.up("site", {
            "web": logs,
            "done": logs | {"command": "sh -c 'echo done >>/log/runs'"},
            "failed": logs | {"command": "sh -c 'echo failed >>/log/runs; false'"},
            "stopped": logs | {"command": "sh -c 'echo stopped >>/log/runs; exec sleep 1000000'", "restart": "always"},
        })
        wait("all have run", lambda: len(self.ask("cat site/log/runs || true")) == 3)
        self.sh("docker compose stop stopped; docker compose run -T web true", "site")
        self.there_and_back("site", {"web.1": "cat /log/runs"})

    def test_compose_of_debian_13(self):
        """Compose 2 builds with BuildKit."""
        self.write("site/Dockerfile", "FROM box:1\nRUN echo built >/built\nVOLUME /data\n")
        web = {"build": ".", "init": True, "command": "sleep 1000000"}
        self.write("site/docker-compose.yml", {"services": {"web": web}})
        self.sh(f"{BUILDX.with_name('docker-compose')} up -d; docker exec site-web-1 touch /data/file", "site")
        self.there_and_back("site", {"web.1": "cat /built; ls /data"})


class Obstacles(ComposeCase):
    def test_strangers(self):
        self.up("site", {"web": {"volumes": ["data:/data"]}}, volumes={"data": {}})
        self.assertIn("It has site", self.migrate("nothing", status=1))
        for options, shared in {"--network site_default": "site_default", "-v site_data:/data": "site_data"}.items():
            self.sh(f"docker run -d --init --name stranger {options} box:1 sleep 1000000")
            self.refused("site", "stranger", shared)
            self.sh("docker stop stranger")
            self.migrate("site")
            self.sh("docker rm stranger")

    def test_shared_volume(self):
        self.up("site", {"web": {"volumes": ["data:/data"]}}, volumes={"data": {}})
        self.up("copy", {"job": {"volumes": ["site_data:/data:ro"]}}, volumes={"site_data": {"external": True}})
        self.refused("site", "copy", "site_data")
        self.sh("docker exec site-web-1 touch /data/before")
        self.deploy_unchanged(self.migrate("--take-over site copy"), "site", "copy")
        self.sh("swarmctl exec site_web.1 touch /data/after")
        self.assertEqual(self.ask("swarmctl exec copy_job.1 ls /data"), ["after", "before"])
        self.assertIn("copy", self.migrate("--back site", status=1))
        self.migrate("--back site copy")
        self.assertEqual(self.ask("docker exec copy-job-1 ls /data"), ["after", "before"])

    def test_socket_of_rootless_docker_is_named(self):
        self.sh("mkdir -p /run/user/1000; touch /run/user/1000/docker.sock")
        for output in (self.migrate(), self.migrate("--take-over site", status=1)):
            self.assertIn("--from unix:///run/user/1000/docker.sock", output)

    def test_unhealthy_container(self):
        self.up("site", {"web": {"healthcheck": {"test": "false", "interval": "1s", "retries": 1}}})
        wait("it is unhealthy", lambda: self.ask("docker ps -q --filter health=unhealthy"))
        self.refused("site", "site-web-1", "unhealthy")

    def test_variable_of_a_former_shell(self):
        os.environ["TOKEN"] = "from-long-ago"
        self.up("site", {"web": {"environment": {"API_TOKEN": "${TOKEN:-}"}}})
        self.migrate("site")
        del os.environ["TOKEN"]
        self.assertNotIn("from-long-ago", self.refused("site", "API_TOKEN"))
        self.write("site/.env", "TOKEN=from-long-ago\n")
        self.migrate("--take-over site")
        self.assertIn("API_TOKEN=from-long-ago", self.ask("swarmctl exec site_web.1 env"))

    def test_edited_files(self):
        web = {"volumes": ["./data:/data"], "ports": ["8080:80"], "user": "999", "environment": {"MODE": "former"}}
        self.up("site", {"web": web})
        text = (self.home / "site/compose.yml").read_text()
        for old, new, setting in (("1000000", "2000000", "command"), ("./data", "./moved", "/data"),
                                  ("8080", "8081", "port"), ("999", "998", "user"), ("former", "edited", "MODE")):
            self.write("site/compose.yml", text.replace(old, new))
            self.refused("site", setting)
        self.deploy_unchanged(self.migrate("--take-over --force site"), "site")

    def test_mounts_of_an_unsupported_key(self):
        self.up("site", {"web": {"volumes": ["/data"]}, "reader": {"volumes_from": ["web"]}})
        self.refused("site", "site-reader-1")

    def test_files_out_of_reach(self):
        self.write("site/.env", "TOKEN=of-the-console\n")
        self.up("site", {"web": {"environment": {"API_TOKEN": "${TOKEN}"}}})
        self.sh("mv site saved; mv saved/.env stack.env")
        self.refused("site", "site/compose.yml", "-c")
        self.deploy_unchanged(self.migrate("--take-over -c saved/compose.yml --env-file stack.env site"), "site")
        self.assertIn("API_TOKEN=of-the-console", self.ask("swarmctl exec site_web.1 env"))

    def test_names_in_use(self):
        self.up("site", {"web": {"volumes": ["data:/data"]}}, volumes={"data": {}})
        self.sh("swarmctl volume create site_data")
        self.refused("site", "site_data")
        self.sh("swarmctl volume rm site_data; docker save box:1 | swarmctl image load")
        self.sh("swarmctl stack deploy --resolve-image never --new-volumes -c compose.yml site", "site")
        self.refused("site", "site")

    def test_no_room(self):
        self.up("site", {"web": {"volumes": ["data:/data"]}}, volumes={"data": {}})
        self.migrate("site")
        self.sh("docker exec site-web-1 dd if=/dev/urandom of=/data/large bs=1M count=300")
        self.sh("mount -o remount,size=$(($(df -m --output=used . | tail -n 1) + 200))m ..")
        self.refused("site", "make room")


class OwnFiles(ComposeCase):
    """Files outside of volumes, which no task gets."""

    def fill(self, container, *paths, megabytes=12):
        script = f'for path; do mkdir -p "${{path%/*}}"; head -c {megabytes}000000 /dev/urandom >"$path"; done'
        self.sh(f"docker exec {container} sh -ec {shlex.quote(script)} sh {' '.join(paths)}")

    def test_they_stop_a_take_over(self):
        self.up("site", {"web": {"volumes": ["./data:/data"]}, "paused": {}})
        self.fill("site-web-1", *(f"/app/uploads/{number}/photo" for number in range(12)), megabytes=1)
        self.fill("site-paused-1", "/etc/notes.sqlite")
        self.sh("docker compose stop paused", "site")
        self.refused("site", "site-web-1 has 12MB in /app/uploads,", "site-paused-1 has 12MB in /etc,", "--force")
        # The advised way to keep them.
        self.sh("docker compose stop web; docker cp -a site-web-1:/app/uploads uploads", "site")
        self.up("site", {"web": {"volumes": ["./data:/data", "./uploads:/app/uploads"]}, "paused": {}})
        self.assertNotIn("site-web-1", self.refused("site", "site-paused-1"))
        self.assertIn("12MB in /etc", self.migrate("--take-over --force site"))
        self.assertEqual(len(self.ask("swarmctl exec site_web.1 ls /app/uploads")), 12)
        # A return would end the task's own files.
        self.sh("swarmctl exec site_web.1 sh -c 'head -c 11000000 /dev/urandom >/app/index'")
        self.assertIn("site_web.1 loses 11MB in /app", self.migrate("--back site", status=1))
        self.assertEqual(self.services()["site_web"], "1/1")
        self.assertIn("The downtime will be", self.migrate("--back --force site"))

    def test_caches_logs_mounts_and_changed_owners_do_not(self):
        self.write("site/Dockerfile", "FROM box:1\nRUN mkdir /app && head -c 12000000 /dev/urandom >/app/code\n")
        self.sh("head -c 12000000 /dev/urandom >model", "site")
        self.sh(f"{BUILDX} build -t large:1 .", "site")
        mounts = ["./model:/opt/model", "./data:/opt/data", "/opt/anonymous"]
        self.up("site", {"web": {"image": "large:1", "volumes": mounts, "tmpfs": ["/opt/memory"]}})
        folders = ("tmp", "run", "var/cache/app", "var/log", "opt/data", "opt/anonymous", "opt/memory")
        self.fill("site-web-1", *(f"/{folder}/file" for folder in folders))
        self.fill("site-web-1", "/root/.cache/file", megabytes=2)
        self.sh("docker exec site-web-1 chown -R 999 /app")
        self.assertIn("2MB in /root/.cache of container site-web-1", self.migrate("site"))
        self.migrate("--take-over site")


class ShiftedOwners(ComposeCase):
    machine_options = {"shifts_owners": True}

    def test_they_stop_a_take_over_until_they_are_corrected(self):
        self.write("site/site.conf", "a setting")
        self.sh("mkdir db; docker volume create site_data", "site")
        (volume,) = self.ask("docker volume inspect -f '{{.Mountpoint}}' site_data")
        self.sh(f"touch {volume}/rows; chown -R {FIRST_SHIFTED_ID + 999}:{FIRST_SHIFTED_ID + 999} db {volume}", "site")
        mounts = ["./db:/db", "data:/data", "./site.conf:/site.conf", f"{self.machine.folder}/docker:/watched:ro"]
        command = ["sh", "-ec", "echo row | tee -a /data/rows >>/db/rows; exec sleep 1000000"]
        db = {"user": "999", "command": command, "volumes": mounts}
        self.up("site", {"db": db}, volumes={"data": {}})
        wait("it has written", (self.home / "site/db/rows").exists)
        output = self.refused("--force site", "site/db has owners", "volume site_data has owners", "userns_mode: host")
        # The plan and the take-over name no other mount.
        self.assertEqual(output.count("has owners"), 4)
        self.sh(f"docker compose stop; chown -R 999:999 db {volume}", "site")
        self.up("site", {"db": db | {"userns_mode": "host"}}, volumes={"data": {}})
        self.migrate("--take-over --timeout 1m site")
        script = "sh -c 'stat -c %u /db/rows /data/rows; wc -l </data/rows'"
        self.assertEqual(self.ask(f"swarmctl exec site_db.1 {script}"), ["999", "999", "3"])
        self.migrate("--back --timeout 1m site")
        self.assertEqual(self.ask(f"docker exec site-db-1 {script}"), ["999", "999", "4"])


class TodaysDocker(ComposeCase):
    machine_options = {"is_todays": True}

    def test_images_arrive(self):
        """Their IDs differ from those here, their dates have the machine's zone, and one has no date."""
        self.assertIn("io.containerd.snapshotter", self.sh("docker info"))
        self.assertRegex(self.sh("docker info -f '{{.SystemTime}}'"), r"\+05:30$")
        self.sh("mkdir undated; docker save box:1 | tar -xC undated")
        folder = self.home / "undated"
        (manifest,) = json.loads((folder / "manifest.json").read_text())
        config = json.loads((folder / manifest["Config"]).read_text())
        del config["created"], config["history"]
        self.write("undated/config.json", config)
        self.write("undated/manifest.json", [manifest | {"Config": "config.json", "RepoTags": ["undated:1"]}])
        self.sh("tar -cC undated --exclude index.json --exclude oci-layout . | docker load")
        self.write("site/Dockerfile", "FROM box:1\nRUN echo built >/built\n")
        web = {"build": ".", "image": "web:1"}
        services = {"db": {"volumes": ["data:/data"]}, "bare": {"image": "undated:1"}, "web": web}
        self.up("site", services, volumes={"data": {}})
        self.sh("docker exec site-db-1 touch /data/before")
        before = self.containers()
        self.deploy_unchanged(self.migrate("--take-over site"), "site")
        self.assertEqual(self.ask("swarmctl exec site_web.1 cat /built"), ["built"])
        self.sh("swarmctl exec site_db.1 touch /data/after")
        self.migrate("--back site")
        self.assertEqual((self.containers(), self.ask("docker exec site-db-1 ls /data")), (before, ["after", "before"]))
        # The images are here now, and must be recognized.
        self.sh("swarmctl volume rm site_data")
        self.assertNotIn("Copied image", self.migrate("--take-over site"))


class Failures(ComposeCase):
    def test_failed_copy_goes_back(self):
        """The container writes more at its stop than the plan has seen, and than fits here."""
        script = "trap 'head -c 60000000 /dev/urandom >/data/dump; exit' TERM; sleep 1000000 & wait"
        self.up("site", {"web": {"command": ["sh", "-c", script], "volumes": ["data:/data"]}}, volumes={"data": {}})
        self.sh("mkdir small; mount -t tmpfs -o size=50m tmpfs small; cp -a swarm/volumes/. small; "
                "mount --bind small swarm/volumes", self.machine.folder)
        before = self.containers()
        self.assertRegex(self.migrate("--take-over site", status=1), r"(?si)Stopping.*runs on Docker.*no space")
        self.assertEqual((self.containers(), self.services()), (before, {}))
        self.assertEqual(self.ask("docker exec site-web-1 stat -c %s /data/dump"), ["60000000"])
        self.assertEqual(self.ask("swarmctl volume ls -q; swarmctl config ls -q"), [])

    def test_crash_here_names_both_ways_on(self):
        """A task has written here, so only the user can decide."""
        script = "echo start >>/data/starts; [ ! -e /flags/broken ] && exec sleep 1000000"
        web = {"command": ["sh", "-c", script], "volumes": ["data:/data", "./flags:/flags"]}
        self.up("site", {"web": web}, volumes={"data": {}})
        before = self.containers()
        wait("it has started", lambda: "sleep" in self.ask("docker exec site-web-1 ps -o comm"))
        for side in ("docker", "swarmd"):
            self.write("site/flags/broken", "")
            output = self.sh("! swarmctl migrate compose --take-over --timeout 20s site")
            self.assertIn("--take-over site", output)
            self.assertIn("--back site", output)
            self.assertNotIn("Correct the program", output)
            self.assertEqual(self.ask("docker ps -q"), [])
            (self.home / "site/flags/broken").unlink()
            self.migrate(f"{OPTION[side]} site")
            if side == "docker":
                self.assertEqual((self.containers(), self.services()), (before, {}))
                wait("the starts here are kept", lambda: len(self.ask("docker exec site-web-1 cat /data/starts")) > 2)
                self.sh("swarmctl volume rm site_data")
        self.assertEqual(self.services(), {"site_web": "1/1"})

    def test_return_during_a_slow_stop(self):
        """Docker goes on with a stop whose client is gone, so the return has to wait for its end."""
        script = "echo start >>/log/events; trap 'echo term >>/log/events; sleep 8; exit' TERM; sleep 1000000 & wait"
        web = {"command": ["sh", "-c", script], "volumes": ["./log:/log"], "stop_grace_period": "1m"}
        self.up("site", {"web": web})
        before, events = self.containers(), self.home / "site/log/events"
        with self.migrating("--take-over site"):
            wait("the stop has begun", lambda: events.exists() and "term" in events.read_text())
        self.migrate("--back site")
        self.assertEqual(events.read_text().split()[-1], "start")
        self.assertEqual(self.containers(), before)

    def test_compose_up_from_habit(self):
        """Compose replaces the container, and gives the new one its restart policy."""
        self.up("site", {"web": {"volumes": ["data:/data"]}}, volumes={"data": {}})
        self.sh("mount -t tmpfs tmpfs /etc/systemd/system; "
                "echo 'ExecStart=/usr/bin/docker compose up -d' >/etc/systemd/system/site.service")
        self.assertIn("site.service", self.migrate("--take-over site"))
        self.sh("swarmctl exec site_web.1 touch /data/newer; docker compose up -d --force-recreate", "site")
        self.assertIn("--take-over site", self.migrate(status=1))
        self.assertIn("--force", self.migrate("--back site", status=1))
        self.migrate("--take-over site")
        self.migrate()
        self.machine.reboot()
        self.assertEqual(self.ask("docker ps -q"), [])
        wait("the task has its data", lambda: self.host.sh("swarmctl exec site_web.1 ls /data", status=None) == "newer")
        self.migrate("--back --force site")
        self.assertEqual(self.ask("docker exec site-web-1 ls /data"), ["newer"])


class Speed(ComposeCase):
    machine_options = {"in_memory": False}

    def test_large_volume(self):
        """Prints the time of the copy beside that of `cp -a` and `sync`. Half of the 2 GB is in files of 256 kB."""
        self.up("site", {"web": {"volumes": ["data:/data"]}}, volumes={"data": {}})
        (folder,) = self.ask("docker volume inspect -f '{{.Mountpoint}}' site_data")
        self.sh("head -c 1G /dev/urandom >large; mkdir small; split -b 256K -a 4 large small/; sync", folder)
        start = time.monotonic()
        self.sh(f"cp -a {folder} copy; sync")
        plain = time.monotonic() - start
        estimate = re.search(r"Downtime:\s+(.*)", self.migrate("site"))[1]
        lines = self.timed("--take-over site")
        stop, start = (next(when for line, when in lines if line.startswith(step)) for step in ("Stopping", "Starting"))
        sums = "sh -c 'cd /data; cat large small/* | md5sum'"
        self.assertEqual(self.ask(f"swarmctl exec site_web.1 {sums}"),
                         self.ask(f"docker run --rm -v site_data:/data box:1 {sums}"))
        self.figures = (f"2 GB: the stop and the copy took {start - stop:.1f} s, `cp -a` and `sync` {plain:.1f} s: "
                        f"{(start - stop) / plain:.1f} times as long. The plan said: {estimate}")


class Guide(ComposeCase):
    PAGE = "docs/start/from-compose.md"
    images = ("postgres:15", "box:1")
    machine_options = {"is_manager": False}

    def setUp(self):
        super().setUp()
        self.write("guide/shop/Dockerfile", 'FROM box:1\nCMD ["httpd", "-f", "-p", "80", "-h", "/etc"]\n')
        web = {"build": ".", "init": True, "ports": ["8080:80"], "restart": "always", "depends_on": ["db"]}
        db = {"image": "postgres:15", "environment": {"POSTGRES_PASSWORD": PASSWORD}, "restart": "always",
              "volumes": ["data:/var/lib/postgresql/data"]}
        self.write("guide/shop/compose.yml", {"services": {"web": web, "db": db}, "volumes": {"data": {}}})
        self.sh("docker compose up -d", "guide/shop")
        wait("the database is set up", lambda: "accepting" in self.host.sh(
            "docker exec shop-db-1 pg_isready -h 127.0.0.1", status=None))
        self.sh("docker exec shop-db-1 psql -U postgres -c 'CREATE TABLE orders AS VALUES (1), (2), (3)'")

    def test_page(self):
        # The reader's shell runs in the machine.
        self.write("bin/bash", f"#!/bin/sh\nexec {' '.join(self.machine.inside(self.home))} /bin/bash \"$@\"\n")
        (self.home / "bin/bash").chmod(0o755)
        steps = read_page(self.PAGE, [("/srv/shop", f"{self.home}/guide/shop")])
        follow(steps, self.home, os.environ | {"PATH": f"{self.home}/bin:{os.environ['PATH']}"})

    def test_everyday_commands(self):
        self.sh("swarmctl init; swarmctl migrate compose --take-over shop; docker save box:1 | swarmctl image load")
        # The row of `pull` would ask a registry.
        commands = re.findall(r"^\| `(?!pull|docker).* \| `([^`]*)` \|$", (ROOT / self.PAGE).read_text(), re.MULTILINE)
        self.assertEqual(commands[-1], "stack rm shop")
        for command in commands:
            self.sh(f"swarmctl {command}", "guide/shop")
        self.assertEqual(self.services(), {})


class ThreeMachines(ComposeCase):
    PAGE = "docs/start/three-machines.md"
    images = ("postgres:15", "django:3", "nginx:1")
    machine_options = {"is_manager": False, "spares": 2}

    def setUp(self):
        super().setUp()
        # Each machine has a /srv of its own, and `ssh` leads from the first one to the others.
        for machine in (self.machine, *self.host.others):
            run(*machine.inside(), "mount", "-t", "tmpfs", "tmpfs", "/srv")
        self.write("bin/bash", f"#!/bin/sh\nexec {' '.join(self.machine.inside('/srv'))} /bin/bash \"$@\"\n")
        for machine in self.host.others:
            self.enterContext(machine.serving_shell(f"{self.home}/bin/{machine.name}.sock"))
            # This stands for the registry of the public images.
            self.sh(f"docker save postgres:15 nginx:1 | swarmctl -H unix://{machine.sockets['swarmd']} image load")
        self.write("bin/ssh", SSH_CLIENT)
        self.sh("chmod +x bin/*; cp -a photos /srv")
        file, *self.steps = read_page(self.PAGE)
        self.write("compose.yml", file.content)
        self.sh(f"cd /srv/photos; cp {self.home}/compose.yml .; docker compose up -d")
        wait("the database is set up", lambda: "accepting" in self.host.sh(
            "docker exec photos-db-1 pg_isready -h 127.0.0.1", status=None))
        self.sh("docker exec photos-db-1 psql -U postgres -c 'CREATE TABLE orders (item text)'")

    def test_page(self):
        second = self.host.others[0]
        orders = Orders(self.machine.address)
        orders.start()
        self.addCleanup(setattr, orders, "is_over", True)

        def check():
            orders.await_more()
            acknowledged = {item for item, _ in orders.acknowledged}
            # Each replica gets one of the requests.
            for _ in range(3):
                stores = json.loads(self.host.sh(f"curl -fsS --max-time 20 {orders.address}:8080"))
                lost = {store: sorted(acknowledged - set(items)) for store, items in stores.items()}
                self.assertEqual(lost, {"rows": [], "files": []})

        # The functions that run before a command.
        before = {
            "swarmctl init": [check], "swarmctl service scale": [check], "swarmctl volume move": [check],
            "swarmctl node drain": [check],
            "swarmctl node demote": [lambda: setattr(orders, "address", second.address), check],
        }
        steps = []
        for step in self.steps:
            steps += [*next((before.pop(start) for start in before if step.text.startswith(start)), []), step]
        self.assertEqual(before, {})
        follow(steps, self.home, os.environ | {"PATH": f"{self.home}/bin:{os.environ['PATH']}"}, WAIT_SECONDS)
        self.machine.stop()
        self.machine = self.host.machine = second
        check()
        self.sh("cd /srv/photos; swarmctl stack deploy")
        check()
        self.figures = (f"{len(orders.acknowledged)} orders; the site was away for {orders.longest_gap(0):.1f} s "
                        "at the longest")


# `make test-cluster` runs these.
QUICK = ("Shop.test_there_and_back", "Guide.test_page", "OwnFiles.test_they_stop_a_take_over")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("programs", type=Path, help="the folder with swarmd, swarmctl and container-init")
    parser.add_argument("names", nargs="*", help="only these classes or CLASS.TESTs, or `quick`")
    parser.add_argument("--xunit", type=Path, help="write the outcomes to this file")
    options = parser.parse_intermixed_args()
    if os.geteuid() == 0 and os.getpid() != 1:
        os.execv(ROOT / "Tests/harness/inside.sh", ["inside.sh", sys.executable, "-B", *sys.argv])
    if os.getpid() == 1 and (child := os.fork()):
        # A machine cannot end while the orphan of a killed command is not reaped.
        while (ended := os.wait())[0] != child:
            pass
        return os.waitstatus_to_exitcode(ended[1])
    ComposeCase.programs, loader, module = options.programs, unittest.defaultTestLoader, sys.modules[__name__]
    names = [test for name in options.names for test in (QUICK if name == "quick" else [name])]
    outcomes = []
    for test in flattened(loader.loadTestsFromNames(names, module) if names else loader.loadTestsFromModule(module)):
        log = ROOT / f".build/compose-migration/{test.id().partition('.')[2]}.log"
        log.parent.mkdir(parents=True, exist_ok=True)
        with log.open("w") as file, contextlib.redirect_stdout(file):
            outcomes.append(outcome_of(test))
        print(outcomes[-1], flush=True)
        if outcomes[-1].state == State.FAILED:
            print(f"its log is {log}", flush=True)
    if options.xunit:
        write_xunit(outcomes, options.xunit)
    print(summary(outcomes))
    return int(any(outcome.state == State.FAILED for outcome in outcomes))


if __name__ == "__main__":
    sys.exit(main())
