public import Primitives

/// Access rights to a device.
public struct DeviceAccess: OptionSet, Hashable, Sendable, CustomStringConvertible {
    public let rawValue: UInt8
    public init(rawValue: UInt8) { self.rawValue = rawValue }

    public static let read = DeviceAccess(rawValue: 1)
    public static let write = DeviceAccess(rawValue: 2)
    /// Allows mknod(2).
    public static let makeNode = DeviceAccess(rawValue: 4)
    public static let all: DeviceAccess = [.read, .write, .makeNode]

    /// Nil unless the text consists of the letters `rwm`.
    public init?(_ text: String) {
        guard !text.isEmpty else { return nil }
        self = []
        for letter in text {
            switch letter {
            case "r": insert(.read)
            case "w": insert(.write)
            case "m": insert(.makeNode)
            default: return nil
            }
        }
    }

    public var description: String {
        (contains(.read) ? "r" : "") + (contains(.write) ? "w" : "") + (contains(.makeNode) ? "m" : "")
    }
}

extension DeviceAccess: StoredAs {
    public var stored: UInt32 { UInt32(rawValue) }

    /// - Throws: ``MessageError`` for an unknown bit, because ignoring it would grant less than was requested.
    public init(stored: UInt32) throws(MessageError) {
        guard stored & ~UInt32(DeviceAccess.all.rawValue) == 0 else {
            throw MessageError("", "\(stored) has unknown bits")
        }
        self.init(rawValue: UInt8(stored))
    }
}

/// A device of the node, or a directory of devices, that is passed to a container.
public struct HostDevice: Hashable, Sendable {
    /// Path on the node.
    public var path: String
    /// Path in the container.
    public var target: String
    public var access: DeviceAccess

    public init(path: String, target: String, access: DeviceAccess = .all) {
        self.path = path
        self.target = target
        self.access = access
    }
}

extension HostDevice: StructMessage {
    public static let blank = HostDevice(path: "", target: "")

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "path", &path)
        try coder.field(2, "target", &target)
        try coder.field(3, "access", &access)
    }
}

/// A device cgroup rule such as `c 13:* rwm`. It allows devices by number, regardless of who creates the device files.
public struct DevicePermission: Hashable, Sendable, CustomStringConvertible {
    public enum Kind: UInt8, FieldEnum, Hashable, Sendable, CaseIterable {
        case any = 0
        case character = 1
        case block = 2

        fileprivate var letter: String {
            switch self {
            case .any: "a"
            case .character: "c"
            case .block: "b"
            }
        }
    }

    public var kind: Kind
    /// Nil matches any number.
    public var major: UInt32?
    public var minor: UInt32?
    public var access: DeviceAccess

    public init(_ kind: Kind, major: UInt32?, minor: UInt32?, access: DeviceAccess) {
        self.kind = kind
        self.major = major
        self.minor = minor
        self.access = access
    }

    /// Nil if the text is not a valid rule.
    public init?(_ text: String) {
        let fields = text.split(separator: " ").map(String.init)
        guard fields.count == 3, let kind = Kind.allCases.first(where: { $0.letter == fields[0] }),
            let access = DeviceAccess(fields[2])
        else { return nil }
        let numbers = fields[1].split(separator: ":", omittingEmptySubsequences: false)
        guard numbers.count == 2, numbers.allSatisfy({ $0 == "*" || UInt32($0) != nil }) else { return nil }
        self.init(kind, major: UInt32(numbers[0]), minor: UInt32(numbers[1]), access: access)
    }

    public var description: String {
        "\(kind.letter) \(major.map(String.init) ?? "*"):\(minor.map(String.init) ?? "*") \(access)"
    }
}

extension DevicePermission: StructMessage {
    public static let blank = DevicePermission(.any, major: nil, minor: nil, access: [])

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "kind", &kind)
        try coder.field(2, "major", &major)
        try coder.field(3, "minor", &minor)
        try coder.field(4, "access", &access)
    }
}
