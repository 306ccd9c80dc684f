import AgentCore
import ClusterModel
import EngineCore
import EnginePorts
import ImageBuild
import ImageStore
import LinuxSystem
import LocalContainers
import Primitives
import Synchronization
import WorkerNode

/// The API's view of the node's images.
final class ImageAdapter: ImagePort {
    private let opened = Mutex<LocalImages?>(nil)
    private let tasks: RunningTasks
    private let events: EventHub
    let cluster = ClusterImages()
    let cleaning = Mutex<Cleaning?>(nil)

    init(tasks: RunningTasks, events: EventHub) {
        self.tasks = tasks
        self.events = events
    }

    func set(_ images: LocalImages) { opened.withLock { $0 = images } }

    func store() throws -> LocalImages {
        guard let images = opened.withLock({ $0 }) else {
            throw Failure(.unavailable, "the image store is not open yet")
        }
        return images
    }

    func list() async throws -> [ImageRecord] { try await store().list().map(ImageRecord.init) }

    func inspect(_ name: String, platform: APIImagePlatform?) async throws -> ImageRecord {
        ImageRecord(try await store().inspect(name, platform: platform?.forStore))
    }

    func importRootfs(_ source: ImportSource, _ request: ImportRequest) async throws -> String {
        let name = request.reference.isEmpty ? nil : try ImageReference(parsing: request.reference)
        let archive: ArchiveSource =
            switch source {
            case .body(let body): .stream(body)
            case .url(let url): .url(url)
            }
        var config = ImageConfig()
        if let platform = request.platform { config.platform = platform.forStore }
        try config.apply(instructions: request.changes)
        let image = try await store().importRootfs(archive, as: name, config, message: request.message)
        let id = image.id.description
        await publish("import", of: id, as: id)
        return id
    }

    func load(_ body: UploadBody, platform: APIImagePlatform?) async throws -> [String] {
        let images = try await store().load(.stream(body), platform: platform?.forStore)
        for image in images { await publish("load", of: image.id.description, as: image.id.description) }
        return images.flatMap { image in
            image.tags.isEmpty ? [image.id.description] : image.tags.map(\.familiar)
        }
    }

    func save(_ names: [String], platform: APIImagePlatform?) async throws -> ArchiveBody {
        let images = try store()
        let archive = try await images.save(names, platform: platform?.forStore)
        var saved: Set<String> = []
        for name in names {
            let tags = await images.tags(ofRepository: name).map(\.description)
            for name in tags.isEmpty ? [name] : tags {
                guard let id = try? await images.inspect(name).id.description, saved.insert(id).inserted else {
                    continue
                }
                await publish("save", of: id, as: id)
            }
        }
        return archive
    }

    func save(_ image: String, as names: [String]) async throws -> ArchiveBody {
        try await store().save(image, as: names.map { try ImageReference(parsing: $0) })
    }

    /// Images in use: by any container of this node, or as a copy kept for the cluster.
    var users: LocalImages.Users {
        { [containers, cluster] in
            // Enums compare by case order, so `min` reports a container in preference to the cluster.
            let ofCluster = Dictionary(uniqueKeysWithValues: cluster.kept.map { ($0, ImageUser.cluster) })
            return await containers().merging(ofCluster, uniquingKeysWith: min)
        }
    }

    /// Images in use by containers, without the copies kept for the cluster.
    var containers: LocalImages.Users {
        { [tasks] in
            let ofTasks = tasks.current?.imagesInUse ?? [:]
            return ofTasks.merging(await tasks.plain?.imagesInUse ?? [:], uniquingKeysWith: min)
        }
    }

    func remove(_ name: String, platform: APIImagePlatform?, force: Bool) async throws -> [APIImageRemoval] {
        let platform = platform?.forStore
        let image = try await store().inspect(name, platform: platform)
        let id = image.id.description
        let removal = try await store().remove(
            name, platform: platform, force: force || staysWithout(name, image), users: users)
        for _ in removal.untagged { publish("untag", of: id, as: id, labels: image.config.labels) }
        if !removal.deleted.isEmpty { publish("delete", of: id, as: id, labels: [:]) }
        return removal.untagged.map { .untagged($0.familiar) } + removal.deleted.map { .deleted($0.description) }
    }

    func notePrune(reclaimedBytes: Int64) {
        events.publish(
            NodeEvent(
                kind: "image", action: "prune", id: "", attributes: ["reclaimed": "\(reclaimedBytes)"],
                time: Clock.wallTime))
    }

