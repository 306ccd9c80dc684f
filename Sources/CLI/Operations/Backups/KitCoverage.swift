import ClusterModel
package import DockerSchema
import FoundationEssentials
import LinuxSystem
import Primitives
import StackClient
package import SwarmClient

/// The volumes and binds in the commands of a recovery kit.
package enum KitCoverage {
    package static let path = ["swarm", "coverage"]

    /// The backups' ages and problems. With a kit, the managers also open the newest state with it.
    package static func check(_ kit: KitFile?, _ engine: EngineClient) async throws -> Docker.Coverage {
        try await engine.post(path + ["check"], kit == nil ? [] : [("kit", "1")], kit)
    }

    /// The data that a kit would back up, with sizes and pauses.
    package static func measured(_ engine: EngineClient) async throws -> Docker.Coverage {
        try await engine.get(path, [("size", "1")])
    }

    /// Backs up on all nodes at once, and then saves the state. A failure does not stop the other backups.
    ///
    /// - Parameter isFirst: the user has seen the sizes, so the data of removed services is included. Volumes with
    ///   `x-backup` are then left out if they have a backup.
    package static func backUpAll(_ engine: EngineClient, isFirst: Bool) async throws {
        let items = try await engine.get(path, as: Docker.Coverage.self).Items
            .filter { $0.SavedBy != nil && (isFirst ? $0.SavedAt == nil : $0.Note == nil) }
        try await backUp(items, engine)
    }

    package static func backUp(_ items: [Docker.Coverage.Item], _ engine: EngineClient) async throws {
        let byNode = Dictionary(grouping: items, by: { $0.NodeID ?? "" })
        let faults = await byNode.concurrentMap { await backUp($0.value, on: $0.key, engine) }.joined()
        try await engine.saveState()
        guard faults.isEmpty else { throw CommandFailure(faults.sorted().joined(separator: "\n")) }
    }

    /// - Returns: the failures.
    private static func backUp(_ items: [Docker.Coverage.Item], on node: String, _ engine: EngineClient) async
        -> [String]
    {
        var (saved, faults) = (Set<String>(), [String]())
        for item in items {
            let name = BackupText.printable("\(item.Name) on \(item.Node ?? node)")
            let (route, query) =
                item.SavedBy == "kit"
                ? (path + ["backup"], [("node", node), ("name", item.Name)])
                : (["swarm", "backups"], [("volume", "\(node)/\(item.Name)")])
            do {
                if !saved.contains(item.Name) {
                    let answer = try await engine.stream("POST", route, query)
                    let result = try await BackupAnswer.follow(answer, of: name, to: engine.output)
                    saved.formUnion(result.Companions ?? [])
                }
                engine.output.line("Saved \(name)")
            } catch { faults.append("\(name) is not backed up: \(error)") }
        }
        return faults
    }

    package static func rows(of answer: Docker.Coverage, withSizes: Bool) -> [[String: String]] {
        answer.Items.map { item -> [String: String] in
            let unknown = item.SavedBy == "kit" ? "unknown" : ""
            var row = ["Kind": item.Kind, "Node": item.Node ?? "", "UsedBy": item.Services.joined(separator: ", ")]
            row["Name"] = item.Name
            row["Note"] = item.SavedBy == "x-backup" ? "has x-backup" : item.Note ?? ""
            if withSizes {
                row["Size"] = item.Size.map { Humanize.size(Int64(clamping: $0)) } ?? unknown
                row["Pause"] = item.PauseMilliseconds.map(pause) ?? unknown
            } else {
                row["LastBackup"] = item.SavedAt == nil ? "none" : Humanize.ago(item.SavedAt, now: LocalTime.now)
                row["SavedAt"] = item.SavedAt ?? ""
            }
            return row
        }
    }

    private static func pause(_ milliseconds: UInt64) -> String {
        let limit = UInt64(clamping: ModelLimits.freeze.wholeMilliseconds)
        if milliseconds >= limit { return "\(limit / 1000) s, may be too short" }
        let tenths = (milliseconds + 99) / 100
        return tenths == 0 ? "none" : "about \(tenths / 10).\(tenths % 10) s"
    }
}

extension KitCoverage {
    /// A folder's name in backups.
    package static func absolute(_ path: String) -> String {
        (path.hasPrefix("/") ? path : FileManager.default.currentDirectoryPath + "/" + path).plainPath
    }

    /// - Returns: the names. An argument that is no volume's name is a path, which may be relative.
    package static func choose(_ arguments: [String], _ verb: String, _ engine: EngineClient) async throws
        -> [String]
    {
        let listed = try await engine.get(path, as: Docker.Coverage.self).Items.map(\.Name)
        let volumes = try await engine.clusterVolumes(.stored).Volumes.map(\.Name)
        let names = arguments.map { text -> String in
            listed.contains(text) || volumes.contains(text) ? text : absolute(text)
        }
        for name in names {
            try await engine.send("POST", path + [verb], [("name", name)])
        }
        return names
    }
}
