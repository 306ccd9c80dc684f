"""The make targets of .github/workflows/release.yml, with small files in place of the packages, and a fake gh."""

import functools
import http.server
import os
import re
import shutil
import subprocess
import tempfile
import threading
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
VERSION_FILE = "Sources/Cluster/ClusterModel/EngineVersion.swift"
VERSION = ".".join(re.findall(r"current = EngineVersion\((\d+), (\d+), (\d+)\)", (ROOT / VERSION_FILE).read_text())[0])
SCRIPTS = [f"deploy/{name}.sh" for name in ("release/github", "release/release", "release/get", "package/common")]
DOWNLOADS = f"/owner/name/releases/download/v{VERSION}"
# make and the shell must pass it on unchanged.
PASSPHRASE = "it's $(a) #secret"
CHANGELOG = f"""# Changelog

## {VERSION}

### Added

- [New](LICENSE#use), as [elsewhere](https://example.com/).

## 0.0.1

- Old.
"""
# Keeps the release in the folder $GITHUB. The command named by FAIL fails; `create` does so after its first file.
GH = r"""#!/bin/bash
set -eu
[ "$1 $3 $4 $5" = "release $RELEASE_TAG --repo owner/name" ]
command=$2
shift 5
[ "${FAIL:-}" != "$command" ] || [ $command = create ] || { echo "HTTP 502" >&2; exit 1; }
[ -d "$GITHUB" ] || [ $command = create ] || { echo "release not found" >&2; exit 1; }
case "$command $*" in
"view --json isDraft --jq .isDraft") cat "$GITHUB/draft" ;;
"download --pattern SHA256SUMS --dir "*) cp "$GITHUB/assets/$2" "$4" ;;
"delete --yes") rm -r "$GITHUB" ;;
"edit --draft=false") echo false >"$GITHUB/draft" ;;
"create --draft --verify-tag --title "*" --notes-file "*)
    mkdir "$GITHUB" "$GITHUB/assets"
    echo true >"$GITHUB/draft"
    cp "$6" "$GITHUB/notes"
    for file in "${@:7}"; do cp "$file" "$GITHUB/assets/"; [ "${FAIL:-}" != create ]; done ;;
*) exit 2 ;;
esac
"""


def run(*words, **options):
    return subprocess.run(words, check=True, capture_output=True, text=True, **options).stdout


def write(path, text):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)
    path.chmod(0o755)


class Downloads(http.server.SimpleHTTPRequestHandler):
    """Redirects each download, as GitHub does."""

    def do_GET(self):
        if not self.path.startswith(f"{DOWNLOADS}/"):
            return super().do_GET()
        self.send_response(302)
        self.send_header("Location", f"/assets{self.path.removeprefix(DOWNLOADS)}?signature=1")
        return self.end_headers()

    def log_message(self, *_):
        pass


