import Primitives

/// A set of capabilities(7), bit n being capability number n.
public struct Capabilities: OptionSet, Hashable, Sendable {
    public let rawValue: UInt64

    public init(rawValue: UInt64) {
        self.rawValue = rawValue
    }

    /// In the order of their numbers.
    public static let names = KernelNames.capabilities

    public static let all = Capabilities(rawValue: 1 << UInt64(names.count) - 1)

    /// Docker's default set: 00000000a80425fb.
    public static let containerDefault = Capabilities(
        [
            "CHOWN", "DAC_OVERRIDE", "FSETID", "FOWNER", "MKNOD", "NET_RAW", "SETGID", "SETUID", "SETFCAP", "SETPCAP",
            "NET_BIND_SERVICE", "SYS_CHROOT", "KILL", "AUDIT_WRITE",
        ].compactMap { Capabilities(name: $0) })

    /// Parses `CAP_NET_ADMIN`, `NET_ADMIN`, `net_admin` or `ALL`; nil for an unknown name.
    public init?(name: String) {
        var name = name.uppercased()
        if name.hasPrefix("CAP_") { name.removeFirst(4) }
        if name == "ALL" {
            self = .all
        } else if let number = Capabilities.names.firstIndex(of: name) {
            self.init(rawValue: 1 << UInt64(number))
        } else {
            return nil
        }
    }

    /// The members' names with `CAP_`, in the order of their numbers.
    public var memberNames: [String] {
        Capabilities.names.indices.filter { rawValue >> UInt64($0) & 1 == 1 }.map { "CAP_" + Capabilities.names[$0] }
    }
}
