import Foundation

/// Validates addresses in options, which are sent to the daemon as text.
enum AddressText {
    /// An IPv4 or IPv6 address.
    static func isValid(_ text: String) -> Bool {
        var v4 = in_addr()
        var v6 = in6_addr()
        return inet_pton(AF_INET, text, &v4) == 1 || inet_pton(AF_INET6, text, &v6) == 1
    }

    static func checked(_ text: String, of option: String) throws -> String {
        guard isValid(text) else { throw CommandFailure("\(option) \"\(text)\" is not an IP address") }
        return text
    }

    /// Six bytes, as `02:42:ac:11:00:02`.
    static func hardware(_ text: String) throws -> String {
        let bytes = text.split(whereSeparator: { ":-".contains($0) }).map { ($0.count, UInt8($0, radix: 16)) }
        guard bytes.count == 6, bytes.allSatisfy({ $0.0 == 2 && $0.1 != nil }) else {
            throw CommandFailure("\"\(text)\" is not a MAC address like 02:42:ac:11:00:02")
        }
        return text
    }
}
