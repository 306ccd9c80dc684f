/// The sealed content of a route check, which its answer repeats.
struct RouteCheck: Hashable, Sendable {
    static let encodedBytes = 9

    /// A random number by which the sender finds the route that the check took.
    var number: UInt64
    /// The sender uses an address other than the receiver's own, so the receiver must keep its NAT mapping alive.
    var asksToHold: Bool

    init(number: UInt64, asksToHold: Bool) {
        (self.number, self.asksToHold) = (number, asksToHold)
    }

    /// Further bytes and flags are ignored, so that later versions can add some.
    init?(_ bytes: UnsafeRawBufferPointer) {
        guard bytes.count >= RouteCheck.encodedBytes else { return nil }
        (number, asksToHold) = (bytes.bigEndianUInt64(at: 0), bytes[8] & 1 != 0)
    }

    var encoded: [UInt8] { withUnsafeBytes(of: number.bigEndian) { Array($0) } + [asksToHold ? 1 : 0] }
}
