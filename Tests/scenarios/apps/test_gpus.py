"""GPUs from CDI files. /dev/fuse stands for the card, and a tiny library for its driver."""

import io
import json
import os
import re
import shutil
import tarfile
from pathlib import Path
from typing import Any

from harness import IMAGE, PYTHON
from harness.commands import run
from harness.guides import follow, read_page
from harness.hosts import HostCase

GPU_IMAGE = "gpu:1"
LIBRARY = 'const char *version(void) { return "VERSION"; }'
# Like a CUDA program, it opens the card, and a name of the driver that only the linker's cache knows.
PROGRAM = r"""
#include <dlfcn.h>
#include <fcntl.h>
#include <stdio.h>
int main(void) {
    if (open("/dev/nvidia0", O_RDWR) < 0) return puts("no card"), 0;
    void *driver = dlopen("libfake.so.1", RTLD_NOW);
    puts(driver ? ((const char *(*)(void))dlsym(driver, "version"))() : dlerror());
    return 0;
}
"""
# Finds the root as NVIDIA's hooks do.
HOOK = f"""#!{PYTHON}
import json, os, subprocess, sys, time
if "OF_THE_SERVICE" in os.environ:
    sys.exit("the hook has the container's variables")
if sys.argv[1] == "fail":
    sys.exit("the first line\\nthe driver is not loaded")
if sys.argv[1] == "hang":
    time.sleep(999)
with open(json.load(sys.stdin)["bundle"] + "/config.json") as file:
    root = json.load(file)["root"]["path"]
with open(root + "/etc/ld.so.conf", "w") as file:
    file.write("/usr/lib/fake\\n")
subprocess.run(["/sbin/ldconfig", "-r", root], check=True)
"""
IDLE = {"image": GPU_IMAGE, "command": "sleep 999", "stop_signal": "KILL", "user": "1000:1000"}


def reserving(**device: object) -> dict[str, Any]:
    return {"deploy": {"resources": {"reservations": {"devices": [device | {"capabilities": ["gpu"]}]}}}}


class GPUCase(HostCase):
    """The last node has a folder of CDI files, which is `cdi` for the test."""

    cdi: Path
    driver: Path

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.cdi, cls.driver = cls.bed.work / "cdi", cls.bed.work / "driver"
        cls.cdi.mkdir()
        cls.driver.mkdir()
        # The nodes of a lab share /run.
        cls.bed.on(cls.nodes[-1], "sh", "-ec", f"mkdir -p /run/cdi; mount --bind {cls.cdi} /run/cdi")
        (cls.driver / "hook").write_text(HOOK)
        (cls.driver / "hook").chmod(0o755)
        cls.import_gpu_image()
        cls.install_driver("1.2")
        cls.describe_card("1.2")

    @classmethod
    def import_gpu_image(cls) -> None:
        """Adds the program and its C library. As in Debian, /lib is a link to usr/lib."""
        program = cls.bed.work / "compute"
        run("gcc", "-o", program, "-xc", "-", "-ldl", input=PROGRAM)
        files = {f"usr{path.removeprefix('/usr')}": path for path in re.findall(r"/\S+", run("ldd", program).stdout)}
        archive = shutil.copy(cls.image_archive, cls.bed.work / "gpu.tar")
        with tarfile.open(archive, "a") as image:
            for name, path in (files | {"bin/compute": program}).items():
                content = Path(path).read_bytes()
                entry = tarfile.TarInfo(name)
                entry.size, entry.mode = len(content), 0o755
                image.addfile(entry, io.BytesIO(content))
        for node in cls.nodes:
            cls.lab.on(node, "image", "import", "--change", "ENV NVIDIA_VISIBLE_DEVICES=all", str(archive), GPU_IMAGE)

    @classmethod
    def install_driver(cls, version: str) -> None:
        for old in cls.driver.glob("libfake.*"):
            old.unlink()
        options = ("-shared", "-fPIC", "-Wl,-soname,libfake.so.1", "-o", cls.driver / f"libfake.so.{version}")
        run("gcc", *options, "-xc", "-", input=LIBRARY.replace("VERSION", version))

    @classmethod
    def hook(cls, action: str, name: str = "createContainer") -> dict[str, Any]:
        return {"hookName": name, "path": str(cls.driver / "hook"), "args": ["hook", action]}

    @classmethod
    def describe(cls, kind: str, devices: dict[str, Any], common: dict[str, Any]) -> None:
        listed = [{"name": name, "containerEdits": edits} for name, edits in devices.items()]
        file = {"cdiVersion": "0.7.0", "kind": kind, "devices": listed, "containerEdits": common}
        (cls.cdi / "new").write_text(json.dumps(file))
        (cls.cdi / "new").rename(cls.cdi / f"{kind.split('.')[0]}.json")

    @classmethod
    def describe_card(cls, version: str) -> None:
        """Only the group that the file adds may open the card."""
        node = {"path": "/dev/nvidia0", "hostPath": "/dev/fuse", "fileMode": 0o660, "uid": 0, "gid": 44}
        card = {"deviceNodes": [node], "additionalGids": [44]}
        mount = {
            "hostPath": str(cls.driver / f"libfake.so.{version}"),
            "containerPath": f"/lib/fake/libfake.so.{version}",
            "options": ["ro", "nosuid", "nodev", "rbind", "rprivate"],
        }
        common = {"env": ["NVIDIA_VISIBLE_DEVICES=void"], "mounts": [mount], "hooks": [cls.hook("update-ldcache")]}
        cls.describe("nvidia.com/gpu", {"0": card, "all": card}, common)

    def await_devices(self, *names: str) -> None:
        def reported() -> list[str]:
            devices = self.bed.get(f"/nodes/{self.nodes[-1]}")["Description"].get("Devices") or []
            return [name.removeprefix("nvidia.com/gpu=") for name in devices if name.startswith("nvidia")]

        self.becomes(reported, list(names))

    def computed(self, container: str) -> str:
        """The version of the driver that a program in the container finds."""
        return self.swarmctl("exec", container, "compute").text


