/// Suggests corrections for an unknown word.
public enum Misspelling {
    /// - Returns: the known words within edit distance 1 (2 for words of six or more letters), in their original order.
    public static func near(_ word: String, among known: [String]) -> [String] {
        known.filter { distance($0, word) <= (word.count < 6 ? 1 : 2) }
    }

    /// The number of insertions, deletions, substitutions and adjacent transpositions (Damerau).
    private static func distance(_ first: String, _ second: String) -> Int {
        let (a, b) = (Array(first), Array(second))
        guard abs(a.count - b.count) <= 2 else { return .max }
        var rows = [Array(0...b.count)]
        for i in 1..<(a.count + 1) {
            var row = [i]
            for j in 1..<(b.count + 1) {
                let cost = a[i - 1] == b[j - 1] ? 0 : 1
                var best = min(rows[i - 1][j] + 1, row[j - 1] + 1, rows[i - 1][j - 1] + cost)
                if i > 1, j > 1, a[i - 1] == b[j - 2], a[i - 2] == b[j - 1] { best = min(best, rows[i - 2][j - 2] + 1) }
                row.append(best)
            }
            rows.append(row)
        }
        return rows[a.count][b.count]
    }
}
