# Functions for the checks in the virtual machine of Tests/machines/qemu/machine.sh. Each check prints a line: "ok NAME" or
# "not ok NAME: why". The checks set EVIDENCE, the command whose output is shown when a condition times out.

ok() { echo "ok $1"; }
not_ok() { echo "not ok $1: $(echo "$2" | tr '\n' ' ')"; }

same() { # same NAME EXPECTED FOUND
    if [ "$2" = "$3" ]; then ok "$1"; else not_ok "$1" "\"$3\" instead of \"$2\""; fi
}

contains() { # contains NAME TEXT PART
    case $2 in *"$3"*) ok "$1" ;; *) not_ok "$1" "no \"$3\" in: $2" ;; esac
}

at_least() { # at_least NAME LEAST FOUND
    if [ "$3" -ge "$2" ] 2>/dev/null; then ok "$1"; else not_ok "$1" "\"$3\" is less than $2"; fi
}

comes_true() { # comes_true NAME SECONDS CONDITION: waits for it
    if wait_for "$2" "$3"; then ok "$1"; else not_ok "$1" "not in $2 s: $(sh -c "$EVIDENCE" 2>&1)"; fi
}

wait_for() { # wait_for SECONDS CONDITION
    local deadline=$(($(seconds) + $1))
    until $2; do
        [ "$(seconds)" -lt $deadline ] || return 1
        usleep 100000
    done
}

phase() { echo "# $(cut -d' ' -f1 /proc/uptime) s: $1"; }
seconds() { cut -d. -f1 /proc/uptime; }

# Starting swarmctl takes seconds here, so polling uses curl.
api() { curl -sS --unix-socket /run/swarm/swarm.sock "http://swarm$1" 2>&1; }
answers() { api /_ping | grep -q OK; }
says() { api /tasks | grep -q "$1"; }

start_swarmd() { # start_swarmd OPTION...
    swarmd "$@" >>/run/swarmd.log 2>&1 &
    daemon=$!
    wait_for 60 answers
}
