"""The rows of the matrix: every setting of a service. coverage.py checks that none is missing."""
import base64
import json
import re
from pathlib import Path

import effects
from setting import JSON, SCALABLE, SERVICES, Mode, Setting, Trait

SYSTEM_CALLS = {
    name for header in Path("/usr/include").glob("**/asm*/unistd*.h")
    for name in re.findall(r"#define __NR_(\w+)", header.read_text())}
FORBID_RENICE = json.dumps({
    "defaultAction": "SCMP_ACT_ERRNO",
    "syscalls": [{"names": sorted(SYSTEM_CALLS - {"setpriority"}), "action": "SCMP_ACT_ALLOW"}]})
ASK_SELF = "wget -qO- http://127.0.0.1:22@N@/"
# Settings that a service in the network `host` or `none` cannot have.
OVERLAY = "port udp-port chosen-port host-port loopback-port port-clients route vip dnsrr stable"


def deploy(**keys: object) -> JSON:
    return {"deploy": keys}


def limits(**keys: object) -> JSON:
    return deploy(resources={"limits": keys})


def container(**fields: object) -> JSON:
    return {"TaskTemplate": {"ContainerSpec": fields}}


def mount(kind: str, source: str | None, target: str, **keys: object) -> JSON:
    return {"volumes": [{"type": kind, "target": target, **({"source": source} if source else {}), **keys}]}


def port(name: str, **keys: object) -> JSON:
    return {"ports": [{"name": name, "target": "22@N@", **keys}]}


def prefixed(message: str, names: str) -> str:
    return " ".join(f"{message}.{name}" for name in names.split())


PROCESS = [
    Setting("entrypoint", "ContainerSpec.command", {"entrypoint": ["env", "ENTERED=yes"]},
            probe=("echo $ENTERED", "yes"),
            by_exec=False, second={"yes": "again"}),
    Setting("environment", "ContainerSpec.environment", {"environment": {"TEXT": "a b=ü"}},
            probe=('echo "$TEXT"', "a b=ü"), second={"b=ü": "c=é"}),
    Setting("hostname", "ContainerSpec.hostname swarm.domainname",
            {"hostname": "box-{{.Node.Hostname}}", "domainname": "shop.test"},
            probe=("hostname; cat /proc/sys/kernel/domainname", r"box-n\d shop.test"),
            second={"box-": "crate-", "shop": "mail"}),
    Setting("slot", "TaskSpec.names_slots_after_nodes", {"environment": {"SLOT": "{{.Task.Slot}}"}},
            probe=("echo $SLOT", r"\d|\w{25}")),
    Setting("directory", "ContainerSpec.working_directory", {"working_dir": "/www"}, probe=("pwd", "/www"),
            second={"/www": "/etc"}),
    Setting("user", "ContainerSpec.user", {"user": "1000:1001"}, probe=("id -u; id -g", "1000 1001"),
            excludes="device-rule", second={"1000": "1002"}),
    Setting("groups", "ContainerSpec.groups", {"group_add": ["77"]}, probe=("id -G", r".*\b77\b.*"),
            second={"77": "78"}),
    Setting("init", "ContainerSpec.init_process", {"init": True}, probe=("cat /proc/1/comm", ".*init.*"),
            excludes="pid-host"),
    Setting("tty", "ContainerSpec.terminal", {"tty": True}, probe=("readlink /proc/$PPID/fd/1", "/dev/pts/0"),
            by_exec=False),
    Setting("stdin", "ContainerSpec.open_stdin", {"stdin_open": True}, inspect={"Config.OpenStdin": True}),
    Setting("labels", "ContainerSpec.labels KeyValue.key KeyValue.value", {"labels": {"Part": "x"}},
            inspect={"Config.Labels.Part": "x"}, second={'"x"': '"y"'}),
    Setting("stop-signal", "ContainerSpec.stop_signal", {"stop_signal": "SIGUSR1"}, last_words="stopped by SIGUSR1",
            modes=SERVICES),
    Setting("grace-period", "ContainerSpec.stop_grace_period", {"stop_grace_period": "17s"},
            inspect={"Config.StopTimeout": 17}, second={"17": "18"}),
    Setting("start-hook", "ContainerSpec.start_hooks " + prefixed(
                "ContainerHook", "command environment user working_directory is_privileged"),
            {"post_start": [{"command": ["sh", "-c", "echo $$WORD $$(id -u) $$(pwd) >/scratch/hook"], "user": "5",
                             "environment": {"WORD": "hooked"}, "working_dir": "/etc", "privileged": True}]},
            probe=("cat /scratch/hook", "hooked 5 /etc"), at_start=False, modes=SERVICES, needs="tmpfs",
            second={"hooked": "caught"}),
    Setting("start-step", "ContainerSpec.start_steps ContainerHook.image",
            {"pre_start": [{"command": ["sh", "-c", "echo $$WORD $$(id -g) $$(pwd) >/data/step"], "user": "0:5",
                            "environment": {"WORD": "stepped"}, "working_dir": "/etc", "image": "box:2"}]},
            probe=("cat /data/step", "stepped 5 /etc"), modes=(Mode.SINGLE,), needs="volume", traits=Trait.ONE_TASK,
            excludes="canary autoscale rollback-config", second={"stepped": "walked"}),
    Setting("stop-hook", "ContainerSpec.stop_hooks",
            {"pre_stop": [{"command": ["sh", "-c", "echo farewell >/proc/1/fd/1"], "user": "0", "privileged": True}]},
            last_words="farewell", modes=SERVICES, excludes="pid-host"),
    Setting("log-driver", "TaskSpec.log_driver LogDriver.name LogDriver.options",
            {"logging": {"driver": "local", "options": {"max-size": "1m"}}},
            inspect={"HostConfig.LogConfig.Type": "local", "HostConfig.LogConfig.Config.max-size": "1m"},
            second={"1m": "2m"}),
]

