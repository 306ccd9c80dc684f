"""The swarm: requests outside of one, its creation, its settings, and leaving it."""

from session import Session

from .common import SECOND, only, service, setting

ADDRESSES = {"ListenAddr": "127.0.0.1:2377", "AdvertiseAddr": "127.0.0.1:2377"}
# Docker has no Protections.
VARYING = ["*TLSInfo", "JoinTokens", "*Protections"]


def outside(api: Session) -> None:
    for path in (
        "swarm",
        "swarm/unlockkey",
        "nodes",
        "nodes/x",
        "services",
        "services/x",
        "tasks",
        "tasks/x",
        "secrets",
        "configs",
    ):
        api.ask(f"GET /{path}", case="no swarm")
    api.ask("POST /services/create", service("early"), "no swarm")
    api.ask("POST /secrets/create", {"Name": "early", "Data": "eA=="}, "no swarm")
    api.attempt("networks", {"Name": "early", "Driver": "overlay"}, "no swarm")
    api.ask("POST /swarm/leave", case="no swarm")
    api.ask("POST /swarm/unlock", {"UnlockKey": "x"}, "no swarm")
    api.ask("POST /swarm/update?version=1", {}, "no swarm")
    api.ask("POST /swarm/join", ADDRESSES | {"JoinToken": "x"}, "no managers")
    api.ask("POST /swarm/init", b"{", "broken JSON")
    for case, fields in {
        "invalid port": {"ListenAddr": "127.0.0.1:port"},
        "invalid availability": {"Availability": "sometimes"},
        "invalid pool": {"DefaultAddrPool": ["nonsense"]},
        "subnets larger than the pool": {"DefaultAddrPool": ["10.20.0.0/24"], "SubnetSize": 16},
        "data path port 80": {"DataPathPort": 80},
    }.items():
        if api.ask("POST /swarm/init", ADDRESSES | fields, case).ok:
            api.must("POST /swarm/leave?force=1")


def initialize(api: Session) -> None:
    api.ask("POST /swarm/init", ADDRESSES | {"DefaultAddrPool": ["10.20.0.0/16"], "SubnetSize": 24})
    node = api.until("GET /nodes", lambda nodes: nodes[0]["Status"]["State"] == "ready")[0]
    api.name(node["ID"], "node")
    api.name(api.until("GET /networks/ingress", lambda network: network["IPAM"]["Config"])["Id"], "ingress")
    api.ask("POST /swarm/init", ADDRESSES, "again")
    api.ask("POST /swarm/join", ADDRESSES | {"RemoteAddrs": ["127.0.0.1:2377"], "JoinToken": "x"}, "in a swarm")
    api.ask("GET /swarm", varying=VARYING)
    api.until("GET /info", lambda info: info["Swarm"]["RemoteManagers"][0]["NodeID"])
    api.ask("GET /info", case="manager", view=only("Swarm"), varying=VARYING)


def settings(api: Session) -> None:
    original = api.must("GET /swarm")["Spec"]
    for case, changes in {
        "labels": {"Labels": {"a": "1"}},
        "task history": {"Orchestration.TaskHistoryRetentionLimit": 2},
        "no task history": {"Orchestration.TaskHistoryRetentionLimit": 0},
        "unlimited task history": {"Orchestration.TaskHistoryRetentionLimit": -1},
        "heartbeat": {"Dispatcher.HeartbeatPeriod": 7 * SECOND},
        "negative heartbeat": {"Dispatcher.HeartbeatPeriod": -SECOND},
        "certificate expiry": {"CAConfig.NodeCertExpiry": 48 * 3600 * SECOND},
        "certificate expiry of a second": {"CAConfig.NodeCertExpiry": SECOND},
        "snapshots": {
            "Raft.SnapshotInterval": 5000,
            "Raft.KeepOldSnapshots": 2,
            "Raft.LogEntriesForSlowFollowers": 100,
        },
        "log driver": {"TaskDefaults.LogDriver": {"Name": "json-file", "Options": {"max-size": "1m"}}},
        "another name": {"Name": "other"},
    }.items():
        api.update("/swarm", lambda _, changes=changes: setting(changes)(original), case)
        api.ask("GET /swarm", case=case, view=only(*(f"Spec.{path}" for path in changes)))
    api.update("/swarm", lambda _: original, "as at first")
    api.ask("POST /swarm/update?version=1", original, says="out of sequence")
    api.ask("POST /swarm/update", original, "no version")
    for role in ("Worker", "Manager"):
        before = api.must("GET /swarm")["JoinTokens"]
        api.update("/swarm", setting({}), f"new token of a {role}", f"&rotate{role}Token=true")
        after = api.must("GET /swarm")["JoinTokens"]
        api.note(f"GET /swarm: new token of a {role}", {name: before[name] != after[name] for name in before})
    api.update("/swarm", setting({}), "invalid flag", "&rotateWorkerToken=perhaps")
    api.ask("GET /swarm/unlockkey")
    api.ask("POST /swarm/unlock", {"UnlockKey": "x"}, "not locked")
    for lock in (True, False):
        api.update("/swarm", setting({"EncryptionConfig.AutoLockManagers": lock}), f"autolock {lock}")
        api.ask("GET /swarm/unlockkey", case=f"autolock {lock}", view=lambda body: body["UnlockKey"][:9])


def leave(api: Session) -> None:
    api.ask("POST /swarm/leave", case="last manager")
    api.ask("POST /swarm/leave?force=1")
    api.ask("GET /info", case="after leaving", view=only("Swarm"))
    api.ask("GET /services", case="after leaving")
