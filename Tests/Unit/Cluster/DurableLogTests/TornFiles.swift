import Primitives

@testable import DurableLog

/// In-memory files that lose unsynced data in a power failure.
///
/// Each write since the last sync independently reaches the disk completely, in some of its sectors, or not at all.
/// Each directory entry independently survives or not.
final class TornFiles: LogFiles {
    /// A file's content, independent of its names, like an inode.
    final class Content {
        var bytes: [UInt8] = []
        fileprivate var durable: [UInt8] = []
        fileprivate var pending: [Change] = []

        init(_ bytes: [UInt8] = []) {
            self.bytes = bytes
            durable = bytes
        }
    }

    fileprivate enum Change {
        case write([UInt8], offset: Int)
        /// Truncates the file, or extends it with zeros.
        case resize(Int)

        func apply(to bytes: inout [UInt8]) {
            switch self {
            case .write(let new, let offset):
                let missing = offset + new.count - bytes.count
                if missing > 0 { bytes += [UInt8](repeating: 0, count: missing) }
                bytes.replaceSubrange(offset..<offset + new.count, with: new)
            case .resize(let count):
                bytes = Array(bytes.prefix(count)) + [UInt8](repeating: 0, count: max(0, count - bytes.count))
            }
        }
    }

    private(set) var files: [String: Content] = [:]
    private var durableNames: [String: Content] = [:]
    /// Operations left until the power fails; nil for never.
    var operationsLeft: Int?
    /// The next sync fails, and the kernel then treats the cached data as written.
    var failsNextSync = false

    /// Creates files whose content is already durable.
    init(_ files: [String: [UInt8]] = [:]) {
        self.files = files.mapValues { Content($0) }
        durableNames = self.files
    }

    private func spend() throws(Failure) {
        guard let left = operationsLeft else { return }
        if left == 0 { throw Failure(.unavailable, "power lost") }
        operationsLeft = left - 1
    }

    /// Returns one possible state of the disk after a power failure.
    ///
    /// - Parameter sectors: how many sectors of each unsynced write reach the disk; nil picks a random subset.
    func afterPowerCut(random: inout SeededRandom, sectors: Int? = nil) -> TornFiles {
        var survivors: [String: [UInt8]] = [:]
        for name in Set(files.keys).union(durableNames.keys).sorted() {
            let isNew = Bool.random(using: &random)
            guard let content = isNew ? files[name] : durableNames[name] else { continue }
            var bytes = content.durable
            for change in content.pending {
                switch change {
                case .write(let new, let offset):
                    let parts = TornFiles.sectors(of: offset..<offset + new.count)
                    let chance = Int.random(in: 0...2, using: &random)
                    for (number, part) in parts.enumerated() {
                        let arrives = chance == 0 || chance == 1 && Bool.random(using: &random)
                        guard sectors.map({ number < $0 }) ?? arrives else { continue }
                        let piece = Array(new[(part.lowerBound - offset)..<(part.upperBound - offset)])
                        Change.write(piece, offset: part.lowerBound).apply(to: &bytes)
                    }
                case .resize: if Bool.random(using: &random) { change.apply(to: &bytes) }
                }
            }
            survivors[name] = bytes
        }
        return TornFiles(survivors)
    }

    /// Splits a byte range at sector boundaries. Only the first and last parts can be partial sectors.
    static func sectors(of range: Range<Int>) -> [Range<Int>] {
        var parts: [Range<Int>] = []
        while let start = parts.last?.upperBound ?? range.first, start < range.upperBound {
            parts.append(start..<min((start / LogLimits.sectorBytes + 1) * LogLimits.sectorBytes, range.upperBound))
        }
        return parts
    }

    private func change(_ name: String, _ change: Change) throws(Failure) {
        guard let content = files[name] else { throw Failure(.notFound, name) }
        change.apply(to: &content.bytes)
        content.pending.append(change)
    }

    func list() throws(Failure) -> [String] { files.keys.sorted() }

    func read(_ name: String) throws(Failure) -> [UInt8] {
        guard let file = files[name] else { throw Failure(.notFound, name) }
        return file.bytes
    }

    func read(_ name: String, at offset: Int, count: Int) throws(Failure) -> [UInt8] {
        Array(try read(name).dropFirst(offset).prefix(count))
    }

    func another() -> Self { self }
    func close() {}

    func create(_ name: String, bytes: Int) throws(Failure) {
        try spend()
        if files[name] == nil { files[name] = Content() }
        try change(name, .resize(0))
        try change(name, .resize(min(bytes, 4096)))
    }

    func write(_ name: String, _ bytes: [UInt8], at offset: Int) throws(Failure) {
        try spend()
        try change(name, .write(bytes, offset: offset))
    }

    func sync(_ name: String) throws(Failure) {
        try spend()
        guard let content = files[name] else { throw Failure(.notFound, name) }
        if failsNextSync {
            failsNextSync = false
            content.pending = []
            throw Failure(.unavailable, "input/output error")
        }
        for change in content.pending { change.apply(to: &content.durable) }
        content.pending = []
    }

    func truncate(_ name: String, to bytes: Int) throws(Failure) {
        try spend()
        try change(name, .resize(bytes))
    }

    func rename(_ name: String, to other: String) throws(Failure) {
        try spend()
        files[other] = files.removeValue(forKey: name)
    }

    func remove(_ name: String) throws(Failure) {
        try spend()
        guard files.removeValue(forKey: name) != nil else { throw Failure(.notFound, "no file \(name)") }
    }

    func syncFolder() throws(Failure) {
        try spend()
        durableNames = files
    }

    func path(of name: String) -> String { "raft/" + name }
}
