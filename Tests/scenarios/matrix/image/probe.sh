#!/bin/sh
# Prints "probe NAME=OUTPUT" for each probe in PROBES. The matrix generates the probes from its table.
# shellcheck disable=SC1090,SC2317
PATH=/bin
cgroup() { # cgroup V1_FILE V2_FILE
    cat "/sys/fs/cgroup/$1" 2>/dev/null || cat "/sys/fs/cgroup/$2"
}
status() { sed -n "s/^$1:[[:space:]]*//p" /proc/self/status; }
mounted() { grep " $1 " /proc/self/mountinfo; }
file() { stat -c '%u %g %a' "$1" && cat "$1"; }
for name in $PROBES; do
    echo "probe $name=$( (. "/matrix/probes/$name") 2>&1 | tr -s '\n\t ' ' ')"
done
read -r image </matrix/tag
echo "probe image=$image"
echo "probe end="
