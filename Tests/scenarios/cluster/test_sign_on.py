"""Single sign-on through a mock provider, with curl in place of a browser."""

import json
import time

from dashboard import PASSWORD, Reply, Visitor
from sign_on import CLIENT, SECRET, MockProvider, query_of

from harness import LabCase

ADA = {"sub": "u-ada", "preferred_username": "Ada", "groups": ["shop", "other"]}


class SingleSignOn(LabCase):
    is_story, budget_seconds = True, 40

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        (folder := cls.bed.work / "provider").mkdir()
        cls.provider = cls.enterClassContext(MockProvider(folder, cls.host_address))
        cls.addClassCleanup(cls.provider.shutdown)
        cls.url = f"https://{cls.bed.address('n1')}:8443"

    def setUp(self) -> None:
        self.provider.faults.clear()

    def visitor(self, name: str = "ada") -> Visitor:
        return Visitor(self, name, self.url)

    def begin(self, visitor: Visitor, **more: str) -> dict[str, str]:
        reply = visitor.ask("/oidc", {"Step": "begin"} | more)
        self.assertEqual(reply.status, 200, reply.body)
        return json.loads(reply.body)

    def last_step(self, visitor: Visitor, person: dict, **more: str) -> dict:
        begun = self.begin(visitor, **more)
        return {"Step": "finish", "Attempt": begun["Attempt"], "Answer": self.provider.authorize(begun["URL"], person)}

    def log_in(self, name: str, person: dict, **more: str) -> Visitor:
        visitor = self.visitor(name)
        reply = visitor.ask("/oidc", self.last_step(visitor, person, **more))
        self.assertEqual((reply.status, visitor.name()), (200, name), reply.body)
        return visitor

    def refused(self, text: str, reply: Reply) -> None:
        self.assertEqual(reply.status, 403, reply.body)
        self.assertIn(text, reply.body)
        self.assertNotIn("set-cookie", reply.head.lower())

    def keeps_out(self, text: str, person: dict, **more: str) -> None:
        visitor = self.visitor("outsider")
        self.refused(text, visitor.ask("/oidc", self.last_step(visitor, person, **more)))

    def rights(self, name: str) -> tuple:
        user = self.bed.get(f"/users/{name}")
        return user["Admin"], user["Deploy"], user["View"]

    def test_the_command_asks_the_provider_and_never_shows_the_secret(self) -> None:
        words = ["dashboard", "oidc", "--issuer", self.provider.issuer.rstrip("/"), "--client-id", CLIENT,
                 "--client-secret-file", "-", "--group", "ops=admin", "--group", "shop=deployer:shop"]
        self.fails_with("enable the dashboard first", self.swarmctl, *words, input=SECRET)
        admin = self.visitor("admin")
        self.assertEqual(admin.use_link(self.swarmctl("dashboard", "enable").stdout), 200)
        self.assertEqual(admin.ask("/oidc", {"Step": "offer"}).body, "{}")
        self.fails_with("--ca-file", self.swarmctl, *words, input=SECRET)
        self.assertIn("not set up", self.swarmctl("dashboard", "oidc", "show").text)
        words += ["--ca-file", self.provider.folder / "ca.pem"]
        self.assertIn("invalid_client", self.swarmctl(*words, input="wrong").stderr)
        self.fails_with("check the client's ID and secret", self.swarmctl, "dashboard", "oidc", "test")
        self.assertIn(f"{self.url}/oidc.html", self.swarmctl(*words, input=SECRET + "\n").stdout)
        self.assertIn("no objection", self.swarmctl("dashboard", "oidc", "test").text)
        self.fails_with("needs its secret", self.swarmctl, "dashboard", "oidc", "--issuer", self.provider.issuer + "x")
        shown = [self.swarmctl("dashboard", "oidc", "show", "-f", "json").text, admin.ask("/provider").body]
        self.assertTrue(all("shop=deployer:shop" in text for text in shown), shown)
        self.assertNotIn(SECRET, json.dumps([shown, self.bed.get("/swarm"), self.bed.get("/audit")]))
        self.assertEqual(admin.ask("/provider", {"change": {"Groups": ["all=admin"]}, "password": "wrong"}).status, 403)
        self.assertIn("--dashboard-url", self.swarmctl("dashboard", "enable", "--port", "8444").stderr)
        self.assertNotIn("--dashboard-url", self.swarmctl("dashboard", "enable", "--port", "8443").stderr)

    def test_a_person_has_the_rights_of_their_groups_and_their_name_in_the_audit_log(self) -> None:
        ada = self.log_in("ada", ADA)
        self.assertEqual(self.rights("ada"), (False, ["shop"], []))
        self.assertEqual([ada.ask(path).status for path in ("/people", "/provider")], [403, 403])
        promoted = self.log_in("ada", ADA | {"groups": ["ops"]})
        self.assertEqual(promoted.ask("/people/add", {"name": "root2", "admin": True, "password": ""}).status, 200)
        log = self.swarmctl("audit", "--user", "ada").text
        self.assertRegex(log, r"(?s)dashboard login.*single sign-on.*user create +root2")
        self.keeps_out('none of your groups "other"', ADA | {"groups": ["other"]})
        self.assertEqual((promoted.name(), self.rights("ada")), (401, (False, [], [])))
        self.keeps_out("Full group path", {"sub": "u-eve", "groups": ["/ops"]})
        self.log_in("bo", {"sub": "u-bo", "userinfo": {"preferred_username": "bo", "groups": ["shop"]}})
        self.keeps_out("another person", {"sub": "u-eve", "userinfo": {"sub": "u-bo", "groups": ["ops"]}})

    def test_a_wrong_token_is_refused(self) -> None:
        former = self.provider.key
        self.provider.rotate_key()
        for text, fault in {
            "has the issuer": {"iss": "https://other.test/"}, "has the audience": {"aud": "other"},
            "nonce": {"nonce": "other"}, "expired": {"exp": int(time.time()) - 600}, "not signed": {"key": former},
            '"none"': {"header": {"alg": "none"}}, "Signing Key": {"header": {"alg": "HS256"}},
        }.items():
            self.keeps_out(text, ADA | fault)
        self.log_in("ada", ADA)

    def test_a_code_works_once_and_only_in_its_own_browser(self) -> None:
        ada, eve = self.visitor("ada"), self.visitor("eve")
        own, other = self.last_step(ada, ADA), self.last_step(eve, ADA)
        self.refused("state of another login", eve.ask("/oidc", other | {"Answer": own["Answer"]}))
        self.refused("did not begin", eve.ask("/oidc", own | {"Attempt": ""}))
        stolen = other["Answer"] | {"code": own["Answer"]["code"]}
        self.refused("invalid_grant", eve.ask("/oidc", other | {"Answer": stolen}))
        self.refused("as its issuer", ada.ask("/oidc", own | {"Answer": own["Answer"] | {"iss": "https://other.test"}}))
        self.assertEqual(ada.ask("/oidc", own).status, 200)
        self.refused("used already", eve.ask("/oidc", own))
        self.assertEqual((ada.name(), eve.name()), ("ada", 401))

    def test_nothing_leads_to_another_site(self) -> None:
        ada = self.visitor()
        begun = self.begin(ada, Dashboard="https://other.test")
        self.assertEqual(query_of(begun["URL"])["redirect_uri"], f"{self.url}/oidc.html")
        elsewhere = Visitor(self, "eve", "https://other.test:8443")
        self.refused(f"works at {self.url}", elsewhere.ask("/oidc", {"Step": "begin"}))
        step, foreign = self.last_step(ada, ADA), ("-H", "Sec-Fetch-Site: cross-site")
        self.refused("other web pages", ada.ask("/oidc", step, *foreign))
        page = ada.ask(f"/oidc.html?code={step['Answer']['code']}&state={step['Answer']['state']}", None, *foreign)
        self.assertEqual((page.status, ada.name()), (200, 401))
        self.provider.faults["token"] = (307, {})
        self.refused("not followed", ada.ask("/oidc", step))
        self.assertNotIn("elsewhere", self.provider.asked)

    def test_a_provider_that_fails_ends_no_session_and_no_password(self) -> None:
        ada = self.log_in("ada", ADA)
        self.provider.faults["me"] = (503, {})
        self.keeps_out("not available", {"sub": ADA["sub"]})
        self.provider.faults["keys"] = (200, "x" * 300_000)
        self.keeps_out("larger than", ADA)
        self.provider.faults["openid-configuration"] = (502, {})
        self.fails_with("not available", self.swarmctl, "dashboard", "oidc", "test")
        self.assertEqual((ada.name(), self.visitor("admin").log_in("admin", PASSWORD)), ("ada", 200))
        self.swarmctl("dashboard", "oidc", "--group", "ops=admin", "--group", "shop=viewer:shop")
        self.assertEqual((ada.name(), self.rights("ada")), (401, (False, [], ["shop"])))

    def test_a_person_is_no_local_user_and_gets_no_password(self) -> None:
        namesake = self.log_in("admin-2", {"sub": "u-eve", "preferred_username": "admin", "groups": ["shop"]})
        self.assertEqual(self.rights("admin-2"), (False, [], ["shop"]))
        self.assertEqual(namesake.ask("/people/account", {"Password": "", "NewPassword": PASSWORD}).status, 403)
        for option in ([], ["--browser"]):
            self.fails_with("no password and no keys", self.swarmctl, "user", "invite", "admin-2", *option)
        self.fails_with("rights of their groups", self.swarmctl, "user", "update", "admin-2", "--admin")
        self.fails_with("is a local user", self.swarmctl, "user", "invite", "admin", "--oidc")

    def test_an_invitation_binds_one_person(self) -> None:
        carl = {"sub": "u-carl", "email": "carl@example.com"}
        link = self.swarmctl("user", "add", "carl@example.com", "--deploy", "blog", "--oidc", "-q").text
        page, _, secret = link.partition("#invited=")
        self.assertEqual(page, f"{self.url}/oidc.html")
        self.assertIn("link for single sign-on", self.swarmctl("audit").text)
        self.keeps_out("no rights here", carl)
        self.assertEqual(self.visitor().use_link(f"#welcome={secret}"), 403)
        self.log_in("carl@example.com", carl, Invitation=secret)
        self.refused("invitation was used", self.visitor().ask("/oidc", {"Step": "begin", "Invitation": secret}))
        self.log_in("carl@example.com", carl | {"groups": ["ops"]})
        self.assertEqual(self.rights("carl@example.com"), (False, ["blog"], []))

    def test_a_removed_person_stays_out_and_the_users_go_with_the_provider(self) -> None:
        ada = self.log_in("ada", ADA)
        self.swarmctl("user", "rm", "ada")
        self.becomes(ada.name, 401)
        self.keeps_out("was removed", ADA | {"preferred_username": "other"})
        self.swarmctl("dashboard", "oidc", "unblock", "ada")
        ada = self.log_in("ada", ADA)
        self.kill("n1")
        self.start("n1")
        self.becomes(ada.name, "ada")
        self.fails_with("--yes", self.swarmctl, "dashboard", "oidc", "rm")
        self.swarmctl("dashboard", "oidc", "rm", "--yes")
        self.becomes(ada.name, 401)
        self.assertEqual([user["Name"] for user in self.bed.get("/users")], ["admin", "root2"])
