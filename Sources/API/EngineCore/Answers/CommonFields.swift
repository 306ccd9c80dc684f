import DockerSchema
package import HTTPTypes
package import Primitives
import Synchronization

/// The header fields that describe the server, sent in every response on every code path.
package enum CommonFields {
    private static let texts = [
        ("Api-Version", Docker.apiVersion.description), ("Docker-Experimental", "false"), ("Ostype", "linux"),
        ("Server", "Swarm"),
    ]

    package static let all: [(HTTPField.Name, String)] = texts.compactMap { name, value in
        HTTPField.Name(name).map { ($0, value) }
    }

    private static let known = Mutex((second: Int64.min, lines: ""))

    /// The fields and `Date` as header lines. Cached per second.
    package static func lines(at now: Timestamp) -> String {
        let second = now.nanoseconds / 1_000_000_000
        return known.withLock { known in
            if known.second != second {
                let lines = (texts + [("Date", now.httpDate)]).map { "\($0): \($1)\r\n" }
                known = (second, lines.joined())
            }
            return known.lines
        }
    }
}
