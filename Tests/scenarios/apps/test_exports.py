"""The files that `stack export` prints and `--strict` checks work with both clients, as in earlier releases."""

from deployments import service

from harness import LabCase

HEALTHY = {"db": {"condition": "service_healthy"}}


class Exports(LabCase):
    at_once, budget_seconds = 3, 40

    def export(self, services: dict, **sections: dict) -> str:
        db = service(1, healthcheck={"test": "[ $$V = 1 ]", "interval": "0.5s", "retries": 2, "start_period": "1h"})
        self.deploy({"services": {"db": db} | services} | sections, "--detach")
        return self.swarmctl("stack", "export", self.name).stdout

    def test_docker_deploys_an_export_with_conditions_and_a_hook(self) -> None:
        needs = HEALTHY | {"job": {"condition": "service_completed_successfully", "restart": True, "required": False}}
        hook = {"x-pre-deploy": {"command": "true", "environment": ["A=$$B"], "timeout": "90s"}}
        app = service(1, depends_on=needs, container_name="the-app") | hook | {"x-quorum": "pair"}
        job = service(1, command="true", deploy={"mode": "replicated-job"})
        self.deploy(self.export({"app": app, "job": job}), client="docker")

    def test_docker_reads_the_export_of_its_own_settings(self) -> None:
        amounts = {"cpus": "0.1", "memory": "64M"}
        config = {"parallelism": 2, "delay": "1s", "max_failure_ratio": 0.5, "order": "start-first"}
        deploy = {"replicas": 0, "resources": {"limits": amounts | {"pids": 9}, "reservations": amounts}}
        deploy |= {"update_config": config, "restart_policy": {"max_attempts": 3, "window": "1m"}}
        deploy |= {"placement": {"max_replicas_per_node": 1, "preferences": [{"spread": "node.labels.zone"}]}}
        app = service(1, deploy=deploy, user="1000", init=True, read_only=True, ulimits={"nofile": 99}, shm_size="8m")
        app |= {"ports": [f"{self.port}:80", "81", {"target": 53, "published": 5353, "mode": "host"}]}
        app |= {"volumes": ["data:/d", "/etc:/e:ro", {"type": "tmpfs", "target": "/t", "tmpfs": {"size": 1 << 20}}]}
        app |= {"secrets": [{"source": "key", "uid": "7", "mode": 0o400}], "sysctls": {"net.core.somaxconn": 99}}
        app |= {"logging": {"driver": "json-file", "options": {"max-size": "1m"}}, "tmpfs": ["/run"]}
        exported = self.export({"app": app}, volumes={"data": {}}, secrets={"key": {"content": "a"}})
        self.docker("stack", "config", "-c", self.write("exported.yml", exported))

    def test_swarmctl_waits_for_an_exported_condition(self) -> None:
        unhealthy = self.export({"app": service(1, depends_on=HEALTHY)}).replace("V=1", "V=2")
        self.assertEqual(self.deploy(unhealthy, "--timeout=6s", must_succeed=False).status, 3)
        app = self.bed.get(f"/services/{self.name}_app")["Spec"]
        self.assertEqual(app["TaskTemplate"]["ContainerSpec"]["Env"], ["V=1"])

    def test_a_build_for_another_platform_is_named_and_passes_strict(self) -> None:
        for platform, built in [("linux/386", "amd64"), ("linux/arm/v7", "arm64")]:
            file = self.write("built.yml", {"services": {"web": {"build": ".", "platform": platform}}})
            self.assertIn(f"is built for {built}", self.swarmctl("stack", "config", "--strict", "-c", file).stderr)
