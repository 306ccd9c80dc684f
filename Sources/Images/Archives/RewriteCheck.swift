/// Notices that a file was truncated and has grown again while it was copied in chunks, as after a log rotation. Its size
/// does not show that, and the copy would join two contents, or get zeros for the lines that are gone.
///
/// A file counts as rewritten if both its first bytes and those just copied have changed. So a file that only grows
/// passes, and so does a database that updates single pages.
package struct RewriteCheck: Sendable {
    private static let sampleBytes = 256

    private var first: [UInt8] = []
    private var last: [UInt8] = []
    private var offset = 0

    package init() {}

    /// Whether the chunk, which was just read, continues the chunks before it. An empty one does not.
    ///
    /// - Parameter read: returns the file's present bytes.
    package mutating func accepts(
        _ chunk: some RandomAccessCollection<UInt8>, read: (_ count: Int, _ offset: Int) throws -> [UInt8]
    ) rethrows -> Bool {
        if offset == 0 {
            first = Array(chunk.prefix(RewriteCheck.sampleBytes))
        } else if try read(last.count, offset - last.count) != last, try read(first.count, 0) != first {
            return false
        }
        last = Array(chunk.suffix(RewriteCheck.sampleBytes))
        offset += chunk.count
        return !chunk.isEmpty
    }
}
