import Primitives

/// Stores a large field on the heap, so that copying its owner costs one retain for it. The JSON is the value's own.
@propertyWrapper
public struct Boxed<Value: Codable & Hashable & Sendable>: Codable, Hashable, Sendable {
    private var shared: Shared<Value>

    public init(wrappedValue: Value) { shared = Shared(wrappedValue) }
    public init(from decoder: any Decoder) throws { shared = Shared(try Value(from: decoder)) }

    public var wrappedValue: Value {
        get { shared.value }
        set { shared.value = newValue }
    }

    public func encode(to encoder: any Encoder) throws { try wrappedValue.encode(to: encoder) }
}
