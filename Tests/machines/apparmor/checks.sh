# Checks AppArmor's profiles. Runs in the virtual machine of Tests/machines/apparmor/apparmor.sh.
# shellcheck shell=dash source=/dev/null
. /support.sh
export EVIDENCE="swarmctl stack ps --no-trunc s; swarmctl stack ps --no-trunc team"
default="swarm-default (enforce)"

# shellcheck disable=SC2016 # The container's shell expands it.
attempts='cat /proc/self/attr/current
for file in net/ipv4/ip_default_ttl kernel/shmmni; do (echo 77 >/proc/sys/$file) 2>/dev/null && echo wrote || echo denied; done
mount -t tmpfs tmpfs /tmp 2>/dev/null && echo mounted || echo denied'
# With these options, only AppArmor keeps a container from those attempts.
attempt() {
    swarmctl run --rm --network none --cap-add NET_ADMIN --cap-add SYS_ADMIN --security-opt systempaths=unconfined "$@" \
        box:1 sh -c "$attempts" 2>&1 | tr '\n' ' '
}
profile() { cat "/run/profiles/$1" 2>/dev/null; }
has_written() { for name in $names; do [ -s "/run/profiles/$name" ] || return 1; done; }

phase "a node"
mount -t securityfs securityfs /sys/kernel/security
mv /bin/apparmor_parser /sbin/
mkdir -m 777 /run/profiles
touch /run/swarmd.log
tail -f /run/swarmd.log >/dev/ttyS1 &
if ! start_swarmd || ! swarmctl image import /image.tar box:1 >/dev/null; then
    not_ok "a node comes up" "see the log of swarmd"
    exit
fi
same "a node in no cluster applies no profile" "unconfined wrote wrote mounted " "$(attempt)"
swarmctl init --advertise-addr 10.0.2.15 >/dev/null
tells() { api /info | grep -q 'name=apparmor,profile=swarm-default'; }
comes_true "info names the default profile in a new cluster" 60 tells

phase "plain containers"
same "the default profile denies a write and a mount" "$default denied wrote denied " "$(attempt)"
same "apparmor=unconfined allows them" "unconfined wrote wrote mounted " "$(attempt --security-opt apparmor=unconfined)"
same "a privileged container has no profile" "unconfined wrote wrote mounted " "$(attempt --privileged)"
contains "a profile that is not loaded is refused" "$(attempt --security-opt apparmor=own)" "own is not loaded"
echo 'profile own flags=(attach_disconnected) { file, capability, signal, deny /proc/sys/** w, }' | apparmor_parser -qKr
same "a named profile applies" "own (enforce) denied denied denied " "$(attempt --security-opt apparmor=own)"
same "init runs under a named profile" "own (enforce) denied denied denied " "$(attempt --init --security-opt apparmor=own)"
same "the default profile leaves init's output open" "seen" \
    "$(swarmctl run --rm --init --network none box:1 sh -c 'echo seen >/proc/1/fd/1' 2>&1)"

phase "tasks and builds"
cat >/run/stack.yml <<'END'
services:
  web:
    image: box:1
    init: true
    ports: ["8080:80"]
    security_opt: [no-new-privileges]
    user: "1000"
    volumes: ["/run/profiles:/out"]
    command: [sh, -c, "cat /proc/self/attr/current >/out/$NAME; cat /proc/1/attr/current >/out/$NAME.init; exec httpd -f -h /etc"]
    healthcheck: {test: "cat /proc/self/attr/current >/out/$NAME.new; mv /out/$NAME.new /out/$NAME.health", interval: 2s, timeout: 60s}
    post_start: [{command: [sh, -c, "cat /proc/self/attr/current >/out/$NAME.hook"]}]
END
NAME=s swarmctl stack deploy --detach --resolve-image never -c /run/stack.yml s >/dev/null 2>&1
names="s s.init s.health s.hook"
comes_true "a task starts" 90 has_written
for name in $names; do same "$name has the default profile" "$default" "$(profile "$name")"; done
serves() { curl -sf -m 5 http://10.0.2.15:8080/passwd >/dev/null; }
comes_true "its published port answers" 60 serves
id=$(swarmctl ps -q)
same "exec has the default profile" "$default" "$(swarmctl exec "$id" cat /proc/self/attr/current 2>&1)"
contains "inspect names the profile" "$(api "/containers/$id/json")" '"AppArmorProfile":"swarm-default"'
swarmctl stack rm s >/dev/null 2>&1
mkdir /run/context
printf 'FROM box:1\nRUN cat /proc/self/attr/current\n' >/run/context/Dockerfile
contains "a build step has the default profile" "$(swarmctl build /run/context 2>&1)" "$default"

phase "without the cluster's setting"
swarmctl update --apparmor false >/dev/null
is_off() { ! tells; }
comes_true "info names no profile" 60 is_off
same "containers have no profile" "unconfined wrote wrote mounted " "$(attempt)"
# As after a restart of the system's AppArmor service.
printf swarm-default >/sys/kernel/security/apparmor/.remove
swarmctl stack allow team --bind /run/profiles --port 8080 >/dev/null 2>&1
NAME=team swarmctl stack deploy --detach --resolve-image never -c /run/stack.yml team >/dev/null 2>&1
names=team
comes_true "a confined task starts, so this kernel has also taken the rules of its isolation" 90 has_written
same "it has the default profile, loaded anew" "$default" "$(profile team)"
