package import ClusterModel
import DockerSchema
package import Primitives

/// The result of a request to a receiver, as it is stored.
struct DeliveryReceipt: Hashable, Sendable {
    enum Finding: Hashable, Sendable {
        /// It has accepted a message with all its pending events up to this one; 0 for a test.
        case delivered(event: UInt64)
        case pinged
        case failing(String)
    }

    var receiver: NotificationReceiver
    var finding: Finding
}

extension Notifications {
    var openProblems: Set<String> { Set(incidents.filter { $0.endedAt == nil }.map(\.problem)) }

    func pending(for receiver: String) -> [Incident] { incidents.filter { $0.pendingReceivers.contains(receiver) } }

    package func receiver(named name: String) throws(Failure) -> NotificationReceiver {
        if let found = receivers.first(where: { $0.name == name }) { return found }
        try NotificationReceiver.check(name: name)
        throw Failure(.notFound, "no receiver is named \(name): \(Remedy.listReceivers) lists them")
    }

    /// Adds or replaces a receiver, which then gets the problems that last. Unchanged settings change nothing.
    package mutating func add(_ receiver: NotificationReceiver) throws(Failure) {
        if receivers.contains(where: receiver.hasSettings) { return }
        let others = receivers.filter { $0.name != receiver.name }
        guard others.count < NotificationLimits.receivers else {
            throw Failure(
                .failedPrecondition,
                "the cluster has \(others.count) receivers, which is the limit: remove one with \(Remedy.removeReceiver)"
            )
        }
        receivers = (others + [receiver]).sorted { $0.name < $1.name }
        for (index, incident) in incidents.enumerated() {
            let isDue = incident.endedAt == nil || incident.pendingReceivers.contains(receiver.name)
            let own = isDue && receiver.gets(incident) ? [receiver.name] : []
            incidents[index].pendingReceivers = (incident.pendingReceivers.filter { $0 != receiver.name } + own)
                .sorted()
        }
    }

    package mutating func remove(receiver name: String) {
        receivers.removeAll { $0.name == name }
        // Without a receiver, the leader does not keep the incidents current.
        if receivers.isEmpty { incidents = [] }
        for index in incidents.indices { incidents[index].pendingReceivers.removeAll { $0 == name } }
    }

    /// Stores an incident's new state as the next event. A receiver that has missed the former state gets only this.
    mutating func announce(_ incident: Incident) {
        var next = incident
        lastEvent += 1
        (next.event, next.pendingReceivers) = (lastEvent, receivers.filter { $0.gets(incident) }.map(\.name))
        incidents.removeAll { $0.problem == incident.problem }
        incidents.append(next)
    }

    mutating func forgetEnded(now: Timestamp) {
        var excess = incidents.count(where: { $0.endedAt != nil }) - NotificationLimits.incidents
        incidents = incidents.filter { incident in
            guard let end = incident.endedAt else { return true }
            excess -= 1
            let retention =
                incident.pendingReceivers.isEmpty
                ? NotificationLimits.relapseWindow : NotificationLimits.undeliveredRetention
            return excess < 0 && now - end < retention
        }
    }

    /// Ignores the receipt of a receiver that has been removed or replaced since the request.
    mutating func record(_ receipt: DeliveryReceipt, now: Timestamp) {
        guard let place = receivers.firstIndex(where: receipt.receiver.hasSettings) else { return }
        var receiver = receivers[place]
        switch receipt.finding {
        case .failing(let reason): (receiver.fault, receiver.failingSince) = (reason, receiver.failingSince ?? now)
        case .pinged: (receiver.fault, receiver.failingSince) = ("", nil)
        case .delivered(let event):
            (receiver.fault, receiver.failingSince, receiver.deliveredAt) = ("", nil, now)
            for index in incidents.indices where incidents[index].event <= event {
                incidents[index].pendingReceivers.removeAll { $0 == receiver.name }
            }
        }
        receivers[place] = receiver
    }
}

extension NotificationReceiver {
    var isPinged: Bool { target.format == .ping }

    func hasSettings(of other: NotificationReceiver) -> Bool { name == other.name && target == other.target }

    /// Only the other receivers hear that one fails.
    fileprivate func gets(_ incident: Incident) -> Bool {
        !isPinged && !(incident.kind == Problem.Kind.receiverFailing.name && incident.name == name)
    }
}

extension Incident {
    init(_ listed: Docker.ClusterProblem, now: Timestamp) {
        func line(_ text: String) -> String { text.singleLine(bytes: NotificationLimits.lineBytes) }
        self.init()
        (problem, kind, object, isFailure) = (listed.ID, listed.Kind, listed.Object, listed.isFailure)
        (name, stack, summary) = (line(listed.Name), line(listed.Stack ?? ""), line(listed.Summary))
        since = listed.Since.flatMap { Timestamp(rfc3339: $0) } ?? now
        let findings = listed.Details + listed.Consequences.map { "- \($0.Summary)" }
        let remedies = listed.Remedies.map { line("\($0.Purpose): \($0.Command)") }
            .fitting(bytes: NotificationLimits.detailBytes / 2)
        lines = findings.map(line).fitting(bytes: NotificationLimits.detailBytes - remedies.textBytes) + remedies
    }
}
