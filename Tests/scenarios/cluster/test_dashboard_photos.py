"""Immich's layout is pasted into the editor: its server reads .env, and PostgreSQL gets `${DB_PASSWORD}`.

The clicks are in `dashboard/photos.js`.
"""

import json
import shutil
import unittest

from dashboard import BROWSER, SCRIPTS
from postgres import POSTGRES, build_postgres

from harness import IMAGE, LabCase

COMPOSE = f"""name: immich

services:
  immich-server:
    container_name: immich_server
    image: postgres:15
    entrypoint: [sh, -c]
    command:
      - until PGPASSWORD=$$DB_PASSWORD psql -h database -U $$DB_USERNAME -d $$DB_DATABASE_NAME -Atc
        "select 'logged in as ' || current_user" >/data/login; do sleep 0.3; done; exec sleep 999
    volumes:
      - ${{UPLOAD_LOCATION}}:/data
    env_file:
      - .env
    depends_on:
      - redis
      - database
    restart: always

  redis:
    container_name: immich_redis
    image: {IMAGE}
    command: sleep 999
    restart: always

  database:
    container_name: immich_postgres
    image: postgres:15
    environment:
      POSTGRES_PASSWORD: ${{DB_PASSWORD}}
      POSTGRES_USER: ${{DB_USERNAME}}
      POSTGRES_DB: ${{DB_DATABASE_NAME}}
    volumes:
      - ${{DB_DATA_LOCATION}}:/var/lib/postgresql/data
    shm_size: 128mb
    restart: always
"""
SETTINGS = {"UPLOAD_LOCATION": "./library", "DB_DATA_LOCATION": "./postgres"}
SETTINGS |= {"DB_USERNAME": "postgres", "DB_DATABASE_NAME": "postgres"}
EXAMPLE_ENV = "".join(f"{name}={value}\n" for name, value in SETTINGS.items()) + "DB_PASSWORD=postgres\n"


@unittest.skipUnless(shutil.which("chromium"), "there is no chromium: make client-deps")
@unittest.skipUnless(POSTGRES.is_dir(), "there is no PostgreSQL 15: make test-deps")
class PhotosInTheDashboard(LabCase):
    is_story, budget_seconds = True, 90

    def paste(self, **given: object) -> None:
        on_node = [self.lab.swarmctl, "lab", "exec", "--dir", self.lab.folder, "n1", "--"]
        link = self.spawn([*on_node, self.lab.swarmctl, "dashboard"], text=True).stdout.readline().strip()
        given |= {"stack": self.name, "compose": COMPOSE}
        script = "".join((SCRIPTS / name).read_text() for name in ("user.js", "photos.js"))
        password = self.on(
            "n1", "env", "SECONDS=300", BROWSER, self.folder / "browser", link, 1360, seconds=300,
            input=f"const given = {json.dumps(given)};\n{script}").text
        self.assertRegex(password, "^[0-9a-f]{32}$")
        inside = ("exec", f"{self.name}_immich-server.1", "sh", "-c")
        self.assertEqual(self.swarmctl(*inside, "echo $DB_PASSWORD").text, password)
        self.becomes(lambda: self.swarmctl(*inside, "cat /data/login").text, "logged in as postgres")
        guess = "PGPASSWORD=postgres psql -h database -U postgres -c 'select 1'"
        self.fails_with("password authentication failed", self.swarmctl, *inside, guess)
        self.assertNotIn(password, self.swarmctl("stack", "files", self.name).output)

    def test_generated_password_overrides_that_of_the_example(self) -> None:
        build_postgres(self)
        self.paste(fields={}, dotEnv=EXAMPLE_ENV)

    def test_fields_alone_reach_the_server(self) -> None:
        self.paste(fields=SETTINGS)
