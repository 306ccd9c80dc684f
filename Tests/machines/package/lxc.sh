# shellcheck shell=bash
# The scenarios `lxc` and `lxc-shop` of checks.sh: the package in the unprivileged container of lxc-disk.sh.

# The pipe keeps lxc-attach from changing the serial port's owner and mode.
inside() {
    lxc-attach -n node -- "$@" </dev/null 2>&1 | cat
    return "${PIPESTATUS[0]}"
}
shows() { curl -sS --max-time 20 "${@:2}" | grep "$1"; } # shows TEXT ARGUMENT...

start_container() {
    does "the container starts" lxc-start -n node --logfile /run/lxc.log
    cat /run/lxc.log
    comes_true "its systemd is up" 300 inside systemctl is-active multi-user.target
}

install_in_container() {
    phase "an unprivileged container"
    does "LXC is ready" systemctl start lxcfs lxc
    ip link add vmbr0 up type bridge
    ip address add 192.0.2.1/24 dev vmbr0
    start_container
    same "it has 65,536 ids" "0 100000 65536" "$(inside cat /proc/self/uid_map | xargs)"
    does "the package is installed there" inside dpkg -i /checks/first.deb
    does "check passes" inside swarmctl check
    said=$(inside swarmctl init)
    echo "$said"
    same "init has started a container" 1 "$(grep -c 'Checks passed: .*a test container' <<<"$said")"
    says "init gives Proxmox's line" "--dev0 /dev/net/tun" "$said"
    same "the node has the container's memory" $((1792 << 20)) "$(inside swarmctl info --format '{{.MemTotal}}')"
}

report_container() {
    dmesg | grep DENIED | tail -n 20
    inside journalctl --no-pager -o cat -n 30 -u 'swarm*'
}

node_in_lxc() {
    install_in_container
    phase "a single node without a TUN device"
    mkdir site
    printf '%s\n' "FROM box:1" "RUN mkdir /www && touch /www/old" \
        "RUN rm -r /www && mkdir /www && echo hello >/www/index.html" >site/Dockerfile
    cat >site/compose.yml <<END
x-swarm-edition: 2027
services:
  web: {image: "site:1", command: httpd -f -h /www, init: true, ports: ["8080:80"], x-http: [{host: a.test, port: 80}]}
  store: {image: "site:1", command: sleep 1d, init: true, volumes: ["data:/www"]}
volumes: {data: {}}
END
    does "an image" inside swarmctl image import /checks/image.tar box:1
    does "a build" inside swarmctl build -t site:1 /checks/site
    same "a container has its files and its limit" "index.html 67108864" \
        "$(inside swarmctl run --rm -m 64m site:1 sh -c 'ls /www; cat /sys/fs/cgroup/memory.max' | xargs)"
    does "a privileged container" inside swarmctl run --rm --privileged site:1 true
    does "a stack with the edition" inside swarmctl stack deploy --resolve-image never -c /checks/site/compose.yml s
    comes_true "its port answers" 120 shows hello 192.0.2.11:8080
    comes_true "the front door answers" 120 shows hello -H "Host: a.test" 192.0.2.11
    does "a repository" inside sh -c 'mkdir /backups && swarmctl volume repository add /backups'
    does "a backup" inside swarmctl volume backup s_data
    report_container

    phase "a second node"
    does "the container stops" lxc-stop -n node --timeout 300
    grep -o 'lxc.mount.entry[^`]*' <<<"$said" >>/var/lib/lxc/node/config
    start_container
    does "the package is installed on the host" dpkg -i first.deb
    comes_true "the stack is back" 300 shows hello 192.0.2.11:8080
    does "join" swarmctl join --advertise-addr 192.0.2.1 "$(inside swarmctl token worker -q)"
    comes_true "the host reaches the task through the overlay" 120 shows hello 192.0.2.1:8080
    does "scale" inside swarmctl service scale s_web=3
    report_container

    phase "without nesting"
    does "the container stops again" lxc-stop -n node --kill
    sed -i /allow_nesting/d /var/lib/lxc/node/config
    # Without nesting, systemd-logind keeps failing, so the container may never reach multi-user.target.
    does "the container starts" lxc-start -n node --logfile /run/lxc.log
    # It depends on the host's kernel whether LXC's profile then refuses the mounts of a container.
    comes_true "the daemon answers" 300 inside swarmctl info
    if inside swarmctl run --rm box:1 true; then
        does "containers start, and check passes" inside swarmctl check
    else
        refuses "no container starts, and check gives Proxmox's line" "--features nesting=1" inside swarmctl check
    fi
}

shop_in_lxc() {
    install_in_container
    phase "the shop"
    # Emulated, the programs need minutes to start, and a limit of processor time starves them.
    cat >emulated.yml <<END
x-slow: &slow {interval: 30s, timeout: 2m, start_period: 15m}
services:
  db: {healthcheck: *slow}
  redis: {healthcheck: *slow}
  nginx: {healthcheck: *slow}
  web:
    healthcheck: *slow
    environment: {GUNICORN_CMD_ARGS: --timeout 600}
    deploy: {resources: {limits: {cpus: "2"}}}
END
    does "its images" inside swarmctl load -i /shop/images.tar
    does "it is deployed" inside swarmctl stack deploy --resolve-image never --timeout 20m \
        -c /shop/compose.yml -c /shop/compose.cluster.yml -c /checks/emulated.yml shop
    comes_true "it takes an order" 300 shows '"id"' -d item=tea 192.0.2.11:8080/order
    comes_true "its worker completes it" 300 shows '"done":[1-9]' 192.0.2.11:8080
    report_container
}
