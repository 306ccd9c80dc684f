"""A signed release as its users meet it: the install script, and the image with swarmctl and ssh."""

import os
import re
import shlex
import shutil
import subprocess
from pathlib import Path

from lab import run, wait_for

# Each machine serves the release to itself.
SERVER = "127.0.0.1:8100"
INSTALL = f"curl -fsS http://{SERVER}/install.sh | sh -s --"
PROJECT = {
    "Dockerfile": "FROM scratch\nADD web.tar \\\n  /\nCOPY . /context\nENV BUILT=built\n",
    ".dockerignore": "unwanted\n",
    "unwanted": "",
    ".env": "PORT=8080\n",
    "shipped/file": "",
    "web.env": "WORD=word\n",
    "compose.yml": """services:
  web:
    build: .
    init: true
    env_file: web.env
    volumes: ["./shipped:/shipped:ro"]
    ports: ["${PORT}:80"]
    command:
      - sh
      - -c
      - |
        echo "$$BUILT,$$WORD,$$(ls /shipped),$$(ls /context/unwanted)." | tr '\\r' R >/www/index.html
        exec httpd -f -h /www
""",
}


def path_on(machine, path):
    return machine.lab.folder / machine.name / "root" / path.lstrip("/")


def publish(lab, programs):
    """Signs a release with a new key, and serves it. `other.asc` is a valid signature by another key."""
    folder, keys = lab.folder / "release", lab.folder / "gnupg"
    keys.mkdir(mode=0o700)
    settings = os.environ | {"GNUPGHOME": str(keys), "RELEASE_URL": f"http://{SERVER}", "PACKAGE_COMPRESSION": "none"}
    try:
        for name in ("signer", "stranger"):
            run("gpg", "--batch", "--passphrase", "", "--quick-generate-key", name, "ed25519", "sign", env=settings)
        run("deploy/release/release.sh", programs, folder, "signer", env=settings)
        run("gpg", "-u", "stranger", "-abo", folder / "other.asc", folder / "SHA256SUMS", env=settings)
        (folder / "other.gpg").write_bytes(subprocess.check_output(["gpg", "--export", "stranger"], env=settings))
    finally:
        run("gpgconf", "--kill", "gpg-agent", env=settings)
    for machine in lab.machines.values():
        shutil.copytree(folder, path_on(machine, "/var/release"), copy_function=os.link)
        machine.sh(f"busybox httpd -p {SERVER} -h /var/release </dev/null >/dev/null 2>&1")


def refused(machine, script, reason):
    result = machine.attempt(script)
    assert result.returncode != 0 and reason in result.stderr, f"{script}:\n{result.stdout}{result.stderr}"


def changed_files(machine):
    for option, change, reason in [
        ("", "echo >>$(echo *.deb)", "differs from the file that was signed"),
        ("--client", "echo >>$(echo *.tar.gz)", "differs from the file that was signed"),
        ("", "echo >>$(echo *.deb) && sha256sum *.deb >SHA256SUMS", "not signed by the release's key"),
        ("", "mv other.asc SHA256SUMS.asc && mv other.gpg swarm-keyring.gpg", "not signed by the release's key"),
        ("", "rm SHA256SUMS.asc", "cannot get"),
    ]:
        machine.sh("cd /var/release && rm -rf changed && mkdir changed && cp SHA256SUMS *.* changed")
        machine.sh(f"cd /var/release/changed && {change}")
        refused(machine, f"{INSTALL} {option} http://{SERVER}/changed", reason)
        machine.sh("! command -v swarmctl && ! ls /var/cache/swarm-install.*")
    refused(machine, "setarch linux32 sh /var/release/install.sh --client", "has no swarm-")


def bad_day(machine):
    machine.sh(
        "for n in $(seq 2 $(($(wc -l </var/release/install.sh) - 1))); do\n"
        "! head -n $n /var/release/install.sh | sh || exit 1; done"
    )
    for tool in ("sha256sum", "tar"):
        machine.sh(f"mv /usr/bin/{tool} /usr/bin/away")
        refused(machine, f"{INSTALL} --client", f"{tool} is missing")
        machine.sh(f"mv /usr/bin/away /usr/bin/{tool}")
    refused(machine, "flock /run/swarmctl-machine.lock sh /var/release/install.sh", "is changing this machine")
    machine.sh("mount -t tmpfs -o size=1m tmpfs /usr/local/bin")
    refused(machine, f"{INSTALL} --client", "the installed files are unchanged")
    assert machine.sh("ls /usr/local/bin && umount /usr/local/bin") == ""


def installations(debian, other):
    debian.sh(f"{INSTALL} --client && swarmctl --version && ! command -v swarmd")
    refused(debian, INSTALL, "would hide")
    debian.sh(f"rm /usr/local/bin/swarmctl && {INSTALL} && dpkg --status swarmd && swarmctl init")
    refused(debian, f"{INSTALL} --client", "leave out --client")
    refused(debian, f"echo SWARMD_OPTIONS=--unknown >>/etc/swarm/swarmd.conf && {INSTALL}", "does not start")
    debian.sh(f"sed -i '$d' /etc/swarm/swarmd.conf && {INSTALL} && swarmctl node ls")

    # The first attempt ends after the files are in place.
    other.sh("mv /usr/bin/apt-get /usr/bin/apt-get.away")
    other.sh(f"ln -s /bin/false /tmp/systemd-sysusers && PATH=/tmp:$PATH && ! {INSTALL}")
    other.sh(f"{INSTALL} && mv /usr/bin/apt-get.away /usr/bin/apt-get && systemctl is-enabled swarmd")
    daemon = "systemctl show --property MainPID --value swarmd"
    before = other.sh(daemon)
    other.sh("sh /var/release/install.sh /var/release && test ! -e /usr/bin/swarmd && swarmctl info")
    assert other.sh(daemon) != before, "the upgrade has not restarted swarmd"
    for machine in (debian, other):
        refused(
            machine, "sed \"s/^version='[^']*'/version=0.5.0/\" /var/release/install.sh | sh", "may not read its data"
        )