@unittest.skipUnless(all(map(shutil.which, ["gpg", "gpgv", "dpkg-deb"])), "needs GnuPG and dpkg: make basic-test-deps")
class GitHubTests(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        home = cls.enterClassContext(tempfile.TemporaryDirectory())
        cls.addClassCleanup(run, "gpgconf", "--homedir", home, "--kill", "gpg-agent")
        # The default number of rounds makes each use of a passphrase take a second.
        Path(home, "gpg-agent.conf").write_text("s2k-count 65536\n")
        cls.keys = {}
        for name, passphrase in {"plain": "", "locked": PASSPHRASE}.items():
            gpg = ["gpg", "--homedir", home, "--batch", "--pinentry-mode", "loopback", "--passphrase", passphrase]
            run(*gpg, "--quick-generate-key", name, "ed25519", "sign", "never")
            cls.keys[name] = run(*gpg, "--armor", "--export-secret-keys", name)
        cls.keys["public"] = run(*gpg, "--armor", "--export", "plain")

    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.github, self.release = self.root / "github", self.root / ".build/dist"
        run("cp", "--parents", "Makefile", VERSION_FILE, *SCRIPTS, self.root, cwd=ROOT)
        write(self.root / "CHANGELOG.md", CHANGELOG)
        write(self.root / "bin/gh", GH)
        tree = self.root / "tree"
        write(tree / "usr/local/bin/swarmctl", f"#!/bin/sh\necho {VERSION}\n")
        for architecture, machine in {"amd64": "x86_64", "arm64": "aarch64"}.items():
            folder = self.root / ".build/release-files" / architecture
            write(folder / f"swarm-{VERSION}-{machine}.cdx.json", "{}")
            write(folder / f"swarmctl-image-{VERSION}-{machine}.tgz", "")
            write(tree / "DEBIAN/control", f"Package: swarmd\nVersion: {VERSION}\nArchitecture: {architecture}\n")
            run("dpkg-deb", "--nocheck", "--build", tree, folder / f"swarmd_{VERSION}_{architecture}.deb")
            run("tar", "-C", tree, "-czf", folder / f"swarm-{VERSION}-{machine}.tar.gz", "usr")
        write(self.root / ".build/release-files/amd64/swarm-manual.zip", "")
        self.environment = {
            "PATH": f"{self.root}/bin:/usr/bin:/bin", "GITHUB": str(self.github), "GITHUB_REPOSITORY": "owner/name",
            "GITHUB_SERVER_URL": "https://github.example", "RELEASE_TAG": f"v{VERSION}",
            "RELEASE_KEY": self.keys["plain"]}

    def make(self, step, refusal=None, **environment):
        result = subprocess.run(
            ["make", f"release-{step}"], cwd=self.root, env=self.environment | environment, text=True, check=False,
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        self.assertEqual(result.returncode != 0, refusal is not None, result.stdout)
        self.assertIn(refusal or "", result.stdout)
        for secret in (PASSPHRASE, *re.findall(r"\S{30}", "".join(self.keys.values()))):
            self.assertNotIn(secret, result.stdout)

    def assert_published(self):
        self.assertEqual((self.github / "draft").read_text(), "false\n")
        assets = self.github / "assets"
        run("gpgv", "--homedir", self.root, "--keyring", "./swarm-keyring.gpg", "SHA256SUMS.asc", "SHA256SUMS",
            cwd=assets)
        self.assertEqual(run("sha256sum", "--check", "SHA256SUMS", cwd=assets).count(": OK"), 10)

    def test_the_tag_must_fit_sources_changelog_and_packages(self):
        self.make("check")
        self.make("check", "a v and its version", RELEASE_TAG=VERSION)
        self.make("check", f"the sources have version {VERSION}", RELEASE_TAG="v0.0.1")
        self.make("sign", "has no package of version 0.0.1", RELEASE_TAG="v0.0.1")
        write(self.root / "CHANGELOG.md", CHANGELOG.replace(VERSION, f"{VERSION} (unreleased)"))
        self.make("check", "CHANGELOG.md has no section")

    def test_a_key_that_cannot_sign_is_refused(self):
        self.make("check", "RELEASE_KEY is empty", RELEASE_KEY="")
        self.make("check", "cannot import", RELEASE_KEY=self.keys["plain"][:200])
        self.make("check", "exactly one secret key", RELEASE_KEY=self.keys["public"])
        self.make("check", "exactly one secret key", RELEASE_KEY=self.keys["plain"] + self.keys["locked"])
        for passphrase in ("", "wrong"):
            self.make("check", "does not sign", RELEASE_KEY=self.keys["locked"], RELEASE_KEY_PASSPHRASE=passphrase)

    def test_a_key_with_a_passphrase_signs_a_release_with_notes(self):
        self.make("sign", RELEASE_KEY=self.keys["locked"], RELEASE_KEY_PASSPHRASE=PASSPHRASE)
        self.make("publish", RELEASE_KEY="")
        self.assert_published()
        notes = (self.github / "notes").read_text()
        self.assertIn(f"curl -fsSL https://github.example{DOWNLOADS}/install.sh | sudo sh\n", notes)
        self.assertIn(f"### Added\n\n- [New](https://github.example/owner/name/blob/v{VERSION}/LICENSE#use)", notes)
        self.assertIn("[elsewhere](https://example.com/)", notes)
        self.assertNotIn("Old", notes)

    def test_a_failed_publication_continues_and_a_finished_one_stays(self):
        self.make("publish", "make release-sign")
        self.make("sign")
        self.make("publish", "cannot ask GitHub", FAIL="view")
        for command in ("create", "edit"):
            self.make("publish", "run the job again", FAIL=command)
            self.assertEqual((self.github / "draft").read_text(), "true\n")
        self.make("publish")
        self.make("publish", FAIL="create")
        write(self.release / "SHA256SUMS", "other")
        self.make("publish", "never overwritten")
        self.assert_published()

    @unittest.skipIf(os.getuid() != 0 or shutil.which("swarmd", path="/usr/bin"), "needs root, and no package swarmd")
    def test_install_sh_follows_the_redirects_of_the_tags_address(self):
        handler = functools.partial(Downloads, directory=self.github)
        server = self.enterContext(http.server.HTTPServer(("127.0.0.1", 0), handler))
        threading.Thread(target=server.serve_forever).start()
        self.addCleanup(server.shutdown)
        address = self.environment["GITHUB_SERVER_URL"] = f"http://127.0.0.1:{server.server_port}"
        self.make("sign")
        self.make("publish")
        script = f"""mount -t tmpfs tmpfs /usr/local/bin && mount -t tmpfs tmpfs /var/cache &&
            curl -fsSL {address}{DOWNLOADS}/install.sh | sh -s -- --client >&2 && /usr/local/bin/swarmctl"""
        self.assertEqual(run("unshare", "--mount", "sh", "-c", script, env={"PATH": "/usr/bin:/bin"}), f"{VERSION}\n")
