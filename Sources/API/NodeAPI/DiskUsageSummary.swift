import ContainerAPI
import DockerSchema

extension Docker.DiskUsage {
    /// The sections that API 1.52 adds, one for each requested type of object.
    ///
    /// - Parameter withItems: each section also lists its objects.
    func summaries(withItems: Bool) throws -> JSONValue {
        var sections: [String: JSONValue] = [:]
        /// - Parameters:
        ///   - total: the size of all items, if that is more than the sum of their `ownBytes`.
        ///   - ownBytes: the bytes that removing only this item frees; negative if they are unknown.
        func add<Item: Encodable>(
            _ name: String, _ items: [Item]?, total: Int64? = nil, isActive: (Item) -> Bool, ownBytes: (Item) -> Int64
        ) throws {
            guard let items else { return }
            let unused = items.filter { !isActive($0) }
            let allBytes: Int64 = items.reduce(0) { $0 + max(0, ownBytes($1)) }
            let unusedBytes: Int64 = unused.reduce(0) { $0 + max(0, ownBytes($1)) }
            var section: [String: JSONValue] = [
                "TotalCount": .integer(Int64(items.count)), "ActiveCount": .integer(Int64(items.count - unused.count)),
                "TotalSize": .integer(total ?? allBytes), "Reclaimable": .integer(unusedBytes),
            ]
            if withItems { section["Items"] = try JSONValue(encoding: items) }
            sections[name] = .object(section)
        }
        try add(
            "ImageUsage", Images, total: LayersSize, isActive: { $0.Containers > 0 },
            ownBytes: { $0.Size - $0.SharedSize })
        try add(
            "ContainerUsage", Containers, isActive: { ["running", "paused", "restarting"].contains($0.State) },
            ownBytes: { $0.SizeRw ?? 0 })
        try add(
            "VolumeUsage", Volumes, isActive: { ($0.UsageData?.RefCount ?? 0) > 0 },
            ownBytes: { $0.UsageData?.Size ?? 0 })
        try add("BuildCacheUsage", BuildCache, isActive: { $0.InUse }, ownBytes: { $0.Shared ? 0 : $0.Size })
        return .object(sections)
    }
}
