import ClusterMessages
import ClusterModel
import LinuxSystem
import Primitives
import Synchronization
import VolumeStore

/// A node's steps in a ``StackRestore``. The names on the disk show how far an interrupted step has come.
extension VolumeBackups {
    func perform(_ order: RestoreOrder, report: @escaping @Sendable (BackupProgress) -> Void) async throws {
        let (name, volumes) = (order.volume, tasks.volumes)
        let folder = name.hasPrefix("/") ? try FolderRestore(name, labels: order.labels) : nil
        if folder == nil { for name in [name, order.source, order.aside] { try VolumeName.check(name) } }
        func exists(_ name: String) async throws -> Bool {
            let path = folder == nil ? "\(volumes.folders.path)/\(name)" : name
            return try await OwnThread.run("restore") { File.exists(path) }
        }
        func swap(_ source: String, _ aside: String) async throws {
            guard let folder else { return try await volumes.swap(order, for: source, keepingAs: aside) }
            if let user = await tasks.freezer.runningContainers(of: [name]).first?.user {
                throw Failure(.conflict, "it is in use by \(user.name): stop that")
            }
            try await OwnThread.run("restore") { try folder.swap(for: source, keepingAs: aside) }
        }
        let hasSource = try await exists(order.source)
        let hasAside = try await exists(order.aside)
        switch order.action {
        case .download where !hasSource && !order.snapshot.isEmpty:
            try await OwnThread.run("restore") { try folder?.checkReplaceable() }
            // The label keeps tasks and backups away from the download.
            let download = RestoreOrder(
                volume: order.source, repository: order.repository, snapshot: order.snapshot, bytes: order.bytes,
                labels: folder == nil ? [VolumeFolders.asideLabel: name] : order.labels)
            _ = try await restore(download, report: report)
        case .download where !hasSource, .swap where !hasSource && !hasAside:
            throw Failure(.notFound, "\(order.source) is no longer there")
        case .swap where hasSource: try await swap(order.source, order.aside)
        case .revert where hasAside: try await swap(order.aside, order.source)
        case .discard where hasSource:
            guard let folder else { return try await volumes.discard(order.source) }
            try await OwnThread.run("restore") { try folder.discard(order.source) }
        case .whole, .download, .swap, .revert, .discard: break
        }
    }
}

extension NodeVolumes {
    func swap(_ order: RestoreOrder, for source: String, keepingAs aside: String) async throws {
        defer { onChange() }
        try await turns.take(all: [order.volume, source]) { [self] in
            try await OwnThread.run("volumes") { [self] in
                try swapping.withLock { _ in try rename(source, to: order, keepingAs: aside) }
            }
        }
    }

    private func rename(_ source: String, to order: RestoreOrder, keepingAs aside: String) throws {
        let name = order.volume
        try checkUsable(name)
        try checkUnused(source)
        let former = try folders.find(name)
        guard try former != nil || folders.find(aside) != nil else {
            throw Failure(.notFound, "the volume is no longer on this node")
        }
        guard let next = try folders.find(source), case .present(let data) = identities.state(of: source) else {
            throw Failure(.notFound, "the data of \(source) is missing")
        }
        var labels = former?.definition.labels ?? order.labels
        labels[VolumeFolders.asideLabel] = nil
        if let former { try keepAside(former, as: aside) }
        // The new creation time and handover tell the managers and the nodes with copies that this is other data.
        try folders.write(VolumeDefinition(labels: labels), created: Clock.wallTime, of: source)
        var random = SystemRandomNumberGenerator()
        let identity = data.identity.after(HandoverID(using: &random))
        try identities.assign(identity, .restore, isWritten: data.isWritten, to: source)
        try identities.renaming { () throws(Failure) in
            try folders.install("\(folders.path)/\(source)", as: name)
        }
        report("destroy", next)
        catalog.note(user: order.usedBy, of: name)
        register(name)
        if let volume = try folders.find(name) { report("create", volume) }
    }

    fileprivate func discard(_ name: String) async throws {
        defer { onChange() }
        try await turns.take(name) { [self] in
            if let volume = try folders.find(name) { try await delete(volume) }
        }
    }
}
