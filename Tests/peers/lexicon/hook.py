#!/usr/bin/python3 -B
"""hook.py [TEST...]: runs deploy/package/dns-lexicon with the real Lexicons of PyPI and Debian 12. Needs root.

The providers are mocks, in a network namespace that has only loopback. /root and /opt are empty there.
"""

import json
import os
import shutil
import subprocess
import sys
import tempfile
import unittest
import urllib.parse
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
sys.path[:0] = [str(ROOT / "Tests"), str(ROOT / "Tests/scenarios/support")]

from cdn_peers import Answer, Request, serving  # noqa: E402
from harness import run  # noqa: E402

FROM_PIPX = ROOT / ".build/pipx/venvs/dns-lexicon"
FROM_DEBIAN = Path("/usr/lib/python3/dist-packages/lexicon")
# swarmd's environment under systemd.
ENVIRONMENT = {"PATH": "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin"}
HOSTS = ("porkbun.com", "api.porkbun.com", "api.hosting.ionos.com", "desec.io", "www.duckdns.org", "dns.example.com")
SECRET = "s3cr3t"
PORKBUN = {"auth_key": "key", "auth_secret": SECRET}
INSTALL = "`apt install pipx && pipx install dns-lexicon` as root"
NOBODY = 65534
needs_debians = unittest.skipUnless(FROM_DEBIAN.exists(), "only Debian 12 has the package lexicon")


class Providers:
    """Answers as far as Lexicon needs it to create a record."""

    def __init__(self) -> None:
        self.created: list[tuple[str, object]] = []
        self.outage = 0

    def answer(self, request: Request) -> Answer:
        status, body = self.result(request, request.headers["Host"], json.loads(request.body or "null"))
        return status, {}, json.dumps(body).encode()

    def result(self, request: Request, host: str, body: dict) -> tuple[int, object]:
        if self.outage or host == "porkbun.com":
            return self.outage or 403, {}
        if SECRET not in f"{request.path} {request.headers} {body}":
            return (200, "KO") if host == "www.duckdns.org" else (401, {})
        if host == "www.duckdns.org":
            self.created.append((host, dict(urllib.parse.parse_qsl(request.path.partition("?")[2]))["txt"]))
            return 200, "OK"
        if request.command == "GET":
            return 200, [{"name": "example.com", "id": "1"}] if host == "api.hosting.ionos.com" else []
        if host != "api.porkbun.com" or "/create/" in request.path:
            self.created.append((host, body))
        return 200, {"status": "SUCCESS", "records": []}


