public import Primitives

/// `node.labels.zone == eu`: one condition on the node that runs a task.
public struct Constraint: Hashable, Sendable, CustomStringConvertible {
    public enum Key: Hashable, Sendable {
        case nodeID
        case hostname
        case address
        case role
        case os
        case architecture
        case nodeLabel(String)
        case engineLabel(String)
    }

    /// The condition on the node's value for the key. A missing label has the empty value.
    ///
    /// Comparison is case-insensitive, as in Docker. For `node.ip` the value is an address or a CIDR network.
    public enum Condition: Hashable, Sendable {
        case equal(String)
        case notEqual(String)
        /// Matches any of the values; the list is never empty.
        case among([String])
        case notAmong([String])
        /// The label exists, with any value.
        case exists
        case notExists
    }

    public var key: Key
    public var condition: Condition

    public init(key: Key, _ condition: Condition) {
        self.key = key
        self.condition = condition
    }

    /// Parses Docker's `KEY==VALUE` and `KEY!=VALUE`, and the extensions `KEY in (A, B)`, `KEY notin (A, B)`, `KEY
    /// exists` and `KEY notexists`.
    ///
    /// - Throws: ``Failure`` with code `invalidArgument`, naming the expression, what is wrong with it, and where.
    public init(parsing text: String) throws(Failure) {
        self = try ConstraintText(text).constraint()
    }

    /// The notation that ``init(parsing:)`` accepts.
    public var description: String {
        switch condition {
        case .equal(let value): "\(key)==\(value)"
        case .notEqual(let value): "\(key)!=\(value)"
        case .among(let values): "\(key) in (\(values.joined(separator: ", ")))"
        case .notAmong(let values): "\(key) notin (\(values.joined(separator: ", ")))"
        case .exists: "\(key) exists"
        case .notExists: "\(key) notexists"
        }
    }

    /// The operands that the node's value is compared with.
    var values: [String] {
        switch condition {
        case .equal(let value), .notEqual(let value): [value]
        case .among(let values), .notAmong(let values): values
        case .exists, .notExists: []
        }
    }

    /// Whether the constraint asks for a node with this host name.
    public func pins(to hostname: String) -> Bool {
        switch condition {
        case .equal, .among: key == .hostname && values.contains { $0.lowercased() == hostname.lowercased() }
        case .notEqual, .notAmong, .exists, .notExists: false
        }
    }

    public func isSatisfied(by node: Node) -> Bool {
        switch condition {
        case .equal(let value): matches(value, node)
        case .notEqual(let value): !matches(value, node)
        case .among(let values): values.contains { matches($0, node) }
        case .notAmong(let values): !values.contains { matches($0, node) }
        case .exists: exists(on: node)
        case .notExists: !exists(on: node)
        }
    }

    private func exists(on node: Node) -> Bool {
        switch key {
        case .nodeLabel(let name): node.spec.labels[name] != nil
        case .engineLabel(let name): node.description?.engineLabels[name] != nil
        case .nodeID, .hostname, .address, .role, .os, .architecture: true
        }
    }

    private func matches(_ value: String, _ node: Node) -> Bool {
        func same(_ other: String) -> Bool { other.lowercased() == value.lowercased() }
        return switch key {
        case .nodeID: same(node.id.description)
        case .hostname: same(node.hostname) || node.description?.formerHostnames.contains(where: same) == true
        case .address: Constraint.isAddress(node.status.address, value) ?? same(node.status.address)
        case .role: same(node.spec.role == .manager ? "manager" : "worker")
        case .os: same(node.description?.os ?? "")
        case .architecture:
            Platform.goName(ofArchitecture: node.description?.architecture ?? "")
                == Platform.goName(ofArchitecture: value)
        case .nodeLabel(let name): same(node.spec.labels[name] ?? "")
        case .engineLabel(let name): same(node.description?.engineLabels[name] ?? "")
        }
    }

