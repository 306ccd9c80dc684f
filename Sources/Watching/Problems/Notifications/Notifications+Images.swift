package import ClusterModel
package import Primitives
package import Updating

extension Notifications {
    /// Stores each notice as an incident that is already over.
    package mutating func announce(_ notices: [ImageNotice], now: Timestamp) {
        guard !receivers.isEmpty, !notices.isEmpty else { return }
        func line(_ text: String) -> String { text.singleLine(bytes: NotificationLimits.lineBytes) }
        for notice in notices {
            var incident = Incident()
            (incident.kind, incident.object) = (notice.kind.rawValue, "image")
            (incident.name, incident.stack) = (line(notice.image), line(notice.stack))
            incident.problem = "\(incident.kind)/\(lastEvent + 1)"
            (incident.summary, incident.isFailure) = (line(notice.summary), notice.kind == .failed)
            incident.lines = notice.lines.map(line).fitting(bytes: NotificationLimits.detailBytes)
            (incident.since, incident.endedAt) = (now, now)
            announce(incident)
        }
        forgetEnded(now: now)
    }
}

extension Incident {
    /// The first word of a message about an image; nil for a problem.
    var imageLabel: String? {
        ImageNotice.Kind(rawValue: kind).map { $0 == .available ? "NEW IMAGE" : $0 == .updated ? "UPDATED" : "FAILURE" }
    }
}
