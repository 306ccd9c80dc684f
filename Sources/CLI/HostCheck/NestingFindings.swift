/// Whether containers start, which matters most where the machine is itself one.
extension HostReadings {
    public enum Trial: Hashable, Sendable {
        /// Only root can start a container.
        case skipped
        case passed
        case failed(reason: String)
        /// The machine may be healthy.
        case undecided(reason: String)
    }

    private static let nesting = "Allow nested containers, on Proxmox with `pct set ID --features nesting=1`"

    var trialFindings: [Finding] {
        switch trial {
        case .skipped, .passed: return []
        case .undecided(let reason):
            return [
                Finding(
                    .container, .note, "it is unknown whether containers start: \(reason)",
                    "Run `swarmctl check` again, or try `swarmctl run` with an image.")
            ]
        case .failed(let reason):
            let files = "Keep \(disk.path), now on \(disk.kind), on ext4, XFS, Btrfs, or ZFS 2.2 or later."
            let kernel = container == nil ? "Use your distribution's complete kernel" : HostReadings.nesting
            return [Finding(.container, .problem, "a test container fails: \(reason)", "\(kernel). \(files)")]
        }
    }

    var containerFindings: [Finding] {
        guard let container, trial == .skipped else { return trialFindings }
        return [
            Finding(
                .container, .warning, "this machine is itself a container (\(container))", HostReadings.nesting + ".")
        ]
    }

    /// A warning, because a problem would stop `init` on a machine that stays alone.
    var deviceFindings: [Finding] {
        if hasTUNDevice || missingParts.contains(.tun) { return [] }
        let passing =
            "let its host pass that device in, and restart it. On Proxmox: `pct set ID --dev0 /dev/net/tun`. In other "
            + "LXC: `lxc.mount.entry = /dev/net/tun dev/net/tun none bind,create=file`."
        return [
            Finding(
                .modules, .warning, "/dev/net/tun is missing: this node runs containers only while it is the only one",
                (container == nil ? "Run `modprobe tun`. If this machine is a container, " : "This is a container: ")
                    + passing)
        ]
    }
}
