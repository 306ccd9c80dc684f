import LinuxSystem

/// A running container's standing with the OOM killer.
extension Container {
    /// The `oom_score_adj` of the first process; nil if it has exited.
    public var outOfMemoryScore: Int32? { Container.outOfMemoryScore(of: pid) }

    /// Anonymous and shared memory, without the page cache. Nil if the kernel does not count it.
    public func unreclaimableBytes() async -> Int64? {
        try? await runtime.pool.run { [paths] () -> Int64? in
            let root: String? =
                switch paths.cgroup.layout {
                case .unified(let root): root
                case .legacy(let hierarchies, _): hierarchies.first { $0.controllers.contains("memory") }?.root
                }
            guard let root else { return nil }
            // The names of cgroup v1, and those of v2. Both have `shmem`, but v1's leaves out nested groups.
            let lines = try File.readText("\(root)/\(paths.cgroup.path)/memory.stat").utf8.split(
                separator: UInt8(ascii: "\n"))
            func count(_ name: String) -> Int64? {
                lines.first { $0.starts(with: name.utf8) }
                    .flatMap { Int64(String(decoding: $0.dropFirst(name.utf8.count), as: UTF8.self)) }
            }
            guard let anonymous = count("total_rss ") ?? count("anon ") else { return nil }
            let shared = count("total_shmem ") ?? count("shmem ") ?? 0
            return anonymous + shared
        }
    }

    /// Changes the `oom_score_adj` of the processes that have `old`. One that has chosen another score keeps it.
    ///
    /// - Returns: whether there was such a process.
    @discardableResult
    public func changeOutOfMemoryScores(from old: Int32, to new: Int32) async -> Bool {
        let found = try? await runtime.pool.run { [paths] () -> Bool in
            let pids = paths.cgroup.processes.filter { Container.outOfMemoryScore(of: $0) == old }
            // This fails for a process that has just exited.
            for pid in pids { try? File.writeValue("/proc/\(pid)/oom_score_adj", "\(new)") }
            return !pids.isEmpty
        }
        return found ?? false
    }

    static func outOfMemoryScore(of pid: Int32) -> Int32? {
        (try? File.readText("/proc/\(pid)/oom_score_adj")).flatMap { Int32($0.dropLast()) }
    }
}