class GPUGuide(GPUCase):
    workers, budget_seconds = 0, 30

    def test_guide(self) -> None:
        program = self.driver / "nvidia-smi"
        program.write_text('#!/bin/sh\necho "GPU 0: NVIDIA $(compute)"\n')
        program.chmod(0o755)
        file = json.loads((self.cdi / "nvidia.json").read_text())
        mount = {"hostPath": str(program), "containerPath": "/bin/nvidia-smi", "options": ["ro", "rbind"]}
        file["containerEdits"]["mounts"].append(mount)
        self.describe(file["kind"], {d["name"]: d["containerEdits"] for d in file["devices"]}, file["containerEdits"])
        self.await_devices("0", "all")
        replacements = [
            ("image: ollama/ollama", f"image: {GPU_IMAGE}\n    command: sleep 999"),
            ("deploy -c", "deploy --resolve-image never -c"),
            ("NVIDIA …", "NVIDIA 1.2"),
        ]
        variables = {"PATH": f"{self.programs}:{os.environ['PATH']}", "SWARM_HOST": self.bed.socket()}
        follow(read_page("docs/apps/gpus.md", replacements), self.folder, os.environ | variables)
        self.assertIn("nvidia.com/gpu=0", self.swarmctl("node", "ls", "--format", "{{.Devices}}").text)


class SharedGPU(GPUCase):
    workers, at_once, budget_seconds = 1, 4, 50

    def run_on_n2(self, *words: str, **options: Any) -> Any:
        return self.swarmctl("run", "--rm", *words, node="n2", **options)

    def test_services_ask_in_each_documented_way_and_share_the_card(self) -> None:
        ways = {
            "count": reserving(driver="nvidia", count=1) | {"environment": {"OF_THE_SERVICE": "1"}},
            "ids": reserving(driver="nvidia", device_ids=["0"]) | {"read_only": True},
            "cdi": reserving(driver="cdi", device_ids=["nvidia.com/gpu=0"]),
            "gpus": {"gpus": "all"},
            "runtime": {"runtime": "nvidia"},
            "named": {"devices": ["nvidia.com/gpu=all"]},
        }
        self.await_devices("0", "all")
        # The edition prefers a user namespace, which does not fit.
        self.deploy({"x-swarm-edition": 2027, "services": {key: IDLE | way for key, way in ways.items()}})
        for key in ways:
            self.assertEqual([task.node for task in self.task_history(f"{self.name}_{key}")], ["n2"], key)
            self.assertEqual(self.computed(f"{self.name}_{key}.1"), "1.2", key)

    def test_plain_container_gets_the_card_by_a_request_and_never_by_a_variable(self) -> None:
        script = "compute; echo $NVIDIA_VISIBLE_DEVICES"
        self.assertEqual(self.run_on_n2("--gpus", "all", GPU_IMAGE, "sh", "-c", script).text, "1.2\nvoid")
        self.assertEqual(self.run_on_n2("--runtime", "nvidia", GPU_IMAGE, "compute").text, "1.2")
        self.assertEqual(self.run_on_n2("--runtime", "nvidia", IMAGE, "sh", "-c", "ls /dev/nvidia0 || :").text, "")
        self.assertEqual(self.run_on_n2(GPU_IMAGE, "sh", "-c", script).text, "no card\nall")
        self.assertEqual(self.docker("run", "--rm", "--gpus", "all", GPU_IMAGE, "compute", node="n2").text, "1.2")

    def test_info_has_the_devices_and_the_runtime(self) -> None:
        without, having = self.bed.get("/info", "n1"), self.bed.get("/info", "n2")
        self.assertIn({"Source": "cdi", "ID": "nvidia.com/gpu=0"}, having["DiscoveredDevices"])
        self.assertEqual(["nvidia" in info["Runtimes"] for info in (without, having)], [False, True])

    def test_refusals_say_what_to_do(self) -> None:
        self.fails_with("nvidia-ctk cdi generate", self.swarmctl, "run", "--rm", "--gpus", "all", IMAGE, "true")
        self.fails_with("the known ones are nvidia.com/gpu=0", self.run_on_n2, "--gpus", "2", IMAGE, "true")
        required = ("--gpus", "all", "--userns", "required", IMAGE, "true")
        self.fails_with("requires a user namespace", self.run_on_n2, *required)

    def test_hook_that_fails_or_hangs_fails_the_start(self) -> None:
        hooks = {"fail": self.hook("fail", "createRuntime"), "hang": self.hook("hang") | {"timeout": 1}}
        self.describe("example.com/card", {name: {"hooks": [hook]} for name, hook in hooks.items()}, {})
        for name, text in (("fail", "exit code 1: the driver is not loaded"), ("hang", "has not ended after 1 s")):
            words = ("--device", f"example.com/card={name}", IMAGE, "true")
            self.fails_with(f"hook {name}: {text}", self.run_on_n2, *words)

    def test_deployer_needs_an_allowance(self) -> None:
        self.await_devices("0", "all")
        self.bed.enrol("ann", "--deploy", self.name)
        file = self.write("a.yml", {"services": {"web": IDLE | {"gpus": "all"}}})
        deploy = self.command_of("ann", "swarmctl", "stack", "deploy", "--resolve-image=never", "-c", file, self.name)
        self.fails_with("nvidia.com/gpu=all", self.execute, *deploy)
        self.swarmctl("stack", "allow", self.name, "--device", "nvidia.com/gpu=*")
        self.execute(*deploy)
        self.assertEqual(self.computed(f"{self.name}_web.1"), "1.2")


