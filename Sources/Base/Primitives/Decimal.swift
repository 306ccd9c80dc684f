extension [UInt8] {
    /// Appends the number as ASCII digits.
    public mutating func append(decimal number: UInt64) {
        // Fast path: most numbers have one digit, in output that is generated a hundred times a second.
        if number < 10 { return append(UInt8(ascii: "0") + UInt8(number)) }
        let start = count
        var rest = number
        repeat {
            append(UInt8(ascii: "0") + UInt8(rest % 10))
            rest /= 10
        } while rest > 0
        self[start...].reverse()
    }
}