@unittest.skipUnless(FROM_PIPX.exists(), "there is no Lexicon from pipx: make client-deps")
class Hook(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.work = work = Path(cls.enterClassContext(tempfile.TemporaryDirectory(dir="/tmp")))
        shutil.copytree(FROM_PIPX, work / "venv", symlinks=True)
        run("chmod", "-R", "go-w", work / "venv")
        shutil.copy(ROOT / "deploy/package/dns-lexicon", work)
        key = ("-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", work / "key")
        names = ("-subj", "/CN=mock", "-addext", "subjectAltName=" + ",".join(f"DNS:{host}" for host in HOSTS))
        run("openssl", "req", "-x509", *key, *names, "-out", work / "roots", stderr=subprocess.PIPE)
        (work / "pem").write_text((work / "key").read_text() + (work / "roots").read_text())
        (work / "hosts").write_text(f"127.0.0.1 localhost {' '.join(HOSTS)}\n")
        run("mount", "--bind", work / "hosts", "/etc/hosts")
        run("mount", "--bind", work / "roots", "/etc/ssl/certs/ca-certificates.crt")

    def setUp(self) -> None:
        self.providers = Providers()
        self.enterContext(serving(self.providers.answer, 443, self.work / "pem"))
        for folder in ("/root", "/opt", "/usr/local/bin"):
            self.hide(folder)

    def hide(self, folder: Path | str) -> None:
        if os.path.exists(folder):
            run("mount", "-t", "tmpfs", "-o", "mode=755", "tmpfs", folder)
            self.addCleanup(run, "umount", "--lazy", folder)

    def install(self, home: str = "/root/.local/pipx") -> Path:
        return shutil.copytree(self.work / "venv", Path(home, "venvs/dns-lexicon"), symlinks=True)

    def present(self, provider: str, options: dict[str, str], zone: str = "example.com", **variables: str) -> str:
        """The hook's line, which is empty after a success."""
        words = [self.work / "dns-lexicon", provider, zone, "present", f"_acme-challenge.{zone}", "proof"]
        ended = subprocess.run(
            words, input=json.dumps(options), env=ENVIRONMENT | variables, capture_output=True, text=True, check=False)
        self.assertEqual((ended.returncode, ended.stderr), (len(ended.stdout.splitlines()), ""))
        self.assertNotIn(SECRET, ended.stdout)
        return ended.stdout

    def test_each_home_of_pipx_is_found(self) -> None:
        for home in ("/root/.local/pipx", "/root/.local/share/pipx", "/opt/pipx"):
            self.install(home)
            self.assertEqual(self.present("porkbun", PORKBUN), "", home)
            shutil.rmtree(home)
        venv = self.install("/opt/tools")
        self.assertIn(INSTALL, self.present("porkbun", PORKBUN))
        self.assertEqual(self.present("porkbun", PORKBUN, PIPX_HOME="/opt/tools"), "")
        Path("/usr/local/bin/lexicon").symlink_to(venv / "bin/lexicon")
        self.assertEqual(self.present("porkbun", PORKBUN), "")
        self.assertEqual([body["content"] for _, body in self.providers.created], ["proof"] * 5)

    def test_the_providers_that_debian_lacks_get_their_record(self) -> None:
        self.install()
        self.assertEqual(self.present("duckdns", {"auth_token": SECRET}, "home.duckdns.org"), "")
        self.assertEqual(self.present("desec", {"auth_token": SECRET}), "")
        self.assertEqual(self.present("ionos", {"api_key": SECRET}), "")
        duckdns, desec, ionos = (body for _, body in self.providers.created)
        self.assertEqual((duckdns, desec["records"], ionos[0]["content"]), ("proof", ['"proof"'], "proof"))
        self.assertEqual(desec["ttl"], "3600")

    def test_only_a_refused_token_is_blamed(self) -> None:
        venv = self.install()
        self.assertEqual(self.present("desec", {"auth_token": "x"}), "the provider answers 401: it refuses the token\n")
        said = self.present("ionos", {"auth_token": SECRET})
        self.assertIn(f"reads api_key: compare the options with `{venv}/bin/lexicon ionos --help`", said)
        self.providers.outage = 502
        self.assertEqual(self.present("desec", {"auth_token": SECRET}), "the provider answers 502: try again later\n")

    def test_a_missing_lexicon_or_package_is_named_with_its_command(self) -> None:
        self.hide(FROM_DEBIAN)
        self.assertIn(f"not installed for root: run {INSTALL}", self.present("porkbun", PORKBUN))
        self.install("/opt/pipx")
        said = self.present("route53", {"auth_token": SECRET})
        self.assertIn("`PIPX_HOME=/opt/pipx pipx install --force 'dns-lexicon[route53]'`", said)

    def test_an_upgrade_of_python_is_named(self) -> None:
        (library,) = self.install().glob("lib/python3*")
        library.rename(library.with_name("python3.9"))
        self.assertRegex(self.present("porkbun", PORKBUN), "for python3.9, .* pipx reinstall dns-lexicon`")

    def test_nothing_runs_that_another_user_can_change(self) -> None:
        venv = self.install("/opt/pipx")
        (module,) = venv.glob("lib/*/site-packages/lexicon/client.py")
        for path in (Path("/opt/pipx"), venv / "bin", module.parent, module):
            mode = path.stat().st_mode
            for owner, added in ((NOBODY, 0), (0, 0o020), (0, 0o002)):
                os.chown(path, owner, 0)
                path.chmod(mode | added)
                self.assertIn(f"others than root can change {path}:", self.present("desec", {"auth_token": SECRET}))
            path.chmod(mode)
        self.assertEqual(self.providers.created, [])
        self.assertEqual(self.present("desec", {"auth_token": SECRET}), "")

    @needs_debians
    def test_the_age_of_debians_lexicon_is_named(self) -> None:
        said = self.present("porkbun", PORKBUN)
        self.assertRegex(said, f"^Lexicon 3.11.7 calls a former host .*{INSTALL}")
        self.assertNotIn("token", said)
        for provider in ("duckdns", "desec", "ionos"):
            self.assertRegex(self.present(provider, {"auth_token": SECRET}), f"provider in version 3.11.7.*{INSTALL}")

    @needs_debians
    def test_debians_lexicon_serves_what_the_newer_one_lacks(self) -> None:
        (module,) = self.install().glob("lib/*/site-packages/lexicon/_private/providers/powerdns.py")
        options = {"auth_token": "x", "pdns_server": "https://dns.example.com"}
        self.assertEqual(self.present("powerdns", options), "the provider answers 401: it refuses the token\n")
        module.unlink()
        self.assertIn("it refuses the token. Or Lexicon 3.11.7 is too old", self.present("powerdns", options))


if __name__ == "__main__":
    if os.getpid() != 1:
        inside = ROOT / "Tests/harness/inside.sh"
        os.execv(inside, [inside, *sys.argv])
    result = unittest.main(exit=False).result
    for test, why in result.skipped:
        print(f"skipped: {test}: {why}")
    failed = len(result.failures + result.errors)
    print(f"lexicon: {max(result.testsRun - failed - len(result.skipped), 0)} passed, {failed} failed")
    sys.exit(bool(failed))
