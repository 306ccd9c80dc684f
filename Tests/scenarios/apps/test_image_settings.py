"""An image's configuration and files apply to its containers."""

import json

from harness import eventually
from harness.apps import AppCase, pinned_to
from harness.disks import VOLUMES

# The only node that has the tests' images.
NODE = "n2"
CAP_NET_ADMIN, CAP_SYS_ADMIN = 1 << 12, 1 << 21
UNIQUE = "date +%N >unique"
CONTENT = """
mkdir -p data/inner; echo first > data/file; chmod 0640 data/file; chown 1000:1000 data data/file
chmod 0750 data; ln -s file data/link; ln -s /etc/shadow data/outside; echo x > data/inner/deep
chmod 4755 data/inner/deep; mkdir away; ln -s ../../../../../../../../root away/up
"""


class ImageSettings(AppCase):
    workers, budget_seconds = 2, 90

    def image(self, name: str, files: str, *instructions: str) -> None:
        """Imports IMAGE with the files that a script adds, and with Dockerfile instructions for its configuration."""
        changes = [f"--change={instruction}" for instruction in instructions]
        self.swarmctl("image", "import", self.layer(files), name, *changes, node=NODE)

    def create(self, name: str, *words: str) -> None:
        self.create_service(name, pinned_to(NODE), *words)

    def test_user_workdir_environment_command_and_stop_signal_come_from_the_image(self) -> None:
        volumes = self.volume_names(NODE)
        script = "trap 'echo got usr1; exit 0' USR1; echo $GREETING:$(id -u):$(pwd):$(stat -c %F /anonymous); "
        script += "grep -c /anonymous /proc/mounts; while true; do sleep 0.1; done"
        settings = ["USER app", "WORKDIR /work", "ENV WORD=hello", "ENV GREETING=$WORD", "ONBUILD RUN true"]
        settings += ["STOPSIGNAL SIGUSR1", "VOLUME /anonymous", 'ENTRYPOINT ["/bin/sh", "-c"]']
        files = "mkdir work; echo app:x:1000:1000:app:/:/bin/sh >>etc/passwd"
        self.image("configured:1", files, *settings, f"CMD {json.dumps([script])}")
        self.create("configured", "--stop-grace-period=5s", "configured:1")
        self.await_log("configured", "hello:1000:/work:directory\n1")
        # The name moves to an image with another signal: the running task keeps its own image's.
        self.image("configured:1", UNIQUE, "STOPSIGNAL SIGKILL", 'CMD ["sleep", "1000"]')
        self.update_service("configured", "--force", "--detach")
        # The log of a replaced task stays available.
        self.await_log("configured", "got usr1")
        self.swarmctl("service", "rm", "configured")
        # The anonymous volume goes with its task.
        self.becomes(lambda: self.volume_names(NODE), volumes)

    def test_image_with_a_repeated_layer_runs_with_the_services_user_and_capabilities(self) -> None:
        """Builders produce such images: the empty layer of WORKDIR appears twice. Its uid 0 has a numeric name."""
        passwd = r"mkdir etc; printf '1000:x:0:0::/:/bin/sh\nroot:x:0:0::/:/bin/sh\n' >etc/passwd"
        work, top = (self.layer(script, has_busybox=False) for script in ("mkdir work", passwd))
        self.load_image(NODE, "twice:1", [self.layer(), work, top, work], WorkingDir="/work")
        look = "pwd; id -u; grep CapBnd /proc/self/status; exec sleep 1000"
        self.create("twice", "--user=1000", "--cap-add=ALL", "--cap-drop=sys_admin", "twice:1", "sh", "-c", look)
        folder, user, _, capabilities = self.await_log("twice", "CapBnd").split()
        self.assertEqual([folder, user], ["/work", "1000"])
        self.assertEqual(int(capabilities, 16) & (CAP_NET_ADMIN | CAP_SYS_ADMIN), CAP_NET_ADMIN)
        self.swarmctl("service", "rm", "twice")

    def test_images_and_volumes_in_use_cannot_be_removed(self) -> None:
        self.image("used:1", UNIQUE)
        self.create("user", "--init", "--mount=type=volume,src=inuse,dst=/data", "used:1", "sleep", "1000")
        # The daemon still knows what is in use after a restart.
        self.restart_worker(NODE)
        self.fails_with("container user.1.", self.swarmctl, "image", "rm", "used:1", node=NODE)
        self.fails_with("in use", self.swarmctl, "volume", "rm", "inuse", node=NODE)
        self.swarmctl("service", "rm", "user")
        eventually(lambda: self.swarmctl("image", "rm", "used:1", node=NODE))
        eventually(lambda: self.swarmctl("volume", "rm", "inuse", node=NODE))

    def test_health_check_of_the_image_runs_unless_disabled(self) -> None:
        command = json.dumps(["sh", "-c", '[ "$READY" = never ] || touch /tmp/ok; exec sleep 1000'])
        self.image("checked:1", "", "HEALTHCHECK --interval=200ms --retries=3 CMD test -e /tmp/ok", f"CMD {command}")
        self.create("checked", "checked:1")
        [task] = self.running_tasks("checked")
        self.assertIn('"Health": "healthy"', json.dumps(self.bed.get(f"/tasks/{task.id}")))
        self.assertIn("test -e /tmp/ok", self.bed.get("/images/checked:1/json", NODE)["Config"]["Healthcheck"]["Test"])

        # The check outlives the daemon that read it from the image.
        self.restart_worker(NODE)
        self.assertEqual(self.task_ids("checked"), {task.id})
        self.on(NODE, "rm", f"/proc/{self.task_pid('checked', NODE)}/root/tmp/ok")
        eventually(lambda: self.assertIn("unhealthy", self.bed.get(f"/tasks/{task.id}")["Status"].get("Err", "")))

        self.create("unchecked", "--no-healthcheck", "--env=READY=never", "checked:1")
        self.assertEqual(self.task_nodes("unchecked"), [NODE])
        self.swarmctl("service", "rm", "checked", "unchecked")

    def test_empty_volume_gets_the_images_content(self) -> None:
        """Docker's rule: an empty volume is populated once with the image's content at its mount point."""

        def create(name: str, mount: str, image: str, script: str) -> None:
            self.create(name, f"--mount=type=volume,{mount}", image, "sh", "-c", f"{script}; exec sleep 1000")

        self.image("content:1", CONTENT)
        look = "stat -c '%n %a %u:%g %F' /data /data/file /data/inner/deep; readlink /data/link; readlink /data/outside"
        create("filled", "source=filled,target=/data", "content:1", f"{look}; cat /data/file")
        expected = ["/data 750 1000:1000 directory", "/data/file 640 1000:1000 regular file"]
        expected += ["/data/inner/deep 4755 0:0 regular file", "file", "/etc/shadow", "first"]
        self.assertEqual(self.await_log("filled", "first").splitlines(), expected)

        # Once populated, the volume holds user data: another image's content does not overwrite it.
        self.swarmctl("service", "rm", "filled")
        self.image("content:2", "mkdir data; echo second > data/file; echo more > data/more")
        create("again", "source=filled,target=/data", "content:2", "cat /data/file; ls /data")
        self.assertEqual(self.await_log("again", "outside"), "first\nfile\ninner\nlink\noutside")

        create("bare", "source=bare,target=/data,volume-nocopy=true", "content:1", "ls /data | wc -l")
        self.becomes(lambda: self.logs("bare"), "0")

        # A symlink that points out of the image resolves within the image's root, never the node's.
        create("escape", "source=escape,target=/away/up", "content:1", "ls -A /root /away/up | wc -l")
        self.until("the task has looked", lambda: self.logs("escape"))
        self.assertEqual(self.on(NODE, "ls", "-A", f"{VOLUMES}/escape/_data").stdout, "")
        self.swarmctl("service", "rm", "again", "bare", "escape")
