import AgentCore
import ClusterModel
import ContainerFiles
import ContainerRuntime
import DockerSchema
import EnginePorts
import ImageStore
import LinuxSystem
import LocalContainers
import Primitives
import Synchronization
import VolumeStore
import WorkerNode

/// The API's access to the files of plain containers and task containers.
struct ContainerFileAdapter: ContainerFilePort {
    let files: ContainerFiles
    let containers: any ContainerPort
    let images: ImageAdapter
    let plain: PlainContainers
    let tasks: ContainerRuntime
    let running: RunningTasks
    let sockets: APISockets

    func status(of path: String, in container: String) async throws -> ContainerFileStatus {
        try await withTree(of: try await containers.container(container), container) { tree in
            try await files.status(of: path, in: tree)
        }
    }

    func read(_ path: String, in container: String) async throws -> (status: ContainerFileStatus, archive: ArchiveBody)
    {
        let details = try await containers.container(container)
        // The archive holds on to the mounts, so it can be read after `withTree` returns.
        let (status, archive) = try await withTree(of: details, container) { try await files.read(path, in: $0) }
        await publish("archive-path", details)
        return (status, archive)
    }

    func write(_ archive: UploadBody, to path: String, in container: String, _ options: UnpackOptions) async throws {
        let details = try await containers.container(container)
        let user = options.usesContainersUser ? details.definition.config.User ?? "" : ""
        let write = { @Sendable (tree: ContainerTree) in
            try await files.write(
                archive, to: path, in: tree, keepsFolders: options.keepsFolders, asUser: user.isEmpty ? nil : user)
        }
        guard !details.isTask, let id = ContainerID(details.id) else {
            return try await withTree(of: details, container, write)
        }
        try await plain.copyFiles(into: id) { process in
            // The container may have exited or started since `details` was read. Its volumes are mounted while it runs.
            var details = details
            details.state.pid = process?.pid ?? 0
            try await withTree(of: details, container) { tree in
                var tree = tree
                tree.process = process
                try await write(tree)
            }
        }
        await publish("extract-to-dir", details)
    }

    private func publish(
        _ action: String, _ container: ContainerDetails, _ attributes: [String: String] = [:]
    ) async {
        if let id = ContainerID(container.id) { await plain.publish(action, of: id, attributes) }
    }

    func changes(in container: String) async throws -> [ContainerFileChange] {
        try await files.changes(in: try await tree(of: container))
    }

    func changedBinds(of container: String) async throws -> [Docker.ChangedBind] {
        let details = try await containers.container(container)
        guard details.state.pid > 0, let start = details.state.startedAt else { return [] }
        var tree = try await tree(details, container)
        tree.mounts.removeAll { mount in !details.mounts.contains { $0.kind == "bind" && $0.target == mount.target } }
        let changed = try await files.changedBinds(in: tree, since: start)
        var edits: [String: Bool] = [:]
        if let task = details.task, let node = running.current {
            edits = try await node.editedFiles(of: task.id, replaced: Set(changed.filter(\.value).keys))
        }
        // An edit can keep the file's size and time.
        return Set(changed.keys).union(edits.filter(\.value).keys).sorted().map {
            Docker.ChangedBind(Destination: $0, Replaced: changed[$0] ?? false, Edited: edits[$0])
        }
    }

    func export(_ container: String) async throws -> ArchiveBody {
        let details = try await containers.container(container)
        let archive = try await files.export(try await tree(details, container))
        await publish("export", details)
        return archive
    }

    func sizes(of container: ContainerDetails) async throws -> ContainerSizes {
        let sizes = try await files.sizes(of: try await layers(of: container, container.id))
        return ContainerSizes(
            writtenBytes: sizes.written, totalBytes: sizes.written + sizes.image,
            logBytes: ContainerLog.size(at: container.logPath))
    }

    func commit(_ container: String, _ request: CommitRequest) async throws -> String {
        let details = try await containers.container(container)
        guard ![.dead, .removing].contains(details.state.phase) else {
            throw Failure(.conflict, "You cannot commit container \(container) which is being removed")
        }
        let config = try ImageConfig(committing: details.definition.config, request)
        let reference = request.reference.isEmpty ? nil : try ImageReference(parsing: request.reference)
        let tree = try await tree(details, container)
        let store = try images.store()
        let pause = ContainerPause(containers, details.id)
        if request.pauses, details.state.phase == .running { try await pause.begin() }
        do {
            let image = try await store.commit(
                try await files.layer(of: tree), onto: try Self.image(of: details), config,
                createdBy: details.command.joined(separator: " "), comment: request.comment, as: reference
            ) { try await pause.end() }
            await publish(
                "commit", details,
                ["comment": request.comment, "imageID": image.id.description, "imageRef": request.reference])
            return image.id.description
        } catch {
            try await pause.end()
            throw error
        }
    }

    // MARK: Locating files

    private func tree(of name: String) async throws -> ContainerTree {
        try await tree(try await containers.container(name), name)
    }

