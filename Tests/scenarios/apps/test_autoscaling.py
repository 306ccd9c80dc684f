"""Autoscaling from resource usage to replica count, through the kernel, the agents and the leader."""

from harness import IMAGE, slow
from harness.containers import ContainerCase


@slow
class Autoscaling(ContainerCase):
    """Slow because of the sampling intervals."""

    workers, budget_seconds = 1, 200

    def test_high_cpu_usage_scales_a_service_up(self) -> None:
        options = ("--init", "--limit-cpu=0.2", "--autoscale-max=2", "--autoscale-cpu=50%")
        self.create_service("busy", *options, IMAGE, "sh", "-c", "while :; do :; done")
        self.assertIn("1/1 (autoscaled 1-2)", self.swarmctl("service", "ls").stdout)
        self.becomes(lambda: len(self.tasks("busy")), 2)
        message = self.swarmctl("service", "inspect", "busy", "--format", "{{.AutoscaleStatus.Message}}").text
        self.assertRegex(message, r"^from 1 to 2 replicas: its tasks use 0\.")
        self.assertIn("busy: autoscaled from 1 to 2 replicas", self.swarmctl("service", "ps", "busy").stderr)
        self.exits_with(1, "it has 1 to 2 replicas", self.swarmctl, "service", "scale", "busy=3")
