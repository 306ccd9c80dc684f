import Archives
import EngineAPI
import FoundationEssentials
import GRPCCore
import NIOCore
import Primitives
import SwiftProtobuf

/// Exports of build results to the client.
extension ClientSession {
    private static let service = "moby.filesync.v1.FileSend"
    /// Chunk size per message; peers accept up to 4 MiB.
    private static let pieceBytes = 1 << 20

    /// Sends an archive to a file on the client or to its standard output.
    func send(_ archive: ArchiveBody) async throws {
        try await exchange(ClientSession.service, "DiffCopy", [:]) { (writer: RPCWriter<BuildKitPiece>) in
            for try await piece in archive {
                for part in ClientSession.parts(of: piece) { try await writer.write(.with { $0.data = part }) }
            }
        } reading: { (answers: RPCAsyncSequence<BuildKitPiece, any Error>) in
            for try await _ in answers {}
        }
    }

    private static func parts(of piece: ByteBuffer) -> [Data] {
        var piece = piece
        var parts: [Data] = []
        while let part = piece.readSlice(length: min(pieceBytes, piece.readableBytes)), part.readableBytes > 0 {
            parts.append(Data(part.readableBytesView))
        }
        return parts
    }

    /// Sends files to a directory on the client, which requests them after it has received the listing.
    ///
    /// - Parameter archive: must return the same files on every call.
    func sendFiles(of archive: @escaping @Sendable () async throws -> ArchiveBody) async throws {
        let listing = try await ClientSession.listing(of: try await archive())
        let asked = AskedFiles()
        try await exchange(ClientSession.service, "DiffCopy", [:]) { (writer: RPCWriter<BuildKitPacket>) in
            for status in listing.statuses { try await writer.write(.with { $0.status = status }) }
            try await writer.write(BuildKitPacket())
            try await ClientSession.write(try await archive(), listing, as: asked, to: writer)
            try await writer.write(.with { $0.kind = .end })
        } reading: { (packets: RPCAsyncSequence<BuildKitPacket, any Error>) in
            defer { asked.end() }
            for try await packet in packets {
                switch packet.kind {
                case .request: asked.add(packet.id)
                case .end: asked.end()
                case .error:
                    throw Failure(
                        .unavailable,
                        "the client cannot write its files: \(String(decoding: packet.data, as: UTF8.self))")
                case .status, .data, .UNRECOGNIZED: break
                }
            }
        }
    }

    private static func listing(of archive: ArchiveBody) async throws -> FolderListing {
        var reader = TarReader()
        var entries: [TarEntry] = []
        for try await piece in archive {
            for case .entry(let entry) in try reader.add(piece) { entries.append(entry) }
        }
        return FolderListing(entries)
    }

    /// Sends each file as soon as it is asked for, in the archive's order.
    private static func write(
        _ archive: ArchiveBody, _ listing: FolderListing, as asked: AskedFiles, to writer: RPCWriter<BuildKitPacket>
    ) async throws {
        var current: UInt32?
        func end() async throws {
            if let id = current { try await writer.write(.with { ($0.kind, $0.id) = (.data, id) }) }
            current = nil
        }
        var reader = TarReader()
        for try await piece in archive {
            for part in try reader.add(piece) {
                switch part {
                case .entry(let entry):
                    try await end()
                    current = listing.number(of: entry)
                    if let id = current, try await !asked.wait(for: id) { return }
                case .content(let content):
                    guard let id = current else { continue }
                    for data in parts(of: content) {
                        try await writer.write(.with { ($0.kind, $0.id, $0.data) = (.data, id, data) })
                    }
                }
            }
        }
        try await end()
        // Wait until the client reports that it has written everything.
        _ = try await asked.wait(for: nil)
    }
}
