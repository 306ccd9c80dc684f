# Runs /bin/true in containers of three runtimes in turns, and prints the mean time of each. Runs in the virtual machine
# of Tests/machines/runtimes/runtimes.sh.
. /support.sh
. /settings
folder=/var/lib/runtimes
mkdir -p $folder/rootfs
tar -C $folder/rootfs -xf /image.tar
cd $folder || exit
runc spec
sed -i 's/"terminal": true/"terminal": false/; s|"sh"|"/bin/true"|' config.json

milliseconds() { awk '{ printf "%d", $1 * 1000 }' /proc/uptime; }

# These two print the total milliseconds of `runs` containers. One more runs first, to load modules and fill caches.
own() {
    seq 0 "$runs" | runtime-bench /bin/container-init $folder/own /own $folder/rootfs >times || { cat times >&2; return 1; }
    awk 'NR > 1 { sum += $1 } END { printf "%d", sum }' times
}
peer() { # peer PROGRAM
    local start
    $1 run bench >&2 || return
    start=$(milliseconds)
    for _ in $(seq "$runs"); do $1 run bench >&2 || return; done
    echo $(($(milliseconds) - start))
}

for _ in $(seq "$rounds"); do
    for name in swarm crun runc; do
        if [ $name = swarm ]; then took=$(own 2>errors); else took=$(peer $name 2>errors); fi || {
            not_ok "$name runs a container" "$(cat errors)"
            exit
        }
        echo $((took / runs)) >>$name.means
    done
done
for name in swarm crun runc; do
    ok "$name: $(sort -n $name.means | sed -n "$(((rounds + 1) / 2))p") ms, the median of $(xargs <$name.means)"
done
