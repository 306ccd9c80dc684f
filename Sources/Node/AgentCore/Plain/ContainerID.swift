public import ClusterModel
public import Primitives

/// A plain container's id: 256 random bits, written as 64 hexadecimal digits.
public struct ContainerID: Hashable, Comparable, Sendable, CustomStringConvertible, LosslessStringConvertible {
    /// The first half, which is the container's id in networks and volumes: they know only task ids.
    public let task: TaskID
    /// The second half. An ``Identifier`` too, because a UInt128 must not be passed to async functions.
    private let rest: Identifier<ContainerID>

    public init(high: UInt128, low: UInt128) {
        task = TaskID(value: high)
        rest = Identifier(value: low)
    }

    /// A fresh id whose short form can be a host name.
    public init(using random: inout some RandomNumberGenerator) {
        var id: ContainerID
        repeat {
            id = ContainerID(high: TaskID(using: &random).value, low: TaskID(using: &random).value)
        } while id.description.prefix(12).allSatisfy({ $0.isNumber })
        self = id
    }

    /// Nil unless it is 64 hexadecimal digits in lower case.
    public init?(_ description: String) {
        guard description.utf8.count == 64 else { return nil }
        var (high, low): (UInt128, UInt128) = (0, 0)
        for digit in description.utf8 {
            let value: UInt8
            switch digit {
            case UInt8(ascii: "0")...UInt8(ascii: "9"): value = digit - UInt8(ascii: "0")
            case UInt8(ascii: "a")...UInt8(ascii: "f"): value = digit - UInt8(ascii: "a") + 10
            default: return nil
            }
            high = high << 4 | low >> 124
            low = low << 4 | UInt128(value)
        }
        self.init(high: high, low: low)
    }

    public var description: String {
        var bytes: [UInt8] = []
        bytes.reserveCapacity(32)
        for part in [task.value, rest.value] {
            for shift in stride(from: 120, through: 0, by: -8) {
                bytes.append(UInt8(truncatingIfNeeded: part >> shift))
            }
        }
        return Hexadecimal.text(of: bytes)
    }

    public static func < (a: Self, b: Self) -> Bool { (a.task, a.rest) < (b.task, b.rest) }
}
