extension Duration {
    /// Parses Go's notation: `1m30s`, `1.5h`, `100ms`; `0` needs no unit. Nil if invalid.
    public init?(goNotation text: String) {
        if text == "0" {
            self = .zero
            return
        }
        var rest = text.utf8[...]
        var total: Int64 = 0
        guard !rest.isEmpty else { return nil }
        while !rest.isEmpty {
            let number = rest.prefix { $0.isDigit || $0 == UInt8(ascii: ".") }
            rest = rest[number.endIndex...]
            let unit = rest.prefix { !$0.isDigit && $0 != UInt8(ascii: ".") }
            rest = rest[unit.endIndex...]
            guard let scale = Duration.goUnits[String(decoding: unit, as: UTF8.self)],
                let value = Int64(decimal: String(decoding: number, as: UTF8.self), times: scale)
            else { return nil }
            let (sum, overflow) = total.addingReportingOverflow(value)
            if overflow { return nil }
            total = sum
        }
        self = .nanoseconds(total)
    }

    private static let goUnits: [String: Int64] = [
        "ns": 1, "us": 1000, "µs": 1000, "μs": 1000, "ms": 1_000_000, "s": 1_000_000_000, "m": 60_000_000_000,
        "h": 3_600_000_000_000,
    ]

    /// The duration in Docker's wording for ages: `5 minutes`, `About an hour`.
    public var inWords: String {
        let seconds = max(0, components.seconds)
        let hours = (seconds + 1800) / 3600
        switch seconds {
        case 0: return "Less than a second"
        case 1: return "1 second"
        case ..<60: return "\(seconds) seconds"
        case ..<120: return "About a minute"
        case ..<3600: return "\(seconds / 60) minutes"
        default: break
        }
        switch hours {
        case ..<2: return "About an hour"
        case ..<48: return "\(hours) hours"
        case ..<(24 * 7 * 2): return "\(hours / 24) days"
        case ..<(24 * 30 * 2): return "\(hours / 24 / 7) weeks"
        case ..<(24 * 365 * 2): return "\(hours / 24 / 30) months"
        default: return "\(hours / 24 / 365) years"
        }
    }
}

extension Int64 {
    /// Parses a decimal number and multiplies it by a factor, rounding down. Exact, unlike a floating-point product.
    /// Nil if invalid or on overflow.
    public init?(decimal number: String, times factor: Int64) {
        let parts = number.split(separator: ".", omittingEmptySubsequences: false)
        guard parts.count <= 2, number.utf8.contains(where: \.isDigit),
            number.utf8.allSatisfy({ $0.isDigit || $0 == UInt8(ascii: ".") }),
            let whole = parts[0].isEmpty ? 0 : Int64(parts[0])
        else { return nil }
        let (product, overflow) = whole.multipliedReportingOverflow(by: factor)
        if overflow { return nil }
        let fraction = parts.count == 2 ? parts[1].prefix(15) : ""
        var divisor: Int128 = 1
        for _ in fraction { divisor *= 10 }
        let part = fraction.isEmpty ? 0 : Int128(Int64(fraction) ?? 0) * Int128(factor) / divisor
        let (sum, carry) = product.addingReportingOverflow(Int64(part))
        if carry { return nil }
        self = sum
    }
}

extension Int64 {
    /// Parses a disk size: `20GB` is 20,000,000,000 bytes, `20GiB` is 20 times 2^30, and no unit means bytes. Nil if
    /// invalid.
    public init?(bytesNotation text: String) {
        let number = text.prefix { $0.isNumber || $0 == "." }
        let unit = text[number.endIndex...].drop { $0 == " " }.lowercased()
        let isBinary = unit.hasSuffix("ib")
        guard let letter = unit.first, unit != "b" else {
            self.init(decimal: String(number), times: 1)
            return
        }
        guard let power = Array("kmgtp").firstIndex(of: letter),
            ["", "b", "ib"].contains(unit.dropFirst())
        else { return nil }
        let factor = (0...power).reduce(Int64(1)) { factor, _ in factor * (isBinary ? 1024 : 1000) }
        self.init(decimal: String(number), times: factor)
    }

    /// Parses a Docker size, whose units are powers of 1024 in any spelling: `50M`, `1.5gb`, `64MiB`, `4096`. Nil if
    /// invalid or on overflow.
    public init?(dockerSize text: String) {
        let lower = text.lowercased()
        let number = lower.prefix { $0.isASCII && $0.isNumber || $0 == "." }
        var unit = lower[number.endIndex...].stripped
        if unit.hasSuffix("b") { unit.removeLast() }
        if unit.count == 2, unit.hasSuffix("i") { unit.removeLast() }
        guard let power = ["", "k", "m", "g", "t", "p"].firstIndex(of: unit) else { return nil }
        self.init(decimal: String(number), times: Int64(1) << Int64(10 * power))
    }
}

extension FixedWidthInteger {
    /// Parses an integer size, as in the options of Docker's drivers and mounts: `10m`, `1gb`. Nil if invalid or on
    /// overflow.
    public init?(byteOption text: String) {
        let digits = text.prefix { $0.isNumber }
        guard let count = Self(digits) else { return nil }
        let shift: Int
        switch text.dropFirst(digits.count).lowercased() {
        case "", "b": shift = 0
        case "k", "kb": shift = 10
        case "m", "mb": shift = 20
        case "g", "gb": shift = 30
        default: return nil
        }
        let (bytes, isTooMuch) = count.multipliedReportingOverflow(by: 1 << shift)
        if isTooMuch { return nil }
        self = bytes
    }
}

extension UInt8 {
    fileprivate var isDigit: Bool { (UInt8(ascii: "0")...UInt8(ascii: "9")).contains(self) }
}

extension Bool {
    /// Takes the spellings of Go's `ParseBool`.
    public init?(goNotation text: String) {
        switch text {
        case "1", "t", "T", "true", "TRUE", "True": self = true
        case "0", "f", "F", "false", "FALSE", "False": self = false
        default: return nil
        }
    }
}
