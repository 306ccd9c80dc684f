import ArgumentParser
import SwarmClient

/// `[[ADDRESS:]LOCAL:]REMOTE`: the local listen address, and the container port it forwards to.
struct ForwardedPort: ExpressibleByArgument, Hashable, Sendable {
    var address = "127.0.0.1"
    /// 0 selects a free port.
    var local: UInt16
    var remote: UInt16

    init?(argument: String) {
        var parts = argument.split(separator: ":", omittingEmptySubsequences: false)
        guard let remote = parts.popLast().flatMap({ UInt16($0) }), remote > 0 else { return nil }
        self.remote = remote
        local = remote
        guard let text = parts.popLast() else { return }
        guard let local = text.isEmpty ? 0 : UInt16(text) else { return nil }
        self.local = local
        guard !parts.isEmpty else { return }
        var address = parts.joined(separator: ":")
        if address.hasPrefix("["), address.hasSuffix("]") { address = String(address.dropFirst().dropLast()) }
        guard AddressText.isValid(address) else { return nil }
        self.address = address
    }
}
