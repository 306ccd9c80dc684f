/// A 128-bit random object id, typed by what it names, written as 25 base-36 digits like SwarmKit's.
///
/// Ordered by value, which is also the order of the text.
public struct Identifier<Entity>: Hashable, Comparable, Sendable, CustomStringConvertible, LosslessStringConvertible {
    /// Not a single UInt128: on x86-64, Swift 6.3 corrupts the stack when an async function or closure gets one there.
    @usableFromInline let high: UInt64
    @usableFromInline let low: UInt64

    @inlinable public init(value: UInt128) {
        high = UInt64(truncatingIfNeeded: value >> 64)
        low = UInt64(truncatingIfNeeded: value)
    }

    @inlinable public var value: UInt128 { UInt128(high) << 64 | UInt128(low) }

    /// A fresh id; the caller owns the source of randomness.
    public init(using random: inout some RandomNumberGenerator) {
        high = random.next()
        low = random.next()
    }

    /// Reads exactly 25 base-36 digits, either case; nil for anything else or a value above 128 bits.
    public init?(_ description: String) {
        let digits = description.utf8
        guard digits.count == IdentifierText.length else { return nil }
        var value: UInt128 = 0
        for digit in digits {
            guard let unit = IdentifierText.digitValue(digit) else { return nil }
            let (product, overflow) = value.multipliedReportingOverflow(by: 36)
            let (sum, carry) = product.addingReportingOverflow(UInt128(unit))
            if overflow || carry { return nil }
            value = sum
        }
        self.init(value: value)
    }

    public var description: String {
        String(unsafeUninitializedCapacity: IdentifierText.length) { digits in
            // Split into machine words first: a 128-bit division per digit would be ten times slower.
            let (rest, low) = value.quotientAndRemainder(dividingBy: IdentifierText.twelveDigits)
            let (top, middle) = rest.quotientAndRemainder(dividingBy: IdentifierText.twelveDigits)
            digits[0] = IdentifierText.digit(UInt64(top))
            IdentifierText.write(UInt64(middle), to: digits[1..<13])
            IdentifierText.write(UInt64(low), to: digits[13..<25])
            return IdentifierText.length
        }
    }

    @inlinable public static func == (a: Self, b: Self) -> Bool { a.low == b.low && a.high == b.high }

    /// Both halves in one word, which halves the cost of hashing. The odd factor keeps swapped or equal halves apart.
    @inlinable var folded: UInt64 { low ^ high &* 0x9e37_79b9_7f4a_7c15 }

    @inlinable public func hash(into hasher: inout Hasher) { hasher.combine(folded) }

    /// The entry point of sets and dictionaries. An integer is hashed in one step, without a `Hasher`'s buffer.
    @inlinable public func _rawHashValue(seed: Int) -> Int { folded._rawHashValue(seed: seed) }

    @inlinable public static func < (a: Self, b: Self) -> Bool { a.value < b.value }
}

private enum IdentifierText {
    static let length = 25
    /// 36 to the power of 12.
    static let twelveDigits: UInt128 = 4_738_381_338_321_616_896

    static func digit(_ value: UInt64) -> UInt8 {
        UInt8(truncatingIfNeeded: value < 10 ? 48 + value : 87 + value)
    }

    static func write(_ value: UInt64, to digits: Slice<UnsafeMutableBufferPointer<UInt8>>) {
        var rest = value
        for position in digits.indices.reversed() {
            digits.base[position] = digit(rest % 36)
            rest /= 36
        }
    }

    static func digitValue(_ byte: UInt8) -> UInt8? {
        switch byte {
        case UInt8(ascii: "0")...UInt8(ascii: "9"): byte - UInt8(ascii: "0")
        case UInt8(ascii: "a")...UInt8(ascii: "z"): byte - UInt8(ascii: "a") + 10
        case UInt8(ascii: "A")...UInt8(ascii: "Z"): byte - UInt8(ascii: "A") + 10
        default: nil
        }
    }
}
