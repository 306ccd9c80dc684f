"""People log in with a password and a code of oathtool at the managers' login sockets, as a dashboard does for them."""

import json
import shutil
import subprocess
import time
import unittest
from dataclasses import dataclass

from dashboard import ENABLED, ENABLED_BROWSER, PICTURES, SCRIPTS
from user_peer import LOGIN_SOCKET

from harness import PYTHON, SUPPORT, LabCase, Result, eventually, slow

PEER = SUPPORT / "user_peer.py"
PASSWORD, OTHER_PASSWORD = "plum orbit lantern nine", "ferry walnut cobalt six"
FACTOR_KEY = "3132333435363738393031323334353637383930"
WRONG = "wrong name or password"


@dataclass
class Session:
    node: str
    process: subprocess.Popen
    answer: dict


class LoginCase(LabCase):
    prefix = "10.213.42"

    def invite(self, *words: str) -> str:
        """Returns the link's secret, once all managers know it."""
        link = self.swarmctl("user", *words, "--browser", "-q").text
        self.assertRegex(link, r"^https://[^/]+/#welcome=[0-9a-f]{32}$")
        secret = link.split("=")[1]
        last = self.nodes[self.managers - 1]
        eventually(lambda: self.on(last, "test", "-e", LOGIN_SOCKET))
        self.becomes(lambda: self.log_in(last, Link=secret, IsQuery=True).answer, {"User": words[1]})
        return secret

    def welcome(self, *role: str) -> Session:
        session = self.log_in(Link=self.invite("add", self.name, *role), Password=PASSWORD)
        self.assertIn("Socket", session.answer)
        return session

    def begin(self, node: str, request: dict) -> subprocess.Popen:
        words = ["lab", "exec", "--dir", self.lab.folder, node, "--", PYTHON, PEER, "session", json.dumps(request)]
        return self.spawn([str(word) for word in (self.lab.swarmctl, *words)], stderr=None)

    def log_in(self, node: str = "n1", **request: object) -> Session:
        process = self.begin(node, request)
        return Session(node, process, json.loads(process.stdout.readline()))

    def together(self, *attempts: tuple[str, dict]) -> list[dict]:
        processes = [self.begin(node, request) for node, request in attempts]
        return [json.loads(process.stdout.readline()) for process in processes]

    def within(self, session: Session, *words: object, **options: object) -> Result:
        return self.on(session.node, self.lab.swarmctl, "-H", f"unix://{session.answer['Socket']}", *words, **options)

    def change(self, session: Session, **body: str) -> str:
        """Returns the refusal, or nothing."""
        curl = ["curl", "-sS", "--unix-socket", session.answer["Socket"], "--noproxy", "*"]
        answer = self.on(session.node, *curl, "--json", json.dumps(body), "http://localhost/whoami/login")
        return json.loads(answer.text).get("message", "")

    def code(self, time_of_day: float) -> str:
        return self.execute("oathtool", "--totp", f"--now=@{int(time_of_day)}", FACTOR_KEY).text

    def await_end(self, session: Session) -> None:
        self.becomes(session.process.poll, 0)


