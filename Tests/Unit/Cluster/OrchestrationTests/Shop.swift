import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import LoopCore
@testable import Orchestration

/// A stack of `api` and `web`, with the API's and the leader's part in its deployments.
struct Shop {
    var world: World
    var loop = DeploymentLoop()
    private var count: UInt128 = 0

    init() throws {
        world = try World()
        for name in ["api", "web"] { try write(name, image: "v1", by: nil) }
    }

    subscript(id: DeploymentID) -> StoredDeployment? { world.tables.deployments[id] }
    var images: [String] {
        world.tables.services(ofStack: "shop").map { "\($0.spec.name) \($0.spec.task.container.image)" }
    }
    var queue: DeploymentQueue { DeploymentQueue(ofStack: "shop", in: world.tables) }

    /// Submits a deployment that asks for the turn.
    mutating func submit(
        _ services: [String] = ["api", "web"], _ change: (inout StoredDeployment) -> Void = { _ in }
    ) throws -> DeploymentID {
        count += 1
        var new = StoredDeployment(id: DeploymentID(value: 900 - count), stack: "shop", author: Author(name: "ann"))
        (new.turn, new.renewals, new.rollsBack, new.isOfAdministrator) = (.queued, 1, true, true)
        (new.phase, new.timeout, new.steps) = (.applying, .seconds(60), services.map { .init(.service, $0) })
        change(&new)
        try world.apply(try queue.accept(new, now: world.now))
        return new.id
    }

    mutating func report(_ id: DeploymentID, _ change: (inout StoredDeployment) -> Void = { _ in }) throws {
        var report = try #require(self[id])
        (report.renewals, report.client) = (report.renewals + 1, .attached)
        change(&report)
        try world.apply(try queue.accept(report, now: world.now))
    }

    mutating func watch(_ id: DeploymentID) throws { try report(id) { ($0.phase, $0.turn) = (.watching, .released) } }

    /// - Parameter id: nil for a user's command.
    mutating func write(_ name: String, image: String, by id: DeploymentID?, volume: String? = nil) throws {
        var container = ContainerSpec(image: image)
        if let volume {
            let source = Mount.Source.volume(name: volume, copiesImageContent: true, definition: VolumeDefinition())
            container.mounts = [Mount(source: source, target: "/data")]
        }
        let spec = ServiceSpec(
            name: name, labels: [ClusterTask.stackLabel: "shop"], task: TaskSpec(container: container))
        let former = world.tables.service(named: name)
        var service = former ?? Service(id: ServiceID(using: &world.random), spec: spec)
        (service.spec, service.previousSpec, service.taskVersion) = (spec, former?.spec, service.taskVersion + 1)
        try propose(former == nil ? .create(.service(service)) : .update(.service(service), bySpec: true), by: id)
    }

    mutating func propose(_ change: Change, by id: DeploymentID?) throws {
        guard let id else {
            try world.apply([change])
            return
        }
        let deployment = try #require(self[id])
        if deployment.returnTo == nil {
            let history = RevisionHistory(ofStack: "shop", in: world.tables, now: world.now)
            try world.apply(history.changes(in: world.tables) { RevisionID(value: UInt128(world.index)) })
        }
        try world.apply([change] + (try queue.fence([change], of: deployment, now: world.now)))
    }

    func service(_ name: String) throws -> Service { try #require(world.tables.service(named: name)) }

    /// Runs the leader's loop each second.
    mutating func pass(seconds: Int, renewing id: DeploymentID? = nil) throws {
        for _ in 0...seconds {
            if let id { try report(id) }
            let output = loop.run(world.tables, changes: nil, now: world.now, random: &world.random)
            for transaction in output.transactions { try world.apply(transaction.changes) }
            world.wait(.seconds(1))
        }
    }
}
