import Primitives

/// Parsers for scalar values. Each returns nil for invalid text.
enum Scalars {
    /// The booleans of YAML 1.1, the version that Docker's files use.
    static func bool(_ text: String) -> Bool? {
        switch text.lowercased() {
        case "true", "yes", "on", "y": true
        case "false", "no", "off", "n": false
        default: nil
        }
    }

    /// Go's notation, which may begin with Compose's weeks and days: `1m30s`, `1.5h`, `1d12h`; `0` needs no unit.
    static func duration(_ text: String) -> Duration? {
        var (minutes, rest) = ("", text[...])
        for (unit, size) in [("w", 168), ("d", 24)] as [(Character, Int64)] {
            guard let end = rest.firstIndex(of: unit),
                let count = Int64(decimal: String(rest[..<end]), times: size * 60)
            else { continue }
            (minutes, rest) = (minutes + "\(count)m", rest[end...].dropFirst())
        }
        return Duration(goNotation: minutes + rest)
    }

    /// Docker's sizes, powers of 1024 whatever the unit's spelling: `50M`, `1.5gb`, `64MiB`, `4096`.
    static func bytes(_ text: String) -> Int64? { Int64(dockerSize: text) }

    /// Converts `0.5` CPUs to 500 000 000.
    static func nanoCPUs(_ text: String) -> Int64? {
        let fraction = text.split(separator: ".", omittingEmptySubsequences: false).dropFirst().first ?? ""
        let count = Int64(decimal: String(text.dropLast(max(0, fraction.count - 9))), times: 1_000_000_000)
        // Zero would mean no limit.
        return fraction.count > 9 && (count == 0 || !fraction.allSatisfy(\.isNumber)) ? nil : count
    }

    /// A file mode: octal if quoted or with a leading zero, as in YAML 1.1; otherwise decimal.
    static func fileMode(_ scalar: Element.Scalar) -> UInt32? {
        let isOctal = !scalar.isPlain || scalar.text.hasPrefix("0")
        let digits = scalar.text.hasPrefix("0o") ? scalar.text.dropFirst(2) : scalar.text[...]
        guard let mode = UInt32(digits, radix: isOctal ? 8 : 10), mode <= 0o7777, !digits.hasPrefix("+") else {
            return nil
        }
        return mode
    }

    /// Whether everybody with any access may read, and the owner has the rights of the group, and the group those of
    /// the others. Generated files have such modes in decimal: `256` for 0400.
    static func isUsualMode(_ mode: UInt32) -> Bool {
        let (owner, group, others) = (mode >> 6 & 7, mode >> 3 & 7, mode & 7)
        return owner != 0 && [owner, group, others].allSatisfy { $0 == 0 || $0 & 4 != 0 } && group & ~owner == 0
            && others & ~group == 0
    }

    /// An integer: decimal, octal with `0o`, or hexadecimal with `0x`. YAML also allows `65_536` and `3.0`.
    static func integer(_ written: String) -> Int64? {
        let text = String(written.dropLast(written.hasSuffix(".0") ? 2 : 0)).filter { $0 != "_" }
        let isNegative = text.hasPrefix("-")
        let digits = text.drop { $0 == "-" || $0 == "+" }
        guard text.count - digits.count <= 1 else { return nil }
        let magnitude: Int64? =
            if digits.hasPrefix("0x") {
                Int64(digits.dropFirst(2), radix: 16)
            } else if digits.hasPrefix("0o") {
                Int64(digits.dropFirst(2), radix: 8)
            } else {
                Int64(digits)
            }
        return magnitude.map { isNegative ? -$0 : $0 }
    }
}