def absolute_paths(home, type_in):
    """Moves the key to where ssh finds it only by IdentityFile, in a file that it finds only by Include."""
    type_in("cd ~/.ssh && mkdir 'my keys' && mv id_ed25519 'my keys/prod'")
    settings = (home / ".ssh/config").read_text()

    def configure(included, key):
        (home / ".ssh/config").write_text(f"{settings}Include {included}\n", newline="\r\n")
        (home / ".ssh/more").write_text(f"IdentityFile={key}\n", newline="\r\n")

    # PowerShell's function passes such a home.
    windows = r"""docker() { command docker "${@/#LAPTOP_HOME=*/'LAPTOP_HOME=C:\Users\Ann (2)'}"; }"""
    for included, key in [
        ('"c:/users/ann (2)/.ssh/more"', r'"C:\Users\Ann (2)\.ssh\my keys\prod"'),
        (r"~\.ssh\more", r'"C:\\Users\\Ann (2)\\.ssh\\my keys\\prod"'),
    ]:
        configure(included, key)
        type_in(f"{windows}; swarmctl service ls")
    configure("/home/ann/.ssh/more", '"/old/home/ann/.ssh/my keys/prod"')
    assert "no such identity: /old/home/ann/" in type_in("! swarmctl service ls 2>&1")
    configure("/home/ann/.ssh/more", r"/home/ann/.ssh/my\ keys/prod")
    type_in("swarmctl service ls")


def client_image(manager, laptop):
    """Uses the manual's shell function, with files as Windows has them. swarmd stands in for Docker Desktop."""
    lab, home = laptop.lab, path_on(laptop, "/home/ann")
    # Docker's -v splits at colons, and its --mount at commas outside of quotes.
    project = 'my projects: "new", old/shop'
    files = {f"{project}/{name}": text for name, text in PROJECT.items()}
    files[".ssh/id_ed25519"] = (lab.folder / "key").read_text()
    files[".ssh/config"] = f"Host prod\nHostName {manager.address}\nUseKeychain yes\nStrictHostKeyChecking accept-new\n"
    for name, text in files.items():
        (home / name).parent.mkdir(parents=True, exist_ok=True)
        (home / name).write_text(text, newline="\r\n")
    run("deploy/examples/web/image.sh", home / project)
    shutil.copy(shutil.which("docker"), home)
    function = re.search(r"```sh\n(.*?)```", Path("docs/start/laptop.md").read_text(), re.DOTALL)[1]
    laptop.sh("chmod -R 777 /home/ann && chown -R admin /home/ann")

    def type_in(command):
        settings = "export HOME=/home/ann PATH=/home/ann:$PATH DOCKER_HOST=unix:///run/swarm/swarm.sock"
        return laptop.sh("bash -c " + shlex.quote(f"{settings}\n{function}cd ~/my*/shop\n{command}"))

    type_in("docker load -i /var/release/swarmctl-image-*.tgz")
    type_in("swarmctl context create prod --host ssh://root@prod && swarmctl context use prod")
    type_in("swarmctl stack deploy --ship-files -c compose.yml")
    page = wait_for("the site", lambda: manager.attempt("curl -fsS http://127.0.0.1:8080/").stdout)
    assert page == "built,word,file,.\n", repr(page)
    # A file outside of the project would vanish with the container.
    type_in("swarmctl image save -o kept.tar shop-web && test -s kept.tar && ! swarmctl image save -o ../lost shop-web")

    # Neither variable may be dropped, or the command acts on another cluster or stack.
    type_in("! SWARM_HOST=unix:///absent.sock swarmctl service ls")
    type_in("COMPOSE_PROJECT_NAME=other swarmctl stack diff -c compose.yml | grep other_web")
    type_in("printf 'IgnoreUnknown Newer\\nNewer yes\\n' >>~/.ssh/config && swarmctl service ls")
    type_in("ln -s ../link ~/.ssh/linked && swarmctl --version 2>&1 | grep 'linked is a link' && rm ~/.ssh/linked")

    absolute_paths(home, type_in)

    # From here on, the host's key must come from the volume.
    type_in("sed -i s/accept-new/yes/ ~/.ssh/config")
    invitation = re.search(r"SWMINV-\S+", type_in("swarmctl user add ann --view '*'"))[0]
    type_in(f"echo {invitation} | swarmctl context add invited -")
    assert type_in("swarmctl --context invited service ls --format '{{.Name}}'") == "shop_web"

    (home / "link").touch()
    type_in("(PUBLISH=127.0.0.1:8000:8000 swarmctl dashboard --listen 0.0.0.0:8000) >~/link 2>&1 </dev/null &")
    link = wait_for("the link", lambda: re.search(r"http://127.0.0.1:8000\S+", (home / "link").read_text()))
    assert "<title>" in laptop.sh(f"curl -fsSL --cookie-jar /tmp/cookies '{link[0]}'")
