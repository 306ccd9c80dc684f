"""After `swarmctl dashboard enable`, the browser is enough. The clicks are in `dashboard/first_hour.js`.

The lab stands in for the internet: Pebble is the authority, and the cluster's registry has the images. The other
commands only look at the results.
"""

import json
import re
import shutil
import unittest
from urllib.parse import quote

from acme import ACMECase
from postgres import POSTGRES, build_postgres

from harness import IMAGE, ROOT, slow

SCRIPTS = ROOT / "Tests/scenarios/dashboard"
BROWSER = ROOT / "Tests/harness/browser.py"
PICTURES = ROOT / ".build/screenshots"
DASHBOARD, SHOP = "swarm.lab.test", "shop.lab.test"
PASSWORDS = {"admin": "a lantern in the orchard", "ann": "seven quiet harbour cranes"}
APPLICATION = f"""
FROM {IMAGE}
COPY root /
COPY --chmod=755 orders /www/cgi-bin/
ENV PATH={POSTGRES}/bin:/bin
EXPOSE 80
STOPSIGNAL KILL
CMD ["httpd", "-f", "-h", "/www"]
"""
# Stores the query as an order, and lists all.
ORDERS = """#!/bin/sh
printf 'Content-Type: text/plain\\r\\n\\r\\n%s:\\n' "$GREETING"
psql -qAt -v item="$QUERY_STRING" "$DATABASE_URL" <<END
create table if not exists orders (item text);
insert into orders select :'item' where :'item' != '';
select item from orders;
END
"""
COMPOSE = """# The shop, as its README has it.
services:
  web:
    image: shop:1
    restart: unless-stopped
    depends_on:
      db: {condition: service_healthy}
    environment:
      GREETING: Hello
      DATABASE_URL: postgres://postgres:${DB_PASSWORD}@db/postgres
  db:
    image: postgres:15
    restart: unless-stopped
    environment:
      POSTGRES_PASSWORD: ${DB_PASSWORD}
    volumes:
      - ./data:/var/lib/postgresql/data
    healthcheck:
      test: pg_isready -h 127.0.0.1
      interval: 2s
      start_period: 60s
"""


@slow
@unittest.skipUnless(shutil.which("chromium"), "there is no chromium: make client-deps")
@unittest.skipUnless(shutil.which("restic") and POSTGRES.exists(), "needs restic and PostgreSQL: make test-deps")
class FirstHourInTheBrowser(ACMECase):
    budget_seconds, names = 240, ("swarm", "shop")

    def tearDown(self) -> None:
        """The lab ends with the only test."""

    def trust_pebble(self) -> None:
        """Writes a `chromium` that accepts the certificates of Pebble's intermediate authority."""
        issuer = re.findall(r"(?s)-----BEGIN.*?END CERTIFICATE-----", self.chain(DASHBOARD, "n1"))[1]
        digest = "openssl x509 -pubkey -noout | openssl pkey -pubin -outform der | openssl sha256 -binary | base64"
        option = "--ignore-certificate-errors-spki-list=" + self.execute("sh", "-c", digest, input=issuer).text
        option += f" '--host-resolver-rules=MAP *.lab.test {self.bed.address('n1')}'"
        self.write("bin/chromium", f'#!/bin/sh\nexec {shutil.which("chromium")} {option} "$@"\n').chmod(0o755)

    def browse(self, story: str, link: str = f"https://{DASHBOARD}/", user: str = "admin", **given: object) -> str:
        given |= {"story": story, "password": PASSWORDS[user], "pictures": PICTURES}
        script = "".join((SCRIPTS / name).read_text() for name in ("user.js", "first_hour.js"))
        script = f"const given = {json.dumps(given, default=str)};\n{script}"
        variables = ("env", "SECONDS=240", f"PATH={self.folder}/bin:/usr/bin:/bin")
        # Chromium ends its requests when an interface of its machine changes, as a node's do for containers.
        return self.on("outside", *variables, BROWSER, self.folder / story, link, input=script, seconds=250).text

    def visit(self, order: str = "") -> list[str]:
        curl = ("curl", "-sSf", "-m", 10, "--noproxy", "*", "--cacert", self.folder / "root.pem")
        return self.on("n1", *curl, f"https://{SHOP}/cgi-bin/orders?{quote(order)}").text.split()

    def test_from_one_command_to_a_restore(self) -> None:
        PICTURES.mkdir(parents=True, exist_ok=True)
        build_postgres(self)
        self.write("image/Dockerfile", APPLICATION)
        self.write("image/orders", ORDERS)
        self.swarmctl("build", "--push", "-t", "shop:1", "image")
        self.start_authority()

        printed = self.swarmctl("dashboard", "enable", "--host", DASHBOARD).stdout
        self.await_served(DASHBOARD)
        self.trust_pebble()

        self.browse("paste", re.search(r"https://\S+#welcome=\w+", printed)[0], compose=COMPOSE, host=SHOP)
        self.await_served(SHOP)
        self.assertEqual(self.visit("teapot"), ["Hello:", "teapot"])

        self.browse("kit", repository=self.folder / "repository", downloads=self.folder / "downloads")
        self.assertIn("opens the state", self.swarmctl("kit", "check", "downloads/swarm.kit").stdout)

        invitation = self.browse("invite")
        self.assertTrue(invitation.startswith(f"https://{DASHBOARD}/"), invitation)
        self.assertIn("is refused to ann", self.browse("colleague", invitation, "ann"))
        self.assertEqual(self.swarmctl("stack", "ls", "--format", "{{.Name}}").text, "shop")
        newest, *earlier = self.swarmctl("stack", "history", "--format", "{{.Author}}", "shop").text.split()
        self.assertEqual((newest, set(earlier)), ("ann", {"admin"}))
        self.assertEqual(self.visit("mistake"), ["Welcome:", "teapot", "mistake"])

        self.browse("restore")
        self.becomes(self.visit, ["Welcome:", "teapot"])
