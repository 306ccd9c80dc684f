import Access
import ClusterModel
import ClusterState
import Primitives
import Testing

/// A manager and a worker, with the objects of the stacks `shop` and `blog`. The caller may deploy `shop*`.
struct TwoTeams {
    static let deployer = Caller(
        author: Author(name: "ci"), rights: .limited(deploy: ["shop*"], view: ["*"]), origin: "test")
    static let manager = NodeID(value: 1)
    static let worker = NodeID(value: 2)
    /// The ids of each stack's network, secret and config.
    static let own: UInt128 = 10
    static let foreign: UInt128 = 11

    private(set) var tables = ClusterTables()
    private var lastID: UInt128 = 100

    init(hasWorker: Bool = true) throws {
        var cluster = Cluster(id: ClusterID(value: 1), addressPools: [])
        cluster.images = [ClusterImage(repository: "blog/web", tag: "1", digest: "sha256:b", platform: Platform())]
        try apply([.create(.cluster(cluster)), .create(.node(Node(id: Self.manager, spec: NodeSpec(role: .manager))))])
        if hasWorker { try addWorker() }
        for (stack, id) in [("shop", Self.own), ("blog", Self.foreign)] {
            let labels = Self.labels(stack)
            try apply([
                .create(
                    .network(Network(id: NetworkID(value: id), spec: NetworkSpec(name: stack + "_net", labels: labels)))
                ),
                .create(.secret(Secret(id: SecretID(value: id), name: stack + "_key", labels: labels, data: [1]))),
                .create(.config(Config(id: ConfigID(value: id), name: stack + "_conf", labels: labels, data: [1]))),
            ])
        }
        var blog = Self.spec("blog", "db")
        blog.task.networks = [NetworkAttachmentSpec(network: NetworkID(value: Self.foreign), aliases: ["db"])]
        try write(blog, by: .root)
    }

    static func labels(_ stack: String) -> [String: String] { [ClusterTask.stackLabel: stack] }

    static func spec(_ stack: String = "shop", _ key: String = "web") -> ServiceSpec {
        var container = ContainerSpec(image: "nginx:1")
        container.labels = labels(stack)
        return ServiceSpec(name: "\(stack)_\(key)", labels: labels(stack), task: TaskSpec(container: container))
    }

    mutating func apply(_ changes: [Change]) throws {
        _ = try tables.apply(Transaction(changes, time: .zero), at: tables.index + 1).get()
    }

    mutating func freshID() -> UInt128 {
        lastID += 1
        return lastID
    }

    mutating func addWorker(volumes: [NodeVolume] = [], id: NodeID = TwoTeams.worker) throws {
        let description = NodeDescription(hostname: "w", resources: Resources(), volumes: volumes)
        try apply([.create(.node(Node(id: id, spec: NodeSpec(role: .worker), description: description)))])
    }

    mutating func record(of stack: String = "shop", _ change: (inout StackRecord) -> Void) throws {
        let stored = tables.stack(named: stack)
        var record = stored ?? StackRecord(id: StackID(value: freshID()), name: stack)
        change(&record)
        try apply([stored == nil ? .create(.stack(record)) : .update(.stack(record), bySpec: true)])
    }

    /// Goes through the parser, as an administrator's command does.
    mutating func allow(_ allowances: Allowance...) throws {
        let policy = try (tables.stack(named: "shop")?.policy ?? StackPolicy())
            .changed(adding: try [Allowance](byKind: allowances.byKind), removing: [])
        try record { $0.policy = policy }
    }

    /// The change that creates the service, or else updates it.
    mutating func change(to spec: ServiceSpec) -> Change {
        guard var service = tables.service(named: spec.name) else {
            return .create(.service(Service(id: ServiceID(value: freshID()), spec: spec)))
        }
        var spec = spec
        spec.keepConfinement(of: service.spec)
        if !spec.task.makesSameTask(as: service.spec.task) { service.taskVersion += 1 }
        (service.previousSpec, service.spec) = (service.spec, spec)
        return .update(.service(service), bySpec: true)
    }

    @discardableResult
    mutating func write(_ spec: ServiceSpec, by caller: Caller = TwoTeams.deployer) throws -> Service {
        let change = change(to: spec)
        try apply(try admit([change], tables, caller))
        return try #require(tables.service(named: spec.name))
    }

    func refusals(_ change: Change, by caller: Caller = TwoTeams.deployer) -> [PolicyRefusal] {
        do { _ = try admit([change], tables, caller) } catch { return error.refusals }
        return []
    }

    /// The exceptions that the deployer lacks for the spec; nil for a refusal that none lifts.
    func lifts(_ spec: ServiceSpec) -> [Allowance?] {
        var copy = self
        return refusals(copy.change(to: spec)).map(\.lift)
    }
}

extension ServiceSpec {
    func with(_ change: (inout ServiceSpec) -> Void) -> ServiceSpec {
        var copy = self
        change(&copy)
        return copy
    }

    func mounting(_ source: Mount.Source, readOnly: Bool = false) -> ServiceSpec {
        with { $0.task.container.mounts.append(Mount(source: source, target: "/m", readOnly: readOnly)) }
    }

    func joining(_ network: UInt128, as alias: String) -> ServiceSpec {
        with { $0.task.networks.append(NetworkAttachmentSpec(network: NetworkID(value: network), aliases: [alias])) }
    }

    mutating func route(_ host: String, _ keys: [String: String] = [:]) {
        labels[HTTPRoute.label] = host
        for (key, value) in keys { labels["\(HTTPRoute.label).\(key)"] = value }
        task.httpPorts = [HTTPRoute.exposedPort]
    }
}

extension Mount.Source {
    static func path(_ path: String) -> Self { .bind(path: path, propagation: .rprivate, createsSource: false) }

    static func named(_ name: String, options: [String: String] = [:], labels: [String: String] = [:]) -> Self {
        .volume(name: name, copiesImageContent: true, definition: VolumeDefinition(options: options, labels: labels))
    }
}
