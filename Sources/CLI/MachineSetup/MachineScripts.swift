import SwarmClient

/// The POSIX shell scripts that run on machines. Each may be repeated. Pure.
package enum MachineScripts {

    /// Directs swarmctl to the machine's own daemon, whatever the user's settings are.
    package static let environment = """
        export LC_ALL=C PATH=\(ProgramFolders.path) \(DaemonChoice.localVariable)=1
        unset DOCKER_HOST
        export SWARM_HOST="$(sed -n 's/^SWARM_HOST=//p' /etc/swarm/swarmd.conf 2>/dev/null | tail -n 1 | tr -d \\"\\')"
        umask 022; cd /
        """

    /// The package is unpacked in `$stage`. Not in /tmp, which may be small or forbid programs.
    static let session = """
        stage=/var/cache/swarmctl-package lock=/run/swarmctl-machine.lock
        stop_listener() { if [ -s $stage/listener ]; then kill "$(cat $stage/listener)" || :; rm $stage/listener; fi; }
        (umask 077; : >>$lock); exec 9>>$lock
        """

    /// Takes the machine's lock, which the shell then holds until it ends. Otherwise prints the holder's name.
    static func lock(for holder: String, seconds: Int) -> String {
        """
        command -v flock >/dev/null || { echo 'flock is missing: install util-linux' >&2; exit 2; }
        flock -w \(seconds) 9 || { cat $lock; exit 1; }
        echo \(MachineShell.quoted(holder)) >$lock
        rm -rf $stage
        """
    }

    static let cleanUpAtExit = "trap 'stop_listener; rm -rf $stage' EXIT; trap exit HUP PIPE TERM"

    /// Prints the lines that ``MachineFacts`` reads.
    static let facts = """
        echo "time $(date +%s)"
        echo "hostname $(uname -n)"
        echo "system $(uname -s)"
        echo "architecture $(uname -m)"
        if [ -d /run/systemd/system ]; then echo systemd; fi
        if [ -d /usr/local ] && [ ! -w /usr/local ]; then echo readonly; fi
        if [ -e /var/lib/swarm/identity/node.pem ]; then echo identity; fi
        df -Pk /var/cache 2>/dev/null | tail -n 1 | while read -r _ _ _ free _; do echo "free $free"; done
        if command -v apt-get >/dev/null && command -v dpkg >/dev/null; then
            echo apt
            echo "dpkg $(dpkg-query -W -f '${db:Status-Status}' swarmd 2>/dev/null)"
        fi
        if command -v swarmctl >/dev/null && systemctl cat swarmd.service >/dev/null 2>&1; then
            echo "program $(systemctl show --property ExecStart --value swarmd.service | sed -n 's/^{ path=\\([^ ]*\\).*/\\1/p')"
            echo "version $(swarmctl --version | sed 's/.* //')"
        fi
        if systemctl --quiet is-enabled swarm-dashboard.service 2>/dev/null; then echo dashboard; fi
        ip -o address show scope global 2>/dev/null | while read -r _ link _ address _; do echo "address $link ${address%/*}"; done
        """

    /// Prints the machine's own address on the route to another.
    static func source(toward address: String) -> String {
        "ip -o route get \(MachineShell.quoted(address)) 2>/dev/null | sed -n 's/.* src \\([^ ]*\\).*/\\1/p'"
    }

    static let emptyStage = "rm -rf $stage; mkdir -p $stage/root"

    static func file(_ kind: NodePackage.Kind) -> String { "$stage/swarmd." + (kind == .deb ? "deb" : "tar.gz") }
    static func staged(_ kind: NodePackage.Kind) -> String { "$stage/root" + kind.folder }

    /// Unpacks the package without installing it, and prints the `e_machine` field of its swarmd.
    static func unpack(_ kind: NodePackage.Kind) -> String {
        """
        \(kind == .deb ? "dpkg-deb -x \(file(kind)) $stage/root" : "tar -C $stage/root -xzf \(file(kind))")
        for program in swarmd swarmctl container-init; do
            [ -x \(staged(kind))/$program ] || { echo "it has no \(kind.folder)/$program" >&2; exit 1; }
        done
        od -An -j18 -N1 -tu1 \(staged(kind))/swarmd
        """
    }

    /// Prints the staged version. apt installs the libraries that a Debian package needs; nothing does for an archive.
    static func stagedVersion(_ kind: NodePackage.Kind) -> String {
        (kind == .archive ? "\(staged(kind))/swarmd --help >/dev/null\n" : "") + "\(staged(kind))/swarmctl --version"
    }

    /// Succeeds if the daemon runs the staged programs. Builds of one version differ, so it compares the files.
    static func runsStaged(_ kind: NodePackage.Kind, in folder: String) -> String {
        """
        [ "/proc/$(\(mainProcess))/exe" -ef \(folder)/swarmd ]
        for program in swarmd swarmctl container-init; do
            [ "$(cksum <\(staged(kind))/$program)" = "$(cksum <\(folder)/$program)" ]
        done
        """
    }

    static let mainProcess = "systemctl show --property MainPID --value swarmd.service"

    /// Defines `apt_get`, which waits for the locks of apt's lists and downloads. apt itself waits only for dpkg's, and has
    /// one exit status for all errors. So a failure is repeated if a lock was held before or after it.
    private static let waitingApt = """
        deadline=$(($(date +%s) + \(MachineLimits.dpkgLockSeconds)))
        eval "$(apt-config shell apt_lists Dir::State::lists/d apt_archives Dir::Cache::archives/d)"
        apt_is_locked() {
            lslocks --raw --noheadings --notruncate --output PATH |
                grep -qxF "$(realpath -m "$apt_lists/lock" "$apt_archives/lock")"
        }
        apt_get() {
            while :; do
                if apt_is_locked; then was_locked=true; else was_locked=false; fi
                if apt-get -qq "$@" 2>$stage/apt-errors; then return 0; fi
                $was_locked || apt_is_locked || break
                while apt_is_locked && [ "$(date +%s)" -lt $deadline ]; do sleep 1; done
                [ "$(date +%s)" -lt $deadline ] || break
            done
            cat $stage/apt-errors >&2
            return 1
        }
        """

    /// Installs the staged package, and restarts the daemon unless the package has done so.
    ///
    /// - Parameters:
    ///   - folder: of the installed programs.
    ///   - isFirst: also installs what the package recommends.
    static func install(_ kind: NodePackage.Kind, in folder: String, isFirst: Bool) -> String {
        let apt =
            "apt_get -o DPkg::Lock::Timeout=\(MachineLimits.dpkgLockSeconds) -o Dpkg::Use-Pty=0 "
            + "-o Dpkg::Options::=--force-confold install --reinstall --allow-downgrades --no-remove "
            + (isFirst ? "" : "--no-install-recommends ") + file(kind)
        let debian = """
            export DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1
            \(waitingApt)
            if [ -n "$(ls /var/lib/dpkg/updates)" ]; then dpkg --force-confold --configure -a || :; fi
            \(isFirst ? "" : apt + " || ") { apt_get update || :; \(apt); }
            """
        let archive = """
            prefix=\(folder.dropLast("/bin".count)) root=
            \(placeArchive)
            systemd-sysusers swarmd.conf
            [ ! -x $prefix/lib/swarm/sshd-setup ] || $prefix/lib/swarm/sshd-setup on || :
            systemctl daemon-reload
            \(isFirst ? "systemctl restart systemd-sysctl || :" : endDashboardUnit)
            """
        return (kind == .deb ? debian : archive) + """

            [ "/proc/$(\(mainProcess))/exe" -ef \(folder)/swarmd ] || systemctl restart --no-block swarmd
            """
    }

    // For 0.9.0: its unit would restart for ever, unless this installation is the way back to it.
    private static let endDashboardUnit = """
        $prefix/bin/swarmctl dashboard open --help | grep -q -e --password-file ||
            systemctl disable --now swarm-dashboard.service 2>/dev/null || :
        """

    /// Copies the unpacked archive to `$prefix` below `$root`, to the same places as ``FirstBootScript``. No file is
    /// replaced before all are written, so a full disk leaves the former programs whole.
    static let placeArchive = #"""
        system=$prefix/lib
        [ $prefix = /usr/local ] && [ -w "$root/usr" ] || system=/etc
        cd "$stage/root"
        sed -i "s|/usr/local/bin/|$prefix/bin/|" usr/local/lib/systemd/system/*.service
        each() {
            find . ! -type d | while read -r file; do
                case $file in
                ./usr/local/lib/systemd/* | ./usr/local/lib/*.d/*) to=$root$system/${file#./usr/local/lib/} ;;
                ./usr/local/*) to=$root$prefix/${file#./usr/local/} ;;
                *) to=$root${file#.} ;;
                esac
                new=$to.swarmctl-new
                "$1" || exit 1
            done
        }
        discard() { rm -f "$new"; }
        copy() { mkdir -p "${to%/*}" && discard && cp -P "$file" "$new" && { [ ! -x "$new" ] || sync "$new"; }; }
        replace() { mv -f "$new" "$to" && { restorecon "$to" 2>/dev/null || :; }; }
        each copy || { each discard; echo 'the installed files are unchanged' >&2; exit 1; }
        each replace
        cd /
        """#

    static let start = """
        systemctl --quiet is-enabled swarmd || systemctl --quiet enable swarmd
        systemctl start --no-block swarmd
        """

    /// Prints the end of the daemon's log, and the units that systemd waits for before it starts the daemon.
    static let log = """
        journalctl --quiet --no-pager --output cat --lines \(MachineLimits.errorLines) --unit swarmd || :
        systemctl list-jobs --no-legend | sed -n 's/^ *[0-9]* *\\([^ ]*\\) *start *running.*/systemd is still starting \\1/p'
        """

    /// Runs swarmctl with a secret on its standard input. `printf` is built into the shell.
    static func swarmctl(_ arguments: [String], input: String) -> String {
        "printf '%s\\n' \(MachineShell.quoted(input)) | swarmctl \(MachineShell.command(arguments))"
    }

    /// Starts a listener in the background, and prints its report. The listener closes its output after that.
    static func listen(_ swarmctl: String, at ports: [ProbedPort]) -> String {
        """
        mkdir -p $stage
        \(swarmctl) system probe --listen \(MachineShell.command(ports.map(\.description))) 9>&- &
        echo $! >$stage/listener
        """
    }

    /// Writes a package of the installed files to the folder `$1`. Runs on swarmctl's own machine.
    static func repack(_ kind: NodePackage.Kind) -> String {
        let debian = """
            mkdir -m 755 "$1/root" "$1/root/DEBIAN"
            dpkg-query -L swarmd | while read -r file; do
                if [ -f "$file" ]; then echo "${file#/}"; fi
            done | tar -C / -cf - -T - | tar -C "$1/root" -xpf -
            for name in $(dpkg-query --control-list swarmd); do
                dpkg-query --control-show swarmd "$name" >"$1/root/DEBIAN/$name"
                case $name in pre* | post*) chmod 755 "$1/root/DEBIAN/$name" ;; esac
            done
            dpkg-query -s swarmd | sed -e '/^Status:/d' -e '/^Config-Version:/d' -e '/^Conffiles:/d' -e '/^ \\//d' \\
                >"$1/root/DEBIAN/control"
            dpkg-deb --root-owner-group -Zgzip -z1 --build "$1/root" "$1/package" >/dev/null
            """
        let archive = """
            cd /
            [ -f usr/local/lib/systemd/system/swarmd.service ]
            find usr/local/bin/swarmd usr/local/bin/swarmctl usr/local/bin/container-init usr/local/lib/systemd/system/swarm* \\
                usr/local/lib/*.d/*swarmd.conf usr/local/lib/swarm usr/local/share/doc/swarmd usr/local/share/man/man?/swarm* \\
                etc/needrestart/conf.d/swarmd-local.conf etc/swarm/swarmd.conf.example -type f 2>/dev/null |
                tar --owner=0 --group=0 -cf "$1/package.tar" -T -
            gzip -1 <"$1/package.tar" >"$1/package"
            """
        return "set -e; umask 022\n" + (kind == .deb ? debian : archive)
    }
}
