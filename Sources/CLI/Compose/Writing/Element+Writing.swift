import Primitives

/// Builds the elements of a new file. An empty value is nil, and maps omit their nil values.
extension Element {
    private init(_ content: Content) { self.init(content: content, place: Place(file: "")) }

    static let emptyMap = Element(.map([]))

    static func value(_ value: some CustomStringConvertible) -> Element {
        Element(.scalar(Scalar(text: value.description, isPlain: true)))
    }

    static func value<Value: CustomStringConvertible & Equatable>(_ value: Value, unless usual: Value) -> Element? {
        value == usual ? nil : .value(value)
    }

    static func list(_ items: [Element]) -> Element? { items.isEmpty ? nil : Element(.list(items)) }
    static func texts(_ texts: [String]) -> Element? { list(texts.map { .value($0) }) }

    static func map(_ members: [(String, Element?)]) -> Element? {
        let entries = members.compactMap { key, value in
            value.map { Entry(key: key, keyPlace: $0.place, value: $0) }
        }
        return entries.isEmpty ? nil : Element(.map(entries))
    }

    static func labels(_ labels: [String: String]) -> Element? {
        map(labels.sorted { $0.key < $1.key }.map { ($0.key, .value($0.value)) })
    }

    static func duration(_ duration: Duration, unless usual: Duration = .zero) -> Element? {
        duration == usual ? nil : .value(DurationText.text(duration.wholeNanoseconds))
    }

    /// `512M`, in the largest unit that loses nothing.
    static func bytes(_ count: Int64) -> Element? {
        guard count > 0 else { return .value(count, unless: 0) }
        let units: [(name: String, size: Int64)] = [("G", 1 << 30), ("M", 1 << 20), ("K", 1 << 10)]
        return .value(units.first { count % $0.size == 0 }.map { "\(count / $0.size)\($0.name)" } ?? "\(count)")
    }

    /// `0.25`.
    static func processors(_ billionths: Int64) -> Element? {
        guard billionths > 0 else { return nil }
        var fraction = String(1_000_000_000 + billionths % 1_000_000_000).dropFirst()
        while fraction.last == "0" { fraction.removeLast() }
        return .value("\(billionths / 1_000_000_000)" + (fraction.isEmpty ? "" : ".\(fraction)"))
    }

    static func fileMode(_ mode: UInt32, unless usual: UInt32) -> Element? {
        mode == usual ? nil : .value("0" + String(mode, radix: 8))
    }
}

public enum DurationText {
    /// `1m30s`.
    public static func text(_ nanoseconds: Int64) -> String {
        let units: [(String, Int64)] = [
            ("h", 3_600_000_000_000), ("m", 60_000_000_000), ("s", 1_000_000_000), ("ms", 1_000_000), ("us", 1000),
            ("ns", 1),
        ]
        var (text, rest) = ("", nanoseconds)
        for (unit, size) in units where rest >= size {
            text += "\(rest / size)\(unit)"
            rest %= size
        }
        return text.isEmpty ? "0s" : text
    }
}
