public import Primitives

/// A user-defined resource that nodes offer and tasks reserve, such as `gpu` or `ssd`.
public struct GenericResource: Hashable, Sendable {
    public enum Amount: Hashable, Sendable {
        case count(Int64)
        /// Individually named units, such as `GPU-5e1f`.
        case named([String])
    }

    public var kind: String
    public var amount: Amount

    public init(kind: String, amount: Amount) {
        self.kind = kind
        self.amount = amount
    }

    public var count: Int64 {
        switch amount {
        case .count(let count): count
        case .named(let names): Int64(names.count)
        }
    }

    /// Parses `gpu=2`, or one `gpu=GPU-5e1f` per named unit, as Docker does.
    ///
    /// - Returns: one resource per kind, sorted by kind.
    /// - Throws: ``Failure`` with code `invalidArgument`, naming the text.
    public static func parse(_ texts: [String]) throws(Failure) -> [GenericResource] {
        var found: [GenericResource] = []
        for text in texts {
            let parts = text.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false).map(String.init)
            guard parts.count == 2, !parts[1].isEmpty else {
                throw Failure(.invalidArgument, "the resource \"\(text)\" is not KIND=NUMBER or KIND=NAME")
            }
            let amount: Amount = Int64(parts[1]).map { .count($0) } ?? .named([parts[1]])
            guard let index = found.firstIndex(where: { $0.kind == parts[0] }) else {
                found.append(GenericResource(kind: parts[0], amount: amount))
                continue
            }
            guard case .named(let earlier) = found[index].amount, case .named(let names) = amount else {
                throw Failure(
                    .invalidArgument,
                    "the resource \"\(text)\" is the second of its kind: give one number, or names alone")
            }
            found[index].amount = .named(earlier + names)
        }
        for resource in found { if let fault = resource.fault { throw Failure(.invalidArgument, fault) } }
        return found.sorted { $0.kind < $1.kind }
    }

    /// A human-readable error; nil if valid. Kind and names must fit into an environment variable of the container.
    public var fault: String? {
        guard !kind.isEmpty, !kind.contains(where: { $0.isWhitespace || "=,\0".contains($0) }) else {
            return "\"\(kind)\" is not a kind of resource: it must not contain spaces, = or ,"
        }
        switch amount {
        case .count(let count): return count < 0 ? "there cannot be \(count) of the resource \(kind)" : nil
        case .named(let names):
            if let name = names.first(where: { $0.isEmpty || $0.contains { ",\0".contains($0) || $0.isNewline } }) {
                return "\"\(name)\" is not the name of a \(kind): it must not contain line breaks or ,"
            }
            return Set(names).count < names.count ? "two of the resource \(kind) have one name" : nil
        }
    }

    /// The names that are device paths. A task that is assigned such a unit gets the device.
    public var devices: [HostDevice] {
        guard case .named(let names) = amount else { return [] }
        return names.filter { $0.hasPrefix("/dev/") }.map { HostDevice(path: $0, target: $0) }
    }

    /// The variable that tells a container its resources, as in Docker: `DOCKER_RESOURCE_GPU=GPU-5e1f,GPU-77aa`, or a
    /// count.
    public var environmentVariable: String {
        let value =
            switch amount {
            case .count(let count): String(count)
            case .named(let names): names.joined(separator: ",")
            }
        return "DOCKER_RESOURCE_\(kind.uppercased())=\(value)"
    }
}

extension GenericResource: StructMessage {
    public static let blank = GenericResource(kind: "", amount: .count(0))

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        var (count, names): (Int64, [String]) = (0, [])
        switch amount {
        case .count(let number): count = number
        case .named(let list): names = list
        }
        try coder.field(1, "kind", &kind)
        try coder.field(2, "count", &count)
        try coder.list(3, "names", &names)
        amount = names.isEmpty ? .count(count) : .named(names)
    }
}
