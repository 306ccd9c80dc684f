import Access
import ClusterModel
import DockerSchema
import Dockerfile
import EngineCore
public import EnginePorts
import Primitives

/// The builder as a deployer gets it. The order is checked here, and the Dockerfile by the builder.
struct ConfinedBuilds: BuildPort {
    let api: ImageAPI

    /// Limits whose increase gives no power over the node.
    private static let harmlessLimits: Set = ["nofile", "nproc", "core", "stack"]

    func prepare(_ order: BuildOrder, _ body: UploadBody) async throws -> any ReadyBuild {
        for name in order.options.names { try await api.require(imageName: name, "the build") }
        if let stack = order.stack { try api.require(.whole, of: stack, "the build") }
        let tables = try await api.managerTables()
        let owners = order.options.names.compactMap(api.imageOwnership(in: tables).ownStack(of:))
        let stack = owners.first
        let refuse: @Sendable (String) -> Failure = { [api] in api.refuse("the build", stack: stack, reason: $0) }
        if order.options.network == .host || order.host.NetworkMode != nil {
            throw refuse("only administrators choose a build's network, except for none")
        }
        if let limit = order.host.Ulimits?.map({ $0.Name ?? "" }).first(where: { !Self.harmlessLimits.contains($0) }) {
            throw refuse("only administrators set the ulimit \(limit)")
        }
        var order = order
        let stacks: [String] = owners + [order.stack].compactMap { $0 }
        let demands = Demands(ofBuildFor: stacks, by: api.caller.rights, in: tables)
        if demands.needsUserNamespace { order.host.UsernsMode = UserNamespace.required.rawValue }
        if let limit = demands.processLimit { order.host.PidsLimit = limit }
        order.stepLabels[EgressRule.label] = demands.egress?.description
        order.confinement = BuildConfinement(
            cacheScope: stack.map { "stack " + $0 } ?? "user " + api.caller.author.name,
            checkImage: { [api] in try await api.require(image: $0, "the build") }, refusal: refuse)
        if let address = order.remote, let confinement = order.confinement {
            throw confinement.refusal(ofFetching: address)
        }
        return NotedBuild(build: try await api.builds.prepare(order, body), api: api)
    }

    private struct NotedBuild: ReadyBuild {
        let build: any ReadyBuild
        let api: ImageAPI

        var plan: BuildPlan? { build.plan }

        func run(_ report: @escaping @Sendable (BuildEvent) -> Void) async throws -> (id: String, names: [String]) {
            let image = try await build.run(report)
            api.receipts.note(.built(id: image.id, by: api.caller.rights))
            return image
        }
    }

    func files(of image: String) async throws -> ArchiveBody {
        try await api.require(image: image, "the export of a build")
        return try await api.builds.files(of: image)
    }

    /// The records' texts are the commands of all stacks.
    func cacheRecords() async throws -> [BuildCacheRecord] { throw refusalOfCache }

    func pruneCache(
        _ isWanted: @escaping @Sendable (BuildCacheRecord) -> Bool
    ) async throws -> (ids: [String], bytes: Int64) { throw refusalOfCache }

    func diskFreeBytes() async throws -> Int64 { throw refusalOfCache }

    private var refusalOfCache: Failure { api.refuse("the build cache", reason: "it needs an administrator") }
}

extension ImageAPI {
    /// The builder, limited by the caller's rights.
    public var callersBuilds: any BuildPort { caller.isAdministrator ? builds : ConfinedBuilds(api: self) }
}
