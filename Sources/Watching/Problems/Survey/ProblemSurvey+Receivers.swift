import ClusterModel
import ClusterState
import DockerSchema
import Primitives

extension ProblemSurvey {
    func ofReceivers() -> [Problem] {
        (tables.cluster?.notifications.receivers ?? []).filter { !$0.fault.isEmpty }.map { receiver in
            let name = receiver.name
            var problem = Problem(
                .receiverFailing, .warning, of: .receiver(name), name: name,
                "Receiver \(name) does not get its \(receiver.isPinged ? "pings" : "notifications")",
                since: receiver.failingSince)
            problem.details = [.open(receiver.fault)]
            problem.remedies = [
                Docker.Remedy("Try it again", .testReceiver, name),
                Docker.Remedy("If it is gone", .removeReceiver, name),
            ]
            return problem
        }
    }
}
