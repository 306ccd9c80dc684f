import Glibc

/// Freezes all processes of a group, transparently to them.
extension Cgroup {
    /// The freezer in use: the one built into v2, which hybrid systems have too, or the v1 controller.
    private enum Freezer {
        case unified(String)
        case legacy(String)

        var isFrozen: Bool {
            switch self {
            case .unified(let folder):
                CgroupText(folder, "cgroup.events")["frozen"] == 1
            case .legacy(let folder):
                (try? Cgroup.read(folder, "freezer.state")) == "FROZEN"
            }
        }

        func set(frozen: Bool) throws(Failure) {
            switch self {
            case .unified(let folder): try Cgroup.write(folder, "cgroup.freeze", frozen ? "1" : "0")
            case .legacy(let folder): try Cgroup.write(folder, "freezer.state", frozen ? "FROZEN" : "THAWED")
            }
        }
    }

    private var freezer: Freezer? {
        if let folder = unifiedFolder, File.exists(folder + "/cgroup.freeze") { return .unified(folder) }
        return legacyFolder("freezer").map(Freezer.legacy)
    }

    public var isFrozen: Bool { freezer?.isFrozen ?? false }

    /// Freezes all processes and waits until they are frozen, at most for the deadline: a process in disk I/O freezes
    /// only when the I/O completes. On timeout the group is thawed again.
    public func freeze(deadlineMilliseconds: Int = 10_000) throws(Failure) {
        guard let freezer else {
            throw Failure(
                path: "\(path): cannot freeze it: neither cgroup v2 nor the v1 freezer controller is mounted",
                errno: .noDevice)
        }
        try freezer.set(frozen: true)
        for _ in 0..<deadlineMilliseconds {
            if freezer.isFrozen { return }
            usleep(1_000)
        }
        try? freezer.set(frozen: false)
        throw Failure(path: "\(path): a process does not stop", errno: .timedOut)
    }

    /// Thaws the processes. Succeeds if the group is not frozen or no longer exists.
    public func thaw() throws(Failure) {
        do throws(Failure) {
            try freezer?.set(frozen: false)
        } catch {
            if error.errno != .noSuchFile && error.errno != .noDevice { throw error }
        }
    }
}
