import AgentCore
import ClusterMessages
import ClusterModel
import ClusterWire
import GRPCCore
import ImageStore
import LinuxSystem
import NodeExchange
import Primitives
import Synchronization
import VolumeStore

/// Fetches and keeps the images of the tasks that would start on this node's standby copies, and reports missing ones.
/// A registry may be away on the day of the takeover, or may have run on the lost node.
actor StandbyImages {
    /// Notices new copies, and images that a user has loaded or removed.
    private static let checkInterval = Duration.seconds(1)
    /// Registries limit the number of pulls.
    private static let retryCeiling = Duration.seconds(120)
    private static let sourceTimeout = Duration.seconds(10)

    private let tasks: ContainerTasks
    private let connections: NodeConnections
    private var fetches: [String: (standIn: ClusterTask, source: String, task: Task<Void, Never>)] = [:]
    private var faults: [String: String] = [:]

    init(tasks: ContainerTasks, connections: NodeConnections) {
        self.tasks = tasks
        self.connections = connections
    }

    /// Follows the orders until it is cancelled. Without any, it ends all fetching and returns.
    func follow(_ orders: [TransferOrder]) async {
        while true {
            await check(orders)
            if orders.isEmpty { return }
            do { try await Clock.sleep(for: Self.checkInterval) } catch { return }
        }
    }

    private func check(_ orders: [TransferOrder]) async {
        var kept: [ContentDigest: ImageUser] = [:]
        var lacking: Set<String> = []
        var reports: [String: MissingImage] = [:]
        for order in orders {
            for standIn in order.standIns {
                for name in standIn.spec.container.imageNames {
                    if let id = await present(name) {
                        kept[id] = .standby(service: standIn.serviceName)
                        continue
                    }
                    guard order.transfer.phase.isSending else { continue }
                    if lacking.insert(name).inserted { beginFetch(name, for: standIn, order) }
                    let missing = MissingImage(name: name, fault: faults[name] ?? "")
                    for volume in order.transfer.volumes { reports[volume] = missing }
                }
            }
        }
        for (name, fetch) in fetches where !lacking.contains(name) {
            fetch.task.cancel()
            (fetches[name], faults[name]) = (nil, nil)
        }
        tasks.standbyImages.withLock { [kept] in $0 = kept }
        for volume in tasks.volumes.catalog.list {
            let report = volume.copy == nil ? nil : reports[volume.name]
            if report == volume.missingImage { continue }
            tasks.volumes.catalog.change(volume.name) { $0.missingImage = report }
            tasks.volumes.onChange()
        }
    }

    private func present(_ name: String) async -> ContentDigest? {
        guard let reference = try? ImageReference(parsing: name), await tasks.images.contains(reference) else {
            return nil
        }
        return try? await tasks.images.inspect(name).id
    }

    /// Tries until it is cancelled. A new account or source begins anew.
    private func beginFetch(_ name: String, for standIn: ClusterTask, _ order: TransferOrder) {
        if let known = fetches[name], known.standIn == standIn, known.source == order.peerAddress { return }
        fetches[name]?.task.cancel()
        let task = Task {
            var backoff = Backoff(first: Self.checkInterval, ceiling: Self.retryCeiling)
            while !Task.isCancelled {
                do { try await fetch(name, for: standIn, order) } catch {
                    if !Task.isCancelled { faults[name] = "\(error)" }
                }
                try? await Clock.sleep(for: backoff.onFailure(now: Clock.now))
            }
        }
        fetches[name] = (standIn, order.peerAddress, task)
    }

    /// Gets the image as a task would, or else from the source's node.
    private func fetch(_ name: String, for standIn: ClusterTask, _ order: TransferOrder) async throws {
        let image: ImageSummary
        do { image = try await tasks.image(name, for: standIn, Preparation()) } catch {
            guard let taken = try? await take(name, fromSourceOf: order) else { throw error }
            image = taken
        }
        try await tasks.images.keepOnDisk(image.id)
    }

    private func take(_ name: String, fromSourceOf order: TransferOrder) async throws -> ImageSummary? {
        var options = CallOptions.defaults
        options.waitForReady = false
        options.timeout = Self.sourceTimeout
        let (source, reference) = (order.transfer.source, try ImageReference(parsing: name))
        let client = try connections.client(to: order.contact(of: source))
        let answer = try await client.ask(NodeCalls.resolveImage, ValueMessage(name), options: options)
        guard let digest = reference.digest ?? ContentDigest(answer.value) else { return nil }
        let holder = ImageHolder(
            node: source.description, address: order.peerAddress, hostname: order.peerName,
            privateAddress: order.peerPrivateAddress)
        return try await tasks.images.take(digest, as: reference, from: holder)
    }
}

extension ContainerTasks {
    /// The digest of an image's manifest. It gives access to the image, so only a node that holds a copy of the volumes
    /// of a task with this image learns it. A manager learns that of an image which no registry has, for the recovery
    /// kit, and else gets an empty text.
    func manifest(ofImage name: String, for caller: NodeID, isManager: Bool) async throws -> String {
        let transfers = volumes.transfers.withLock { $0.map { $0.0 } }
        let slots = transfers.filter { $0.target == caller && $0.phase.isSending }.flatMap(\.slots)
        let isAllowed = (records.unended + records.lastEnded).contains {
            slots.contains(VolumeTransfer.Slot(of: $0.task)) && $0.task.spec.container.imageNames.contains(name)
        }
        if !isAllowed, isManager {
            return await images.manifest(onlyHere: try ImageReference(parsing: name))?.description ?? ""
        }
        guard isAllowed else { throw Failure(.permissionDenied, "no task with the image \(name) has a copy there") }
        return try await images.inspect(name).manifest.description
    }
}