CONFINEMENT = [
    # CAP_SYS_PTRACE is bit 19, and CAP_CHOWN bit 0.
    Setting("cap-add", "ContainerSpec.capabilities_added", {"cap_add": ["SYS_PTRACE"]},
            probe=("echo $((0x$(status CapBnd) >> 19 & 1))", "1")),
    Setting("cap-drop", "ContainerSpec.capabilities_dropped", {"cap_drop": ["CHOWN"]},
            probe=("echo $((0x$(status CapBnd) & 1))", "0")),
    Setting("no-new-privileges", "ContainerSpec.no_new_privileges", {"security_opt": ["no-new-privileges"]},
            probe=("status NoNewPrivs", "1")),
    Setting("privileged", "HostSettings.is_privileged", {"privileged": True}, probe=("ls /dev/kmsg", "/dev/kmsg"),
            excludes="cap-drop seccomp-profile hidden-paths"),
    Setting("userns", "swarm.userns", {"userns_mode": "auto"}, probe=("xargs </proc/self/uid_map", r"0 \d+ 1048576"),
            excludes="privileged start-hook stop-hook device-rule cdi-device pid-host uts-host host-network sidecar"),
    Setting("no-defaults", "", {"x-swarm-defaults": False}, top={"x-swarm-edition": 2027},
            probe=("xargs </proc/self/uid_map", r"0 0 \d+"), needs="schedule", excludes="userns"),
    # Only a migration waits for these ports. Nothing listens at this one, which must delay no operation.
    Setting("expose", "swarm.stack.expose", {"expose": ["5432"]}),
    Setting("unconfined", "SystemCalls.all", {"security_opt": ["seccomp=unconfined"]}, probe=("status Seccomp", "0"),
            group="seccomp"),
    # Tests/machines/apparmor has the profiles' effects.
    Setting("apparmor", "HostSettings.app_armor_profile", {"security_opt": ["apparmor=unconfined"]},
            check=effects.without_profile),
    Setting("seccomp-profile", "SystemCalls.profile", group="seccomp", probe=("renice -n 1 -p $$", ".*not permitted.*"),
            spec=container(Privileges={
                "Seccomp": {"Mode": "custom", "Profile": base64.b64encode(FORBID_RENICE.encode()).decode()}})),
    Setting("hidden-paths", "HostSettings.masked_paths HostSettings.read_only_paths PathList.paths",
            spec=container(HostConfig={"MaskedPaths": ["/proc/version"], "ReadonlyPaths": ["/proc/fs"]}),
            probe=("wc -c </proc/version; mounted /proc/fs", r"0 .* /proc/fs ro\b.*")),
    Setting("read-only", "ContainerSpec.read_only", {"read_only": True}, probe=("mounted /", r".*? / / ro\b.*")),
    Setting("device", "HostSettings.devices " + prefixed("HostDevice", "path target access"),
            {"devices": ["/dev/zero:/dev/nothing:r"]}, probe=("head -c 3 /dev/nothing | wc -c", "3")),
    Setting("device-rule", "HostSettings.device_permissions " + prefixed("DevicePermission", "kind major minor access"),
            {"device_cgroup_rules": ["c 10:229 rwm"]},
            probe=("mknod /dev/f$$ c 10 229 && true </dev/f$$ && echo opened", "opened"), requires=("/dev/fuse",)),
    Setting("cdi-device", "HostSettings.device_requests DeviceRequest.kind DeviceRequest.names",
            {"devices": ["example.com/card=0"]}, probe=("head -c 3 /dev/card | wc -c", "3")),
    Setting("pid-host", "HostSettings.shares_processes", {"pid": "host"}, probe=("pidof swarmd", r"[\d ]+")),
    Setting("uts-host", "HostSettings.shares_hostname", {"uts": "host"}, probe=("hostname", r"n\d"),
            excludes="hostname"),
    Setting("ipc-none", "HostSettings.inter_process", {"ipc": "none"}, probe=("mounted /dev/shm | wc -l", "0"),
            excludes="shm-size"),
    Setting("sysctls", "ContainerSpec.sysctls", {"sysctls": {"kernel.msgmax": "4321"}},
            probe=("cat /proc/sys/kernel/msgmax", "4321"), second={"4321": "5432"}),
]

