import ClusterMessages
import ClusterModel
import ClusterState
import ClusterWire
import GRPCCore
import ImageStore
import ManagerNode
import Primitives

extension Daemon {
    /// Asks the managers which of the store's keys the cluster needs. A manager without a leader answers itself.
    nonisolated func imageNeeds(of keys: [String]) async -> ImageNeeds {
        if case .outside = state { return .noCluster }
        guard let runtime else { return .unanswered }
        func paired(_ needs: [ImageNeed]) -> [String: ImageNeed] { Dictionary(zip(keys, needs)) { max($0, $1) } }
        if let tables = runtime.keeper.suspendedTables {
            return .confirmed(paired(ImageNeed.of(keys, on: runtime.id, in: tables)))
        }
        if runtime.manager.map({ $0.leaderAddress != nil }) ?? true,
            let needs = try? await runtime.askForNeeds(of: keys)
        {
            return .confirmed(paired(needs))
        }
        guard let tables = runtime.manager?.tables, tables.cluster != nil else { return .unanswered }
        return .unconfirmed(paired(ImageNeed.of(keys, on: runtime.id, in: tables)))
    }
}

extension NodeRuntime {
    fileprivate func askForNeeds(of keys: [String]) async throws -> [ImageNeed] {
        let managers = AnyManager(
            runtime: self, subject: "the images of services", timeout: ClusterImageLimits.needsTimeout)
        var needs: [ImageNeed] = []
        while needs.count < keys.count {
            let batch = Array(keys.dropFirst(needs.count).prefix(ClusterImageLimits.keysPerQuestion))
            let answer = try await managers.ask { client, options in
                try await client.ask(NodeCalls.neededImages, ListMessage(batch), options: options)
            }.value
            guard answer.count == batch.count else {
                throw Failure(.internal, "a manager has answered for \(answer.count) of \(batch.count) images")
            }
            needs += answer.map { ImageNeed(rawValue: $0) ?? .needed }
        }
        return needs
    }
}
