package import ClusterModel
import ClusterState
package import DockerSchema
import Primitives

/// Sends messages to receivers, and stores what was sent.
package struct Courier: Sendable {
    let cluster: any StatePort
    private let notifications: (any NotificationPort)?

    package init(cluster: any StatePort, notifications: (any NotificationPort)?) {
        self.cluster = cluster
        self.notifications = notifications
    }

    package func test(receiver name: String, of stored: Cluster) async throws {
        let receiver = try stored.notifications.receiver(named: name)
        let outcome = await deliver(
            NotificationMessage(cluster: stored.id, receiver: receiver, incidents: []),
            refusalBytes: NotificationLimits.refusalBytes)
        try Task.checkCancellation()
        var receipt = DeliveryReceipt(receiver: receiver, finding: receiver.isPinged ? .pinged : .delivered(event: 0))
        if case .failed(let reason, _, _, _) = outcome { receipt.finding = .failing(reason) }
        try await updateNotifications { $0.record(receipt, now: cluster.now()) }
        if case .failed(let reason, _, let answer, let recipient) = outcome {
            let said = RefusalText(url: receiver.target.url, authorization: receiver.target.authorization).line(
                of: answer)
            throw Failure(
                .failedPrecondition,
                "receiver \(name) has not accepted the test: \(reason). To change it: \(Remedy.addReceiver.line(name))"
                    + (recipient.map { "\nThe refused recipient: \($0)" } ?? "")
                    + (said.isEmpty ? "" : "\nIts answer: \(said)"))
        }
    }

    func deliver(_ message: NotificationMessage, refusalBytes: Int = 0) async -> NotificationOutcome {
        guard let notifications else { return .failed(reason: "this engine sends no notifications", retryAfter: nil) }
        do {
            var request = try message.request()
            request.refusalBytes = refusalBytes
            return await notifications.send(request)
        } catch {
            return .failed(reason: "the message cannot be encoded: \(error)", retryAfter: nil)
        }
    }

    /// Changes the record of what was sent. Unlike a user's write, it adds nothing to the audit log.
    ///
    /// - Parameter read: a state that the caller has just read, for the first attempt.
    @discardableResult
    func updateNotifications(from read: Cluster? = nil, _ change: (inout Notifications) -> Void) async throws -> Cluster
    {
        var (current, attempt) = (read, 1)
        while true {
            if current == nil { current = try await cluster.tables().cluster }
            guard var stored = current else { throw Failure(.unavailable, "This node is not part of a swarm") }
            if !stored.notifications.receivers.isEmpty { change(&stored.notifications) }
            if stored.notifications == current?.notifications { return stored }
            do {
                _ = try await cluster.propose(
                    Transaction([.update(.cluster(stored), bySpec: false)], time: cluster.now()))
                return stored
            } catch let failure as Failure where failure.code == .conflict && attempt < NotificationLimits.writeAttempts
            {
                (current, attempt) = (nil, attempt + 1)
            }
        }
    }
}

extension Docker.ReceiverStatus {
    package init(_ receiver: NotificationReceiver, in stored: Notifications) {
        self.init(
            Name: receiver.name, Format: receiver.target.format.name, Pending: stored.pending(for: receiver.name).count)
        PingSeconds = receiver.isPinged ? receiver.target.pingInterval.components.seconds : nil
        (DeliveredAt, FailingSince) = (receiver.deliveredAt?.rfc3339, receiver.failingSince?.rfc3339)
        Fault = receiver.fault.isEmpty ? nil : receiver.fault
    }
}
