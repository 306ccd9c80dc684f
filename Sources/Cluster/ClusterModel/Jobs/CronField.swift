import Primitives

/// One of the five fields of a ``CronExpression``, and its parser.
struct CronField {
    private enum Kind { case day, weekday, other }

    static let all = [
        CronField(name: "minute", kind: .other, range: 0...59), CronField(name: "hour", kind: .other, range: 0...23),
        CronField(name: "day of the month", kind: .day, range: 1...31),
        CronField(
            name: "month", kind: .other, range: 1...12,
            names: "january february march april may june july august september october november december"),
        // 7 is Sunday, too.
        CronField(
            name: "day of the week", kind: .weekday, range: 0...7,
            names: "sunday monday tuesday wednesday thursday friday saturday"),
    ]

    private let name: String
    private let kind: Kind
    private let range: ClosedRange<Int>
    /// Aliases for the numbers, starting at the lower bound of the range. Their first three letters suffice.
    private let names: [Substring]

    private init(name: String, kind: Kind, range: ClosedRange<Int>, names: String = "") {
        (self.name, self.kind, self.range, self.names) = (name, kind, range, names.split(separator: " "))
    }

    /// The number of different values, which is also the longest step.
    private var length: Int { kind == .weekday ? range.count - 1 : range.count }

    /// - Returns: one bit per value.
    func values(of text: Substring) throws(Failure) -> UInt64 {
        var values: UInt64 = 0
        for item in text.split(separator: ",", omittingEmptySubsequences: false) {
            let halves = item.split(separator: "/", maxSplits: 1, omittingEmptySubsequences: false)
            guard let step = halves.count == 2 ? Int(halves[1]) : 1, step > 0,
                let span = span(of: halves[0], hasStep: halves.count == 2)
            else {
                throw refusal(
                    of: item,
                    ", which is \(range.lowerBound) to \(range.upperBound), *, or several as 1,5 or 1-5 or */5")
            }
            // Other crons accept `*/90`, and run it every 60 minutes.
            guard step <= length else {
                throw refusal(of: item, ": a step starts again after \(range.upperBound), so it is at most \(length)")
            }
            for value in stride(from: span.lowerBound, through: span.upperBound, by: step) { values |= 1 << value }
        }
        return values
    }

    private func refusal(of item: Substring, _ reason: String) -> Failure {
        Failure(.invalidArgument, "\"\(item)\" is not a valid \(name)\(reason)")
    }

    private func span(of text: Substring, hasStep: Bool) -> ClosedRange<Int>? {
        if text == "*" || text == "?" && kind != .other { return range }
        let ends = text.split(separator: "-", maxSplits: 1, omittingEmptySubsequences: false)
        guard let first = number(ends[0]), var last = number(ends[ends.count - 1]) else { return nil }
        // `5/15` runs from 5 to the end of the range, and so does `fri-sun`.
        if ends.count == 1 && hasStep { last = range.upperBound }
        if kind == .weekday && last == 0 && first > 0 { last = range.upperBound }
        return first <= last ? first...last : nil
    }

    private func number(_ text: Substring) -> Int? {
        let word = text.lowercased()
        if let index = names.firstIndex(where: { $0 == word || $0.prefix(3) == word }) {
            return range.lowerBound + index
        }
        guard word.utf8.allSatisfy({ (48...57).contains($0) }), let number = Int(word) else { return nil }
        return range.contains(number) ? number : nil
    }
}
