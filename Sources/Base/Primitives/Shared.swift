/// An immutable box for a large value with many owners. A copy costs one retain, and the value is in memory once.
public struct Shared<Value: Sendable>: Sendable {
    @usableFromInline final class Box: Sendable {
        @usableFromInline let value: Value
        @usableFromInline let encoding: Encoding?

        @inlinable init(_ value: Value, _ encoding: Encoding? = nil) {
            self.value = value
            self.encoding = encoding
        }
    }

    /// The result of writing the value's fields.
    @usableFromInline struct Encoding: Sendable {
        @usableFromInline let bytes: [UInt8]
        @usableFromInline let hasNewFields: Bool
    }

    @usableFromInline var box: Box

    @inlinable public init(_ value: Value) { box = Box(value) }

    /// Setting the value replaces the box, so other copies are not affected.
    ///
    /// Does not use `_read` and `_modify`: for a struct with very many fields, the compiler (6.3.1) uses the yielded
    /// value after the accessor has ended.
    @inlinable public var value: Value {
        get { box.value }
        set { box = Box(newValue) }
    }

    /// The identity of the box. Valid only while a copy keeps the box alive.
    @inlinable public var place: ObjectIdentifier { ObjectIdentifier(box) }

    /// Whether no other copy has the box.
    @inlinable public mutating func isUnique() -> Bool { isKnownUniquelyReferenced(&box) }
}

extension Shared: Equatable where Value: Equatable {
    @inlinable public static func == (a: Self, b: Self) -> Bool {
        if a.box === b.box { return true }
        if let bytes = a.box.encoding?.bytes, bytes == b.box.encoding?.bytes { return true }
        return a.box.value == b.box.value
    }
}

extension Shared: Hashable where Value: Hashable {
    @inlinable public func hash(into hasher: inout Hasher) { hasher.combine(box.value) }
}
