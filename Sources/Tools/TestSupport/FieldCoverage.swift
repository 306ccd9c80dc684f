/// Finds the stored properties in which two values differ. Conversion tests need this, because they prove nothing about
/// a field left at its default.
public enum FieldCoverage {
    /// The names of the properties in which two values differ.
    public static func differences<Value>(_ value: Value, _ other: Value) -> Set<String> {
        let others = Mirror(reflecting: other).children
        return Set(
            zip(Mirror(reflecting: value).children, others).compactMap { child, other in
                // Compare hashable values directly, regardless of how they print.
                let isSame =
                    if let value = child.value as? AnyHashable, let other = other.value as? AnyHashable {
                        value == other
                    } else { "\(child.value)" == "\(other.value)" }
                return isSame ? nil : child.label
            })
    }

    /// The names of all stored properties.
    public static func fields(of value: some Any) -> Set<String> {
        Set(Mirror(reflecting: value).children.compactMap(\.label))
    }
}
