package import ClusterModel
import LinuxSystem
import Logging
import Primitives

/// The manager calls that plain containers need in order to join cluster networks. Every method throws ``Failure``.
package protocol AttachingManagers: Sendable {
    /// - Parameter text: a name, an id or an id prefix.
    /// - Throws: `notFound`, or `permissionDenied` if the network is not attachable.
    func network(_ text: String) async throws -> Network
    /// - Parameter wanted: all attachments of this node; any others are released.
    /// - Returns: the same attachments with their outcomes.
    func attach(_ wanted: [ContainerAttachment]) async throws -> [ContainerAttachment]
}

/// The attachments of this node's plain containers to cluster networks.
///
/// Messages to the managers are sent one at a time and each lists all attachments, so the next one makes up for a lost
/// one.
package actor ClusterAttachments {
    package enum Standing: Sendable {
        /// The daemon is starting, or its manager is locked.
        case unsettled
        /// Not in a cluster.
        case alone
        case member(any AttachingManagers)
    }

    private let log: Logger
    private var standing = Standing.unsettled
    /// The attachments of each container, with the managers' latest outcome.
    private var places: [TaskID: [ContainerAttachment]] = [:]
    private var lastMessage: Task<Void, any Error>?
    /// Whether the managers' view may differ from `places`.
    private var isUntold = true
    private var upkeep: Task<Void, Never>?

    init(log: Logger) { self.log = log }

    package func enter(_ new: Standing) {
        standing = new
        isUntold = true
        upkeep?.cancel()
        upkeep = nil
        if case .member = new { startResending() }
    }

    /// Registers the attachments of a container that was already running when the daemon started.
    func resume(_ known: [ContainerAttachment], of container: TaskID) {
        places[container] = known.isEmpty ? nil : known
    }

    /// - Returns: nil if this node is not in a cluster.
    func network(_ text: String) async throws -> Network? {
        if case .alone = standing { return nil }
        return try await persistently { try await $0.network(text) }
    }

    /// Requests a container's attachments, and waits until they have addresses.
    ///
    /// - Parameter wishes: all attachments of the container.
    /// - Throws: ``Failure``; the container keeps its previous attachments.
    func take(_ wishes: [ContainerAttachment], for container: TaskID) async throws -> [ContainerAttachment] {
        let former = places[container] ?? []
        let wanted = ClusterAttachments.merge(wishes, into: former)
        if wanted == former, wanted.allSatisfy({ $0.address != nil }) { return former }
        places[container] = wanted
        do {
            try await persistently { _ in try await self.tell() }
            let found = places[container] ?? []
            for case .refused(let reason) in found.map(\.outcome) { throw Failure(.permissionDenied, reason) }
            guard found.count == wishes.count, found.allSatisfy({ $0.address != nil }) else {
                throw Failure(.unavailable, "the container's networks have changed meanwhile: try again")
            }
            startResending()
            return found
        } catch {
            keep(former, for: container)
            throw error
        }
    }

    /// Sets a container's attachments, and informs the managers in the background.
    func keep(_ wishes: [ContainerAttachment], for container: TaskID) {
        let former = places[container] ?? []
        let wanted = ClusterAttachments.merge(wishes, into: former)
        if wanted == former { return }
        places[container] = wanted.isEmpty ? nil : wanted
        isUntold = true
        Task { await tellOnce() }
    }

    /// The wanted attachments, keeping the addresses that are already allocated.
    private static func merge(
        _ wishes: [ContainerAttachment], into former: [ContainerAttachment]
    ) -> [ContainerAttachment] {
        wishes.map { wish in
            guard var known = former.first(where: { $0.isSamePlace(as: wish) }), known.address != nil else {
                return wish
            }
            known.names = wish.names
            return known
        }
    }

    // MARK: Messages

    /// Retries until a timeout while no manager responds, for example after a reboot.
    private func persistently<Answer: Sendable>(
        _ body: (any AttachingManagers) async throws -> Answer
    ) async throws -> Answer {
        let deadline = Clock.now + .seconds(LocalNetworkLimits.clusterSeconds)
        while true {
            do {
                switch standing {
                case .member(let managers): return try await body(managers)
                case .alone:
                    throw Failure(.failedPrecondition, "this node is in no cluster: join one to use cluster networks")
                case .unsettled: throw Failure(.unavailable, "this node does not take part in its cluster yet")
                }
            } catch let failure as Failure
                where [.unavailable, .unknown, .deadlineExceeded].contains(failure.code) && Clock.now < deadline
            {
                try await Clock.sleep(for: .milliseconds(LocalNetworkLimits.clusterPollMilliseconds))
            }
        }
    }

    private func tell() async throws {
        let former = lastMessage
        let message = Task {
            _ = await former?.result
            try await send()
        }
        lastMessage = message
        try await message.value
    }

    private func send() async throws {
        guard case .member(let managers) = standing else { return }
        isUntold = false
        do {
            for place in try await managers.attach(places.values.flatMap { $0 }) { note(place) }
        } catch {
            isUntold = true
            throw error
        }
    }

    private func note(_ answer: ContainerAttachment) {
        guard let index = places[answer.container]?.firstIndex(where: { $0.isSamePlace(as: answer) }),
            let known = places[answer.container]?[index]
        else { return }
        if known.address != nil, case .refused(let reason) = answer.outcome {
            log.error("container \(known.names.first ?? "") loses its place in network \(known.network): \(reason)")
        }
        places[answer.container]?[index].outcome = answer.outcome
        // Ask for the same address from now on, so that the container keeps it even if the managers forget it, as after
        // a restore.
        if let address = answer.address { places[answer.container]?[index].asked = address }
    }

    private func tellOnce() async {
        // All attachments are sent when the node becomes a member again.
        guard case .member = standing else { return }
        do { try await persistently { _ in try await self.tell() } } catch {
            log.warning("the managers do not know yet which networks containers have left: \(error)")
            startResending()
        }
    }

    private func startResending() {
        if upkeep == nil { upkeep = Task { await repeatMessages() } }
    }

    /// Resends periodically while there are unsent changes, or attachments that the managers may have forgotten.
    private func repeatMessages() async {
        while case .member = standing, !Task.isCancelled, isUntold || !places.isEmpty {
            do { try await persistently { _ in try await self.tell() } } catch {
                log.debug("places in the cluster's networks: \(error)")
            }
            if !isUntold, places.isEmpty { break }
            try? await Clock.sleep(for: .seconds(LocalNetworkLimits.upkeepSeconds))
        }
        // If this task was cancelled, `upkeep` may already hold its successor.
        if !Task.isCancelled { upkeep = nil }
    }
}
