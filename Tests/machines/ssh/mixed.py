"""Clusters of two architectures.

`a` is x86-64. `b` is too, but its swarmd and containers see i686. `pi` is an emulated ARM64 with pages of 16 KiB.
"""

import json
import re
import shlex
import subprocess
from itertools import product
from pathlib import Path

from lab import Machine, run, wait_for

FILES = Path(".build/arm64-machine")
SECRETS = [f"secret{number}" for number in range(20)]
# `web` is built for the node that deploys. Each node has its own `tools`, as with a multi-platform image.
STACK = {
    "x-ship-files": True,
    "services": {
        "web": {
            "build": ".",
            "init": True,
            "command": "httpd -f -h /www",
            "ports": ["8080:80"],
            "deploy": {"replicas": 3},
        },
        "tools": {
            "image": "tools:1",
            "init": True,
            "command": "sleep 100000",
            "secrets": SECRETS,
            "volumes": ["./shipped:/shipped:ro"],
            "deploy": {"mode": "global"},
        },
    },
    "secrets": {name: {"file": "shipped/word"} for name in SECRETS},
}
DOCKERFILE = "FROM tools:1\nRUN uname -m >/www/index.html && head -c 3000000 /dev/zero >/www/large\n"
ARCHITECTURES = {"a": "x86_64", "b": "i686", "pi": "aarch64"}


class EmulatedMachine(Machine):
    def boot(self):
        link = f"p-{self.name}"
        run("ip", "tuntap", "add", link, "mode", "tap")
        run("ip", "link", "set", link, "master", "lab0", "up")
        key = (self.lab.folder / "key.pub").read_text().split()[1]
        command = f"""qemu-system-aarch64 -nodefaults -no-user-config -no-reboot -display none -serial stdio
            -machine virt -cpu cortex-a76 -m 3072 -kernel {FILES}/kernel -initrd {FILES}/initramfs
            -drive file={FILES}/disk,format=raw,if=virtio,snapshot=on
            -netdev tap,id=net,ifname={link},script=no,downscript=no -device virtio-net-pci,netdev=net,romfile=
            -append 'console=ttyAMA0 quiet panic=-1 mitigations=off ADDRESS={self.address} KEY={key}'"""
        with open(self.lab.folder / f"{self.name}.log", "w") as log:
            self.process = subprocess.Popen(shlex.split(command), stdin=subprocess.DEVNULL, stdout=log, stderr=log)


def write_project(machine):
    machine.sh(f"""set -e
        sh -c {shlex.quote(Path("deploy/examples/web/image.sh").read_text())} image.sh .
        swarmctl import web.tar tools:1
        mkdir -p shop/shipped
        printf x >shop/shipped/word
        echo {shlex.quote(DOCKERFILE)} >shop/Dockerfile
        echo {shlex.quote(json.dumps(STACK))} >shop/compose.yml""")


def deploy_and_check(manager):
    # A lookup would tie `tools` to the platform of the manager's own image.
    manager.sh("cd shop && swarmctl stack deploy -c compose.yml --resolve-image never")
    manager.sh("swarmctl service scale web=5")
    # Failed tasks are listed too, so none may have been tried on the other node.
    places = manager.sh("swarmctl service ps web --format '{{.Node}}'").split()
    assert places == [manager.name] * 5, places
    for machine in manager.lab.machines.values():
        page = wait_for("the published port", lambda m=machine: m.attempt("busybox wget -qO- 127.0.0.1:8080").stdout)
        assert page.strip() == ARCHITECTURES[manager.name], page
        script = "uname -m; cat /run/secrets/* | wc -c; wget -qO- web/large | wc -c; cat /shipped/word"
        found = machine.sh(f"swarmctl exec $(swarmctl ps -q -f name=shop_tools) sh -c '{script}'").split()
        assert found == [ARCHITECTURES[machine.name], "20", "3000000", "x"], found
    print(f"# the stack that {manager.name} has built and deployed works on both nodes")


def reported_architecture(lab, package):
    folder = "/etc/systemd/system/swarmd.service.d"
    lab["b"].sh(f"mkdir {folder} && printf '[Service]\\nPersonality=x86\\n' >{folder}/i686.conf")
    lab.swarmctl("init", "root@a", "root@b", "--package", package)
    for machine in lab.machines.values():
        write_project(machine)
    manager = lab["a"]
    deploy_and_check(manager)

    # `b` has fewer tasks now, so the scheduler would prefer it for each of these.
    check = {"command": ["sh", "-c", "uname -m | cmp - /www/index.html"]}
    for number, (hook, option) in enumerate(product([check, check | {"image": "shop-web"}], ["always", "changed"])):
        web = {"environment": {"N": number}, "x-pre-deploy": hook, "deploy": {"update_config": {"parallelism": 0}}}
        change = {"services": {"web": web}}
        manager.sh(f"echo {shlex.quote(json.dumps(change))} >shop/hook.yml")
        manager.sh(f"cd shop && swarmctl stack deploy -c compose.yml -c hook.yml --resolve-image {option}")
    manager.sh("swarmctl service create --name plain --replicas 2 shop-web sleep 100000")
    manager.sh("swarmctl service rollback shop_web")
    assert set(manager.sh("swarmctl service ps plain shop_web --format '{{.Node}}'").split()) == {"a"}


def through_ssh(lab, packages):
    assert lab["pi"].sh("getconf PAGESIZE") == "16384"
    options = [f"--package={package}" for package in packages]
    lab.swarmctl("init", "root@a", *options)
    lab.swarmctl("node", "add", "root@pi", *options)
    for machine in lab.machines.values():
        write_project(machine)
    deploy_and_check(lab["a"])


def client_image(lab):
    """The ARM64 machine stands in for a Mac: it runs the image, whose ssh reaches the manager."""
    run("deploy/release/client/image.sh", ".build/arm64", lab.folder)
    (image,) = lab.folder.glob("swarmctl-image-*-aarch64.tgz")
    with image.open("rb") as file:
        run("ssh", "root@pi", "swarmctl load", stdin=file, env=lab.environment)
    key = (lab.folder / "key").read_text()
    listed = lab["pi"].sh(f"""set -e
        mkdir keys
        printf %s {shlex.quote(key)} >keys/id_ed25519
        echo 'StrictHostKeyChecking accept-new' >keys/config
        swarmctl run --rm --pull never --read-only --tmpfs /root/.ssh -v contexts:/root/.docker -v $PWD/keys:/ssh:ro \\
            -e SWARM_HOST=ssh://root@{lab["a"].address} swarmctl node ls""")
    assert listed.count("Ready") == 2, listed
    print("# the client's image for ARM64 has listed the nodes")


def upgrade(lab, packages):
    for machine in lab.machines.values():
        # One more byte makes it another build.
        machine.sh("cd /usr/bin && cp swarmd other && echo >>other && mv other swarmd && systemctl restart swarmd")
    wait_for("both nodes", lambda: lab["a"].attempt("swarmctl node ls").stdout.count("Ready") == 2)
    lab.swarmctl("upgrade", "--yes", *packages)
    for machine in lab.machines.values():
        machine.sh("cd / && grep usr/bin/swarmd /var/lib/dpkg/info/swarmd.md5sums | md5sum --check")
    print("# each node was upgraded with its package")


def readme_commands(lab):
    for name in ("pi", "a"):
        lab[name].sh("swarmctl leave --force")
    lab["a"].sh(re.search(r"swarmctl join \S+", lab["pi"].sh("swarmctl init"))[0])
    deploy_and_check(lab["pi"])
