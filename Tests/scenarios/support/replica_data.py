"""What test_replica_data.py shares with other scenarios."""

from typing import Any

from harness import IMAGE


def service(
    *volumes: object, script: str = "true", node: str = "", **keys: Any
) -> dict[str, Any]:
    deploy = {
        "update_config": {"monitor": "1s"},
        "restart_policy": {"delay": "1s"},
    } | keys.pop("deploy", {})
    if node:
        deploy["placement"] = {"constraints": [f"node.hostname=={node}"]}
    command = ["sh", "-c", f"{script}; exec sleep 1d"]
    return {
        "image": IMAGE,
        "init": True,
        "command": command,
        "volumes": volumes,
        "deploy": deploy,
    } | keys
