import ClusterModel
import Primitives

/// Decides which receiver gets a request, and when. Pure. Each receiver has at most one request under way, with all its
/// pending events, and a backoff of its own.
struct DeliverySchedule: Sendable {
    struct Attempt: Hashable, Sendable {
        var receiver: NotificationReceiver
        /// Empty for a ping.
        var incidents: [Incident]

        /// A line for the log if the request has failed for a new reason.
        func warning(after outcome: NotificationOutcome) -> String? {
            guard case .failed(let reason, _, _, _) = outcome, reason != receiver.fault else { return nil }
            return "receiver \(receiver.name) has not accepted a notification: \(reason)"
        }
    }

    private struct Lane {
        var receiver: NotificationReceiver
        var isBusy = false
        var failures = 0
        var notBefore = Instant(nanoseconds: 0)
    }

    private var lanes: [String: Lane] = [:]
    /// The results that are not stored yet, oldest first. Their receivers get no request meanwhile.
    private(set) var receipts: [DeliveryReceipt] = []

    mutating func onStored() { receipts = [] }

    /// - Parameter interval: the time until the next call.
    mutating func start(_ stored: Notifications, interval: Duration, now: Instant) -> [Attempt] {
        lanes = lanes.filter { $0.value.isBusy || stored.receivers.contains(where: $0.value.receiver.hasSettings) }
        var attempts: [Attempt] = []
        for receiver in stored.receivers {
            var lane = lanes[receiver.name] ?? Lane(receiver: receiver)
            if lane.isBusy || receipts.contains(where: { $0.receiver.name == receiver.name }) { continue }
            // A successful test has cleared the fault.
            if lane.failures >= NotificationLimits.failuresBeforeFault, receiver.fault.isEmpty {
                lane = Lane(receiver: receiver)
            }
            let incidents = stored.pending(for: receiver.name)
            if lane.notBefore <= now, receiver.isPinged || !incidents.isEmpty {
                lane.isBusy = true
                // A ping comes early rather than late.
                if receiver.isPinged { lane.notBefore = now + (receiver.target.pingInterval - interval) }
                attempts.append(Attempt(receiver: receiver, incidents: incidents))
            }
            lanes[receiver.name] = lane
        }
        return attempts
    }

    mutating func finish(_ attempt: Attempt, _ outcome: NotificationOutcome, interval: Duration, now: Instant) {
        let receiver = attempt.receiver
        guard var lane = lanes[receiver.name] else { return }
        lane.isBusy = false
        switch outcome {
        case .accepted:
            lane.failures = 0
            let event = attempt.incidents.map(\.event).max()
            receipts.append(
                DeliveryReceipt(receiver: receiver, finding: event.map { .delivered(event: $0) } ?? .pinged))
        case .failed(let reason, let retryAfter, _, _):
            var backoff = Backoff(first: interval, ceiling: NotificationLimits.longestBackoff)
                .pause(after: lane.failures + 1)
            if receiver.isPinged { backoff = min(backoff, receiver.target.pingInterval) }
            let longest =
                receiver.target.format == .discord
                ? NotificationLimits.longestDiscordRetryAfter : NotificationLimits.longestRetryAfter
            lane.notBefore = now + max(backoff, min(retryAfter ?? .zero, longest))
            lane.failures += 1
            if lane.failures >= NotificationLimits.failuresBeforeFault {
                receipts.append(DeliveryReceipt(receiver: receiver, finding: .failing(reason)))
            }
        }
        lanes[receiver.name] = lane
    }
}