RESOURCES = [
    Setting("ulimits", "ContainerSpec.ulimits " + prefixed("Ulimit", "name soft hard"),
            {"ulimits": {"nofile": {"soft": 500, "hard": 600}}}, probe=("ulimit -Sn; ulimit -Hn", "500 600"),
            second={"500": "550"}),
    Setting("oom-score", "ContainerSpec.oom_score_adjustment", {"oom_score_adj": 300},
            probe=("cat /proc/self/oom_score_adj", "300"), second={"300": "400"}),
    Setting("shm-size", "HostSettings.shared_memory_bytes", {"shm_size": "9m"},
            probe=("mounted /dev/shm", ".*size=9216k.*"), second={"9m": "8m", "9216": "8192"}),
    Setting("memory", "ResourceLimits.memory_bytes", limits(memory="200M"),
            probe=("cgroup memory/memory.limit_in_bytes memory.max", str(200 << 20)),
            second={"200M": "220M", str(200 << 20): str(220 << 20)}),
    Setting("swap", "ResourceLimits.swap_bytes", {"memswap_limit": "500M"}, needs="memory",
            probe=("cgroup memory/memory.memsw.limit_in_bytes memory.swap.max", f"{500 << 20}|{300 << 20}"),
            second={"500M": "520M", str(500 << 20): str(520 << 20)}),
    Setting("swappiness", "HostSettings.swappiness", {"mem_swappiness": 7}, requires=("/sys/fs/cgroup/memory",),
            probe=("cgroup memory/memory.swappiness", "7"), second={"7": "8"}),
    Setting("no-oom-kill", "HostSettings.survives_out_of_memory", {"oom_kill_disable": True}, needs="memory",
            requires=("/sys/fs/cgroup/memory",), probe=("cgroup memory/memory.oom_control", "oom_kill_disable 1 .*")),
    Setting("pids", "ResourceLimits.pids", limits(pids=150), probe=("cgroup pids/pids.max pids.max", "150"),
            second={"150": "160"}),
    Setting("cpus", "ResourceLimits.nano_cpus", limits(cpus="0.9"), group="cpu time",
            probe=("cgroup cpu/cpu.cfs_quota_us cpu.max", "90000( 100000)?"), second={"0.9": "0.8", "90000": "80000"}),
    Setting("cpu-quota", "HostSettings.cpu_quota HostSettings.cpu_period", {"cpu_quota": 40000, "cpu_period": 50000},
            group="cpu time", probe=("cgroup cpu/cpu.cfs_quota_us cpu.max; cgroup cpu/cpu.cfs_period_us cpu.max",
                                     "(40000 50000 ?)+"), second={"40000": "45000"}),
    Setting("cpu-shares", "HostSettings.cpu_shares", {"cpu_shares": 2048},
            probe=("cgroup cpu/cpu.shares cpu.weight", "2048|79|174"), second={"2048": "1024", "79|174": "39|100"}),
    Setting("cpuset", "HostSettings.cpus", {"cpuset": "0"}, probe=("status Cpus_allowed_list", "0")),
    Setting("memory-nodes", "HostSettings.memory_nodes", spec=container(HostConfig={"CpusetMems": "0"}),
            inspect={"HostConfig.CpusetMems": "0"}),
    Setting("realtime", "HostSettings.realtime_period", {"cpu_rt_period": 900000},
            requires=("/sys/fs/cgroup/cpu/cpu.rt_period_us",), probe=("cgroup cpu/cpu.rt_period_us", "900000"),
            second={"900000": "800000"}),
    Setting("block-weight", "HostSettings.block_weight", {"blkio_config": {"weight": 300}},
            inspect={"HostConfig.BlkioWeight": 300}, second={"300": "400"}),
    Setting("block-rate", "HostSettings.block_limits " + prefixed("BlockLimit", "kind path value"),
            {"blkio_config": {"device_read_bps": [{"path": "/dev/loop0", "rate": 7654321}]}}, requires=("/dev/loop0",),
            probe=("cgroup blkio/blkio.throttle.read_bps_device io.max", "7:0 .*7654321.*"),
            second={"7654321": "8765432"}),
    Setting("cgroup-parent", "HostSettings.cgroup_parent", {"cgroup_parent": "batch"},
            inspect={"HostConfig.CgroupParent": "batch"}, excludes="realtime", second={"batch": "bulk"}),
    Setting("reservations", "Resources.nano_cpus Resources.memory_bytes",
            deploy(resources={"reservations": {"cpus": "0.01", "memory": "20M"}})),
    Setting("generic-resource", "GenericResource.kind GenericResource.count",
            deploy(resources={"reservations": {
                "generic_resources": [{"discrete_resource_spec": {"kind": "ssd", "value": 2}}]}}),
            probe=("echo $DOCKER_RESOURCE_SSD", "2"), second={"2": "3"}),
]

