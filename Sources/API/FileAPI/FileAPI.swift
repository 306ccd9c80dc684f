import DockerSchema
package import EngineCore
package import EnginePorts
import HTTPTypes
import HummingbirdCore
import NIOCore
import Primitives

/// The part of the API for the files of volumes, bound folders and backups. An extension of Docker's API.
package struct FileAPI: EnginePart {
    package var context: CallerContext
    private let files: (any StoredFilePort)?

    /// - Parameter files: if nil, the routes answer that they are not supported.
    package init(_ context: CallerContext, files: (any StoredFilePort)?) {
        self.context = context
        self.files = files
    }

    func port() throws(Failure) -> any StoredFilePort {
        guard let files else { throw Failure(.unimplemented, "this engine does not serve the files of volumes") }
        return files
    }

    /// An error after the head was sent closes the connection, so that no client mistakes a part for the whole.
    func response(_ download: (Docker.FileEntry, ArchiveBody), to exchange: Exchange) throws -> Response {
        let (entry, body) = download
        let isArchive: Bool = entry.Kind == .folder || exchange.query.flag("archive")
        var headers: HTTPFields = [.contentType: isArchive ? "application/x-tar" : "application/octet-stream"]
        if let name = HTTPField.Name(Docker.fileEntryHeader) {
            headers[name] = DockerJSON.base64(try DockerJSON.encode(entry))
        }
        return Response(
            status: .ok, headers: headers,
            body: .streamed { writer in
                let watch = IdleWatch(exchange.channel)
                var pace = TLSBackpressure(exchange.eventLoop)
                for try await piece in body {
                    watch.beginWaiting()
                    try await writer.write(piece)
                    watch.endWaiting()
                    try await pace.wait(after: piece)
                }
            })
    }
}

package enum FileLimits {
    /// The entries of a page, unless the request has a `limit`, and the most that it may ask for.
    static let usualPageEntries: Int = 500
    static let pageEntries: Int = 10_000
    /// A node closes the connection of a transfer whose client has neither sent nor read for this long.
    static let idleTimeout: Duration = .seconds(120)
    static let idleCheckInterval: Duration = .seconds(5)
    /// The same for a forwarding manager, which also waits while the node removes a folder or flushes its disk.
    package static let forwardedIdleTimeout: Duration = .seconds(600)
}
