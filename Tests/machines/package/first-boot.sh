#!/bin/bash
# first-boot.sh PROGRAMS PACKAGES: checks the user data of `swarmctl token --format` with Debian's validators, and runs
# what it carries on machines that join a lab. Run it by Tests/harness/inside.sh; tools.sh unpacks the validators.
cd "$(dirname "$0")/../../.." || exit
. Tests/machines/package/support.sh
programs=$(realpath "$1") packages=$(realpath "$2") tools=$PWD/.build/first-boot
work=$(mktemp -d) lab=/run/swarm-first-boot-$RANDOM
swarmctl() { "$programs/swarmctl" "$@"; }
manager() { swarmctl -H "unix://$lab/n1/swarm.sock" "$@"; }
trap 'swarmctl lab down --dir "$lab" >/dev/null; rm -rf "$work"' EXIT
swarmctl lab up --managers 1 --dir "$lab" --prefix 10.213.48 >/dev/null || exit
python3 -m http.server --bind 10.213.48.1 --directory "$packages" 8000 >/dev/null 2>&1 &
curl -sf --noproxy '*' --retry 30 --retry-delay 1 --retry-connrefused -o /dev/null http://10.213.48.1:8000/ || exit
package=$(basename "$packages"/*.deb) archive=$(basename "$packages"/*.tar.gz)
# shellcheck disable=SC2016 # it must reach the node unexpanded
label='it'\''s $(id) "x": #y'

user_data() { # user_data FORMAT FILE [OPTION...]: writes $work/data
    manager token worker --format "$1" --package "http://10.213.48.1:8000/$2" --label "note=$label" \
        --sha256 "$(sha256sum <"$packages/$2" | cut -d ' ' -f 1)" "${@:3}" >"$work/data" 2>"$work/errors" || cat "$work/errors"
}
boot() { # boot SYSTEM [COMMAND]
    swarmctl lab exec --dir "$lab" outside -- unshare --mount --uts --pid --fork --kill-child \
        "$PWD/Tests/machines/package/machine.sh" "$work" "$@"
}
joins() { # joins SYSTEM PROGRAM UNITS
    local said
    # shellcheck disable=SC2016 # the machine's shell expands it
    said=$(boot "$1" 'echo "result: $(readlink "/proc/$(cat /run/pid)/exe") $(cat /run/unit) $(ls /etc/swarm/join-token 2>/dev/null)."; grep ^SWARM /etc/swarm/swarmd.conf' 2>&1)
    says "$1 closes the metadata service" SWARM_CLOSE_METADATA=1 "$said"
    says "$1 installs, starts swarmd, and removes the token" "result: $2 $3/systemd/system/swarmd.service ." "$said"
    same "$1 has joined, with its label" "worker $label" "$(manager node inspect -f '{{.Spec.Role}} {{.Spec.Labels.note}}' "$1" 2>&1)"
}
# SC2016 would report the quoted label.
check_script() { does "shellcheck accepts the script" shellcheck --exclude SC2016 "$work/first-boot.sh"; }
cloud_init() { PYTHONPATH=$tools/usr/lib/python3/dist-packages /usr/bin/python3 "$tools/usr/bin/cloud-init" "$@"; }

echo "# cloud-init"
user_data cloud-init "$package"
does "cloud-init accepts it" cloud_init schema --config-file "$work/data"
sed 's/permissions:/permission:/' "$work/data" >"$work/wrong"
refuses "and not a misspelt key" permission cloud_init schema --config-file "$work/wrong"
joins debian /usr/bin/swarmd /usr/lib
check_script
user_data cloud-init "$archive"
joins other /usr/local/bin/swarmd /usr/local/lib

echo "# Ignition"
user_data ignition "$archive"
same "Ignition accepts it without a warning" 0 "$("$tools/usr/bin/ignition-validate" "$work/data" 2>&1; echo $?)"
joins coreos /usr/local/bin/swarmd /etc
check_script
joins flatcar /opt/bin/swarmd /etc

echo "# refusals"
user_data ignition "$archive" --sha256 "$(printf %064d 0)"
refuses "another checksum installs nothing" "nothing was installed" boot other
user_data ignition "$archive" --expires 1s
# The token's end is the condition.
sleep 1
refuses "an expired token does not join" "the join token expired at" boot other
same "the cluster has no further node" 5 "$(manager node ls -q | wc -l)"
options=(token worker --sha256 "$(printf %064d 0)")
refuses "Ignition takes no .deb" "use the .tar.gz" manager "${options[@]}" --format ignition --package http://10.213.48.1/a.deb
refuses "a file is no address" "http://" manager "${options[@]}" --format cloud-init --package ./a.deb
refuses "a label has one line" "line break" manager "${options[@]}" --format cloud-init --package http://10.213.48.1/a.deb --label $'a=\nb'
refuses "options of user data need a format" "need --format" manager "${options[@]}"