    /// Whether the address `text` equals or lies within `value`; nil if `text` is not an IP address.
    private static func isAddress(_ text: String, _ value: String) -> Bool? {
        switch IPAddress(text) {
        case .v4(let address)?:
            if let network = IPv4Network(value) { return network.contains(address) }
            return IPv4Address(value) == address
        case .v6(let address)?:
            if let network = IPv6Network(value) { return network.contains(address) }
            return IPv6Address(value) == address
        case nil: return nil
        }
    }
}

extension Constraint: StoredAs {
    public struct Stored: StructMessage {
        enum Subject: UInt8, FieldEnum {
            case nodeID = 0
            case hostname = 1
            case address = 2
            case role = 3
            case os = 4
            case architecture = 5
            case nodeLabel = 6
            case engineLabel = 7
        }

        var subject = Subject.nodeID
        /// Name of a node or engine label.
        var label = ""
        var isNegated = false
        var value = ""
        var values: [String] = []
        var isPresence = false

        public static let blank = Stored()

        public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
            try coder.field(1, "subject", &subject)
            try coder.field(2, "label", &label)
            try coder.field(3, "negated", &isNegated)
            try coder.field(4, "value", &value)
            try coder.list(50, "values", &values)
            try coder.field(51, "is_presence", &isPresence)
        }
    }

    public var stored: Stored {
        var stored = Stored()
        switch key {
        case .nodeID: stored.subject = .nodeID
        case .hostname: stored.subject = .hostname
        case .address: stored.subject = .address
        case .role: stored.subject = .role
        case .os: stored.subject = .os
        case .architecture: stored.subject = .architecture
        case .nodeLabel(let label): (stored.subject, stored.label) = (.nodeLabel, label)
        case .engineLabel(let label): (stored.subject, stored.label) = (.engineLabel, label)
        }
        switch condition {
        case .equal(let value): stored.value = value
        case .notEqual(let value): (stored.value, stored.isNegated) = (value, true)
        case .among(let values): stored.values = values
        case .notAmong(let values): (stored.values, stored.isNegated) = (values, true)
        case .exists: stored.isPresence = true
        case .notExists: (stored.isPresence, stored.isNegated) = (true, true)
        }
        return stored
    }

    public init(stored: Stored) {
        let key: Key =
            switch stored.subject {
            case .nodeID: .nodeID
            case .hostname: .hostname
            case .address: .address
            case .role: .role
            case .os: .os
            case .architecture: .architecture
            case .nodeLabel: .nodeLabel(stored.label)
            case .engineLabel: .engineLabel(stored.label)
            }
        let isNegated = stored.isNegated
        let condition: Condition =
            if stored.isPresence {
                isNegated ? .notExists : .exists
            } else if !stored.values.isEmpty {
                isNegated ? .notAmong(stored.values) : .among(stored.values)
            } else {
                isNegated ? .notEqual(stored.value) : .equal(stored.value)
            }
        self.init(key: key, condition)
    }
}

extension Constraint.Key: CustomStringConvertible {
    public var description: String {
        switch self {
        case .nodeID: "node.id"
        case .hostname: "node.hostname"
        case .address: "node.ip"
        case .role: "node.role"
        case .os: "node.platform.os"
        case .architecture: "node.platform.arch"
        case .nodeLabel(let name): "node.labels.\(name)"
        case .engineLabel(let name): "engine.labels.\(name)"
        }
    }

    var isLabel: Bool {
        switch self {
        case .nodeLabel, .engineLabel: true
        case .nodeID, .hostname, .address, .role, .os, .architecture: false
        }
    }

    /// Nil for an unknown key.
    init?(named name: String) {
        switch name.lowercased() {
        case "node.id": self = .nodeID
        case "node.hostname": self = .hostname
        case "node.ip": self = .address
        case "node.role": self = .role
        case "node.platform.os": self = .os
        case "node.platform.arch": self = .architecture
        default:
            let prefixes = [("node.labels.", Self.nodeLabel), ("engine.labels.", Self.engineLabel)]
            guard
                let (prefix, make) = prefixes.first(where: {
                    name.lowercased().hasPrefix($0.0) && name.utf8.count > $0.0.utf8.count
                })
            else { return nil }
            self = make(String(name.dropFirst(prefix.count)))
        }
    }
}
