package import AsyncHTTPClient
import ByteStreams
import ClusterModel
package import DockerSchema
import NIOCore
import Primitives
import StackClient
package import SwarmClient

/// Shows the answers about backups.
package enum BackupAnswer {
    package static func query(repository: String?) -> [(String, String)] {
        repository.map { [("repository", BackupRepository.name(of: $0))] } ?? []
    }

    /// A message of the daemon, which does not know the user's time zone. It may quote a repository's host names.
    package static func withLocalTimes(_ message: String) -> String {
        message.split(separator: "\n").map { line in
            BackupText.printable(String(line)).replacing(/\d{4}-\d\d-\d\dT[\d:.]+Z/) {
                BackupText.localTime(String($0.output))
            }
        }.joined(separator: "\n")
    }

    /// Shows the progress on a terminal.
    ///
    /// - Returns: the last line.
    package static func follow(_ body: HTTPClientResponse.Body, of volume: String, to output: CommandOutput = .standard)
        async throws -> Docker.BackupLine
    {
        var lines = JSONLines()
        for try await piece in body {
            for bytes in lines.add(piece.readableBytesView) {
                let line = try DockerJSON.decode(Docker.BackupLine.self, answer: bytes)
                if output.isErrorTerminal {
                    let sizes = [line.Current, line.Total].compactMap { $0.map { Humanize.size(Int64(clamping: $0)) } }
                    let text = line.Status.map {
                        "\(volume): \(BackupText.printable($0)) \(sizes.joined(separator: "/"))"
                    }
                    output.status(text ?? "", toError: true)
                }
                if let error = line.Error { throw CommandFailure(BackupText.printable(error)) }
                if let warning = line.Warning { output.warning(BackupText.printable(warning)) }
                if line.Snapshot != nil || line.Intact == true { return line }
            }
        }
        throw CommandFailure("the daemon's answer ended before the result for \(volume)")
    }
}
