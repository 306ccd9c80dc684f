import ClusterModel
import ClusterState
import DockerSchema
package import EngineCore
package import HTTPTypes
package import HummingbirdCore
import Primitives
package import Problems
import Recovering

/// Routes for the receivers of notifications, an extension of Docker's API.
package enum ReceiverRoute: SubjectRoute {
    case list, add
    case test(String), remove(String)

    package init?(_ method: HTTPRequest.Method, _ path: [String]) {
        switch (method, path.count) {
        case (.get, 1): self = .list
        case (.post, 1): self = .add
        case (.post, 3) where path[2] == "check": self = .test(path[1])
        case (.delete, 2): self = .remove(path[1])
        default: return nil
        }
    }

    package func answer(_ exchange: Exchange, by api: ClusterAPI) async throws -> Response {
        switch self {
        case .list:
            let stored = try await api.managerTables().cluster?.notifications ?? Notifications()
            return try Reply.json(stored.receivers.map { Docker.ReceiverStatus($0, in: stored) })
        case .add:
            let settings = try await exchange.body(Docker.ReceiverSettings.self).value
            return try Reply.json(try await api.addReceiver(try NotificationReceiver(settings)))
        case .test(let name):
            guard let stored = try await api.managerTables().cluster else { throw DockerTexts.notInSwarm }
            try await api.managerTables().refuseInDrill("sends no notifications")
            try await api.courier.test(receiver: name, of: stored)
        case .remove(let name):
            try await api.write { tables in
                guard var stored = tables.cluster else { throw DockerTexts.notInSwarm }
                _ = try stored.notifications.receiver(named: name)
                stored.notifications.remove(receiver: name)
                return [.update(.cluster(stored), bySpec: false)]
            }
        }
        return Reply.empty(.noContent)
    }
}

extension ClusterAPI {
    package var courier: Courier { Courier(cluster: cluster, notifications: notifications) }

    fileprivate func addReceiver(_ receiver: NotificationReceiver) async throws -> Docker.ReceiverStatus {
        var (before, after) = (Notifications(), Notifications())
        try await write { tables in
            guard var stored = tables.cluster else { throw DockerTexts.notInSwarm }
            before = stored.notifications
            try stored.notifications.add(receiver)
            after = stored.notifications
            return before == after ? [] : [.update(.cluster(stored), bySpec: false)]
        }
        var status = Docker.ReceiverStatus(try after.receiver(named: receiver.name), in: after)
        status.Replaced = before.receivers.count == after.receivers.count
        return status
    }
}
