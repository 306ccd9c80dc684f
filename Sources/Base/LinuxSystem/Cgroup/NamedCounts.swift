import Glibc

/// Counters from a kernel file of `name value` lines.
///
/// The names hardly ever change, so callers pass them to the next read, which then allocates no strings.
public struct NamedCounts: Sendable {
    public let names: Names
    /// In the order of the names.
    public let counts: [UInt64]

    /// The names of one kind of file.
    public final class Names: Sendable {
        /// In the file's order.
        public let all: [String]
        /// Indexes into `all`, in alphabetical order.
        public let sorted: [Int]
        /// The names concatenated, each followed by a space.
        private let words: [UInt8]

        init(_ all: [String]) {
            self.all = all
            sorted = all.indices.sorted { all[$0] < all[$1] }
            words = all.flatMap { Array($0.utf8) + [UInt8(ascii: " ")] }
        }

        static let none = Names([])

        /// Parses the counts; nil if the text has different names.
        fileprivate func counts(in text: [UInt8]) -> [UInt64]? {
            var counts: [UInt64] = []
            counts.reserveCapacity(all.count)
            let isWhole = text.withUnsafeBufferPointer { text in
                words.withUnsafeBufferPointer { words in
                    var (place, word) = (0, 0)
                    while word < words.count {
                        guard place < text.count, text[place] == words[word] else { return false }
                        (place, word) = (place + 1, word + 1)
                        guard words[word - 1] == UInt8(ascii: " ") else { continue }
                        let start = place
                        var count: UInt64 = 0
                        while place < text.count, case let digit = text[place] &- UInt8(ascii: "0"), digit < 10 {
                            count = count &* 10 &+ UInt64(digit)
                            place += 1
                        }
                        guard place > start, place == text.count || text[place] == UInt8(ascii: "\n") else {
                            return false
                        }
                        place += 1
                        counts.append(count)
                    }
                    return place >= text.count
                }
            }
            return isWhole ? counts : nil
        }
    }

    private init(_ names: Names, _ counts: [UInt64]) {
        self.names = names
        self.counts = counts
    }

    public init() { self.init(.none, []) }

    /// - Parameter former: the names from an earlier read of such a file.
    init(_ text: CgroupText, like former: Names?) {
        if let former, let counts = former.counts(in: text.bytes) {
            self.init(former, counts)
            return
        }
        let pairs = text.lines.compactMap { words in
            words.count == 2 ? CgroupText.number(words[1]).map { (String(decoding: words[0], as: UTF8.self), $0) } : nil
        }
        self.init(pairs)
    }

    /// For a duplicate name, the first value wins.
    private init(_ pairs: [(name: String, count: UInt64)]) {
        var known: Set<String> = []
        let pairs = pairs.filter { known.insert($0.name).inserted }
        self.init(Names(pairs.map(\.name)), pairs.map(\.count))
    }

    public subscript(_ name: String) -> UInt64? { names.all.firstIndex(of: name).map { counts[$0] } }
}

extension NamedCounts: Hashable, ExpressibleByDictionaryLiteral {
    public init(dictionaryLiteral elements: (String, UInt64)...) {
        self.init(elements.map { (name: $0.0, count: $0.1) })
    }

    public static func == (a: Self, b: Self) -> Bool {
        a.counts == b.counts && (a.names === b.names || a.names.all == b.names.all)
    }

    public func hash(into hasher: inout Hasher) {
        hasher.combine(names.all)
        hasher.combine(counts)
    }
}
