/// A list of CPUs or memory nodes, such as `0-3,5`.
public struct ProcessorList: Hashable, Sendable {
    private let ranges: [ClosedRange<UInt32>]

    /// Nil if the text is not a valid list.
    public init?(_ text: String) {
        var ranges: [ClosedRange<UInt32>] = []
        for part in text.split(separator: ",", omittingEmptySubsequences: false) {
            let ends = part.split(separator: "-", omittingEmptySubsequences: false).map { UInt32($0) }
            guard ends.count <= 2, let first = ends.first ?? nil, let last = ends.last ?? nil, first <= last else {
                return nil
            }
            ranges.append(first...last)
        }
        self.ranges = ranges
    }

    /// Assumes that adjacent numbers in `all` are merged into one range, as the kernel writes them.
    public func isPart(of all: ProcessorList) -> Bool {
        ranges.allSatisfy { range in
            all.ranges.contains { $0.contains(range.lowerBound) && $0.contains(range.upperBound) }
        }
    }
}
