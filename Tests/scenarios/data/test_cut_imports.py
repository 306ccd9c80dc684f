"""A new database is up only after its import, and one that ends before is reported."""

from typing import Any

from harness import IMAGE, LabCase

FOLDER = "/var/lib/postgresql/data"
# Like the official image, this creates folders, checks its variables, imports if it is new, and becomes the server.
ENTRY = f"""
cd {FOLDER} && mkdir -p 18/docker
if [ ! -e rows ]; then
    [ -n "$PASSWORD" ] || exit 1
    echo half >rows; eval "$IMPORT"; echo whole >rows
fi
exec postgres
"""
SERVER = '#!/bin/sh\n[ -n "$NO_TCP" ] || httpd -p 5432\nwhile sleep 1; do :; done\n'
# Each check passes, and leaves a line.
CHECKS = "until [ $$(cat /tmp/checks | wc -l) -gt 12 ]; do sleep 0.1; done 2>/dev/null"
CUT = "its data may be incomplete"


class CutImports(LabCase):
    budget_seconds, at_once = 90, 7

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        folder = cls.bed.work / "image"
        folder.mkdir()
        (folder / "entry").write_text(ENTRY)
        (folder / "postgres").write_text(SERVER)
        lines = [f"FROM {IMAGE}", "COPY --chmod=755 entry postgres /bin/", "EXPOSE 5432", 'CMD ["sh", "/bin/entry"]']
        (folder / "Dockerfile").write_text("\n".join(lines))
        cls.lab.on("n1", "build", "-q", "-t", "postgres:18", str(folder))

    def file(self, script: str, init: bool = True, **variables: str) -> dict[str, Any]:
        db: dict[str, Any] = {"image": "postgres:18", "init": init, "volumes": [f"data:{FOLDER}"]}
        db["environment"] = {"PASSWORD": "secret", "IMPORT": script} | variables
        db["healthcheck"] = {"test": "echo >>/tmp/checks", "interval": "500ms", "retries": 2}
        db["deploy"] = {"restart_policy": {"delay": "100ms"}, "update_config": {"monitor": "1s"}}
        return {"services": {"db": db | {"stop_grace_period": "1s"}}, "volumes": {"data": {}}}

    def rows(self) -> str:
        return self.swarmctl("exec", f"{self.name}_db.1", "cat", f"{FOLDER}/rows", must_succeed=False).text

    def is_reported(self) -> bool:
        rows = self.bed.get("/swarm/problems")["Problems"]
        return any((row["Name"], row["Kind"]) == (f"{self.name}_db", "data-lost") for row in rows)

    def test_an_error_in_the_import_fails_the_deployment(self) -> None:
        self.fails_with(CUT, self.deploy, self.file("exit 3"))
        self.becomes(self.is_reported, True)

    def test_a_check_that_passes_during_the_import_does_not_end_the_deployment(self) -> None:
        self.deploy(self.file(CHECKS))
        self.assertEqual((self.rows(), self.is_reported()), ("whole", False))

    def test_a_deployment_that_stops_the_import_fails(self) -> None:
        self.deploy(self.file("sleep 9999"), "--detach")
        self.becomes(self.rows, "half", seconds=30)
        self.fails_with(CUT, self.deploy, self.file("sleep 9999", TZ="UTC"))
        self.becomes(self.is_reported, True)

    def test_a_server_that_has_written_nothing_can_be_corrected(self) -> None:
        failed = self.deploy(self.file("true", PASSWORD=""), "--timeout=8s", must_succeed=False)
        self.assertIn("non-zero exit (1)", failed.output)
        self.assertNotIn(CUT, failed.output)
        self.deploy(self.file("true"), "--timeout=40s")
        self.assertEqual((self.rows(), self.is_reported()), ("whole", False))

    def test_an_import_without_a_check_holds_the_deployment_but_no_dependent(self) -> None:
        file = self.file("sleep 9999")
        del file["services"]["db"]["healthcheck"]
        file["services"]["web"] = {"image": IMAGE, "init": True, "command": "sleep 9999", "depends_on": ["db"]}
        waiting = self.deploy(file, "--timeout=12s", must_succeed=False)
        self.assertEqual(waiting.status, 3, waiting.output)
        self.assertNotIn("has not started", waiting.output)

    def serve_without_tcp(self, init: bool) -> None:
        self.deploy(self.file(CHECKS, init, NO_TCP="1"), "--timeout=40s")
        self.assertEqual(self.rows(), "whole")
        self.deploy(self.file(CHECKS, init, NO_TCP="2"), "--timeout=40s")
        self.assertFalse(self.is_reported())

    def test_a_server_without_tcp_is_up_after_its_import(self) -> None:
        self.serve_without_tcp(init=False)

    def test_a_server_without_tcp_is_found_below_an_init_process(self) -> None:
        self.serve_without_tcp(init=True)
