/// One component of a path to a value: a member's name or an array index.
struct PathStep: CodingKey {
    let stringValue: String
    let intValue: Int?

    init(_ name: String) {
        stringValue = name
        intValue = nil
    }

    init(stringValue: String) { self.init(stringValue) }

    init(intValue: Int) {
        stringValue = ""
        self.intValue = intValue
    }
}

extension [any CodingKey] {
    /// `EndpointSpec.Ports[0].TargetPort`
    var joined: String {
        map { $0.intValue.map { "[\($0)]" } ?? $0.stringValue }.joined(separator: ".").replacing(".[", with: "[")
    }
}

/// A field name, prepared for matching against an object's members.
struct FieldName {
    let text: String
    private let shape: Shape

    init(_ text: String) {
        self.text = text
        shape = Shape(text)
    }

    /// Compares names ignoring ASCII case. All field names are ASCII.
    func matches(_ member: JSONText.Member) -> Bool {
        guard member.shape == shape else { return false }
        return member.name == text
            || zip(member.name.utf8, text.utf8).allSatisfy { Shape.lowercase($0) == Shape.lowercase($1) }
    }

    /// A name's length and its first and last letter, which rule out most mismatches in one comparison.
    struct Shape: Hashable, Sendable {
        private let value: Int

        init(_ name: String) {
            let ends = Int(Shape.lowercase(name.utf8.first ?? 0)) << 8 | Int(Shape.lowercase(name.utf8.last ?? 0))
            value = name.utf8.count << 16 | ends
        }

        static func lowercase(_ byte: UInt8) -> UInt8 {
            (UInt8(ascii: "A")...UInt8(ascii: "Z")).contains(byte) ? byte | 0x20 : byte
        }
    }
}
