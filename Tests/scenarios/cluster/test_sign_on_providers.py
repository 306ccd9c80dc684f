"""Chromium logs in through real OpenID Connect providers."""

import json
import os
import shutil
import signal
import unittest

from dashboard import PASSWORD, PICTURES
from glewlwyd import Glewlwyd
from sign_on import CLIENT, SECRET, certify, openssl
from tab import Tab

from harness import PYTHON, ROOT, LabCase, eventually, slow

DJANGO = ROOT / ".build/django-oauth"
# React sees only what is typed.
AT_GLEWLWYD = """
for (const [field, text] of [["#username", name], ["#password", password]]) {
  (await until(field, () => all(field)[0])).focus();
  await devTools("Input.insertText", {text});
}
all("#loginbut")[0].click();
await press("Continue");
"""


@slow
@unittest.skipUnless(shutil.which("chromium"), "there is no chromium: make client-deps")
class RealProviders(LabCase):
    budget_seconds = 150

    def setUp(self) -> None:
        PICTURES.mkdir(parents=True, exist_ok=True)
        certify(self.folder, self.host_address)
        self.url = f"https://{self.bed.address('n1')}:8443"
        self.swarmctl("dashboard", "enable")
        self.addCleanup(self.swarmctl, "dashboard", "oidc", "rm", "--yes", must_succeed=False)

    def await_provider(self) -> None:
        curl = ["curl", "-s", "-o", "/dev/null", "--noproxy", "*", "--cacert", "ca.pem"]
        eventually(lambda: self.execute(*curl, f"https://{self.host_address}:{self.port}/"), 90)

    def tab(self, name: str, url: str) -> Tab:
        tab = Tab(self.folder / name)
        self.addCleanup(tab.close)
        tab.open(url)
        return tab

    def through_glewlwyd(self, tab: Tab, name: str) -> None:
        tab.run('await press("Log in with Example")')
        tab.run(f"const [name, password] = {json.dumps([name, PASSWORD])};{AT_GLEWLWYD}")

    @unittest.skipUnless(shutil.which("glewlwyd"), "there is no glewlwyd: make client-deps")
    def test_glewlwyd_is_set_up_in_the_form(self) -> None:
        provider = Glewlwyd(self.folder, self.host_address, self.port)
        self.spawn(provider.command, stdout=None, stderr=None)
        self.await_provider()
        provider.log_in()
        provider.set_up(f"{self.url}/oidc.html")
        provider.add_user("ada", PASSWORD, "ops")
        provider.add_user("bob", PASSWORD, "sales")
        given = {"password": PASSWORD, "issuer": provider.issuer, "client": CLIENT, "secret": SECRET, "name": "Example",
                 "groups": "ops=admin\nshop=deployer:shop", "authority": (self.folder / "ca.pem").read_text()}
        admin = self.tab("admin", self.swarmctl("user", "invite", "admin", "--browser", "-q").text)
        admin.run(f"""const {{password, authority, ...fields}} = {json.dumps(given)};
            await until("the form", () => all("#welcome")[0]?.checkVisibility());
            for (const name of ["password", "again"]) await type(`#welcome [name=${{name}}]`, password);
            for (const name of ["Set the password", "Settings", "Single sign-on", "Set up"]) await press(name);
            await see(".copyable", "{self.url}/oidc.html");
            for (const [name, value] of Object.entries({{password, ...fields}})) await type(`[name=${{name}}]`, value);
            await shootSizes("{PICTURES}/sign-on-form");
            await press("Test and save");
            await see("[role=alert]", "private CA");
            await type("[name=authority]", authority);
            await confirmWith("Test and save", "--group ops=admin");
            await press("Dismiss");
            await press("Test");
            await see("#notice", "no objection");
            await shootSizes("{PICTURES}/sign-on-settings");
            await press("Log out");""")

        admin.run(f'await see("#provider", "Example"); await shootSizes("{PICTURES}/sign-on-login")')
        self.through_glewlwyd(admin, "ada")
        link = admin.run("""await see("#caller", "ada@example.com");
            await press("Invite a person");
            await type("[name=name]", "bob");
            await type("[name=stacks]", "blog");
            await press("Invite");
            return (await until("the link", () => all("[name=link]")[0])).value;""")

        bob = self.tab("bob", self.url)
        self.through_glewlwyd(bob, "bob")
        bob.run(f'await see("#summary", `none of your groups "sales"`); await shootSizes("{PICTURES}/sign-on-refused")')
        bob.open(link)
        bob.run('await see("#summary", "invited as bob"); await press("Log in with Example")')
        bob.run('await press("Continue")')
        bob.run('await see("#caller", "bob")')
        self.assertRegex(self.swarmctl("user", "ls").text, r"(?s)ada@example.com +admin .*bob +deploy blog")
        self.swarmctl("user", "rm", "bob")
        bob.run('await see("#provider", "Example")')

    @unittest.skipUnless(DJANGO.is_dir(), "there is no provider in .build/django-oauth: make client-deps")
    def test_django_is_set_up_by_the_command_and_has_the_groups_in_its_userinfo(self) -> None:
        openssl(self.folder, "genrsa -out signing.key 2048")
        words = [PYTHON, ROOT / "Tests/peers/identity/django_provider.py", self.host_address, self.port, CLIENT, SECRET,
                 f"{self.url}/oidc.html", PASSWORD]
        environment = os.environ | {"PYTHONPATH": str(DJANGO), "RES_OPTIONS": "timeout:1 attempts:1"}
        provider = self.spawn(list(map(str, words)), stdout=None, stderr=None, env=environment)
        self.await_provider()
        self.swarmctl(
            "dashboard", "oidc", "--issuer", f"https://{self.host_address}:{self.port}/o", "--client-id", CLIENT,
            "--client-secret-file", "-", "--group", "shop=deployer:shop", "--ca-file", "ca.pem", "--name", "Django",
            input=SECRET)
        self.swarmctl("dashboard", "oidc", "test")
        grace = self.tab("grace", f"{self.url}/#/stacks")
        grace.run('await press("Log in with Django")')
        grace.run(f'await type("[name=username]", "grace"); await type("#id_password", "{PASSWORD}");'
                  'await press("Log in")')
        self.assertEqual(grace.run('await see("#caller", "grace"); return location.href'), f"{self.url}/#/stacks")
        self.assertEqual(self.bed.get("/users/grace")["Deploy"], ["shop"])
        provider.send_signal(signal.SIGSTOP)
        self.fails_with("no answer within 10 s", self.swarmctl, "dashboard", "oidc", "test")
        provider.kill()
        provider.wait()
        self.fails_with("connection refused", self.swarmctl, "dashboard", "oidc", "test")
