"""Debian's Prometheus discovers its targets through Docker's API, and reads the cluster's metrics."""

import json
import shutil
import unittest
import urllib.parse
from collections.abc import Iterator
from functools import partial
from typing import Any

from harness import IMAGE, PYTHON, ROOT, eventually, slow
from harness.apps import AppCase
from harness.hosts import Background
from harness.network_checks import SLEEPER

OBSERVE = ROOT / "deploy/examples/observe"
METRICS_PORT = 9323
# Queries that may have no data: errors, dropped packets, and disk reads and writes.
RARE = ['code=~"[45].*"', "swarm_overlay_dropped_total", "container_fs_reads", "container_fs_writes"]


def queries_in(value: object) -> Iterator[str]:
    """The queries of a Grafana dashboard, with the variables that Grafana sets when everything is selected."""
    if isinstance(value, dict):
        if query := value.get("expr"):
            yield query.replace("$__rate_interval", "1m").replace("$node", ".*").replace("$service", ".+")
        value = list(value.values())
    if isinstance(value, list):
        for part in value:
            yield from queries_in(part)


@slow
@unittest.skipUnless(shutil.which("prometheus"), "there is no prometheus: make client-deps")
class PrometheusScrapes(AppCase):
    budget_seconds = 100

    def start_prometheus(self, settings: str | dict[str, Any]) -> Background:
        options = [f"--config.file={self.write('prometheus.yml', settings)}", f"--storage.tsdb.path={self.folder}/data"]
        return self.background("n1", "prometheus", *options, f"--web.listen-address=:{self.port}")

    def ask(self, path: str, **query: str) -> Any:
        answer = json.loads(self.page(f"/api/v1/{path}?{urllib.parse.urlencode(query)}"))
        self.assertEqual(answer["status"], "success", answer)
        return answer["data"]

    def result(self, query: str) -> list[dict[str, Any]]:
        return self.ask("query", query=query)["result"]

    def await_result(self, query: str) -> list[dict[str, Any]]:
        return self.until(f"there is an answer to {query}", partial(self.result, query))

    def discovered(self, job: str) -> dict[str, str]:
        """The labels of a job's first target."""
        targets = [target for target in self.ask("targets")["activeTargets"] if target["scrapePool"] == job]
        self.assertTrue(targets, f"{job} has no target")
        return targets[0]["discoveredLabels"]

    def test_discovery_finds_containers_tasks_and_nodes(self) -> None:
        self.swarmctl("network", "create", "--driver=bridge", "watched")
        run = ["run", "--detach", "--init"]
        server = [IMAGE, "sh", "-c", "echo answers 42 > /www/metrics; exec httpd -f -p 80 -h /www"]
        self.swarmctl(*run, "--name=web", "--network=watched", "--publish=8092:80", "--label=watched=yes", *server)
        self.swarmctl(*run, "--name=other", "--network=host", *SLEEPER)
        self.create_service("cluster", "--label=part=back", "--publish=8093:80", "--init", *SLEEPER)
        source = {"host": self.bed.socket(), "refresh_interval": "1s"}
        rules = [
            {"source_labels": ["__meta_docker_container_label_watched"], "regex": "yes", "action": "keep"},
            {"source_labels": ["__meta_docker_container_name"], "target_label": "name"},
        ]
        jobs = [{"job_name": "containers", "docker_sd_configs": [source], "relabel_configs": rules}]
        jobs += [{"job_name": role, "dockerswarm_sd_configs": [source | {"role": role}]} for role in ("nodes", "tasks")]
        prometheus = self.start_prometheus({"global": {"scrape_interval": "1s"}, "scrape_configs": jobs})

        [figure] = self.await_result("answers")
        self.assertEqual([figure["metric"]["name"], figure["value"][-1]], ["/web", "42"])
        for job, label, value in [
            ("nodes", "node_hostname", "n1"),
            ("nodes", "node_manager_leader", "true"),
            ("tasks", "service_name", "cluster"),
            ("tasks", "service_label_part", "back"),
            ("tasks", "task_state", "running"),
        ]:
            self.assertEqual(self.discovered(job)[f"__meta_dockerswarm_{label}"], value, label)
        self.assertNotIn("level=error", prometheus.output)
        self.swarmctl("service", "rm", "cluster")
        self.swarmctl("rm", "--force", "web", "other")
        self.swarmctl("network", "rm", "watched")

    def test_bundled_settings_and_alerts_pass_promtool(self) -> None:
        self.execute("promtool", "check", "rules", OBSERVE / "alerts.yml")
        self.execute("promtool", "check", "config", OBSERVE / "prometheus.yml")
        self.execute("promtool", "test", "rules", ROOT / "Tests/peers/prometheus/alerts.yml")

    def test_bundled_settings_and_dashboard_queries_work(self) -> None:
        """Uses `deploy/examples/observe` unchanged, except for paths and the scrape interval."""
        self.kill("n1")
        # Another program holds the metrics port at first; the node must work anyway.
        other = self.background("n1", PYTHON, "-m", "http.server", "-d", self.folder, METRICS_PORT)
        self.until("another program has the port", lambda: self.port_answers("127.0.0.1", METRICS_PORT, "n1"))
        self.start("n1", "--metrics-address", f"0.0.0.0:{METRICS_PORT}")
        eventually(lambda: self.assertIn(f"port {METRICS_PORT} is in use by python3 (pid ", self.daemon_log("n1")))
        self.swarmctl("service", "ls")
        other.stop()
        announcement = f"metrics are at http://0.0.0.0:{METRICS_PORT}/metrics"
        eventually(lambda: self.assertIn(announcement, self.daemon_log("n1")))

        self.create_service("seen", "--limit-memory=64M", "--limit-cpu=0.5", "--publish=8094:80", *SLEEPER)
        metrics = self.page("/metrics", METRICS_PORT) + "\n"
        check = self.execute("promtool", "check", "metrics", input=metrics, must_succeed=False)
        # 1 is a parse error. 3 means that a name breaks Prometheus's conventions, as some of Docker's do.
        self.assertIn(check.status, (0, 3), check.output)
        self.assertEqual(self.bed.request("n1", METRICS_PORT, "/info").status, 404)

        settings = (OBSERVE / "prometheus.yml").read_text()
        for old, new in [
            ("unix:///var/run/docker.sock", self.bed.socket()),
            ("scrape_interval: 15s", "scrape_interval: 1s"),
            ("alerts.yml", str(OBSERVE / "alerts.yml")),
        ]:
            self.assertIn(old, settings)
            settings = settings.replace(old, new)
        self.start_prometheus(settings)
        own = '{container_label_com_docker_swarm_service_name="seen",node="n1"}'
        for query in [
            'swarm_raft_has_leader{node="n1"} == 1',
            'swarm_service_running_tasks{service="seen"} == 1',
            f"container_memory_working_set_bytes{own} > 0",
            f"container_spec_memory_limit_bytes{own} == {64 << 20}",
            f"container_processes{own} > 0",
            'engine_daemon_container_actions_seconds_count{action="start",node="n1"} > 0',
            "swarm_dispatcher_scheduling_delay_seconds_count > 0",
        ]:
            self.await_result(query)
        queries = list(queries_in(json.loads((OBSERVE / "board.json").read_text())))
        rare = [query for query in queries if any(part in query for part in RARE)]
        self.assertEqual(len(rare), len(RARE), rare)
        for query in queries:
            if query in rare:
                # The result may be empty, but an invalid query fails.
                self.result(query)
            else:
                self.await_result(query)
        self.swarmctl("service", "rm", "seen")
