import Glibc
import NIOCore
import NIOPosix

/// A human-readable reason why a connection failed or broke: `connection refused`.
///
/// It replaces NIO's own text, which lists every attempt with Swift type names.
public struct ConnectionFault: Error, Sendable, CustomStringConvertible {
    public let description: String

    public init(_ error: any Error) {
        switch error {
        case let error as IOError: description = String(cString: strerror(error.errnoCode)).lowercased()
        case let error as NIOConnectionError: description = ConnectionFault.text(of: error)
        case ChannelError.connectTimeout(let limit):
            description = "no connection within \(limit.nanoseconds / 1_000_000_000) s"
        default: description = "\(error)"
        }
    }

    private static func text(of error: NIOConnectionError) -> String {
        // All addresses of the host were tried; the first error is as informative as the others.
        if let first = error.connectionErrors.first { return ConnectionFault(first.error).description }
        if error.dnsAError != nil || error.dnsAAAAError != nil { return "no such host: \(error.host)" }
        return "\(error)"
    }
}
