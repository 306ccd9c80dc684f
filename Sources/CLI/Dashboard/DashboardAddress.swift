import SwarmClient

/// The address that the dashboard listens on.
package struct DashboardAddress: Hashable {
    package var host: String
    package var port: Int

    /// Nil for anything but an address and a port.
    package init?(_ text: String) {
        guard let colon = text.lastIndex(of: ":"), let port = UInt16(text[text.index(after: colon)...]) else {
            return nil
        }
        var host = String(text[..<colon])
        if host.hasPrefix("["), host.hasSuffix("]") { host = String(host.dropFirst().dropLast()) }
        guard AddressText.isValid(host) else { return nil }
        self.host = host
        self.port = Int(port)
    }

    package var isLocal: Bool { DashboardAddress.isLocal(host) }
    /// Whether it is the wildcard address.
    package var isAny: Bool { ["0.0.0.0", "::"].contains(host) }
    /// An address that a browser on this machine can open.
    package var shownHost: String { ["0.0.0.0": "127.0.0.1", "::": "::1"][host] ?? host }

    /// Whether it is a loopback address.
    static func isLocal(_ address: String) -> Bool { address == "::1" || address.hasPrefix("127.") }
}
