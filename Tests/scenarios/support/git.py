"""What test_git.py shares with other scenarios."""

import json

from harness import IMAGE, LabCase


def compose(environment: dict[str, str], **sections: object) -> str:
    web = {"image": IMAGE, "command": "sleep 999", "environment": environment, "stop_signal": "KILL"}
    return json.dumps({"services": {"web": web | {"deploy": {"update_config": {"monitor": "1s"}}}}} | sections)


class GitCase(LabCase):
    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.forge = cls.start_forge()
        cls.bed.on("n1", "swarmctl", "image", "push", IMAGE)

    def follow(self, *words: object, **options: object) -> str:
        return self.swarmctl("git", "follow", self.name, *words, **options).output

    def source(self) -> dict:
        return self.bed.get(f"/stacks/{self.name}/source")

    def await_commit(self, commit: str, stack: str = "") -> None:
        def state() -> object:
            views = [view for view in self.bed.get("/sources") if view["Stack"] == (stack or self.name)]
            return [(view["State"], view.get("Why"), view.get("Deployed", {}).get("Commit")) for view in views]

        self.becomes(state, [("deployed", None, commit)])

    def environment(self, stack: str) -> list[str]:
        return self.bed.get(f"/services/{stack}_web")["Spec"]["TaskTemplate"]["ContainerSpec"]["Env"]
