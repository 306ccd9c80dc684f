# Runs in the virtual machine of Tests/machines/power/power.sh, before and after its power cut.
# shellcheck shell=dash
# shellcheck source=../qemu/support.sh
. /support.sh
export PGHOST=/disk/socket PGUSER=postgres
lab=/disk/lab
EVIDENCE="tail -n 5 $lab/n?/swarmd.log; swarmctl -H unix://$lab/n1/swarm.sock service ps --no-trunc bank_db"

on() {
    node=$1
    shift
    swarmctl -H "unix://$lab/$node/swarm.sock" "$@"
}
stored() { curl -sS --unix-socket $lab/n1/swarm.sock "http://swarm/swarm/volumes?detail=stored"; }
query() { psql --no-psqlrc --no-align --tuples-only --command "$1" 2>&1; }
is_known() { stored | grep -q bank_data; }
is_up() { sleep 1 && [ "$(query 'SELECT 1')" = 1 ]; }
has_rows() { sleep 1 && [ "$(query 'SELECT count(*) > 100 FROM pgbench_history')" = t ]; }
is_copied() {
    sleep 1
    copied=$(stored | sed -n 's/.*"DataTime":"\([^"]\{19\}\).*/\1/p' | tr -dc 0-9)
    [ "${copied:-0}" -gt "$counted_at" ]
}

before() {
    swarmctl lab up --dir $lab --managers 1 --workers 2 || not_ok "the lab starts" "see the console"
    for worker in n2 n3; do on $worker image import /image.tar box:1; done
    on n2 volume create bank_data
    sed -i '/timezone/d' /disk/pg/postgresql.conf
    mv /disk/pg $lab/n2/lib/volumes/bank_data/_data/
    comes_true "the manager knows the volume" 60 is_known
    on n1 stack deploy --quiet --resolve-image never -c /stack.yml bank
    comes_true "the database answers" 120 is_up
    pgbench --initialize --init-steps=dtGp
    pgbench --no-vacuum --client=2 --rate=10 --time=3600 &
    comes_true "it confirms transactions" 120 has_rows
    query 'SELECT count(*) FROM pgbench_history' | dd of=/disk/confirmed conv=fsync
    counted_at=$(date -u +%Y%m%d%H%M%S)
    comes_true "the standby copy shows a later moment" 180 is_copied
    echo unsynced >/disk/cached
}

after() {
    same "the page cache was lost" "" "$(cat /disk/cached 2>/dev/null)"
    mv $lab /disk/former
    swarmctl lab up --dir $lab --managers 1 --workers 2 --no-cluster || not_ok "the lab starts" "see the console"
    for name in n1 n2 n3; do swarmctl lab kill --dir $lab $name; done
    for name in n1 n3; do
        rm -rf "${lab:?}/$name/lib/"*
        mv /disk/former/$name/lib/* $lab/$name/lib/
        swarmctl lab start --dir $lab $name
    done
    comes_true "the database answers without its node" 300 is_up
    contains "it continues with the copy" "$(on n1 service ps --no-trunc bank_db)" "continues with the data of"
    at_least "the transactions before the copy's moment are there" "$(cat /disk/confirmed)" \
        "$(query 'SELECT count(*) FROM pgbench_history')"
    same "the balances agree, and their pages' checksums" 1 "$(query 'SELECT count(*) FROM (
        SELECT sum(abalance) FROM pgbench_accounts UNION SELECT sum(tbalance) FROM pgbench_tellers UNION
        SELECT sum(bbalance) FROM pgbench_branches UNION SELECT sum(delta) FROM pgbench_history) AS sums')"
}

modprobe -a virtio_pci virtio_blk ext4
mkdir /disk
mount -t ext4 /dev/vda /disk
rm -rf /disk/socket
mkdir -m 777 /disk/socket
if [ -e $lab ]; then
    after
else
    before
    echo "the checks have ended"
    sleep 0.2
    # Resets the machine without writing anything back.
    echo b >/proc/sysrq-trigger
fi
