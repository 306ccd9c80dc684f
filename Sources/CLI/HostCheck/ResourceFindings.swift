import Primitives

extension HostReadings {
    var engineFindings: [Finding] {
        engines.sorted { $0.rawValue < $1.rawValue }.map { engine in
            switch engine {
            case .docker:
                Finding(
                    .engines, .note,
                    "Docker is running here too: both publish ports of this machine, and `docker` talks to Docker's daemon",
                    "To use `docker` with this node: export DOCKER_HOST=unix:///run/swarm/swarm.sock")
            case .kubernetes:
                Finding(
                    .engines, .warning,
                    "Kubernetes is running here too, and expects to have all CPUs and memory for itself",
                    "Use another machine, or reserve a part of this one in Kubernetes (--system-reserved).")
            }
        }
    }

    /// No build of this program is older than this.
    private static let earliest = Timestamp(rfc3339: "2026-01-01T00:00:00Z") ?? .zero

    var clockFindings: [Finding] {
        if clock.time < HostReadings.earliest {
            return [
                Finding(
                    .clock, .problem,
                    "the clock is wrong (\(clock.time.rfc3339)): certificates are not valid at that time",
                    "Set the clock and keep it synchronized: apt install systemd-timesyncd")
            ]
        }
        let harm = "nodes whose clocks differ by more than an hour do not trust each other"
        switch clock.keeper {
        case .somebody: return []
        case .silent(let program):
            return [
                Finding(
                    .clock, .warning, "\(program) has not reached a time server since the machine started: \(harm)",
                    "Set a reachable server (NTP= in /etc/systemd/timesyncd.conf), then run systemctl restart \(program)"
                )
            ]
        case .nobody:
            return [
                Finding(
                    .clock, .warning, "the clock is not synchronized: \(harm)",
                    "Synchronize it: apt install systemd-timesyncd")
            ]
        }
    }

    var certificateFindings: [Finding] {
        guard let rootEnd, rootEnd < clock.time + .seconds(CheckLimits.rootNotice) else { return [] }
        let isOver = rootEnd < clock.time
        return [
            Finding(
                .certificate, isOver ? .problem : .warning,
                "the cluster's root certificate \(isOver ? "ended" : "ends") at \(rootEnd.rfc3339): no node can connect after that",
                isOver
                    ? "Start swarmd on the managers with the clock set back to before that time "
                        + "(SWARM_CLOCK_OFFSET_S=-SECONDS), then: swarmctl ca rotate"
                    : "Start all nodes, then replace it on a manager: swarmctl ca rotate")
        ]
    }

    /// File systems that cannot hold container layers.
    private static let unfit: Set = [
        "nfs", "nfs4", "cifs", "smb3", "overlay", "vfat", "exfat", "ntfs3", "fuseblk", "squashfs",
    ]

    var diskFindings: [Finding] {
        var found: [Finding] = []
        func add(_ severity: Finding.Severity, _ message: String, _ remedy: String) {
            found.append(Finding(.disk, severity, message, remedy))
        }
        let place = "Mount another file system at \(disk.path), such as ext4, or choose another folder: swarmd --state"
        if HostReadings.unfit.contains(disk.kind) {
            add(.problem, "\(disk.path) is on \(disk.kind), which does not support containers' files", place)
        } else if !disk.namesFileTypes {
            add(
                .problem, "\(disk.path) is on \(disk.kind) with ftype=0, which does not support containers' files",
                place)
        } else if disk.isReadOnly {
            add(.problem, "\(disk.path) is on a read-only file system: a node cannot store anything there", place)
        } else if disk.kind == "tmpfs" {
            add(
                .warning,
                "\(disk.path) is in memory: the node's data, images and volumes are lost at a reboot",
                place)
        }
        let free = "Free some space (swarmctl system prune), or mount a larger disk at \(disk.path)."
        if disk.freeBytes <= min(CheckLimits.reservedBytes, disk.totalBytes / 20) {
            add(
                .problem, "\(disk.path) has only \(disk.freeBytes >> 20) MiB left: images cannot be pulled any more",
                free)
        } else if disk.freeBytes < CheckLimits.recommendedFreeBytes {
            add(.warning, "\(disk.path) has only \(disk.freeBytes >> 20) MiB left for images, volumes and logs", free)
        }
        if disk.totalFiles > 0, disk.freeFiles < disk.totalFiles / 100 * CheckLimits.freeFilesPercent {
            add(.warning, "\(disk.path) has room for only \(disk.freeFiles) more files", free)
        }
        return found
    }

    private struct Limit {
        var name: String
        var least: Int64
        var harm: String
    }

    private static let limits = [
        Limit(
            name: "fs.inotify.max_user_instances", least: CheckLimits.watchInstances,
            harm: "programs that watch files fail with \"too many open files\" when several containers run"),
        Limit(
            name: "fs.inotify.max_user_watches", least: CheckLimits.watches,
            harm: "programs that watch many files fail with \"no space left on device\""),
        Limit(
            name: "kernel.pid_max", least: CheckLimits.processes,
            harm: "all containers together may run out of processes"
        ),
        Limit(
            name: "net.netfilter.nf_conntrack_max", least: CheckLimits.connections,
            harm: "connections are dropped when there are many"),
    ]

    var limitFindings: [Finding] {
        var found = HostReadings.limits.compactMap { limit -> Finding? in
            guard let value = settings[limit.name], value < limit.least else { return nil }
            return Finding(
                .limits, .warning, "\(limit.name) is \(value): \(limit.harm)",
                "Raise it\(container == nil ? "" : " on the host"): sysctl -w \(limit.name)=\(limit.least), and permanently in a file in /etc/sysctl.d"
            )
        }
        if openFiles < CheckLimits.openFiles {
            found.append(
                Finding(
                    .limits, .warning,
                    "a process may open only \(openFiles) files: swarmd needs four for each container",
                    "Raise the limit for swarmd (ulimit -Hn), or use its systemd service, which does so."))
        }
        return found
    }
}