class ChangingDriver(GPUCase):
    is_story, budget_seconds = True, 50

    def test_broken_file_is_named_and_leaves_the_card_usable(self) -> None:
        fault = "/var/run/cdi/broken.yaml: line 2"
        (self.cdi / "broken.yaml").write_text("devices: [\n")
        self.until("status names the file", lambda: fault in self.swarmctl("status", must_succeed=False).output)
        self.await_devices("0", "all")
        self.deploy({"services": {"web": IDLE | {"gpus": "all"}}}, stack="gpu")
        options = ("--name", "plain", "--restart", "always", "--stop-signal", "KILL", "--gpus", "all")
        self.swarmctl("run", "-d", *options, GPU_IMAGE, "sleep", "999")
        self.assertEqual([self.computed("gpu_web.1"), self.computed("plain")], ["1.2", "1.2"])
        (self.cdi / "broken.yaml").unlink()
        self.until("status forgets it", lambda: fault not in self.swarmctl("status", must_succeed=False).output)

    def test_next_start_gets_the_new_driver(self) -> None:
        self.install_driver("1.3")
        self.fails_with("libfake.so.1.2, which does not exist", self.swarmctl, "restart", "plain")
        self.describe_card("1.3")
        self.swarmctl("restart", "plain")
        self.swarmctl("service", "update", "--force", "gpu_web")
        self.assertEqual([self.computed("gpu_web.1"), self.computed("plain")], ["1.3", "1.3"])

    def test_containers_wait_for_a_file_that_is_late_after_a_boot(self) -> None:
        self.crash_node("n1")
        (self.cdi / "nvidia.json").unlink()
        self.start("n1", "--generic-resource", "card=nvidia.com/gpu=0")
        self.await_devices()
        self.until("the container waits", lambda: "container plain waits for a device" in self.daemon_log("n1"))
        # The scheduler does not know that this unit is a device, so its task waits on the node.
        options = ("--detach", "--no-resolve-image", "--name", "own", "--generic-resource", "card=1")
        self.swarmctl("service", "create", *options, GPU_IMAGE, "sleep", "999")

        def messages() -> str:
            return str([task["Status"]["Message"] for task in self.bed.get("/tasks", filters={"service": ["own"]})])

        self.until("the task names the remedy", lambda: "nvidia-ctk cdi generate" in messages())
        self.describe_card("1.3")
        for container in ("gpu_web.1", "plain", "own.1"):
            self.becomes(lambda name=container: self.computed(name), "1.3")
        self.assertEqual(len(self.task_history("own")), 1)
        self.assertEqual([task for task in self.task_history("gpu_web") if "device" in task.error], [])
        self.assertEqual(self.bed.get("/containers/plain/json")["RestartCount"], 0)
