package import Compose

/// The difference of texts, in the unified format of `diff -u`.
package enum TextDifference {
    private static let contextLines = 3
    /// The search takes quadratic time and memory. If more lines lie between the first and the last difference, they are
    /// shown as replaced.
    private static let searchedLines = 6000

    /// The kept values count as a file named `(variables)`.
    package static func lines(from old: KeptProject, to new: KeptProject) -> [String] {
        let (before, after) = (contents(of: old), contents(of: new))
        return Set(before.keys).union(after.keys).sorted().flatMap { name -> [String] in
            guard before[name] != after[name] else { return [] }
            let head = [
                "--- " + (before[name] == nil ? "/dev/null" : name), "+++ " + (after[name] == nil ? "/dev/null" : name),
            ]
            return head + hunks(from: before[name] ?? [], to: after[name] ?? [])
        }
    }

    private static func contents(of project: KeptProject) -> [String: [UInt8]] {
        var contents = Dictionary(project.files.map { (project.name(of: $0), $1) }) { first, _ in first }
        if !project.environmentFile.isEmpty { contents["(variables)"] = Array(project.environmentFile.utf8) }
        return contents
    }

    package static func hunks(from old: [UInt8], to new: [UInt8]) -> [String] {
        let rows = rows(from: split(old), to: split(new))
        var groups: [Range<Int>] = []
        for index in rows.indices where rows[index].sign != " " {
            var start = max(0, index - contextLines)
            if let last = groups.last, last.upperBound >= start { start = groups.removeLast().lowerBound }
            groups.append(start..<min(rows.count, index + contextLines + 1))
        }
        return groups.flatMap { group -> [String] in
            func span(from first: Int, without sign: String) -> String {
                let count = rows[group].count { $0.sign != sign }
                return "\(count == 0 ? first : first + 1),\(count)"
            }
            let first = rows[group.lowerBound]
            let head = "@@ -\(span(from: first.old, without: "+")) +\(span(from: first.new, without: "-")) @@"
            return [head] + rows[group].map { $0.sign + String(decoding: $0.text, as: UTF8.self) }
        }
    }

    private typealias Line = ArraySlice<UInt8>
    /// `old` and `new` count the lines before it.
    private typealias Row = (sign: String, text: Line, old: Int, new: Int)

    private static func split(_ bytes: [UInt8]) -> [Line] {
        let lines = bytes.split(separator: UInt8(ascii: "\n"), omittingEmptySubsequences: false)
        return lines.last?.isEmpty == true ? Array(lines.dropLast()) : lines
    }

    private static func rows(from old: [Line], to new: [Line]) -> [Row] {
        let head = zip(old, new).prefix { $0 == $1 }.count
        let tail = zip(old[head...].reversed(), new[head...].reversed()).prefix { $0 == $1 }.count
        let (before, after) = (head..<old.count - tail, head..<new.count - tail)
        var (removed, added) = (Set(before), Set(after))
        if before.count + after.count <= searchedLines {
            (removed, added) = ([], [])
            for change in Array(new[after]).difference(from: Array(old[before])) {
                switch change {
                case .remove(let offset, _, _): removed.insert(head + offset)
                case .insert(let offset, _, _): added.insert(head + offset)
                }
            }
        }
        var rows: [Row] = []
        var (left, right) = (0, 0)
        while left < old.count || right < new.count {
            let sign = removed.contains(left) ? "-" : added.contains(right) ? "+" : " "
            rows.append((sign, sign == "+" ? new[right] : old[left], left, right))
            if sign != "+" { left += 1 }
            if sign != "-" { right += 1 }
        }
        return rows
    }
}
