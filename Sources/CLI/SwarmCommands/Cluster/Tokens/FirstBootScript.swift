/// The POSIX shell script that ``FirstBoot`` carries. `Tests/machines/package/first-boot.sh` runs it.
enum FirstBootScript {
    /// Attempts per step that needs the network: mirrors and managers may start later than the machine.
    private static let attempts = 30
    private static let retryIntervalSeconds = 10
    private static let downloadTimeoutSeconds = 600

    /// - Parameters:
    ///   - package: the address, quoted for the shell.
    ///   - joinOptions: quoted likewise.
    static func text(package: String, checksum: String, isDebian: Bool, joinOptions: [String]) -> String {
        #"""
        #!/bin/sh
        # Installs swarmd and joins its cluster. After a failure, run it again.
        set -eu
        umask 022
        url=\#(package)
        sha256=\#(checksum)
        token=\#(FirstBoot.tokenPath)
        [ -e "$token" ] || exit 0
        work=$(mktemp -d /var/lib/swarm-first-boot.XXXXXX)
        trap 'rm -rf "$work"' EXIT
        file=$work/swarmd.\#(isDebian ? "deb" : "tar.gz")

        fail() { echo "first-boot.sh: $*" >&2; exit 1; }
        retry() {
            attempt=1
            until "$1"; do
                [ "$attempt" -lt \#(attempts) ] || fail "$1 failed $attempt times: mend the cause above, then run: sh $0"
                attempt=$((attempt + 1))
                sleep \#(retryIntervalSeconds)
            done
        }
        download() {
            if command -v curl >/dev/null; then
                curl -fsSLg --connect-timeout \#(retryIntervalSeconds) --max-time \#(downloadTimeoutSeconds) -o "$file" "$url"
            else
                wget -nv --tries 1 --timeout \#(retryIntervalSeconds) -O "$file" "$url"
            fi
        }
        join_cluster() {
            [ "$("$prefix/bin/swarmctl" info --format '{{.Swarm.LocalNodeState}}')" = active ] ||
                "$prefix/bin/swarmctl" \#((["join"] + joinOptions).joined(separator: " ")) - <"$token"
        }

        retry download
        found=$(sha256sum <"$file" | cut -d ' ' -f 1)
        [ "$found" = "$sha256" ] || fail "the download has the checksum $found instead of $sha256: nothing was installed"
        \#(isDebian ? packageSteps : archiveSteps)
        # The metadata service has the token.
        grep -q '^SWARM_CLOSE_METADATA=' /etc/swarm/swarmd.conf || echo SWARM_CLOSE_METADATA=1 >>/etc/swarm/swarmd.conf
        # The package may have started swarmd without that.
        systemctl try-restart swarmd
        systemctl enable --now swarmd
        retry join_cluster
        rm "$token"
        """#
    }

    private static let packageSteps = #"""
        prefix=/usr
        install_package() {
            # One unreachable source must not stop the installation.
            apt-get update -q || true
            DEBIAN_FRONTEND=noninteractive apt-get install -qy "$file"
        }
        chmod 755 "$work"
        retry install_package
        """#

    /// The same places as `make install` with that prefix, except for a read-only /usr.
    private static let archiveSteps = #"""
        tar -C "$work" -xzf "$file"
        cd "$work/usr/local"
        bin/swarmd --version || fail "swarmd does not run here: it needs this architecture, glibc 2.34 and nftables"
        prefix=/usr/local system=/usr/local/lib
        # Fedora CoreOS keeps /usr/local in /var, which is mounted after systemd has read its units.
        [ -w /usr ] || system=/etc
        # Flatcar's /usr/local is read-only.
        [ -w /usr/local ] || prefix=/opt system=/etc
        sed -i "s|/usr/local/bin/|$prefix/bin/|" lib/systemd/system/*.service
        # Copies get the SELinux labels of their new place.
        copy() { mkdir -p "$2" && cp -R --remove-destination "$1/." "$2/"; }
        for folder in bin lib/swarm share; do copy "$folder" "$prefix/$folder"; done
        for folder in systemd sysusers.d sysctl.d; do copy "lib/$folder" "$system/$folder"; done
        copy "$work/etc" /etc
        cd /
        systemd-sysusers swarmd.conf
        [ ! -x "$prefix/lib/swarm/sshd-setup" ] || "$prefix/lib/swarm/sshd-setup" on || :
        systemctl daemon-reload
        systemctl restart systemd-sysctl
        """#
}
