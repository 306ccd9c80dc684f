"""The settings of services: good ones come back as they were sent, bad ones are refused."""

from typing import Any

from session import Session

from .common import CONTAINER, MIB, SECOND, only, service

ROLLOUT = {
    "Parallelism": 2,
    "Delay": SECOND,
    "FailureAction": "continue",
    "Monitor": 2 * SECOND,
    "MaxFailureRatio": 0.25,
    "Order": "start-first",
}
NOWHERE = {"TaskTemplate.Placement.Constraints": ["node.labels.missing==1"]}


def inside(**fields: Any) -> dict[str, Any]:
    return {f"{CONTAINER}.{name}": value for name, value in fields.items()}


def task(**fields: Any) -> dict[str, Any]:
    return {f"TaskTemplate.{name}": value for name, value in fields.items()}


def ports(*items: dict[str, Any]) -> dict[str, Any]:
    return {"EndpointSpec.Ports": list(items)}


ACCEPTED: dict[str, dict[str, Any]] = {
    "labels": {"Labels": {"a": "1", "empty": ""}} | inside(Labels={"b": "2"}),
    "program": inside(
        Command=["sh"],
        Args=["-c", ""],
        Env=["B=2", "A=1", "A=3", "BARE"],
        Dir="/www",
        User="7:8",
        Groups=["9", "3"],
        Hostname="{{.Service.Name}}-{{.Task.Slot}}",
    ),
    "switches": inside(Init=True, TTY=True, OpenStdin=True, ReadOnly=True),
    "no init": inside(Init=False),
    "isolation": inside(Isolation="default"),
    "stop": inside(StopSignal="SIGUSR1", StopGracePeriod=3 * SECOND),
    "stop signal as a number": inside(StopSignal="10"),
    "no grace period": inside(StopGracePeriod=0),
    "health check": inside(
        Healthcheck={
            "Test": ["CMD-SHELL", "true"],
            "Interval": SECOND,
            "Timeout": SECOND,
            "Retries": 2,
            "StartPeriod": SECOND,
        }
    ),
    "no health check": inside(Healthcheck={"Test": ["NONE"]}),
    "empty health check": inside(Healthcheck={}),
    "health interval only": inside(Healthcheck={"Interval": SECOND}),
    "names": inside(
        Hosts=["10.0.0.9 db store"],
        DNSConfig={"Nameservers": ["127.0.0.9"], "Search": ["example.test"], "Options": ["ndots:2"]},
    ),
    "kernel": inside(Sysctls={"net.core.somaxconn": "99"}, Ulimits=[{"Name": "nofile", "Soft": 100, "Hard": 200}]),
    "capabilities": inside(CapabilityAdd=["CAP_SYS_TIME", "net_admin"], CapabilityDrop=["ALL"]),
    "no SELinux label": inside(Privileges={"SELinuxContext": {"Disable": True}}),
    "empty privileges": inside(Privileges={"CredentialSpec": None, "SELinuxContext": None}, DNSConfig={}),
    "volume": inside(
        Mounts=[
            {
                "Type": "volume",
                "Source": "data",
                "Target": "/data",
                "ReadOnly": True,
                "VolumeOptions": {
                    "NoCopy": True,
                    "Labels": {"a": "1"},
                    "DriverConfig": {"Name": "local", "Options": {"type": "tmpfs", "device": "x"}},
                },
            }
        ]
    ),
    "anonymous volume": inside(Mounts=[{"Type": "volume", "Target": "/data/"}]),
    "bind": inside(
        Mounts=[
            {
                "Type": "bind",
                "Source": "/tmp",
                "Target": "/host",
                "Consistency": "cached",
                "BindOptions": {"Propagation": "rslave", "NonRecursive": True},
            }
        ]
    ),
    "private bind": inside(
        Mounts=[{"Type": "bind", "Source": "/tmp", "Target": "/host", "BindOptions": {"Propagation": "rprivate"}}]
    ),
    "mount without a type": inside(Mounts=[{"Source": "/tmp", "Target": "/host"}]),
    "tmpfs": inside(Mounts=[{"Type": "tmpfs", "Target": "/memory", "TmpfsOptions": {"SizeBytes": MIB, "Mode": 0o700}}]),
    "resources": task(
        Resources={
            "Limits": {"NanoCPUs": SECOND // 2, "MemoryBytes": 64 * MIB, "Pids": 50},
            "Reservations": {"NanoCPUs": SECOND // 4, "MemoryBytes": 32 * MIB},
        }
    ),
    "empty resources": task(Resources={"Limits": {}, "Reservations": {}}, Placement={}),
    "generic resources": task(
        Resources={"Reservations": {"GenericResources": [{"DiscreteResourceSpec": {"Kind": "gpu", "Value": 2}}]}}
    ),
    "restart policy": task(
        RestartPolicy={"Condition": "on-failure", "Delay": SECOND, "MaxAttempts": 3, "Window": SECOND}
    ),
    "restart policy of zeros": task(RestartPolicy={"Condition": "any", "Delay": 0, "MaxAttempts": 0, "Window": 0}),
    "restart condition only": task(RestartPolicy={"Condition": "none"}),
    "placement": task(
        Placement={
            "Constraints": ["node.role == manager", "node.labels.zone!=b"],
            "MaxReplicas": 2,
            "Preferences": [{"Spread": {"SpreadDescriptor": "node.labels.zone"}}],
            "Platforms": [{"Architecture": "amd64", "OS": "linux"}],
        }
    ),
    "log driver": task(LogDriver={"Name": "json-file", "Options": {"max-size": "1m"}}),
    "forced update": task(ForceUpdate=3, Runtime="container"),
    "network": task(Networks=[{"Target": "front", "Aliases": ["b", "a"], "DriverOpts": {"a": "1"}}]),
    "network in the old place": {"Networks": [{"Target": "front"}]},
    "host network": task(Networks=[{"Target": "host"}]),
    "rollout": {"UpdateConfig": ROLLOUT, "RollbackConfig": ROLLOUT},
    "parallelism only": {"UpdateConfig": {"Parallelism": 0}},
    "round-robin": {"EndpointSpec": {"Mode": "dnsrr"}},
    "ports": ports(
        {"Name": "web", "Protocol": "udp", "TargetPort": 80, "PublishedPort": 8081, "PublishMode": "ingress"},
        {"Protocol": "tcp", "TargetPort": 80, "PublishedPort": 8080, "PublishMode": "host"},
    ),
    "target port only": ports({"TargetPort": 80}),
    "SCTP": ports({"Protocol": "sctp", "TargetPort": 80}),
    "global": {"Mode": {"Global": {}}} | NOWHERE,
    "no mode": {"Mode": None} | NOWHERE,
    "no number of replicas": {"Mode": {"Replicated": {}}} | NOWHERE,
    "job": {"Mode": {"ReplicatedJob": {"MaxConcurrent": 2, "TotalCompletions": 3}}} | NOWHERE,
    "job without numbers": {"Mode": {"ReplicatedJob": {}}} | NOWHERE,
    "global job": {"Mode": {"GlobalJob": {}}} | NOWHERE,
    "name of 63 characters": {"Name": "n" * 63},
}
BAD: dict[str, dict[str, Any]] = {
    "no name": {"Name": None},
    "name with a dot": {"Name": "a.b"},
    "name of 64 characters": {"Name": "n" * 64},
    "no container": {"TaskTemplate": {}},
    "no image": inside(Image=""),
    "invalid image": inside(Image="UPPER"),
    "unknown runtime": task(Runtime="other"),
    "two modes": {"Mode.Global": {}} | NOWHERE,
    "negative replicas": {"Mode.Replicated.Replicas": -1},
    "replicas as a string": {"Mode.Replicated.Replicas": "1"},
    "job with a rollout": {"Mode": {"GlobalJob": {}}, "UpdateConfig": ROLLOUT} | NOWHERE,
    "invalid template": inside(Env=["A={{.Node.Nothing}}"]),
    "variable without a name": inside(Env=["=1"]),
    "relative directory": inside(Dir="www"),
    "unknown signal": inside(StopSignal="SIGNOTHING"),
    "unknown capability": inside(CapabilityAdd=["NOTHING"]),
    "negative grace period": inside(StopGracePeriod=-SECOND),
    "health interval of 1 ns": inside(Healthcheck={"Test": ["CMD", "true"], "Interval": 1}),
    "negative retries": inside(Healthcheck={"Test": ["CMD", "true"], "Retries": -1}),
    "relative mount target": inside(Mounts=[{"Type": "volume", "Target": "data"}]),
    "one target twice": inside(Mounts=[{"Type": "volume", "Target": "/a"}, {"Type": "tmpfs", "Target": "/a"}]),
    "unknown mount type": inside(Mounts=[{"Type": "other", "Target": "/a"}]),
    "bind without a source": inside(Mounts=[{"Type": "bind", "Target": "/a"}]),
    "memory of 1 KiB": task(Resources={"Limits": {"MemoryBytes": 1024}}),
    "a billionth of a CPU": task(Resources={"Limits": {"NanoCPUs": 1}}),
    "reservation above the limit": task(
        Resources={"Limits": {"MemoryBytes": 8 * MIB}, "Reservations": {"MemoryBytes": 9 * MIB}}
    ),
    "unknown restart condition": task(RestartPolicy={"Condition": "sometimes"}),
    "negative restart delay": task(RestartPolicy={"Delay": -SECOND}),
    "constraint without an operator": task(Placement={"Constraints": ["node.role"]}),
    "unknown constraint": task(Placement={"Constraints": ["colour==red"]}),
    "missing network": task(Networks=[{"Target": "missing"}]),
    "ingress network": task(Networks=[{"Target": "ingress"}]),
    "one network twice": task(Networks=[{"Target": "front"}, {"Target": "front"}]),
    "unknown failure action": {"UpdateConfig": {"FailureAction": "other"}},
    "unknown order": {"UpdateConfig": {"Order": "other"}},
    "failure ratio 2": {"UpdateConfig": {"MaxFailureRatio": 2}},
    "negative update delay": {"UpdateConfig": {"Delay": -SECOND}},
    "rollback of a rollback": {"RollbackConfig": {"FailureAction": "rollback"}},
    "unknown endpoint mode": {"EndpointSpec": {"Mode": "other"}},
    "round-robin with a port": {"EndpointSpec.Mode": "dnsrr"} | ports({"TargetPort": 80, "PublishedPort": 8080}),
    "one port twice": ports({"TargetPort": 80, "PublishedPort": 8080}, {"TargetPort": 81, "PublishedPort": 8080}),
    "port 70000": ports({"TargetPort": 80, "PublishedPort": 70000}),
    "no target port": ports({"PublishedPort": 8080}),
    "unknown protocol": ports({"TargetPort": 80, "Protocol": "other"}),
    "unknown publish mode": ports({"TargetPort": 80, "PublishMode": "other"}),
}


def accepted(api: Session) -> None:
    api.name(api.must("POST /networks/create", {"Name": "front", "Driver": "overlay"})["Id"], "front")
    api.attempt("services", service("new"), "defaults", only("Spec"))
    for case, changes in ACCEPTED.items():
        api.attempt("services", service("new", changes), case, only(*(f"Spec.{path}" for path in changes)))


def bad(api: Session) -> None:
    for case, changes in BAD.items():
        api.attempt("services", service("new", changes), f"bad, {case}")
    api.attempt("services", b"{", "broken JSON")
    api.attempt("services", b"", "no body")