FILES = [
    Setting("tmpfs", "Tmpfs.size_bytes Tmpfs.mode Mount.target",
            mount("tmpfs", None, "/scratch", tmpfs={"size": 3 << 20, "mode": 0o1733}),
            probe=("stat -c %a /scratch; mounted /scratch", "1733 .*size=3072k.*"),
            second={str(3 << 20): str(4 << 20), "3072": "4096"}),
    Setting("bind", "Bind.path Bind.propagation Mount.read_only",
            mount("bind", "@WORK@/bind", "/bound", read_only=True, bind={"propagation": "private"}),
            probe=("cat /bound/below/file; mounted /bound", r"below .* /bound ro\b.*")),
    Setting("flat-bind", "Bind.recursion", mount("bind", "@WORK@/bind", "/flat", bind={"recursive": "disabled"}),
            probe=("ls /flat /flat/below", "/flat: below /flat/below:")),
    Setting("created-bind", "Bind.creates_source", mount("bind", "@WORK@/new@N@", "/new",
            bind={"create_host_path": True}),
            probe=("mounted /new | wc -l", "1")),
    # In other modes the folder holds its tasks, which scenarios test with a disk for each node.
    Setting("short-bind", "swarm.stack.create", {"volumes": ["@WORK@/once@N@:/once"]},
            probe=("mounted /once | wc -l", "1"), modes=(Mode.GLOBAL,)),
    Setting("volume", "Volume.name Volume.labels", mount("volume", "data", "/data"),
            {"volumes": {"data": {"labels": {"kind": "data"}}}},
            probe=("cat /data/file; touch /data/written-by-$(id -u)", "image"),
            check=effects.volume_labelled, traits=Trait.LOCAL_VOLUME),
    Setting("volume-options", "Volume.driver Volume.options Volume.copies_image_content",
            mount("volume", "memory", "/seeded", volume={"nocopy": True}),
            {"volumes": {"memory": {"driver": "local",
                "driver_opts": {"type": "tmpfs", "device": "tmpfs", "o": "size=5m"}}}},
            probe=("ls /seeded | wc -l; mounted /seeded", "0 .*size=5120k.*"), second={"5m": "6m", "5120": "6144"}),
    Setting("image-mount", "Mount.image Mount.subpath", mount("image", "box:1", "/other", image={"subpath": "www"}),
            probe=("cat /other/index.html", "hello")),
    Setting("secret", "ContainerSpec.secrets " + prefixed("FileReference", "id name target uid gid mode"),
            {"secrets": [{"source": "key", "target": "renamed", "uid": "1000", "gid": "2", "mode": 0o444}]},
            {"secrets": {"key": {"file": "@WORK@/text"}}}, probe=("file /run/secrets/renamed", "1000 2 444 text"),
            second={"1000": "1003"}),
    Setting("config", "ContainerSpec.configs", {"configs": [{"source": "page", "target": "/etc/page"}]},
            {"configs": {"page": {"content": "{{.Service.Name}}", "template_driver": "golang"}}},
            probe=("file /etc/page", "0 0 444 m@N@_app"),
            second={"{{.Service.Name}}": "{{.Service.Name}}!", "_app": "_app!"}),
]