    func tag(_ name: String, as reference: String) async throws {
        let new = try ImageReference(parsing: reference)
        try await store().tag(name, as: new)
        await publish("tag", of: try await store().inspect(name).id.description, as: new.familiar)
    }

    /// Publishes an image event. As in Docker, `image` is the reference for a pull or push, and the id for local
    /// actions.
    func publish(_ action: String, of image: String, as name: String) async {
        publish(action, of: image, as: name, labels: (try? await store().inspect(image).config.labels) ?? [:])
    }

    func publish(_ action: String, of image: String, as name: String, labels: [String: String]) {
        events.publish(
            NodeEvent(
                kind: "image", action: action, id: image, attributes: labels.merging(["name": name]) { $1 },
                time: Clock.wallTime))
    }

    func authenticate(_ credentials: APICredentials) async throws {
        guard let account = credentials.forStore else {
            throw Failure(.invalidArgument, "username and password are missing")
        }
        try await store().authenticate(account, at: RegistryLogin.registry(ofServer: credentials.serverAddress))
    }

    func resolveDigest(
        _ reference: String, credentials: APICredentials?
    ) async throws -> ResolvedImage {
        let image = try ImageReference(parsing: reference)
        let digest = try await store().resolve(image, credentials: credentials?.forStore)
        let platforms = try await store().platforms(of: image.pinned(to: digest), credentials: credentials?.forStore)
        return ResolvedImage(
            digest: digest.description,
            platforms: platforms.map { APIImagePlatform(architecture: $0.architecture, os: $0.os) })
    }
}

extension ImageReference {
    /// The familiar form without tag and digest.
    var familiarName: String {
        let end = (tag.map { ":\($0)" } ?? "") + (digest.map { "@\($0)" } ?? "")
        return String(familiar.dropLast(end.count))
    }
}

extension APICredentials {
    var forStore: ImageStore.RegistryCredentials? {
        if !identityToken.isEmpty { return .init(identityToken: identityToken) }
        if !registryToken.isEmpty { return .init(registryToken: registryToken) }
        return username.isEmpty && password.isEmpty ? nil : .init(username: username, password: password)
    }
}

extension APIImageProgress {
    init(_ progress: ImageStore.ImageProgress, _ verb: String) {
        switch progress {
        case .resolved(let digest): self.init(status: "Digest: \(digest)")
        case .transferring(let layer, let bytes, let total):
            self.init(
                id: layer.short, status: verb == "Pull" ? "Downloading" : "Pushing", currentBytes: bytes,
                totalBytes: total)
        case .unpacking(let layer): self.init(id: layer.short, status: "Extracting")
        case .complete(let layer): self.init(id: layer.short, status: "\(verb) complete")
        case .alreadyExists(let layer): self.init(id: layer.short, status: "Already exists")
        case .mounted(let layer, let source): self.init(id: layer.short, status: "Mounted from \(source)")
        }
        isOfLayer = !id.isEmpty
    }
}

extension ImageRecord {
    fileprivate init(_ image: ImageSummary) {
        self.init(
            id: image.id.description, tags: image.tags.map(\.familiar), digests: image.digests.map(\.familiar),
            created: image.created ?? .zero, sizeBytes: image.layerSizes.reduce(0, +))
        stored = image.stored
        contentBytes = image.size
        let config = image.config
        architecture = config.platform.architecture
        os = config.platform.os
        variant = config.platform.variant
        manifest = ManifestRecord(
            digest: image.manifest.description, mediaType: image.manifestType, sizeBytes: image.manifestBytes)
        labels = config.labels
        environment = config.environment
        entrypoint = config.entrypoint
        command = config.command
        workingDirectory = config.workingDirectory
        user = config.user
        stopSignal = config.stopSignal
        healthcheck = config.healthcheck.map(Healthcheck.init)
        exposedPorts = config.exposedPorts
        volumes = config.volumes
        shell = config.shell
        triggers = config.triggers
        layers = config.diffIDs.map(\.description)
        layerSizes = image.layerSizes
        isUnpushed = image.isUnpushed
        author = config.author
        history = config.history
    }
}

extension ContainerRecord {
    /// A task's container, with Docker's name and labels for it.
    init(_ record: TaskRecord, id: String, imageID: String) {
        let task = record.task
        let spec = task.spec.container
        self.init(
            id: id, name: "\(task.name).\(task.id)", image: spec.image, imageID: imageID,
            command: (spec.command + spec.arguments).joined(separator: " "), created: task.meta.createdAt,
            isRunning: record.isRunning, exitCode: record.status.container?.exitCode,
            labels: spec.labels.merging(task.containerLabels) { $1 })
    }
}
