public import Primitives

/// The on-disk log of a Raft member: segments of sealed batches, and the latest snapshot, also sealed.
///
/// Every change is durable when its call returns. Entries are opaque: bytes with an index.
public struct SegmentedLog<Files: LogFiles> {
    /// The contents found when the log was opened.
    public struct Recovered {
        public var hardState: StoredHardState?
        /// Consecutive entries. They may begin below the snapshot's index.
        public var entries: [StoredEntry]
        /// Only the snapshot's header and metadata have been read.
        public var snapshot: SnapshotReader<Files>?
    }

    private var files: Files
    private var sealer: LogSealer
    /// Writes go to the last segment.
    private var segments: [Segment]
    private var offset: Int
    private var batchNumber: UInt64
    /// The last write found during recovery, for `rewriteEnd(of:)`.
    private var end: (bytes: ArraySlice<UInt8>, offset: Int) = ([], 0)
    private var hardState: StoredHardState?
    private var snapshotName: String?
    private let sizes: LogSizes

    // MARK: Opening

    /// Recovers the existing log, or creates an empty one.
    ///
    /// A write that was in progress when the machine stopped is discarded as a whole. The recovered data is made
    /// durable, since after a killed process it may be only in the page cache.
    ///
    /// - Throws: ``Failure`` `dataLoss` for corruption anywhere else, naming file and offset; `failedPrecondition` for
    ///   files of another format version or sealed with another key.
    static func open(
        _ files: consuming Files, sealing: LogSealing, sizes: LogSizes
    ) throws(Failure) -> (log: SegmentedLog, recovered: Recovered) {
        var log = SegmentedLog(files: files, sealer: try LogSealer(sealing), sizes: sizes)
        try log.files.syncFolder()
        try log.sweep()
        let snapshot = try log.openSnapshot()
        let entries = try log.readSegments()
        if let last = log.segments.last {
            try log.rewriteEnd(of: last)
        } else if let name = log.snapshotName {
            // The first segment is created before any snapshot, and the last one is never removed.
            throw noSegments(beside: log.files.path(of: name))
        } else {
            try log.beginSegment(number: 1)
        }
        return (log, Recovered(hardState: log.hardState, entries: entries, snapshot: snapshot))
    }

    private init(files: consuming Files, sealer: LogSealer, sizes: LogSizes) {
        self.files = files
        self.sealer = sealer
        self.sizes = sizes
        segments = []
        offset = 0
        batchNumber = 0
    }

    /// Removes unfinished temporary files.
    private mutating func sweep() throws(Failure) {
        for name in try files.list() where name.hasSuffix(".tmp") { try files.remove(name) }
    }

    private mutating func readSegments() throws(Failure) -> [StoredEntry] {
        var entries: [StoredEntry] = []
        let numbers = try files.list().compactMap { Segment.number(of: $0) }.sorted()
        for number in numbers {
            let name = Segment.name(number)
            let path = files.path(of: name)
            let bytes = try files.read(name)
            let isLast = number == numbers.last
            let opened = try Segment(number: number, of: bytes, fingerprint: sealer.fingerprint, path: path)
            guard var segment = opened else {
                guard isLast else { throw damage(path, 0) }
                // Nothing in this segment was acknowledged; the log continues in the previous one.
                try files.remove(name)
                try files.syncFolder()
                break
            }
            end = (bytes.prefix(Segment.headerBytes), 0)
            var reader = SegmentReader(bytes, of: segment, key: sealer.batchKey, lastBatch: batchNumber)
            try read(&reader, of: &segment, path: path, isLast: isLast, into: &entries)
            segments.append(segment)
            offset = reader.offset
        }
        return entries
    }

    private mutating func read(
        _ reader: inout SegmentReader, of segment: inout Segment, path: String, isLast: Bool,
        into entries: inout [StoredEntry]
    ) throws(Failure) {
        while true {
            let start = reader.offset
            switch reader.next() {
            case .end: return
            case .foreign: throw notSealedHere(path, start)
            case .damaged(let isTorn):
                guard isLast, isTorn else { throw damage(path, start) }
                // Overwrite the torn tail with zeros, so that stale bytes are never mistaken for a record.
                let count = reader.bytes.count
                try files.truncate(segment.name, to: start)
                try files.write(segment.name, [UInt8](repeating: 0, count: count - start), at: start)
                try files.sync(segment.name)
                return
            case .batch(let number, let records):
                guard number == batchNumber + 1 || batchNumber == 0 else { throw damage(path, start) }
                batchNumber = number
                end = (reader.bytes[start..<reader.offset], start)
                for record in records {
                    guard replay(record, of: &segment, into: &entries) else { throw damage(path, start) }
                }
            }
        }
    }

    /// Returns false for a record that is invalid at this position.
    private mutating func replay(
        _ record: LogRecord, of segment: inout Segment, into entries: inout [StoredEntry]
    ) -> Bool {
        switch record {
        case .hardState(let state): hardState = state
        case .truncate(let index):
            if let first = entries.first?.index, index >= first {
                entries.removeLast(max(0, entries.count - Int(index - first)))
            } else {
                entries = []
            }
        case .reset: entries = []
        case .entry(let entry):
            if let last = entries.last, entry.index != last.index + 1 { return false }
            entries.append(entry)
            segment.lastIndex = max(segment.lastIndex, entry.index)
        }
        return true
    }

    /// Rewrites the last batch or segment header, whose sync may have failed before the log was closed. In that case
    /// reads return pages that the kernel has marked clean, so a sync alone would write nothing (fsync(2);
    /// "fsyncgate").
    private mutating func rewriteEnd(of segment: Segment) throws(Failure) {
        try files.write(segment.name, Array(end.bytes), at: end.offset)
        try files.sync(segment.name)
        end.bytes = []
    }

