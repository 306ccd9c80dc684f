# shellcheck shell=bash
# Sourced by checks.sh: Debian's cloud-init installs the package on this machine, which joins a lab that runs inside it.

joins_by_cloud_init() {
    local seed=/var/lib/cloud/seed/nocloud stage
    local manager=(/checks/unpacked/usr/local/bin/swarmctl -H unix:///run/swarm-lab/n1/swarm.sock)
    phase "cloud-init"
    mkdir -p unpacked $seed
    tar -C unpacked -xzf archive.tar.gz
    does "a cluster" "${manager[0]}" lab up --managers 1
    python3 -m http.server --bind 127.0.0.1 8000 >/dev/null 2>&1 &
    comes_true "the package is served" 60 curl -sfI http://127.0.0.1:8000/first.deb
    "${manager[@]}" token worker --format cloud-init --package http://127.0.0.1:8000/first.deb \
        --sha256 "$(sha256sum <first.deb | cut -d ' ' -f 1)" >$seed/user-data
    echo "instance-id: first" >$seed/meta-data
    # NoCloud reads the seed folder, and asks no metadata server.
    printf '%s\n' "datasource_list: [NoCloud]" "network: {config: disabled}" "preserve_hostname: true" "locale: false" \
        >/etc/cloud/cloud.cfg.d/99-test.cfg
    for stage in "init --local" init "modules --mode config" "modules --mode final"; do
        # shellcheck disable=SC2086 # a stage has several words
        does "cloud-init $stage" cloud-init $stage
    done
    same "the package's service runs" "active /usr/bin/swarmd" "$(systemctl is-active swarmd) $(program swarmd)"
    same "the machine is a worker" worker "$("${manager[@]}" node inspect -f '{{.Spec.Role}}' vm 2>&1)"
    does "its token is gone" test ! -e /etc/swarm/join-token
}
