/// The number of rules in each chain of a table, and of elements in each set and map. It detects a flush, which leaves
/// the table itself in place.
struct TableContents: Hashable, Sendable {
    private var counts: [String: Int] = [:]

    /// - Parameter listing: the table as nft(8) prints it, without counters and handles.
    init(listing: String) {
        var (name, isChain, hasElements) = ("", false, false)
        for line in listing.split(separator: "\n") {
            let words = line.split(whereSeparator: \.isWhitespace)
            guard let first = words.first, first != "}" else { continue }
            if words.count == 3, words[2] == "{", ["chain", "set", "map"].contains(first) {
                (name, isChain, hasElements) = (String(words[1]), first == "chain", false)
            } else if isChain {
                // The first line of a base chain declares its type, and is not a rule.
                if first != "type" { counts[name, default: 0] += 1 }
            } else {
                if first == "elements" {
                    hasElements = true
                    counts[name, default: 0] += 1
                }
                if hasElements { counts[name, default: 0] += line.count { $0 == "," } }
            }
        }
    }

    /// - Parameters:
    ///   - commands: nft(8) commands as this module writes them, one per line.
    ///   - table: the table whose resulting contents are counted, starting from empty.
    init(commands: String, table: String) {
        for line in commands.split(separator: "\n") {
            let words = line.split(separator: " ", maxSplits: 5)
            guard words.count == 6, words[0] == "add", "\(words[2]) \(words[3])" == table else { continue }
            let name = String(words[4])
            if words[1] == "rule" { counts[name, default: 0] += 1 }
            if words[1] == "element" { counts[name, default: 0] += 1 + words[5].count { $0 == "," } }
        }
    }

    /// Whether any rules or elements of `wanted` are missing.
    func lacks(_ wanted: TableContents) -> Bool {
        wanted.counts.contains { name, count in counts[name, default: 0] < count }
    }
}
