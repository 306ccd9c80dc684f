/// The request that a new task without a readiness probe must answer with a status below 500 before it gets clients.
///
/// It is a label of the container, so it reaches the nodes with the task.
public struct FirstAnswer: Hashable, Sendable, CustomStringConvertible {
    public static let label = OwnLabel.firstAnswer.name
    /// The statuses with which applications refuse a host name. A login has others.
    public static let refusingStatuses: [UInt16] = [400, 421]
    public static let hostRemedy = "Allow the site's host name in the application, as with Django's ALLOWED_HOSTS"

    public let host: String
    /// A route's port, or ``HTTPRoute/exposedPort``.
    public let port: UInt16
    public let path: String

    /// The request of a visitor at the route's root.
    public init(_ route: HTTPRoute) {
        let name = route.hosts.first { !$0.isWildcard } ?? route.hosts[0]
        host = name.isWildcard ? "www\(name.description.dropFirst())" : name.description
        port = route.port
        path = route.stripsPath ? "/" : route.path + "/"
    }

    /// - Parameter text: `shop.example.com:8000/api/`; without a port for a route that names none.
    public init?(_ text: String) {
        guard text.utf8.allSatisfy({ (0x21...0x7e).contains($0) }), let slash = text.firstIndex(of: "/") else {
            return nil
        }
        let parts = text[..<slash].split(separator: ":", maxSplits: 1)
        guard let name = parts.first, let number = parts.count == 1 ? HTTPRoute.exposedPort : UInt16(parts[1]) else {
            return nil
        }
        (host, port, path) = (String(name), number, String(text[slash...]))
    }

    /// Whether a node's report is fit for another node's request.
    public static func isAddress(_ text: String) -> Bool {
        text.utf8.count <= VersionPorts.addressBytes && text.utf8.allSatisfy { (0x21...0x7e).contains($0) }
    }

    /// The request as a visitor writes it: `shop.example.com/api/`.
    public var address: String { host + path }

    public var description: String { host + (port == HTTPRoute.exposedPort ? "" : ":\(port)") + path }
}

extension ContainerSpec {
    /// Nil if a readiness probe takes its place.
    public var firstAnswer: FirstAnswer? {
        readiness == nil ? labels[FirstAnswer.label].flatMap { FirstAnswer($0) } : nil
    }
}

extension Readiness.HTTP {
    /// A host name of the route to the probe's port, or else of the first route.
    public func host(among routes: [HTTPRoute]) -> String? {
        (routes.first { $0.port == port } ?? routes.first).map { FirstAnswer($0).host }
    }
}
