import Primitives

/// The cookie by which the front door keeps a client at one task.
public struct StickyCookie: Hashable, Sendable {
    /// Nil leaves the name to the front door.
    public var name: String?
    /// Such as `Secure` and `SameSite=None`.
    public var attributes: [String]

    /// - Parameter text: `true` or a name, optionally followed by attributes as in `Set-Cookie`.
    init(_ text: String) throws(Failure) {
        let parts: [String] = text.split(separator: ";").map { String($0.stripped) }
        guard let first = parts.first, Self.isWord(first), first != "false",
            parts.dropFirst().allSatisfy(Self.isAttribute), text.utf8.count <= ModelLimits.stickyCookieBytes
        else {
            throw Failure(
                .invalidArgument,
                "\(text.debugDescription) is not true, false or a cookie such as \"replica; Secure; SameSite=None\", of "
                    + "at most \(ModelLimits.stickyCookieBytes) bytes: its other attributes are HttpOnly, Partitioned, "
                    + "Max-Age and Domain")
        }
        name = first == "true" ? nil : first
        attributes = parts.count == 1 ? ["HttpOnly"] : Array(parts.dropFirst())
    }

    private static func isWord(_ text: String) -> Bool {
        !text.isEmpty && text.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "-._".contains($0)) }
    }

    private static func isAttribute(_ text: String) -> Bool {
        let lower = text.lowercased()
        let value = String(text.drop { $0 != "=" }.dropFirst())
        if lower.hasPrefix("max-age=") { return (UInt32(value) ?? 0) > 0 }
        if lower.hasPrefix("domain=") { return isWord(value) }
        return ["secure", "httponly", "partitioned", "samesite=none", "samesite=lax", "samesite=strict"].contains(lower)
    }
}