    // MARK: Writing

    /// Writes a batch with one fdatasync.
    ///
    /// - Throws: ``Failure`` if the write fails; the log must not be used after that.
    public mutating func append(_ batch: LogBatch) throws(Failure) {
        if let state = batch.hardState { hardState = state }
        var sealed = try SealedBatch(batch)
        if offset + sealed.bytes.count > sizes.segmentBytes, offset > Segment.headerBytes {
            try beginSegment(number: (segments.last?.number ?? 0) + 1)
        }
        if offset == Segment.headerBytes, batch.hardState == nil {
            // Every segment must contain the hard state, since earlier segments get removed. This includes a segment
            // created just before a crash.
            var withState = batch
            withState.hardState = hardState
            sealed = try SealedBatch(withState)
        }
        guard let segment = segments.last else { throw Failure(.internal, "the log has no segment") }
        sealed.seal(number: batchNumber + 1, in: segment, with: &sealer)
        try files.write(segment.name, sealed.bytes, at: offset)
        try files.sync(segment.name)
        offset += sealed.bytes.count
        batchNumber += 1
        for entry in batch.entries {
            segments[segments.count - 1].lastIndex = max(segments[segments.count - 1].lastIndex, entry.index)
        }
    }

    private mutating func beginSegment(number: UInt64) throws(Failure) {
        let segment = Segment(number: number, salt: sealer.salt, fingerprint: sealer.fingerprint)
        try files.create(segment.name, bytes: sizes.segmentBytes)
        try files.write(segment.name, segment.header, at: 0)
        try files.sync(segment.name)
        if !isMutant("FOLDER_FSYNC_DROPPED") { try files.syncFolder() }
        segments.append(segment)
        offset = Segment.headerBytes
    }

    /// Removes segments whose entries are all at or below `index`. A durable snapshot must already cover them.
    public mutating func compact(through index: UInt64) throws(Failure) {
        while segments.count > 1, let first = segments.first, first.lastIndex <= index {
            try files.remove(first.name)
            // Sync after each removal: a gap between segments would count as corruption.
            try files.syncFolder()
            segments.removeFirst()
        }
    }

    // MARK: Snapshots

    /// Stores a snapshot, replacing the previous one.
    ///
    /// - Parameter pieces: the snapshot's bytes, in order.
    /// - Returns: the snapshot's size in bytes.
    @discardableResult
    public mutating func saveSnapshot(
        index: UInt64, term: UInt64, metadata: [UInt8], _ pieces: some Sequence<[UInt8]>
    ) throws(Failure) -> Int {
        var aside = asideSnapshot(index: index, term: term, metadata: metadata)
        defer { aside.close() }
        let count = try aside.write(pieces)
        try adoptSnapshot(index: index, term: term)
        return count
    }

    /// Begins a snapshot that another thread may write.
    public mutating func asideSnapshot(index: UInt64, term: UInt64, metadata: [UInt8]) -> AsideSnapshot<Files> {
        let header = SnapshotFileHeader(
            index: index, term: term, salt: sealer.salt, number: sealer.nextSnapshotNumber(),
            metadataBytes: metadata.count, chunkBytes: sizes.snapshotChunkBytes, fingerprint: sealer.fingerprint)
        return AsideSnapshot(files.another(), header: header, key: header.key(of: sealer.key), metadata: metadata)
    }

    /// Durably renames an ``AsideSnapshot`` into place, then removes the previous snapshot.
    public mutating func adoptSnapshot(index: UInt64, term: UInt64) throws(Failure) {
        let name = SnapshotFileHeader.name(index: index, term: term)
        try files.rename(AsideSnapshot<Files>.name(index: index, term: term), to: name)
        try files.syncFolder()
        if let old = snapshotName, old != name { try files.remove(old) }
        snapshotName = name
    }

    /// Removes the temporary file of an ``AsideSnapshot``, if it exists.
    public mutating func discardSnapshot(index: UInt64, term: UInt64) throws(Failure) {
        let name = AsideSnapshot<Files>.name(index: index, term: term)
        if try files.list().contains(name) { try files.remove(name) }
    }

    /// A reader for the latest snapshot, which may be used on another thread.
    ///
    /// - Throws: ``Failure`` naming the file, if its header is corrupt, of another version or sealed with another key.
    public func snapshotReader() throws(Failure) -> SnapshotReader<Files>? {
        guard let snapshotName else { return nil }
        return try SnapshotReader(
            files.another(), name: snapshotName, key: sealer.key, fingerprint: sealer.fingerprint)
    }

    private mutating func openSnapshot() throws(Failure) -> SnapshotReader<Files>? {
        let names = try files.list().filter { $0.hasPrefix("snapshot-") }.sorted()
        snapshotName = names.last
        // Validate the newest snapshot first: if it is rejected, the older ones are kept.
        let snapshot = try snapshotReader()
        for name in names.dropLast() { try files.remove(name) }
        return snapshot
    }

    public mutating func close() { files.close() }
}

/// The sizes of segment files and snapshot chunks.
package struct LogSizes: Sendable {
    package var segmentBytes: Int
    package var snapshotChunkBytes: Int

    package init(
        segmentBytes: Int = LogLimits.segmentBytes, snapshotChunkBytes: Int = LogLimits.snapshotChunkBytes
    ) {
        self.segmentBytes = segmentBytes
        self.snapshotChunkBytes = snapshotChunkBytes
    }
}

extension SegmentedLog: Sendable where Files: Sendable {}
