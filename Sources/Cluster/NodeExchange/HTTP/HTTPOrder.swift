public import ClusterModel
public import Primitives

/// An assignment about the front door. Every node gets the door; only entry nodes get sites and certificates.
public enum HTTPOrder: Hashable, Sendable {
    case door(DoorOrder)
    case site(SiteOrder)
    case certificate(CertificateOrder)

    /// Unique among a node's orders.
    public var key: String {
        switch self {
        case .door: "door"
        case .site(let site): "site/\(site.name)"
        case .certificate(let certificate): "certificate/\(certificate.host)"
        }
    }
}

extension HTTPOrder: ChoiceMessage {
    public func writeCase(to coder: inout MessageCoder) {
        switch self {
        case .door(let order): coder.write(1, order)
        case .site(let order): coder.write(2, order)
        case .certificate(let order): coder.write(3, order)
        }
    }

    public static func readCase(_ number: Int, from coder: inout MessageCoder) throws(MessageError) -> Self? {
        switch number {
        case 1: .door(try coder.next("door"))
        case 2: .site(try coder.next("site"))
        case 3: .certificate(try coder.next("certificate"))
        default: nil
        }
    }
}

/// Tells a node to serve the front door's ports.
public struct DoorOrder: Hashable, Sendable {
    /// Without the ACME secrets and the dashboard.
    public var settings: FrontDoor
    /// Whether the node serves HTTP itself. Otherwise it relays connections to ``entries``.
    public var isEntry: Bool
    /// The entry nodes that work, sorted; empty for an entry node.
    public var entries: [NodeID]

    public init(settings: FrontDoor, isEntry: Bool, entries: [NodeID]) {
        self.settings = settings
        self.isEntry = isEntry
        self.entries = entries
    }
}

extension DoorOrder: StructMessage {
    public static let blank = DoorOrder(settings: .blank, isEntry: false, entries: [])

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "settings", &settings)
        try coder.field(2, "is_entry", &isEntry)
        try coder.ids(3, "entries", &entries)
    }
}

/// The routes of one service.
public struct SiteOrder: Hashable, Sendable {
    /// The service's name.
    public var name: String
    /// Its labels for ``HTTPRoute`` and ``CanaryRule``.
    public var labels: [String: String]
    /// The secrets that the routes name, by name.
    public var secrets: [String: String]
    /// Whether it has no replicas, so that requests need not wait for a task.
    public var isStopped: Bool
    /// Whether the leader wants its ``ServiceTraffic``.
    public var isMeasured: Bool
    /// Whether it sleeps, so that the leader must learn of a request at once.
    public var isAsleep: Bool
    public var maintenance: StackMaintenance?
    /// The managers that serve the dashboard's site, the preferred one first; empty for a service.
    public var managers: [NodeID] = []
    /// ``Service/securesLogins``.
    public var securesLogins: Bool = false

    public init(
        name: String, labels: [String: String], secrets: [String: String] = [:], isStopped: Bool = false,
        isMeasured: Bool = false, isAsleep: Bool = false
    ) {
        self.name = name
        self.labels = labels
        self.secrets = secrets
        self.isStopped = isStopped
        self.isMeasured = isMeasured
        self.isAsleep = isAsleep
    }
}

extension SiteOrder: StructMessage {
    public static let blank = SiteOrder(name: "", labels: [:])

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "name", &name)
        try coder.map(2, "labels", &labels)
        try coder.map(3, "secrets", &secrets)
        try coder.field(4, "is_stopped", &isStopped)
        try coder.field(5, "is_measured", &isMeasured)
        try coder.field(6, "is_asleep", &isAsleep)
        try coder.field(7, "maintenance", &maintenance)
        try coder.ids(8, "managers", &managers)
        try coder.field(9, "secures_logins", &securesLogins)
    }
}

/// A ``HostCertificate`` as entry nodes get it.
public struct CertificateOrder: Hashable, Sendable {
    public var host: String
    public var pem: String

    public init(host: String, pem: String) {
        self.host = host
        self.pem = pem
    }
}

extension CertificateOrder: StructMessage {
    public static let blank = CertificateOrder(host: "", pem: "")

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "host", &host)
        try coder.field(2, "pem", &pem)
    }
}
