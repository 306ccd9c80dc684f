"""What test_notify.py shares with other scenarios."""

from pathlib import Path

from harness import IMAGE, LabCase
from harness.receiver import Hook, Receivers

WEB = {"image": IMAGE, "command": "httpd -f -p 80 -h /www", "stop_signal": "KILL"}
BROKEN = WEB | {"command": "false", "deploy": {"restart_policy": {"condition": "none"}}}


class NotifyCase(LabCase):
    # The leader surveys the problems once per heartbeat.
    heartbeat = "1s"

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.server = cls.enterClassContext(Receivers(cls.host_address))
        cls.lab.on("n1", "update", "--dispatcher-heartbeat", cls.heartbeat)

    def add(self, name: str, *words: str, status: int = 200, **options: str) -> Hook:
        hook = self.server.hook(f"{self.name}-{name}")
        hook.status = status
        self.swarmctl("notify", "add", *words, name, hook.url, **options)
        self.addCleanup(self.swarmctl, "notify", "rm", name)
        return hook

    def receiver(self, name: str, node: str = "n1") -> dict:
        return next(receiver for receiver in self.bed.get("/receivers", node) if receiver["Name"] == name)

    def status(self) -> str:
        return self.swarmctl("status", must_succeed=False).stdout

    def logs(self) -> str:
        return "".join(log.read_text() for log in Path(self.lab.folder).glob("*/swarmd.log"))

    def break_service(self, service: dict = BROKEN, **options: str) -> str:
        self.deploy({"services": {"web": service}}, "--detach", **options)
        return f"replicas-missing {options.get('stack', self.name)}_web"
