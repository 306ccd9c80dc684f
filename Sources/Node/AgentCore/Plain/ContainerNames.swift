import ClusterModel
public import Primitives

/// Validates, generates and looks up container names.
public enum ContainerNames {
    public static func check(_ name: String) throws(Failure) {
        let isFit = name.utf8.allSatisfy { $0.isLetterOrDigit || "_.-".utf8.contains($0) }
        guard isFit, let first = name.utf8.first, first.isLetterOrDigit, name.utf8.count <= AgentLimits.nameBytes
        else {
            throw Failure(
                .invalidArgument,
                "Invalid container name (\(name)), only [a-zA-Z0-9][a-zA-Z0-9_.-] are allowed, and "
                    + "\(AgentLimits.nameBytes) characters")
        }
    }

    /// The id and names by which users can refer to a container.
    public struct Entry: Hashable, Sendable {
        /// 64 hexadecimal digits.
        public var id: String
        public var names: [String]

        public init(id: String, names: [String]) {
            self.id = id
            self.names = names
        }
    }

    /// Returns the index of the entry that matches by full id, name or id prefix, in this order.
    public static func find(_ text: String, in entries: [Entry]) throws(Failure) -> Int {
        let name = text.hasPrefix("/") ? String(text.dropFirst()) : text
        if let place = entries.firstIndex(where: { $0.id == name }) { return place }
        if let place = entries.firstIndex(where: { $0.names.contains(name) }) { return place }
        let places = name.isEmpty ? [] : entries.indices.filter { entries[$0].id.hasPrefix(name) }
        guard let place = places.first else { throw unknown(text) }
        guard places.count == 1 else {
            throw Failure(
                .invalidArgument, "multiple IDs found with provided prefix: \(name): give more digits, or the name")
        }
        return place
    }

    public static func unknown(_ text: String) -> Failure { Failure.noSuchContainer(text) }

    /// Generates a name of two words, with a numeric suffix if all attempts collide.
    static func madeUp(seed: UInt64, isTaken: (String) -> Bool) -> String {
        var random = SeededRandom(seed: seed)
        var name = ""
        for _ in 0..<AgentLimits.nameAttempts {
            let first = qualities[Int(random.next() % UInt64(qualities.count))]
            let second = things[Int(random.next() % UInt64(things.count))]
            name = "\(first)_\(second)"
            if !isTaken(name) { return name }
        }
        var number = 2
        while isTaken("\(name)\(number)") { number += 1 }
        return "\(name)\(number)"
    }

    private static let qualities = [
        "amber", "brave", "bright", "brisk", "broad", "calm", "clear", "clever", "coral", "crisp", "deep", "early",
        "eager", "fair", "fast", "fine", "firm", "fresh", "gentle", "glad", "golden", "grand", "green", "happy",
        "hidden", "honest", "humble", "keen", "kind", "large", "late", "light", "little", "lively", "lucky", "merry",
        "mild", "modest", "neat", "noble", "open", "patient", "plain", "polite", "proud", "quick", "quiet", "rapid",
        "ready", "round", "silent", "silver", "simple", "smooth", "steady", "still", "strong", "sunny", "swift",
        "tidy", "tiny", "warm", "wide", "young",
    ]

    private static let things = [
        "acorn", "anchor", "apple", "barn", "beach", "bell", "birch", "boat", "book", "bridge", "brook", "candle",
        "canyon", "castle", "cedar", "cherry", "cloud", "clover", "compass", "cottage", "creek", "dune", "falcon",
        "feather", "fern", "field", "forest", "garden", "harbor", "hazel", "heron", "hill", "island", "kettle", "lake",
        "lantern", "leaf", "lemon", "maple", "meadow", "mill", "moon", "mountain", "oak", "olive", "orchard", "otter",
        "pebble", "pine", "planet", "plum", "pond", "river", "robin", "sail", "spring", "star", "stone", "storm",
        "tower", "valley", "village", "walnut", "willow",
    ]
}
