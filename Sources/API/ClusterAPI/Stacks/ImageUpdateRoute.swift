import Access
import ClusterModel
import ClusterState
package import EngineCore
import EnginePorts
package import HTTPTypes
package import HummingbirdCore
import Primitives
import Recovering
import SourceSchema
import Updating

/// Newer images of services, and the updates to them. An extension of Docker's API.
package enum ImageUpdateRoute: SubjectRoute, Equatable {
    case findings, check, setCheck
    case update(String)

    package init?(_ method: HTTPRequest.Method, _ path: [String]) {
        switch (method, path) {
        case (.get, ["swarm", "outdated"]): self = .findings
        case (.post, ["swarm", "outdated"]): self = .check
        case (.put, ["swarm", "outdated"]): self = .setCheck
        case (.post, _) where path.count == 3 && path[0] == "stacks" && path[2] == "update": self = .update(path[1])
        default: return nil
        }
    }

    package func answer(_ exchange: Exchange, by api: ClusterAPI) async throws -> Response {
        switch self {
        case .findings, .check:
            return try Reply.json(try await api.imageCheck(ofStack: exchange.query["stack"], asks: self == .check))
        case .setCheck:
            try await api.changeImageUpdates { stored, _ in try stored.setCheck(exchange.query["check"] ?? "") }
            return Reply.empty(.noContent)
        case .update(let stack):
            var names: [String] = []
            // The leader admits each change of the update with the caller's rights.
            try await api.keepingRecord(of: api.caller).changeImageUpdates { stored, tables in
                try tables.refuseInDrill("updates no images")
                names = try stored.request(
                    exchange.query.all("service"), ofStack: stack, by: api.caller, in: tables, now: api.cluster.now())
            }
            return try Reply.json(names, status: .accepted)
        }
    }
}

extension ClusterAPI {
    /// - Parameter asks: whether the registries are asked now. Their answers are not stored.
    fileprivate func imageCheck(ofStack stack: String?, asks: Bool) async throws -> ImageCheck {
        let (tables, rights) = (try await managerTables(), caller.rights)
        var images = WatchedImage.all(in: tables) { spec in
            (stack == nil || spec.stack == stack) && (asks ? rights.mayDeploy(spec.stack) : rights.mayView(spec.stack))
        }
        func findings() -> ImageCheck {
            var check = ImageCheck(images, for: rights, in: tables)
            if let stack, rights.mayDeploy(stack) {
                check.describeUpdate(of: images, ofStack: stack, in: tables, now: cluster.now())
            }
            return check
        }
        guard asks else { return findings() }
        if let stack, images.isEmpty {
            throw Failure(.notFound, "stack \(stack) does not exist, is a preview, or is not yours")
        }
        guard let imageChecks else { throw Failure(.unimplemented, "this engine does not check images") }
        let answers = await imageChecks.answers(
            to: images.flatMap(\.questions), within: ImageUpdateLimits.requestedCheckTime)
        for index in images.indices { images[index].take(answers) }
        var check = findings()
        check.CheckedAt = cluster.now().rfc3339
        return check
    }

    fileprivate func changeImageUpdates(_ change: (inout ImageUpdates, ClusterTables) throws -> Void) async throws {
        try await write { tables in
            guard var stored = tables.cluster else { throw DockerTexts.notInSwarm }
            try change(&stored.imageUpdates, tables)
            if stored == tables.cluster { return [] }
            return [.update(.cluster(stored), bySpec: false)]
        }
    }
}
