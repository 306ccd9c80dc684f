#!/bin/bash
# machine.sh FOLDER SYSTEM [COMMAND]: plays a machine's first boot with the user data in FOLDER/data, then runs COMMAND.
# first-boot.sh starts it as the first process of new namespaces. The root is an overlay of this machine's, in memory.
# SYSTEM is the host name; `coreos` has a read-only /usr, and `flatcar` also a read-only /usr/local.
set -euo pipefail
[ $$ = 1 ] || { echo "machine.sh: it needs namespaces of its own" >&2; exit 1; }
work=$1 system=$2
root=$work/layers/root
mount --make-rprivate /
mkdir -p "$work/layers"
mount -t tmpfs tmpfs "$work/layers"
mkdir "$work"/layers/{upper,work,root}
mount -t overlay -o "lowerdir=/,upperdir=$work/layers/upper,workdir=$work/layers/work" overlay "$root"
rm -rf "$root"/etc/{swarm,apt/sources.list*} "$root/run/systemd"
mkdir -p "$root"/{var/lib/swarm,stand-ins}
for folder in run var/lib/swarm; do mount -t tmpfs tmpfs "$root/$folder"; done
for folder in dev sys; do mount --rbind "/$folder" "$root/$folder"; done
mount -t proc proc "$root/proc"
hostname "$system"

# Writes the files as cloud-init or Ignition would, and prints the command that they would run.
command=$(/usr/bin/python3 - "$work/data" "$root" <<'END'
import base64, json, pathlib, re, shlex, sys, yaml
text = pathlib.Path(sys.argv[1]).read_text()
if text.startswith("#cloud-config\n"):
    data = yaml.safe_load(text)
    files = [(f["path"], int(f["permissions"], 8), f["content"].encode()) for f in data["write_files"]]
    print(shlex.join(data["runcmd"][0]))
else:
    data = json.loads(text)
    files = [(f["path"], f["mode"], base64.b64decode(f["contents"]["source"].split(",")[1])) for f in data["storage"]["files"]]
    print(re.search("^ExecStart=(.*)", data["systemd"]["units"][0]["contents"], re.M)[1])
for path, mode, content in files:
    assert mode == 0o600, f"others may read {path}"
    file = pathlib.Path(sys.argv[2] + path)
    file.parent.mkdir(exist_ok=True)
    file.write_bytes(content)
END
)
cp "$root/etc/swarm/first-boot.sh" "$work/"

# systemd does not run here. Its stand-in starts the program of the unit in effect; retries do not wait.
cat >"$root/stand-ins/systemctl" <<'END'
#!/bin/bash
[ "$*" = "enable --now swarmd" ] || exit 0
unit=$(ls -U {/etc,/usr/local/lib,/usr/lib}/systemd/system/swarmd.service 2>/dev/null | head -n 1)
program=$(sed -n 's/^ExecStart=\([^ ]*\).*/\1/p' "$unit")
echo "$unit" >/run/unit
"$program" --cgroup-parent /swarm-first-boot >/run/swarmd.log 2>&1 &
echo $! >/run/pid
for _ in {1..600}; do
    "${program%d}ctl" info >/dev/null 2>&1 && exit
    /bin/sleep 0.1
done
cat /run/swarmd.log
exit 1
END
ln -s /bin/true "$root/stand-ins/sleep"
chmod +x "$root/stand-ins/systemctl"
case $system in
coreos)
    mount --bind "$root/usr" "$root/usr"
    mount --bind "$root/usr/local" "$root/usr/local"
    mount -o remount,bind,ro "$root/usr"
    ;;
flatcar) mount --bind -o ro "$root/usr" "$root/usr" ;;
esac

cd "$root"
mkdir former
pivot_root . former
cd /
hash -r
status=0
env -i PATH=/stand-ins:/usr/sbin:/usr/bin:/sbin:/bin sh -c "$command && ${3:-true}" || status=$?
if [ -e /run/pid ]; then
    # The next machine uses the same network.
    program=$(readlink "/proc/$(cat /run/pid)/exe")
    "${program%d}ctl" leave >/dev/null 2>&1 || true
    kill "$(cat /run/pid)"
    timeout 60 tail --pid "$(cat /run/pid)" --sleep-interval 0.1 -f /dev/null
fi
exit $status
