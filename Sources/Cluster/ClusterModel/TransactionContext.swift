public import Primitives

/// State shared by the messages of a transaction during encoding or decoding.
public final class TransactionContext {
    /// Task specs, each stored once, because tasks that change together usually belong to one service.
    public internal(set) var specs: [Shared<TaskSpec>]
    /// Whether the encoded transaction has a field that the last release cannot read.
    public internal(set) var hasNewFields: Bool = false
    /// Set while decoding with a cache.
    var cache: SpecCache?
    /// Whether tasks refer to their spec by its position in ``specs``.
    public let sharesSpecs: Bool
    private var numbers: [ObjectIdentifier: UInt32] = [:]

    public init(sharesSpecs: Bool) {
        self.sharesSpecs = sharesSpecs
        specs = []
    }

    /// Returns the spec's 1-based position in the list, adding it if necessary.
    func number(of spec: Shared<TaskSpec>) -> UInt32 {
        if let known = numbers[spec.place] { return known }
        // New tasks of a service have equal specs in separate boxes.
        if specs.last != spec { specs.append(spec) }
        let number = UInt32(specs.count)
        numbers[spec.place] = number
        return number
    }

    func spec(_ number: UInt32) throws(MessageError) -> Shared<TaskSpec> {
        guard number > 0 else { throw MessageError("spec", "missing") }
        guard number <= specs.count else { throw MessageError("shared_spec", "\(number) of \(specs.count)") }
        return specs[Int(number) - 1]
    }
}
