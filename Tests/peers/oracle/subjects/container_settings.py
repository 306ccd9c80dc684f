"""The settings of containers: good ones come back as they were sent, bad ones are refused."""

from typing import Any

from session import Session

from .common import MIB, MISSING_IMAGE, SECOND, container, only

CONFIG: dict[str, Any] = {
    "Hostname": "box",
    "Domainname": "example.test",
    "User": "7:8",
    "AttachStdin": True,
    "AttachStdout": True,
    "AttachStderr": True,
    "ExposedPorts": {"80/tcp": {}, "53/udp": {}},
    "Tty": True,
    "OpenStdin": True,
    "StdinOnce": True,
    "Env": ["B=2", "A=1", "EMPTY="],
    "Entrypoint": ["env"],
    "Volumes": {"/anonymous": {}},
    "WorkingDir": "/www",
    "Labels": {"a": "1", "empty": ""},
    "StopSignal": "SIGUSR1",
    "StopTimeout": 7,
    "Shell": ["sh", "-c"],
    "Healthcheck": {
        "Test": ["CMD", "true"],
        "Interval": SECOND,
        "Timeout": SECOND,
        "Retries": 2,
        "StartPeriod": SECOND,
    },
}
HOST_CONFIG: dict[str, Any] = {
    "NetworkMode": "bridge",
    "Binds": ["/usr:/host:ro"],
    "PortBindings": {"80/tcp": [{"HostIp": "", "HostPort": "8080"}]},
    "LogConfig": {"Type": "json-file", "Config": {"max-size": "1m"}},
    "CapAdd": ["NET_ADMIN"],
    "CapDrop": ["CAP_CHOWN"],
    "RestartPolicy": {"Name": "on-failure", "MaximumRetryCount": 2},
    "Dns": ["127.0.0.9"],
    "DnsOptions": ["ndots:2"],
    "DnsSearch": ["example.test"],
    "ExtraHosts": ["db:10.0.0.9"],
    "GroupAdd": ["9"],
    "IpcMode": "shareable",
    "OomScoreAdj": 100,
    "PublishAllPorts": True,
    "ReadonlyRootfs": True,
    "ShmSize": 8 * MIB,
    "SecurityOpt": ["no-new-privileges"],
    "Tmpfs": {"/scratch": "size=1m"},
    "Sysctls": {"net.core.somaxconn": "99"},
    "CpuShares": 512,
    "Memory": 64 * MIB,
    "MemoryReservation": 32 * MIB,
    "NanoCpus": SECOND // 2,
    "CpusetCpus": "0",
    "PidsLimit": 50,
    "Ulimits": [{"Name": "nofile", "Soft": 100, "Hard": 200}],
    "Init": True,
    "Devices": [{"PathOnHost": "/dev/null", "PathInContainer": "/dev/nothing", "CgroupPermissions": "rw"}],
    "DeviceCgroupRules": ["c 1:3 r"],
    "MaskedPaths": ["/proc/kcore"],
    "ReadonlyPaths": ["/proc/sys"],
    "Mounts": [
        {"Type": "tmpfs", "Target": "/memory", "TmpfsOptions": {"SizeBytes": MIB, "Mode": 0o700}},
        {"Type": "bind", "Source": "/usr", "Target": "/bound", "BindOptions": {"Propagation": "rprivate"}},
    ],
}
ACCEPTED: dict[str, dict[str, Any]] = {
    "every setting": CONFIG | {f"HostConfig.{name}": value for name, value in HOST_CONFIG.items()},
    "command as a string": {"Cmd": "true"},
    "empty entrypoint": {"Entrypoint": [""]},
    "no health check": {"Healthcheck": {"Test": ["NONE"]}},
    "privileged": {"HostConfig.Privileged": True, "HostConfig.UTSMode": "host", "HostConfig.AutoRemove": True},
    "CPU quota": {"HostConfig.CpuPeriod": 50000, "HostConfig.CpuQuota": 25000},
    "MAC address": {"MacAddress": "02:00:00:00:00:09", "HostConfig.NetworkMode": "bridge"},
    "network disabled": {"NetworkDisabled": True},
    "unlimited stop timeout": {"StopTimeout": -1},
    "variable without a value": {"Env": ["A"]},
}
BAD: dict[str, dict[str, Any]] = {
    "no image": {"Image": None},
    "invalid image": {"Image": "UPPER"},
    "no command": {"Cmd": None},
    "number as a command": {"Cmd": 7},
    "relative directory": {"WorkingDir": "www"},
    "variable without a name": {"Env": ["=1"]},
    "unknown signal": {"StopSignal": "SIGNOTHING"},
    "health interval of 1 ns": {"Healthcheck": {"Test": ["CMD", "true"], "Interval": 1}},
    "negative retries": {"Healthcheck": {"Test": ["CMD", "true"], "Retries": -1}},
    "memory of 1 KiB": {"HostConfig.Memory": 1024},
    "reservation above the limit": {"HostConfig.Memory": 64 * MIB, "HostConfig.MemoryReservation": 128 * MIB},
    "9999 CPUs": {"HostConfig.NanoCpus": 9999 * SECOND},
    "CPUs and a quota": {"HostConfig.NanoCpus": SECOND, "HostConfig.CpuQuota": 50000},
    "missing CPU": {"HostConfig.CpusetCpus": "999"},
    "OOM score 2000": {"HostConfig.OomScoreAdj": 2000},
    "negative shared memory": {"HostConfig.ShmSize": -1},
    "unknown restart policy": {"HostConfig.RestartPolicy": {"Name": "sometimes"}},
    "always with a count": {"HostConfig.RestartPolicy": {"Name": "always", "MaximumRetryCount": 2}},
    "restart and auto-remove": {"HostConfig.RestartPolicy": {"Name": "always"}, "HostConfig.AutoRemove": True},
    "unknown capability": {"HostConfig.CapAdd": ["NOTHING"]},
    "port 70000": {"HostConfig.PortBindings": {"80/tcp": [{"HostPort": "70000"}]}},
    "invalid extra host": {"HostConfig.ExtraHosts": ["db"]},
    "relative mount target": {"HostConfig.Binds": ["/tmp:host"]},
    "unknown mount mode": {"HostConfig.Binds": ["/tmp:/host:fast"]},
    "one target twice": {"HostConfig.Binds": ["/tmp:/host", "/etc:/host"]},
    "mount at the root": {"HostConfig.Binds": ["/tmp:/"]},
    "missing bind source": {"HostConfig.Mounts": [{"Type": "bind", "Source": "/missing", "Target": "/a"}]},
    "unknown mount type": {"HostConfig.Mounts": [{"Type": "other", "Target": "/a"}]},
    "volumes of a missing container": {"HostConfig.VolumesFrom": ["missing"]},
    "unknown log option": {"HostConfig.LogConfig": {"Type": "json-file", "Config": {"colour": "red"}}},
    "unknown security option": {"HostConfig.SecurityOpt": ["colour=red"]},
    "unknown runtime": {"HostConfig.Runtime": "other"},
    "missing network": {"HostConfig.NetworkMode": "missing"},
    "unknown IPC mode": {"HostConfig.IpcMode": "other"},
}


def accepted(api: Session) -> None:
    for case, changes in ACCEPTED.items():
        paths = [path if path.startswith("HostConfig.") else f"Config.{path}" for path in changes]
        api.attempt("containers", container(changes), case, only("Path", "Args", *paths))


def bad(api: Session) -> None:
    for case, changes in BAD.items():
        api.attempt("containers", container(changes), f"bad, {case}")
    api.attempt("containers", b"{", "broken JSON")
    api.attempt("containers", b"", "no body")
    api.ask("POST /containers/create", container({"Image": MISSING_IMAGE}), "missing image", says="No such image")
    for name in ("a", "a%20b", "-ab", "/slash"):
        api.attempt("containers", container(), "", only("Name"), f"?name={name}")
