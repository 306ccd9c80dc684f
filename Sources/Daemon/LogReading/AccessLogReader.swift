package import ClusterModel
import ContainerRuntime
import DoorProxy
import LinuxSystem
import Synchronization

/// Reads the front door's access log for one client, as fast as that client takes it.
package final class AccessLogReader: Sendable {
    /// The pause of a follower that has found no new line.
    private static let pollInterval: Duration = .milliseconds(200)
    private static let gapLine =
        #"{"warning":"requests may be missing here: a file of the log could no longer be read"}"# + "\n"

    private let host: HostName?
    private let follow: Bool
    /// `surplus`: the host's lines that are still to be skipped before the tail.
    private let place: Mutex<(cursor: LogCursor, surplus: Int)>

    /// Blocks. For the tail of one host, it reads the whole log to count that host's lines.
    private init(_ path: String, host: HostName?, tail: Int?, follow: Bool) {
        let cursor = LogCursor(path: path, tail: host == nil || tail == 0 ? tail : nil)
        var surplus = 0
        if let host, let tail {
            var counter = cursor
            surplus = -tail
            while true {
                let found = counter.next(onlyPast: true) { AccessLogFormat.isLine($0, of: host) ? true : nil }
                if found.isEmpty { break }
                surplus += found.count
            }
        }
        self.host = host
        self.follow = follow
        place = Mutex((cursor, surplus))
    }

    /// See `NodePort.accessLog(host:tail:follow:)`.
    package static func pieces(
        of path: String, host: HostName?, tail: Int?, follow: Bool
    ) async throws -> AsyncThrowingStream<[UInt8], any Error> {
        let reader = try await OwnThread.run("access-reader") {
            AccessLogReader(path, host: host, tail: tail, follow: follow)
        }
        return AsyncThrowingStream(unfolding: { try await reader.next() })
    }

    private func next() async throws -> [UInt8]? {
        while true {
            let piece = try await OwnThread.run("access-reader") { [self] in read() }
            if !piece.isEmpty { return piece }
            guard follow else { return nil }
            try await Clock.sleep(for: AccessLogReader.pollInterval)
        }
    }

    private func read() -> [UInt8] {
        place.withLock { place in
            var surplus = place.surplus
            let lines = place.cursor.next(onlyPast: !follow) { line -> ArraySlice<UInt8>? in
                if let host, !AccessLogFormat.isLine(line, of: host) { return nil }
                guard surplus > 0 else { return line }
                surplus -= 1
                return nil
            }
            place.surplus = surplus
            var piece: [UInt8] = []
            if place.cursor.takeGap() != nil { piece += AccessLogReader.gapLine.utf8 }
            for line in lines {
                piece += line
                piece.append(UInt8(ascii: "\n"))
            }
            return piece
        }
    }
}
