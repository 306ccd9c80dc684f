import ClusterMessages
import ClusterModel
import ClusterState
import ClusterWire
import GRPCCore
import ImageStore
import LinuxSystem
import ManagerNode
import NIOCore
import Primitives
import Synchronization
import WorkerNode

/// Shares images between this node and the other nodes of its cluster.
final class ClusterImages: ImagePeers {
    private struct State {
        /// Nil outside of a cluster.
        var runtime: NodeRuntime?
        /// The images to keep as a manager; nil until they are known.
        var kept: Set<ContentDigest>?
        var isKeptOutdated = false
    }

    private let state = Mutex(State())

    var runtime: NodeRuntime? { state.withLock { $0.runtime } }
    /// The manifest digests of the images that this node keeps as a manager.
    var kept: Set<ContentDigest> { state.withLock { $0.kept ?? [] } }
    var isKeptKnown: Bool { state.withLock { $0.kept != nil && !$0.isKeptOutdated } }

    func enter(_ runtime: NodeRuntime) { state.withLock { $0.runtime = runtime } }

    func leave(_ runtime: NodeRuntime) {
        state.withLock { state in if state.runtime === runtime { state = State() } }
    }

    func keep(_ images: Set<ContentDigest>) {
        state.withLock { state in
            state.kept = images
            state.isKeptOutdated = false
        }
    }

    /// The kept images stay protected, but the cluster may need others too.
    func markKeptOutdated() { state.withLock { $0.isKeptOutdated = true } }

    // MARK: Images on other nodes

    /// Asks the managers in turn where the image is, starting with this node's own.
    func find(_ image: ImageReference) async -> FoundImage? {
        guard let runtime else { return nil }
        let own = runtime.manager == nil ? [] : [runtime.membership.advertiseAddress]
        let deadline = Clock.now + ClusterImageLimits.findTime
        var options = CallOptions.defaults
        options.waitForReady = false
        for address in own + (await runtime.worker.managers).filter({ !own.contains($0) }) {
            let rest = deadline - Clock.now
            guard rest > .zero else { return nil }
            options.timeout = min(rest, ClusterImageLimits.answerTime)
            do {
                let client = try runtime.connections.client(to: address)
                return FoundImage(
                    try await client.ask(NodeCalls.findImage, ValueMessage(image.familiar), options: options))
            } catch let error as RPCError where error.code == .notFound {
                return nil
            } catch { continue }
        }
        return nil
    }

    func read(_ blob: ContentDigest, at offset: Int64, from holder: ImageHolder) async throws -> ByteBuffer {
        try await read(blob, at: offset, count: ImagePeerLimits.readBytes, from: holder)
    }

    private func read(
        _ blob: ContentDigest, at offset: Int64, count: Int, from holder: ImageHolder
    ) async throws -> ByteBuffer {
        guard let runtime, let node = NodeID(holder.node) else {
            throw Failure(.unavailable, "this node is in no cluster")
        }
        let request = BlobRequest(digest: blob.description, offset: offset, count: UInt32(count))
        let contact = NodeContact(node: node, address: holder.address, privateAddress: holder.privateAddress)
        // gRPC's own timeout would keep memory on both nodes for its whole length, however soon the call ends.
        return try await withTimeout(ClusterImageLimits.readTime) {
            try await Self.read(request, from: contact, through: runtime.connections)
        } otherwise: {
            throw Failure(.deadlineExceeded, "it has not answered within \(ClusterImageLimits.readTime)")
        }
    }

    private static func read(
        _ request: BlobRequest, from contact: NodeContact, through connections: NodeConnections
    ) async throws -> ByteBuffer {
        var options = CallOptions.defaults
        options.waitForReady = false
        do {
            let client = try connections.client(to: contact)
            return try await client.ask(NodeCalls.readBlob, request, options: options) { pieces in
                var bytes = ByteBuffer()
                for try await piece in pieces {
                    bytes.writeBytes(piece.value)
                    guard bytes.readableBytes <= request.count else {
                        throw Failure(.dataLoss, "it sent more than it was asked for")
                    }
                }
                return bytes
            }
        } catch let error as RPCError { throw error.failure }
    }

    // MARK: Copies on managers

    /// Waits until another manager has the image. Returns true at once if no other manager is ready, and false on
    /// timeout.
    ///
    /// - Throws: ``Failure`` with code `resourceExhausted` if no other manager has room for it.
    func waitForCopy(
        of image: ContentDigest, within time: Duration = ClusterImageLimits.copyTime
    ) async throws -> Bool {
        let begun = Clock.now
        let deadline = begun + time
        /// Managers that had no room when the wait began. Until they retry, that error refers to an earlier push.
        var earlier: Set<NodeID>?
        while true {
            guard let runtime, let manager = runtime.manager else {
                throw Failure(.unavailable, "this node is no longer a manager")
            }
            let others = manager.roster.nodes.sorted.filter {
                $0.id != runtime.id && $0.manager != nil && $0.status.state == .ready
            }
            if others.isEmpty { return true }
            var full: [(manager: NodeID, message: String)] = []
            for other in others {
                guard let address = other.agentAddress else { continue }
                do {
                    _ = try await read(
                        image, at: 0, count: 0, from: ImageHolder(node: other.id.description, address: address))
                    return true
                } catch let failure as Failure where failure.code == .resourceExhausted {
                    full.append((other.id, "\(other.hostname): \(failure.message)"))
                } catch {}
            }
            let old = earlier ?? Set(full.map(\.manager))
            earlier = old
            let mayBeOld = Clock.now < begun + ClusterImageLimits.retry && full.contains { old.contains($0.manager) }
            if full.count == others.count, !mayBeOld {
                throw Failure(
                    .resourceExhausted,
                    "no other manager has room for a copy: " + full.map(\.message).joined(separator: "; "))
            }
            guard Clock.now < deadline else { return false }
            try await Clock.sleep(for: ClusterImageLimits.copyPollInterval)
        }
    }
}

extension FoundImage {
    fileprivate init?(_ answer: ImageLocation) {
        guard let digest = ContentDigest(answer.digest) else { return nil }
        self.init(
            digest: digest, isOfCluster: answer.isOfCluster,
            holders: answer.holders.map {
                ImageHolder(
                    node: $0.node.description, address: $0.address, hostname: $0.hostname,
                    privateAddress: $0.privateAddress)
            })
        services = Set(answer.services.map(\.description))
    }
}
