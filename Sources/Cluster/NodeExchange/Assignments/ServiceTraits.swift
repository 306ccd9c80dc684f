public import ClusterModel
public import Primitives

/// The facts about a service by which nodes tell the peers of its unready tasks from their clients.
public struct ServiceTraits: Hashable, Sendable {
    /// Every node of the service's networks gets the traits, so longer texts and lists are cut.
    private static let textBytes = 512
    private static let dependencyCount = 256

    public var image = ""
    /// ``ServiceSpec/memberGroup``.
    public var memberGroup: String?
    /// The full names of the services in `depends_on`.
    public var dependencies: [String] = []
    /// ``ContainerSpec/runsDatabaseServer``.
    public var isDatabase = false
    /// The host name that its HTTP readiness probe tries besides `localhost`.
    public var probeHost: String?
    /// The ``FirstAnswer`` of its first route with plain HTTP/1.1, as text.
    public var routeRequest: String?
    /// Whether visitors may never send that request: its host stands for a wildcard, or its route strips a path.
    public var isRequestGuessed = false
    /// Whether the service is complete once its tasks have exited with 0.
    public var mayComplete = false

    public init() {}

    public init(of spec: ServiceSpec) {
        func cut(_ text: String) -> String { String(decoding: text.utf8.prefix(Self.textBytes), as: UTF8.self) }
        image = cut(spec.task.container.image)
        memberGroup = spec.memberGroup.map(cut)
        dependencies = spec.dependencyKeys.prefix(Self.dependencyCount).flatMap { spec.namesakes(of: cut(String($0))) }
        isDatabase = spec.task.container.runsDatabaseServer
        if case .http(let http)? = spec.task.container.readiness?.probe {
            probeHost = http.host(among: spec.httpRoutes)
        }
        mayComplete = spec.mode.isJob || spec.task.restart.condition != .any
        noteRequest(among: spec.httpRoutes)
    }

    public mutating func noteRequest(among routes: [HTTPRoute]) {
        guard let route = routes.first(where: { !$0.usesHTTP2 && !$0.usesTLS }) else { return }
        let request = FirstAnswer(route).description
        routeRequest = FirstAnswer.isAddress(request) ? request : nil
        isRequestGuessed = route.stripsPath || route.hosts.allSatisfy(\.isWildcard)
    }
}

extension ServiceTraits: StructMessage {
    public static let blank = ServiceTraits()

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "image", &image)
        try coder.field(2, "member_group", &memberGroup)
        try coder.list(3, "dependencies", &dependencies)
        try coder.field(4, "is_database", &isDatabase)
        try coder.field(5, "probe_host", &probeHost)
        try coder.field(6, "route_request", &routeRequest)
        try coder.field(7, "is_request_guessed", &isRequestGuessed)
        try coder.field(9, "may_complete", &mayComplete)
    }
}
