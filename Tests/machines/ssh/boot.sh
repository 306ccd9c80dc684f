#!/bin/bash
# boot.sh FOLDER NAME KEY: becomes systemd, as the first process of a machine that runs only sshd. lab.py starts it in new
# namespaces. The machine has this one's /usr, /etc and package database below overlays; all that it writes is in FOLDER.
# KEY is the public key with which root and the user `admin` log in.
set -eu
folder=$1 name=$2 key=$3
root=$folder/root
mount --make-rprivate /
mkdir -p "$root"
mount --bind "$root" "$root"
cd "$root"
mkdir -p proc sys dev run tmp root home var/{tmp,log/apt,cache/apt/archives/partial,lib/apt/lists/partial}
chmod 1777 tmp var/tmp
ln -s ../run var/run
for link in bin sbin lib lib64; do [ ! -e /$link ] || ln -s usr/$link $link; done
for shared in usr etc var/lib/dpkg; do
    mkdir -p $shared "$folder"/{upper,work}/$shared
    mount -t overlay -o "lowerdir=/$shared,upperdir=$folder/upper/$shared,workdir=$folder/work/$shared" overlay $shared
done

# The kernel's settings are shared with the real machine, except for those of the network.
mount -t proc proc proc
mount --bind proc/sys/net proc/sys/net
mount --rbind proc/sys proc/sys
mount -o remount,bind,ro proc/sys
mount -t sysfs -o ro sysfs sys
if [ -e /sys/fs/cgroup/cgroup.controllers ]; then
    mount -t cgroup2 cgroup2 sys/fs/cgroup
else
    mount -t tmpfs -o mode=755 tmpfs sys/fs/cgroup
    findmnt --noheadings --raw --types cgroup,cgroup2 --output TARGET,FSTYPE,FS-OPTIONS | grep ^/sys/fs/cgroup/ |
        while read -r target type options; do
            mkdir ".$target"
            mount -t "$type" -o "$options" "$type" ".$target"
        done
fi
mount -t tmpfs -o mode=755 tmpfs dev
cp -a /dev/{null,zero,full,random,urandom,tty} dev
mkdir dev/pts dev/shm dev/net
cp -a /dev/net/tun dev/net
mount -t devpts -o newinstance,ptmxmode=666,mode=620,gid=5 devpts dev/pts
ln -s pts/ptmx dev/ptmx

# No services, sources of packages, triggers or swarmd of the real machine.
rm -rf etc/systemd/system/* usr/lib/systemd/system/*.wants usr/lib/systemd/system-generators etc/apt/sources.list* \
    etc/apt/apt.conf.d/* etc/ssh/sshd_config.d etc/sudoers.d/* etc/swarm etc/{machine-id,fstab,hostname,hosts,resolv.conf} \
    usr/sbin/policy-rc.d usr/{,local/}bin/{swarmd,swarmctl,container-init,docker} usr/{,local/}lib/systemd/system/swarm*
: >var/lib/dpkg/triggers/File
sed -i '/^Package: swarmd$/,/^$/d' var/lib/dpkg/status
# Without an ID, systemd takes this for a first boot, and enables all services.
tr -d - </proc/sys/kernel/random/uuid >etc/machine-id
echo "$name" >etc/hostname
echo "127.0.0.1 localhost $name" >etc/hosts
echo "nameserver 127.0.0.1" >etc/resolv.conf
cat >etc/ssh/sshd_config <<END
HostKey /etc/ssh/lab_key
UsePAM no
Subsystem sftp internal-sftp
PasswordAuthentication no
END
rm -f etc/ssh/lab_key*
ssh-keygen -q -t ed25519 -N '' -f etc/ssh/lab_key
cat >etc/systemd/system/lab.target <<END
[Unit]
Wants=lab-sshd.service systemd-journald.service
END
cat >etc/systemd/system/lab-sshd.service <<END
[Service]
RuntimeDirectory=sshd
ExecStart=/usr/sbin/sshd -D -e
END

mkdir old
pivot_root . old
umount --lazy /old
rmdir /old
useradd --create-home --non-unique --uid 4242 --password "$(openssl passwd -6 " it's secret")" admin
usermod --password '*' root
echo 'admin ALL=(ALL) ALL' >/etc/sudoers.d/admin
for home in /root /home/admin; do install -D -m 644 /dev/null $home/.ssh/authorized_keys && echo "$key" >$home/.ssh/authorized_keys; done
chown -R admin /home/admin
exec env -i container=lab setpriv --bounding-set=-sys_time,-sys_module,-sys_boot,-sys_rawio,-syslog /lib/systemd/systemd --unit=lab.target