NETWORK = [
    Setting("alias", "NetworkAttachmentSpec.network NetworkAttachmentSpec.aliases",
            {"networks": {"back": {"aliases": ["nickname"]}}}, {"networks": {"back": {"internal": True}}},
            probe=("wget -qO- http://nickname:22@N@/", "@VERSION@"), at_start=False, modes=SERVICES, group="network"),
    Setting("address", "NetworkAttachmentSpec.address", {"networks": {"back": {"ipv4_address": "10.200.@N@.9"}}},
            {"networks": {"back": {"ipam": {"config": [{"subnet": "10.200.@N@.0/24"}]}}}},
            probe=("ip -o -4 address", r".* 10\.200\.@N@\.9/24 .*"), modes=(Mode.SINGLE,), group="network",
            traits=Trait.ONE_TASK | Trait.OUTLASTS_LOSS, excludes="canary autoscale rollback-config",
            second={".9": ".99"}),
    Setting("ipv6", "", {"networks": ["back"]}, {"networks": {"back": {"enable_ipv6": True}}},
            probe=("ip -o -6 address", ".* inet6 fd.*"), group="network"),
    Setting("host-network", "", {"network_mode": "host"}, check=effects.on_node_network, modes=(Mode.GLOBAL,),
            group="network", excludes=f"{OVERLAY} dns", traits=Trait.ONE_TASK | Trait.NAMELESS),
    Setting("no-network", "", {"network_mode": "none"}, probe=("ip -o -4 address | wc -l", "1"), group="network",
            excludes=f"{OVERLAY} dns", traits=Trait.NAMELESS),
    Setting("sidecar", "swarm.network-of", {"network_mode": "service:vpn"},
            {"services": {"vpn": {"image": "box:1", "command": "sleep 1000000", "init": True, "hostname": "tunnel",
                                  "deploy": {"mode": "global"}}}},
            probe=("ip -o -4 address | grep -cw $(hostname -i); hostname", "1 tunnel"), modes=(Mode.GLOBAL,),
            group="network", excludes=f"{OVERLAY} dns hosts hostname uts-host", traits=Trait.ONE_TASK | Trait.NAMELESS),
    Setting("vip", "ServiceSpec.endpoint_mode", deploy(endpoint_mode="vip"), check=effects.virtual_ips(1),
            probe=("wget -qO- http://app:22@N@/", "@VERSION@"), at_start=False, modes=SERVICES, group="endpoint"),
    Setting("dnsrr", "", deploy(endpoint_mode="dnsrr"), check=effects.virtual_ips(0),
            probe=("wget -qO- http://app:22@N@/", "@VERSION@"), at_start=False, modes=SERVICES, group="endpoint"),
    Setting("stable", "swarm.names", deploy(endpoint_mode="stable"), check=effects.virtual_ips(2),
            probe=("wget -qO- http://app:22@N@/", "@VERSION@"), at_start=False, modes=SERVICES, group="endpoint"),
    Setting("hosts", "ContainerSpec.hosts", {"extra_hosts": ["far:192.0.2.7"]},
            probe=("grep far /etc/hosts", r"192\.0\.2\.7 far"), second={".7": ".8"}),
    # No probe looks up a name outside the cluster, so nothing is sent to this server.
    Setting("dns", prefixed("DNSConfig", "nameservers search options"),
            {"dns": ["127.0.0.53"], "dns_search": ["search.test"], "dns_opt": ["attempts:3"]},
            probe=("cat /etc/resolv.conf", r".*search search\.test .*attempts:3.*"),
            inspect={"HostConfig.Dns": ["127.0.0.53"]}, second={"attempts:3": "attempts:4"}),
    Setting("port", prefixed("PortConfig", "name target_port published_port"), port("tcp", published="23@N@"),
            check=effects.published("tcp"), modes=SERVICES, traits=Trait.PUBLISHED | Trait.AWAITED),
    Setting("udp-port", "PortConfig.protocol", port("udp", published="23@N@", protocol="udp"),
            check=effects.published("udp"), modes=SERVICES, second={"23@N@": "26@N@"}),
    Setting("chosen-port", "", port("chosen"), check=effects.published("chosen"), modes=SERVICES),
    Setting("host-port", "PortConfig.mode", port("host", published="24@N@", mode="host"),
            check=effects.published("host"), modes=SERVICES, traits=Trait.ONE_PER_NODE, second={"24@N@": "27@N@"}),
    Setting("loopback-port", "PortConfig.host_address", port("loopback", published="25@N@", host_ip="127.0.0.1"),
            check=effects.closed_to_others, modes=SERVICES, second={"25@N@": "28@N@"}),
    Setting("port-clients", "swarm.allow",
            port("listed", published="29@N@", protocol="udp", **{"x-allow": "192.0.2.7"}), excludes="udp-port",
            check=effects.refuses_clients, modes=SERVICES, second={"192.0.2.7": "192.0.2.8"}),
    # The probe's port is closed in any case, so the check asks whether the rule has refused it.
    Setting("egress", "swarm.egress", {"x-egress": "public"}, second={"public": "none"},
            probe=("nc $(ip route | awk '/default/ {print $3}') 9 2>&1", ".*refused"), check=effects.refuses_egress,
            modes=SERVICES, excludes="host-network no-network sidecar alias"),
    Setting("client-address", "swarm.ports.client-address", deploy(labels={"swarm.ports.client-address": "keep"}),
            modes=SERVICES, needs="port", traits=Trait.LOCAL_PORTS),
    Setting("route", "TaskSpec.http_ports swarm.http", {"x-http": {"host": "m@N@.test", "port": "22@N@"}},
            check=effects.routed, modes=SERVICES, traits=Trait.ROUTED | Trait.AWAITED),
    Setting("allow", "swarm.http.allow", {"x-http": {"allow": "10.213.0.0/16"}}, check=effects.refuses_loopback,
            modes=SERVICES, needs="route"),
    Setting("https", "swarm.http.protocol", {"x-http": {"protocol": "https"}}, check=effects.reaches_by_tls,
            modes=SERVICES, needs="route", excludes="allow"),
    Setting("canary", "swarm.canary", {"x-canary": {"share": "50%", "promote_after": "3s", "max_latency": "1000x"}},
            modes=(Mode.REPLICATED,), needs="route", excludes="host-port one-per-node sticky"),
    Setting("sleep", "swarm.sleep", {"x-sleep": "1h"}, modes=SCALABLE, needs="route",
            excludes="port udp-port chosen-port host-port loopback-port"),
]

