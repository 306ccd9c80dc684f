import Archives
import CArchive
import Glibc
import Primitives

/// Rewrites a layer with its modification times clamped to an upper bound.
enum LayerTimes {
    /// Blocks.
    ///
    /// - Parameter file: the layer's blob.
    static func rewrite(_ file: OpenFile, into writer: BlobWriter, until time: Timestamp) throws {
        let latest = timespec(tv_sec: Int(time.nanoseconds / 1_000_000_000), tv_nsec: 0)
        let tar = try LayerReader(try DecompressedBytes(file))
        while var entry = try tar.next() {
            if entry.modified.tv_sec >= latest.tv_sec { entry.modified = latest }
            try write(TarHeader.blocks(of: entry), to: writer)
            guard case .file = entry.kind else { continue }
            var written: Int64 = 0
            try tar.content { bytes, offset in
                try fill(upTo: offset, &written, writer)
                try writer.write(bytes)
                written += Int64(bytes.count)
            }
            try fill(upTo: entry.size, &written, writer)
            try write([UInt8](repeating: 0, count: TarEntry.padding(entry.size)), to: writer)
        }
        try write(TarEntry.end, to: writer)
    }

    private static func write(_ bytes: [UInt8], to writer: BlobWriter) throws {
        try bytes.withUnsafeBytes { try writer.write($0) }
    }

    /// Writes zeros for the holes of a sparse file.
    private static func fill(upTo end: Int64, _ written: inout Int64, _ writer: BlobWriter) throws {
        while written < end {
            let count = Int(min(end - written, Int64(ImageStoreLimits.archiveBlockBytes)))
            try write([UInt8](repeating: 0, count: count), to: writer)
            written += Int64(count)
        }
    }
}
