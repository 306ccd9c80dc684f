extension String {
    /// The longest beginning that has at most `bytes` bytes.
    public func clipped(to bytes: Int) -> String {
        var room = bytes
        let scalars = unicodeScalars.prefix { scalar in
            room -= UTF8.width(scalar)
            return room >= 0
        }
        return String(scalars)
    }
}