HEALTH = [
    Setting("healthcheck", prefixed("Healthcheck", "test interval timeout start_period start_interval retries"),
            {"healthcheck": {"test": ["CMD-SHELL", ASK_SELF], "interval": "20s", "timeout": "15s",
                "start_period": "60s",
                             "start_interval": "500ms", "retries": 4}},
            check=effects.status("Health", "healthy"), modes=SERVICES, traits=Trait.AWAITED),
    Setting("http-readiness", prefixed("HTTP", "port path headers") + " StatusRange.first StatusRange.last "
            + prefixed("Readiness", "interval timeout retries start_period") + " swarm.readiness",
            {"x-readiness": {"http": {"port": "22@N@", "path": "/ready", "headers": {"X-Probe": "1"},
                "status": "200-204"},
                             "interval": "10s", "timeout": "9s", "retries": 5, "start_period": "2m"}},
            check=effects.status("Ready", True), modes=SERVICES, group="readiness", traits=Trait.AWAITED),
    Setting("tcp-readiness", "Readiness.tcp", {"x-readiness": {"tcp": "22@N@"}}, check=effects.status("Ready", True),
            modes=SERVICES, group="readiness", traits=Trait.AWAITED),
    Setting("command-readiness", "Command.test", {"x-readiness": {"exec": ASK_SELF, "timeout": "15s"}},
            check=effects.status("Ready", True), modes=SERVICES, group="readiness", traits=Trait.AWAITED),
]

