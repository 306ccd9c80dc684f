/// A tag with a version, such as `16.3-alpine` or `release-v2.1`.
struct VersionTag {
    private let prefix: Substring
    private let parts: [Substring]
    private let numbers: [UInt64]
    private let suffix: Substring

    /// Nil unless the tag, or a part after `-` or `_`, begins with a number, or with `v` and a number.
    init?(_ tag: String) {
        func isDigit(_ letter: Character) -> Bool { letter.isASCII && letter.isNumber }
        let start = tag.indices.first { index in
            let before = tag[..<index].hasSuffix("v") ? tag[..<index].dropLast() : tag[..<index]
            return isDigit(tag[index]) && (before.isEmpty || before.hasSuffix("-") || before.hasSuffix("_"))
        }
        guard let start else { return nil }
        let dotted = tag[start...].prefix { isDigit($0) || $0 == "." }
        parts = Array(dotted.split(separator: ".", omittingEmptySubsequences: false).prefix { !$0.isEmpty })
        numbers = parts.compactMap { UInt64($0) }
        guard numbers.count == parts.count, let last = parts.last else { return nil }
        (prefix, suffix) = (tag[..<start], tag[last.endIndex...])
    }

    /// Dates and padded numbers are of another scheme: `3` is not followed by `20240329`, nor `4.6.0` by `20.04.1`.
    private func hasShape(of other: VersionTag) -> Bool {
        guard prefix == other.prefix, suffix == other.suffix, parts.count == other.parts.count,
            abs(parts[0].count - other.parts[0].count) <= 1
        else { return false }
        return zip(parts, other.parts).allSatisfy { pair in
            pair.0.count == pair.1.count || ![pair.0, pair.1].contains { $0.count > 1 && $0.hasPrefix("0") }
        }
    }

    /// The newest later tag with the same first number, and the newest of all. Oldest first.
    func successors(among tags: [String]) -> [String] {
        let later = tags.compactMap { tag in VersionTag(tag).map { (tag: tag, version: $0) } }
            .filter { $0.version.hasShape(of: self) && numbers.lexicographicallyPrecedes($0.version.numbers) }
            .sorted { $0.version.numbers.lexicographicallyPrecedes($1.version.numbers) }
        guard let newest = later.last?.tag else { return [] }
        guard let near = later.last(where: { $0.version.numbers[0] == numbers[0] })?.tag, near != newest else {
            return [newest]
        }
        return [near, newest]
    }
}
