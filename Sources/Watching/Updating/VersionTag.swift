import Primitives

/// A tag with a version, such as `16.3-alpine` or `release-v2.1`.
struct VersionTag {
    struct Comparison {
        /// The newest later tag of the same major version, and that of the newest major version. Oldest first.
        var newer: [String] = []
        /// Why there may be newer tags besides these.
        var doubt: String?
        /// The next tag whose build time could change the result.
        var unmeasured: String?
    }

    private let text: String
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
        (text, prefix, suffix) = (tag, tag[..<start], tag[last.endIndex...])
    }

    /// Dates and padded numbers are of another scheme: `3` is not followed by `20240329`, nor `4.6.0` by `20.04.1`.
    private func hasScheme(of other: VersionTag) -> Bool {
        guard prefix == other.prefix, parts.count == other.parts.count,
            abs(parts[0].count - other.parts[0].count) <= 1
        else { return false }
        return zip(parts, other.parts).allSatisfy { pair in
            pair.0.count == pair.1.count || ![pair.0, pair.1].contains { $0.count > 1 && $0.hasPrefix("0") }
        }
    }

    private func precedes(_ other: VersionTag) -> Bool { numbers.lexicographicallyPrecedes(other.numbers) }

    /// Below 1.0, the second number is the major version. `2025.12` and `20251231` have none, but `2022` is one.
    func hasOtherMajor(than other: VersionTag) -> Bool {
        if parts[0].count >= "YYMMDD".count || parts.count > 1 && (2000..<2100).contains(numbers[0]) { return false }
        let count = numbers[0] == 0 ? 2 : 1
        return numbers.prefix(count) != other.numbers.prefix(count)
    }

    func hasOtherMinor(than other: VersionTag) -> Bool { numbers.prefix(2) != other.numbers.prefix(2) }

    /// - Parameter built: the build times of the tags that were measured; nil where the registry gave none.
    func compare(with tags: [String], built: [String: Timestamp?]) -> Comparison {
        let related = tags.compactMap(VersionTag.init).filter { $0.hasScheme(of: self) && $0.text != text }
        let later = related.filter { $0.suffix == suffix && precedes($0) }.sorted { $1.precedes($0) }
        var result = Comparison()
        for isMajor in [false, true] {
            addNewest(of: later.filter { hasOtherMajor(than: $0) == isMajor }, built: built, to: &result)
        }
        let isShared = related.contains { $0.suffix == suffix }
        if suffix.contains(where: \.isNumber), !isShared || related.contains(where: (later.first ?? self).precedes) {
            result.doubt = "other releases do not end in \(suffix)"
        }
        return result
    }

    /// Adds the first candidate that is no stray: a high number of a former scheme, whose image is old.
    ///
    /// Measuring costs a pull, so a tag of the same major version is trusted if no number before it is missing.
    private func addNewest(of candidates: [VersionTag], built: [String: Timestamp?], to result: inout Comparison) {
        var strayBranch: ArraySlice<UInt64>?
        for tag in candidates where strayBranch.map(tag.numbers.starts(with:)) != true {
            let place = zip(numbers, tag.numbers).prefix { $0 == $1 }.count
            let steps = candidates.filter { $0.numbers.starts(with: numbers[..<place]) }.map { $0.numbers[place] }
            let count = Set(steps).count { numbers[place] < $0 && $0 <= tag.numbers[place] }
            let (hasGap, isMajor) = (count < tag.numbers[place] - numbers[place], hasOtherMajor(than: tag))
            guard hasGap || isMajor else { return result.newer.append(tag.text) }
            // Tags such as `17` and `21` skip numbers too, but are rebuilt side by side.
            let isLeap = hasGap && isMajor && place == 0 && parts.count > 1
            let base = result.newer.last ?? text
            guard case let time?? = built[tag.text], case let baseTime?? = built[base] else {
                let next = (built[tag.text] ?? nil) == nil ? tag.text : base
                if built[next] == nil { result.unmeasured = result.unmeasured ?? next }
                if !isLeap { return result.newer.append(tag.text) }
                result.doubt = "the age of \(tag.text) is unknown, and it may be an old tag"
                return
            }
            if baseTime - time <= (isLeap ? .zero : ImageUpdateLimits.strayAge) { return result.newer.append(tag.text) }
            strayBranch = tag.numbers[...place]
        }
    }
}