class PersonalLogins(LoginCase):
    managers, workers = 2, 0

    def test_a_link_works_once_and_gives_the_rights_of_its_user(self) -> None:
        secret = self.invite("add", self.name, "--view", "shop")
        self.assertIn("needs 15", self.log_in(Link=secret, Password="too short").answer["Refusal"])
        answers = self.together(*((node, {"Link": secret, "Password": PASSWORD}) for node in ("n1", "n2", "n1", "n2")))
        self.assertEqual(sum("Socket" in answer for answer in answers), 1, answers)
        session = self.log_in("n2", Name=self.name.upper(), Password=PASSWORD, Origin="192.0.2.42")
        self.assertEqual(self.within(session, "whoami").text, f"{self.name}: view shop")
        self.fails_with("needs an administrator", self.within, session, "user", "ls")
        log = self.swarmctl("audit", "--user", self.name).text
        self.assertRegex(log, r"(?s)password set.*192\.0\.2\.42 \(dashboard\) +dashboard login")
        self.assertNotIn("argon2", log + self.swarmctl("user", "inspect", self.name).text)
        self.swarmctl("user", "rm", self.name)
        self.await_end(session)

    def test_links_and_users_expire(self) -> None:
        session = self.welcome("--view", "shop")
        self.swarmctl("user", "update", self.name, "--expires", "1s")
        self.await_end(session)
        self.assertIn("expired", self.log_in(Name=self.name, Password=PASSWORD).answer["Refusal"])
        self.swarmctl("user", "update", self.name, "--expires", "never")
        secret = self.swarmctl("user", "invite", self.name, "--browser", "--valid=1s", "-q").text.split("=")[1]
        self.becomes(lambda: "Refusal" in self.log_in(Link=secret, IsQuery=True).answer, True)
        secret = self.invite("invite", self.name)
        self.swarmctl("user", "update", self.name, "--invitation-rm")
        self.assertIn("was used or replaced", self.log_in(Link=secret, Password=PASSWORD).answer["Refusal"])

    def test_a_change_ends_the_other_sessions_and_a_reset_all(self) -> None:
        own, other = self.welcome("--admin"), self.log_in("n2", Name=self.name, Password=PASSWORD)
        self.assertEqual(self.change(own, Password=OTHER_PASSWORD), "wrong password")
        self.assertEqual(self.change(own, Password=PASSWORD, NewPassword=OTHER_PASSWORD), "")
        self.await_end(other)
        self.fails_with("lock you out", self.within, own, "user", "invite", self.name, "--browser")
        secret = self.invite("invite", self.name)
        self.await_end(own)
        self.assertEqual(self.log_in(Name=self.name, Password=OTHER_PASSWORD).answer, {"Refusal": WRONG})
        again = self.log_in(Link=secret, Password=PASSWORD)
        self.swarmctl("user", "update", self.name, "--password-rm")
        self.await_end(again)

    @unittest.skipUnless(shutil.which("oathtool"), "there is no oathtool: make test-deps")
    def test_a_code_works_once_in_the_whole_cluster(self) -> None:
        own, now = self.welcome("--view", "shop"), time.time()
        self.assertEqual(self.change(own, Password=PASSWORD, FactorKey=FACTOR_KEY, Code=self.code(now)), "")
        self.assertRegex(self.swarmctl("user", "ls").text, f"{self.name} .* password and code")
        request = {"Name": self.name, "Password": PASSWORD, "Origin": "192.0.2.43"}
        self.assertTrue(self.log_in(**request).answer["NeedsCode"])
        request["Code"] = self.code(now + 30)
        answers = self.together(*((node, request) for node in ("n1", "n2", "n1", "n2")))
        self.assertEqual(sum("Socket" in answer for answer in answers), 1, answers)
        self.kill("n1")
        self.start("n1")
        self.becomes(lambda: self.swarmctl("whoami").text, "root: admin")
        eventually(lambda: self.assertIn("was used", self.log_in("n2", **request).answer["Refusal"]))

    def test_wrong_passwords_delay_strangers_but_no_known_browser(self) -> None:
        browser = self.welcome("--view", "shop").answer["Browser"]

        def guesses(name: str, address: str) -> int:
            answers = self.together(*[("n1", {"Name": name, "Password": "wrong", "Origin": address})] * 11)
            self.assertTrue(all(answer == {"Refusal": WRONG} or answer["RetryInSeconds"] > 0 for answer in answers))
            return answers.count({"Refusal": WRONG})

        right = {"Name": self.name, "Password": PASSWORD}
        self.assertEqual(guesses("nobody", "198.51.100.1"), 10)
        self.assertIn("RetryInSeconds", self.log_in(**right, Origin="198.51.100.1").answer)
        self.assertEqual(guesses(self.name, "198.51.100.2"), 10)
        self.assertIn("Socket", self.log_in(**right, Origin="198.51.100.3").answer)
        self.assertEqual(guesses(self.name, "198.51.100.4"), 10)
        self.assertIn("RetryInSeconds", self.log_in(**right, Origin="198.51.100.3").answer)
        self.assertIn("RetryInSeconds", self.log_in(**right, Origin="198.51.100.3", Browser="00" + browser).answer)
        self.assertIn("Socket", self.log_in(**right, Origin="198.51.100.2", Browser=browser).answer)


@slow
class LoginsAfterARestore(LoginCase):
    def test_a_password_outlasts_it(self) -> None:
        own = self.welcome("--view", "shop")
        self.swarmctl("user", "update", self.name, "--view-add", "blog")
        self.await_end(own)
        self.swarmctl("backup", "--key-file=key", "cluster.backup")
        self.swarmctl("leave", "--force")
        self.swarmctl("restore", "--key-file=key", "--advertise-addr", self.bed.address("n1"), "cluster.backup")
        eventually(lambda: self.on("n1", "test", "-e", LOGIN_SOCKET))
        again = self.log_in(Name=self.name, Password=PASSWORD, Browser=own.answer["Browser"])
        self.assertEqual(again.answer["Browser"], own.answer["Browser"])


@slow
@unittest.skipUnless(shutil.which("chromium") and shutil.which("oathtool"), "there is no chromium or no oathtool")
class LoginsInTheDashboard(LoginCase):
    managers, workers, budget_seconds = 1, 0, 120

    def test_an_administrator_manages_users_and_the_own_login(self) -> None:
        """The clicks are in `dashboard/logins.js`."""
        PICTURES.mkdir(parents=True, exist_ok=True)
        self.welcome("--admin")
        self.swarmctl("dashboard", "enable")
        given = {"name": self.name, "password": PASSWORD, "other": OTHER_PASSWORD, "pictures": str(PICTURES)}
        script = "".join((SCRIPTS / name).read_text() for name in ("user.js", "logins.js"))
        script = f"const given = {json.dumps(given)};\n{script}"
        result = self.on("n1", *ENABLED_BROWSER, self.folder / "chromium", ENABLED, input=script)
        key, first, second, recovery = result.text.split()

        code = self.execute("oathtool", "--totp", "--base32", "--now=30 seconds", key).text
        self.assertIn("Socket", self.log_in(Name=self.name, Password=OTHER_PASSWORD, Code=code).answer)
        self.assertIn("Socket", self.log_in(Name=self.name, Password=OTHER_PASSWORD, Code=recovery).answer)
        self.assertIn("Refusal", self.log_in(Link=first, Password=PASSWORD).answer)
        colleague = self.log_in(Link=second, Password=PASSWORD)
        self.assertEqual(self.within(colleague, "whoami").text, "eve: deploy blog*,shop")
