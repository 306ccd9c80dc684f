import Archives
import ByteStreams
import Glibc
import ImageContents
import LinuxSystem
import NIOCore
import Primitives
import SwarmClient

/// Iterates over the members of a tar file. The caller may read as much of each member's content as it needs.
final class ArchiveMembers {
    private var reader = TarReader()
    private var parts: [TarReader.Part] = []
    private let pieces: () throws -> [UInt8]?
    private let name: String

    /// - Parameter path: plain, or compressed with gzip.
    convenience init(path: String) throws {
        let file: ChunkReader
        do { file = try ChunkReader(path: path) } catch {
            throw CommandFailure("cannot open \(path): \(String(cString: strerror(error.rawValue)))")
        }
        try self.init(name: path) {
            do {
                return try file.read(upTo: CommandLimits.uploadPieceBytes)
            } catch { throw CommandFailure("cannot read \(path): \(error)") }
        }
    }

    /// - Parameter pieces: returns the next chunk; nil or empty at the end.
    init(name: String, _ pieces: @escaping () throws -> [UInt8]?) throws {
        self.name = name
        var first = try pieces()
        let all: () throws -> [UInt8]? = {
            defer { first = nil }
            guard let piece = try first ?? pieces(), !piece.isEmpty else { return nil }
            return piece
        }
        if first?.starts(with: [0x28, 0xb5, 0x2f, 0xfd]) ?? false {
            throw CommandFailure(
                "\(name) is compressed with zstd, which is not supported in archives: run `swarmctl image load` and explore the image"
            )
        }
        if GzipStream.isGzip(first ?? []) {
            let unpacked = try GzipStream(all)
            self.pieces = { try unpacked.next() }
        } else {
            self.pieces = all
        }
    }

    /// Returns the next member, skipping the unread content of the previous one.
    func next() throws -> TarEntry? {
        while let part = try part() {
            if case .entry(let entry) = part { return entry }
        }
        return nil
    }

    /// Returns the next chunk of the current member's content; nil at its end.
    func content() throws -> [UInt8]? {
        guard let part = try part() else { return nil }
        if case .content(let bytes) = part { return Array(bytes.readableBytesView) }
        parts.append(part)
        return nil
    }

    /// Pops the next part; `parts` is in reverse order.
    private func part() throws -> TarReader.Part? {
        while parts.isEmpty, !reader.isComplete {
            do {
                guard let piece = try pieces() else { return nil }
                parts = try reader.add(ByteBuffer(bytes: piece)).reversed()
            } catch let failure as Failure {
                throw CommandFailure("\(name): \(failure.message)")
            }
        }
        return parts.popLast()
    }
}

/// Reads a layer's tar archive nested in another archive.
enum ArchivedLayer {
    /// - Parameter outer: positioned at the start of the layer.
    static func files(in outer: ArchiveMembers, _ name: String) throws -> [LayerFile] {
        let members = try ArchiveMembers(name: name) { try outer.content() }
        var files: [LayerFile] = []
        while let entry = try members.next() { if let file = LayerFile(entry) { files.append(file) } }
        return files
    }
}

extension LayerFile {
    /// Converts a tar entry, including whiteouts (OCI image spec, layer.md, "Whiteouts"). Returns nil for `.wh..wh.*`
    /// metadata entries other than the opaque marker.
    init?(_ entry: TarEntry) {
        var parts = entry.path.split(separator: "/").filter { $0 != "." }
        var kind: Kind
        switch entry.kind {
        case .file: kind = .file
        case .folder: kind = .folder
        case .link(let target): kind = .link(target: PrintableText(escaping: target))
        case .hardLink(let target): kind = .hardLink(target: PrintableText(escaping: target))
        case .other(let letter): kind = letter == UInt8(ascii: "6") ? .pipe : .device
        }
        if let last = parts.last, last.hasPrefix(".wh.") {
            parts.removeLast()
            if last == ".wh..wh..opq" {
                kind = .emptying
            } else if last.hasPrefix(".wh..wh.") {
                return nil
            } else {
                kind = .removal
                parts.append(last.dropFirst(".wh.".count))
            }
        }
        self.init(
            path: PrintableText(escaping: parts.joined(separator: "/")), kind: kind, mode: entry.mode,
            owner: entry.user, group: entry.group, sizeBytes: kind == .file ? entry.sizeBytes : 0)
    }
}
