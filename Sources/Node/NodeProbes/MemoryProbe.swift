package import AgentCore
package import LinuxSystem

/// Reads how much memory is left for a node's containers.
package struct MemoryProbe: Sendable {
    /// The parent of all containers.
    let cgroup: Cgroup
    /// Nil for a missing file: a cgroup exists only once it is used, and the root has no limit.
    let read: @Sendable (String) -> String?

    package init(cgroup: Cgroup, read: @escaping @Sendable (String) -> String? = { try? File.readText($0) }) {
        self.cgroup = cgroup
        self.read = read
    }

    /// The machine, and each cgroup from the root to the containers' parent that has a lower limit.
    package func supplies() -> [MemorySupply] {
        // Both figures are among the first three of over fifty lines.
        let lines = (read("/proc/meminfo") ?? "").split(separator: "\n", maxSplits: 3).prefix(3)
        let sizes = MachineSize.sizes(in: lines.joined(separator: "\n"))
        guard let total = sizes["MemTotal"], let available = sizes["MemAvailable"] else { return [] }
        let names = cgroup.path.split(separator: "/")
        return [MemorySupply(name: "the machine", availableBytes: available, totalBytes: total)]
            + (0...names.count).compactMap { supply(of: "/" + names.prefix($0).joined(separator: "/"), below: total) }
    }

    private func supply(of path: String, below machineBytes: UInt64) -> MemorySupply? {
        let files: (root: String, limit: String, counts: [Substring])
        switch cgroup.layout {
        case .unified(let root): files = (root, "memory.max", ["anon", "shmem"])
        case .legacy(let hierarchies, _):
            guard let tree = hierarchies.first(where: { $0.controllers.contains("memory") }) else { return nil }
            files = (tree.root, "memory.limit_in_bytes", ["total_rss", "total_shmem"])
        }
        guard let text = read("\(files.root)\(path)/\(files.limit)"), let limit = UInt64(text.prefix { $0 != "\n" }),
            limit < machineBytes, let statistics = read("\(files.root)\(path)/memory.stat")
        else { return nil }
        var left = limit
        for line in statistics.split(separator: "\n") {
            let words = line.split(separator: " ")
            if words.count == 2, files.counts.contains(words[0]) { left -= min(left, UInt64(words[1]) ?? 0) }
        }
        return MemorySupply(name: "the cgroup \(path)", availableBytes: left, totalBytes: limit)
    }
}