ORCHESTRATION = [
    Setting("service-labels", "ServiceSpec.labels", deploy(labels={"matrix": "@N@"}), check=effects.labelled),
    Setting("forced", "TaskSpec.force_update", spec={"TaskTemplate": {"ForceUpdate": 7}}),
    Setting("restart-limit", "RestartPolicy.max_attempts RestartPolicy.window",
            deploy(restart_policy={"condition": "on-failure", "max_attempts": 50, "window": "10m"}), modes=SERVICES),
    Setting("parallelism", "UpdateConfig.parallelism", deploy(update_config={"parallelism": 3}), modes=SERVICES,
            traits=Trait.ALL_AT_ONCE),
    Setting("update-delay", "UpdateConfig.delay UpdateConfig.max_failure_ratio",
            deploy(update_config={"delay": "300ms", "max_failure_ratio": 0.125}), modes=SERVICES),
    Setting("automatic-rollback", "UpdateConfig.failure_action", deploy(update_config={"failure_action": "rollback"}),
            modes=SERVICES),
    Setting("web-defaults", "swarm.first-answer swarm.stack.order-fallback",
            deploy(labels={"swarm.stack.order-fallback": "stop-first"})
            | {"labels": {"swarm.first-answer": "m@N@.test:22@N@/"}}, modes=SERVICES, needs="route"),
    Setting("rollback-config", "", deploy(rollback_config={"order": "start-first", "delay": "200ms"}), modes=SERVICES,
            excludes="host-network"),
    Setting("constraint", prefixed("Constraint", "subject label negated value values is_presence"),
            deploy(placement={"constraints": [
                "node.role != manager", "node.labels.zone in (a, b)", "engine.labels.rack exists"]}),
            traits=Trait.WORKERS_ONLY),
    Setting("spread", "Placement.spread", deploy(placement={"preferences": [{"spread": "node.labels.zone"}]}),
            modes=(*SCALABLE, Mode.REPLICATED_JOB)),
    Setting("one-per-node", "Placement.max_replicas_per_node", deploy(placement={"max_replicas_per_node": 1}),
            modes=SCALABLE, traits=Trait.ONE_PER_NODE),
    Setting("platforms", "Platform.architecture Platform.os", spec={"TaskTemplate": {"Placement": {"Platforms": [
        {"OS": "linux", "Architecture": name} for name in ("amd64", "arm64")]}}}),
    Setting("affinity", "swarm.affinity", {"x-affinity": {"without": "absent", "prefer-with": "bystander"}},
            modes=SCALABLE),
    Setting("sticky", "swarm.sticky", {"x-sticky": True}, modes=SCALABLE, needs="volume", traits=Trait.STICKY),
    Setting("no-backup", "swarm.kit.skip swarm.stack.await-backups",
            {"x-backup": False} | deploy(labels={"swarm.stack.await-backups": "true"})),
    # scenarios/data/test_kit_folders.py has the backups that these labels cause.
    Setting("saved-binds", "swarm.stack.backup swarm.stack.relative",
            deploy(labels={"swarm.stack.backup": "/bound"})),
    Setting("quorum", "swarm.quorum", {"x-quorum": "members"}, modes=SCALABLE),
    Setting("disconnect", "swarm.disconnect", {"x-disconnect": {"replace-after": "1h", "stop-after": "30m"}},
            modes=SERVICES, traits=Trait.OUTLASTS_LOSS),
    # The matrix starts the runs itself. scenarios/cluster/test_visitors.py has those that reach their timeout.
    Setting("schedule", "swarm.job", {"x-schedule": {"cron": "0 3 29 2 *", "timeout": "17m"}},
            check=effects.has_timeout, modes=(Mode.REPLICATED_JOB, Mode.GLOBAL_JOB), traits=Trait.SCHEDULED),
    # scenarios/apps/test_image_updates.py has the updates.
    Setting("auto-update", "swarm.auto-update", {"x-auto-update": "0 3 29 2 *"}),
    Setting("rebalance", "swarm.rebalance", {"x-rebalance": "1h"}, modes=SCALABLE, excludes="volume"),
    Setting("autoscale", "swarm.autoscale", {"x-autoscale": {"min": 1, "max": 9, "memory": "150M", "down-after": "1h"}},
            check=effects.autoscaled, modes=SCALABLE),
]

