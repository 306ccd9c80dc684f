/// Splits a stream of byte chunks into lines.
package struct JSONLines: Sendable {
    private var rest: [UInt8] = []

    package init() {}

    package mutating func add(_ bytes: some Sequence<UInt8>) -> [[UInt8]] {
        rest += bytes
        var lines = rest.split(separator: UInt8(ascii: "\n"), omittingEmptySubsequences: false).map(Array.init)
        rest = lines.popLast() ?? []
        return lines.filter { !$0.isEmpty }
    }
}
