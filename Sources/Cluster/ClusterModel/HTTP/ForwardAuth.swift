public import Primitives

/// The service that the front door asks whether a request may pass, written as `http://SERVICE:PORT/PATH`.
///
/// The name is never resolved by DNS: the front door connects only to that service's tasks, in the ingress network.
public struct ForwardAuth: Hashable, Sendable, CustomStringConvertible {
    /// The service's full name.
    public var service: String
    /// The container's port.
    public var port: UInt16
    /// The path and query, of printable ASCII without spaces.
    public var target: String

    public var description: String { "http://\(service):\(port)\(target)" }

    /// - Throws: ``Failure`` `invalidArgument`.
    public init(_ text: String) throws(Failure) {
        let scheme = "http://"
        let rest = text.dropFirst(scheme.count)
        let authority = rest.prefix { $0 != "/" && $0 != "?" }
        let parts = authority.split(separator: ":", omittingEmptySubsequences: false)
        let path = rest.dropFirst(authority.count)
        let isName = parts[0].allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || $0 == "-" || $0 == "_") }
        guard text.hasPrefix(scheme), isName, (1...ModelLimits.serviceNameCharacters).contains(parts[0].count),
            parts.count <= 2, let port = parts.count == 2 ? UInt16(parts[1]) : 80, port > 0,
            path.utf8.allSatisfy({ $0 > 0x20 && $0 < 0x7f && $0 != UInt8(ascii: "#") }),
            path.utf8.count <= ModelLimits.forwardAuthTargetBytes
        else {
            throw Failure(
                .invalidArgument,
                "\(text.debugDescription) is not the address of a service of this cluster, such as "
                    + "http://auth:9091/verify, with a path of at most \(ModelLimits.forwardAuthTargetBytes) bytes")
        }
        (service, self.port, target) = (String(parts[0]), port, (path.hasPrefix("/") ? "" : "/") + path)
    }
}
