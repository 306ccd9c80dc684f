import Archives
import Crypto
import NIOCore

/// The files of a shipped layer, by which those of its successor get their times. Pure.
///
/// Web servers answer `If-Modified-Since` and build their ETag from a file's time. So an unchanged file keeps its time,
/// and a changed one gets a later one.
struct ShippedTimes {
    private struct File {
        var time: Int64
        var hash = SHA256()
    }

    private var files: [String: File] = [:]
    private var reader = TarReader()
    /// The file whose content is being read.
    private var current: String?

    /// Reads the next piece of the layer.
    mutating func add(_ piece: ByteBuffer) throws {
        for part in try reader.add(piece) {
            switch part {
            case .entry(let entry):
                current = entry.kind == .file ? entry.path : nil
                if let current { files[current] = File(time: entry.modified) }
            case .content(let bytes):
                if let current { bytes.withUnsafeReadableBytes { files[current]?.hash.update(bufferPointer: $0) } }
            }
        }
    }

    /// The image with its files' times. Folders and links keep their fixed one.
    ///
    /// - Parameter now: seconds since 1970.
    func applied(to image: ShippedImage, now: Int64) throws -> ShippedImage {
        var next = ShippedTimes()
        let layer = ByteBuffer(bytes: image.layer.bytes)
        try next.add(layer)
        var bytes: [UInt8] = []
        bytes.reserveCapacity(image.layer.bytes.count)
        func pad() { bytes += [UInt8](repeating: 0, count: TarEntry.padding(Int64(bytes.count))) }
        var reader = TarReader()
        for part in try reader.add(layer) {
            switch part {
            case .entry(var entry):
                pad()
                if let file = next.files[entry.path] {
                    let former = files[entry.path]
                    let isSame = former?.hash.finalize() == file.hash.finalize()
                    // Another client's clock may be ahead of this one.
                    entry.modified = former.map { isSame ? $0.time : max(now, $0.time + 1) } ?? now
                }
                bytes += entry.header
            case .content(let content): content.withUnsafeReadableBytes { bytes.append(contentsOf: $0) }
            }
        }
        pad()
        return ShippedImage(layer: bytes + TarEntry.end, content: image.layer.digest)
    }
}
