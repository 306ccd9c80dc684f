import ClusterModel
package import DockerSchema
import Primitives
package import SwarmClient

extension EngineClient {
    /// The rows of `notify ls`.
    package func receiverRows() async throws -> [[String: String]] {
        let now = LocalTime.now
        return try await Receivers.all(self).map { receiver -> [String: String] in
            let isUnused = receiver.DeliveredAt == nil && receiver.PingSeconds == nil
            let status = receiver.Fault.map { "failing: \($0)" } ?? (isUnused ? "nothing sent yet" : "ok")
            return [
                "Name": receiver.Name, "Format": receiver.shownFormat, "Pending": String(receiver.Pending),
                "DeliveredAt": Humanize.ago(receiver.DeliveredAt, now: now), "Status": status,
            ]
        }
    }

    @discardableResult
    package func addReceiver(_ settings: Docker.ReceiverSettings) async throws -> Docker.ReceiverStatus {
        let added = try await post(["receivers"], [], settings, as: Docker.ReceiverStatus.self)
        let choice = settings.Format == nil && added.Format != "mail" ? " (--format chooses another)" : ""
        let content =
            settings.Ping == nil ? "messages in the format \(added.Format)\(choice)" : "a \(added.shownFormat)"
        output.line("\(added.Replaced == true ? "Replaced" : "Added") \(added.Name), which gets \(content).")
        return added
    }

    package func testReceiver(_ name: String) async throws {
        try Receivers.check([name])
        try await send("POST", ["receivers", name, "check"])
        output.line("\(name) has accepted the test.")
    }

    package func removeReceivers(_ names: [String]) async throws {
        try Receivers.check(names)
        try await remove("receivers", names)
    }
}

extension Docker.ReceiverStatus {
    fileprivate var shownFormat: String {
        guard let seconds = PingSeconds else { return Format }
        return "ping every " + (seconds % 60 == 0 ? "\(seconds / 60)m" : "\(seconds)s")
    }
}

/// The receivers of notifications.
package enum Receivers {
    /// Keeps a URL that was typed instead of a name out of the request's path, which errors and logs quote.
    package static func check(_ names: [String]) throws {
        if names.contains(where: { $0.isEmpty || $0.contains("/") }) {
            throw CommandFailure("that is not the name of a receiver: `swarmctl notify ls` lists them")
        }
    }

    package static func all(_ engine: EngineClient) async throws -> [Docker.ReceiverStatus] {
        try await engine.get(["receivers"], as: [Docker.ReceiverStatus].self)
    }
}
