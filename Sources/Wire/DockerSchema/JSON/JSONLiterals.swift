extension JSONValue: ExpressibleByNilLiteral, ExpressibleByBooleanLiteral, ExpressibleByIntegerLiteral,
    ExpressibleByStringLiteral, ExpressibleByArrayLiteral, ExpressibleByDictionaryLiteral
{
    public init(nilLiteral: ()) { self = .null }
    public init(booleanLiteral value: Bool) { self = .bool(value) }
    public init(integerLiteral value: Int64) { self = .integer(value) }
    public init(stringLiteral value: String) { self = .string(value) }
    public init(arrayLiteral elements: JSONValue...) { self = .array(elements) }
    public init(dictionaryLiteral elements: (String, JSONValue)...) {
        self = .object(Dictionary(elements, uniquingKeysWith: { _, last in last }))
    }
}

extension JSONValue {
    /// Converts an encodable value to a JSON tree.
    public init(encoding value: some Encodable) throws {
        self = try DockerJSON.decode(JSONValue.self, from: try DockerJSON.encode(value))
    }

    /// Adds the missing members from `defaults`, recursively.
    public func completed(with defaults: JSONValue) -> JSONValue {
        guard case .object(let members) = self, case .object(let others) = defaults else { return self }
        return .object(members.merging(others) { own, other in own.completed(with: other) })
    }
}