    private static func image(of container: ContainerDetails) throws(Failure) -> ContentDigest {
        guard let image = ContentDigest(container.imageID) else {
            throw Failure(.dataLoss, "container \(container.name): \"\(container.imageID)\" is not an image's id")
        }
        return image
    }

    /// Calls `body` with the container's tree. If the container is not running, its network shares and plugin volumes
    /// are mounted for the duration of the call.
    private func withTree<Result: Sendable>(
        of container: ContainerDetails, _ name: String, _ body: @Sendable (ContainerTree) async throws -> Result
    ) async throws -> Result {
        let volumes = container.state.pid > 0 ? [] : container.mounts.filter { $0.kind == "volume" }.map(\.name)
        let (user, isConfined) = ("a copy from or to \(container.name)", container.task?.spec.isConfined == true)
        return try await plain.maker.volumes.withMounts(of: volumes, for: user, isConfined: isConfined) { folders in
            var container = container
            for index in container.mounts.indices {
                guard let folder = folders[container.mounts[index].name] else { continue }
                container.mounts[index].source = folder
            }
            return try await body(try await tree(container, name))
        }
    }

    private func runtime(of container: ContainerDetails) -> ContainerRuntime {
        container.isTask ? tasks : plain.maker.runtime
    }

    /// The container's tree without its mounts and its process.
    private func layers(of container: ContainerDetails, _ name: String) async throws -> ContainerTree {
        let runtime: ContainerRuntime = runtime(of: container)
        let own = runtime.folder(of: container.id)
        let layers = try await images.store().layersForMount(imageID: try Self.image(of: container))
        var tree = ContainerTree(name: name, layers: layers, upper: own + "/upper", work: own + "/work")
        tree.layers += runtime.ownLayers(of: container.id)
        return tree
    }

    private func tree(_ container: ContainerDetails, _ name: String) async throws -> ContainerTree {
        let own: String = runtime(of: container).folder(of: container.id)
        var tree: ContainerTree = try await layers(of: container, name)
        tree.rootIsReadOnly = container.definition.HostConfig?.ReadonlyRootfs ?? false
        // The first start creates the working directory if the image lacks it.
        if container.state.phase == .created { tree.workingDirectory = container.definition.config.WorkingDir ?? "" }
        // A container that is exiting right now is treated as exited.
        if container.state.pid > 0 { tree.process = try? ProcessIdentity(ofProcess: container.state.pid) }
        for mount in container.mounts {
            guard let source = await source(of: mount, container.task?.spec) else { continue }
            tree.mounts.append(.init(target: mount.target, source: source, isReadOnly: mount.isReadOnly))
        }
        tree.memoryMounts = container.mounts.filter { $0.kind == "tmpfs" }.map(\.target)
        let taken = Set(tree.mounts.map(\.target))
        for name in ["hosts", "hostname", "resolv.conf"] where File.exists("\(own)/etc/\(name)") {
            guard !taken.contains("/etc/\(name)") else { continue }
            tree.mounts.append(.init(target: "/etc/\(name)", source: .path("\(own)/etc/\(name)")))
        }
        // Mount parent directories before their children.
        func depth(_ path: String) -> Int { path.split(separator: "/").count }
        tree.mounts.sort { (depth($0.target), $0.target) < (depth($1.target), $1.target) }
        return tree
    }

    /// Returns nil for an in-memory mount and for a removed image: an exited task does not keep its images in use.
    private func source(of mount: ContainerMount, _ task: TaskSpec?) async -> ContainerTree.Mount.Source? {
        if mount.source.isEmpty || DockerFolder.isAbsent(mount.source) { return nil }
        if mount.kind == "bind", let task,
            !ConfinedBind.followsLinks(in: mount.source, isReadOnly: mount.isReadOnly, of: task)
        {
            return .pathWithoutLinks(mount.source)
        }
        guard mount.kind == "image" else {
            return mount.subpath.isEmpty
                ? .path(sockets.source(ofBind: mount.source, isConfined: task?.isConfined ?? false))
                : .part(of: mount.source, path: mount.subpath)
        }
        guard let store = try? images.store() else { return nil }
        var image = ContentDigest(mount.imageID)
        if image == nil { image = try? await store.inspect(mount.source).id }
        guard let image, let layers = try? await store.layersForMount(imageID: image) else { return nil }
        return .image(layers: layers, path: mount.subpath)
    }
}

/// Pauses a container, and unpauses it at most once.
private final class ContainerPause: Sendable {
    private let containers: any ContainerPort
    private let id: String
    private let isHeld = Mutex(false)

    init(_ containers: any ContainerPort, _ id: String) {
        self.containers = containers
        self.id = id
    }

    func begin() async throws {
        try await containers.pause(id)
        isHeld.withLock { $0 = true }
    }

    func end() async throws {
        let wasHeld = isHeld.withLock { isHeld in
            defer { isHeld = false }
            return isHeld
        }
        guard wasHeld else { return }
        do {
            try await containers.unpause(id)
        } catch let failure as Failure where [.conflict, .notFound].contains(failure.code) {
            // The container was stopped or unpaused in the meantime.
        }
    }
}