SETTINGS = {row.name: row for row in PROCESS + CONFINEMENT + RESOURCES + FILES + NETWORK + HEALTH + ORCHESTRATION}

# Fields that every service of the matrix sets, or that its modes and operations set.
ALWAYS_SET = (
    "ServiceSpec.name ContainerSpec.image ContainerSpec.arguments RestartPolicy.condition RestartPolicy.delay "
    "UpdateConfig.monitor UpdateConfig.order Replicated.replicas ReplicatedJob.completions ReplicatedJob.concurrent "
    "ServiceMode.global ServiceMode.global_job")

# Fields and labels without a row, and the reason.
WITHOUT_ROW = {
    "swarm.sock": "the name of a socket, not a label",
    "swarm.dashboard": "the name of a route's service, not a label: test_dashboard_enabled.py",
    "RegistryAuth.username RegistryAuth.password": "they need a registry: test_image_distribution.py",
    "DeviceRequest.count DeviceRequest.is_by_variable": "they need a GPU's file: test_gpus.py",
    "GenericResource.names": "only nodes declare names",
    "HostSettings.realtime_runtime": "it takes from a budget of the whole machine, which tests must not change",
    "TaskSpec.confined Placement.avoids_managers": "the API sets them for deployers: test_teams.py",
    "swarm.backup swarm.standby": "labels of volumes: test_volume_backups.py, test_standby_copies.py",
    "swarm.shared-volumes": "it relates two services: VolumeRivalsTests",
    "swarm.http.forward-auth": "it relates two services: test_enforcement.py",
    "swarm.http-option": "they show only in HTTP answers: test_route_options.py",
    "swarm.apparmor.required": "it only keeps a task from starting: test_containment.py",
    "swarm.optional-egress": "it shows only on a kernel that cannot filter: test_modest_machines.py",
    "swarm.copied-files": "only templates of applications get it: test_apps.py",
    "swarm.protection": "settings of the cluster: test_enforcement.py, Tests/machines/apparmor",
    "swarm.depends-on swarm.pre-deploy": "they relate two services: SwarmCommandsTests",
    "swarm.git.builder swarm.http.entry": "labels of nodes",
    "swarm.file swarm.folder swarm.migration": "records of backups and migrations",
    "swarm.volume swarm.stack swarm.macvlan swarm.ipv6": "the product sets them",
}
