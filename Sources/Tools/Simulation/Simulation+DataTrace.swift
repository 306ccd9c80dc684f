import ClusterModel
import ClusterState
import Placing
import Primitives

extension Simulation {
    /// Traces what a stored change means for volumes: the lines that the object's description gains and loses.
    func traceData(_ change: StateChange) {
        guard isTraced else { return }
        let (before, after) = (change.before?.dataLines ?? [:], change.after?.dataLines ?? [:])
        for subject in Set(before.keys).union(after.keys).sorted() where before[subject] != after[subject] {
            trace("stored: \(subject): \(after[subject] ?? "gone")")
        }
    }
}

extension ClusterObject {
    fileprivate var dataLines: [String: String] {
        var lines: [String: String] = [:]
        switch self {
        case .node(let node):
            lines["node \(node.id)"] = "\(node.status.state), \(node.spec.availability) \(node.status.message)"
            for volume in node.description?.volumes ?? [] {
                let kind =
                    volume.copy.map { "\($0.stage) copy of \($0.transfer)" } ?? "by \(volume.data?.origin ?? .task)"
                lines["\(volume.name) on \(node.id)"] = "\(volume.data?.identity.summary ?? ""), \(kind)"
            }
        case .cluster(let cluster):
            for transfer in cluster.transfers {
                lines["transfer \(transfer.id) of \(transfer.volumes) from \(transfer.source) to \(transfer.target)"] =
                    "\(transfer.phase)\(transfer.keepsCopy ? ", held" : "") \(transfer.fault)"
            }
            for lease in cluster.leases {
                lines["lease \(lease.id) of \(lease.volumes) on \(lease.node)"] =
                    "\(lease.phase)\(lease.isAcknowledged ? ", held" : "")\(lease.grantor.map { ", grantor \($0)" } ?? "")"
            }
        case .service(let service):
            if service.spec.mode.isJob {
                lines[service.spec.name] =
                    "version \(service.taskVersion), \(service.spec.schedule.map { "\($0.concurrency)" } ?? "once")"
            }
            guard let database = service.spec.task.database else { break }
            lines["\(service.spec.name) of \(database)"] =
                "\(service.spec.mode) on \(service.spec.task.volumeName ?? "no name") \(service.volumeBindings.map(\.summary))"
        case .volume(let record):
            lines["record \(record.id)"] =
                "\(record.binding.summary) of \(record.service)\(record.isProtected ? ", protected" : "")"
        case .task(let task):
            let state =
                task.status.isServing
                ? "serving" : task.status.state < .running ? "not started" : task.status.state.name
            let origin = task.spec.database ?? "version \(task.serviceVersion)"
            lines["task \(task.id) of \(task.serviceName).\(task.slot) of \(origin)"] =
                "\(state), to be \(task.desiredState)\(task.nodeID.map { " on \($0)" } ?? "") "
                + "\(task.volumeBindings.map(\.summary)) \(task.status.error)"
        default: break
        }
        return lines
    }
}

extension VolumeIdentity {
    fileprivate var summary: String { "\(lineage)/\(generation)\(handovers.last.map { "/\($0)" } ?? "")" }
}

extension VolumeBinding {
    fileprivate var summary: String {
        "\(volume) \(identity.summary) on \(node)\(choice.map { " from <\($0.source)>" } ?? "")"
    }
}
