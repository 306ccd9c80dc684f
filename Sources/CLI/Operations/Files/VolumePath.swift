import ClusterModel
package import DockerSchema
import Primitives
package import SwarmClient

/// A path in a volume or a bound folder, as the commands take it: `[NODE/]VOLUME:PATH` or `[NODE/]/FOLDER:/PATH`.
package struct VolumePath: Hashable, Sendable {
    private static let spelling: String = "Write a path as VOLUME:/PATH, or as /FOLDER:/PATH with the node's folder"

    package var node: String?
    /// A volume's name, or a bound folder's path.
    package var name: String
    /// Nil if the text has none.
    package var path: String?

    /// Takes a text without a colon for a volume or a folder alone.
    package init(_ text: String) {
        let parts: [Substring] = text.split(separator: ":", maxSplits: 1, omittingEmptySubsequences: false)
        var store: Substring = parts[0]
        if !store.hasPrefix("/"), let slash = store.firstIndex(of: "/") {
            node = String(store[..<slash])
            store = store[slash...].dropFirst()
        }
        name = store.hasPrefix("/") ? String(store).plainPath : String(store)
        if parts.count == 2, !parts[1].isEmpty { path = String(parts[1]) }
    }

    /// Nil for a local path. One with a colon must begin with `.`, or begin with `/` and have no `:/`.
    package init?(unlessLocal text: String) {
        guard !text.hasPrefix("."), !text.hasPrefix(":"), text.contains(text.hasPrefix("/") ? ":/" : ":") else {
            return nil
        }
        self.init(text)
    }

    /// The volume or bound folder on its node. Of several subpaths, it is the one that has the path.
    package func store(_ engine: EngineClient) async throws -> Docker.FileStore {
        let stores: [Docker.FileStore] = try await stores(engine)
        let names: [Substring] = (path ?? "").pathNames
        guard let store = stores.last(where: { names.starts(with: $0.Root.pathNames) }) ?? stores.first else {
            let kind: String = name.hasPrefix("/") ? "bound folder" : "volume"
            throw CommandFailure(
                "there is no \(kind) \(name) that you may open: \(Remedy.listClusterVolumes) lists the volumes. "
                    + Self.spelling)
        }
        if let refusal = store.ReadRefusal { throw CommandFailure(refusal) }
        return store
    }

    /// - Parameter moment: nil for the newest backup.
    package func backup(at moment: BackupMoment?, _ engine: EngineClient) async throws -> Docker.VolumeBackup {
        let list: Docker.VolumeBackupList = try await engine.fileBackups(of: name)
        if case .snapshot(let id) = moment, let named = list.Backups.first(where: { $0.ID.hasPrefix(id) }) {
            return named
        }
        // The unreadable repository may have a newer backup.
        if let fault = list.Warnings.first { throw CommandFailure("\(fault); or give --backup a backup's ID") }
        if node == nil { _ = try await stores(engine) }
        let found: Docker.VolumeBackup? = list.Backups.last { backup in
            guard node == nil || backup.Node == node else { return false }
            switch moment {
            case nil: return true
            case .until(let time): return Timestamp(rfc3339: backup.Time).map { $0 <= time } ?? false
            case .snapshot: return false
            }
        }
        guard let found else {
            guard let first = list.Backups.first else { throw CommandFailure("\(name) has no backup") }
            let time: String = LocalTime.text(first.Time, now: LocalTime.now)
            throw CommandFailure("\(name) has no such backup. The oldest one is of \(time), from \(first.Node)")
        }
        return found
    }

    /// Throws if several nodes have the name.
    private func stores(_ engine: EngineClient) async throws -> [Docker.FileStore] {
        let stores: [Docker.FileStore]
        do {
            stores = try await engine.fileStores(named: name, on: node)
        } catch var failure as CommandFailure where failure.httpStatus == 404 && node != nil {
            // A forgotten colon turns the volume's name into a node's.
            failure.message += ". " + Self.spelling
            throw failure
        }
        guard Set(stores.map(\.NodeID)).count > 1 else { return stores }
        let choices: String = Set(stores.map { "\($0.Node)/\(name)" }).sorted().joined(separator: ", ")
        throw CommandFailure("several nodes have \(name): write one of \(choices)")
    }
}
