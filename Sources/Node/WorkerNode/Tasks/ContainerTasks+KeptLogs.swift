import AgentCore
package import ClusterMessages
import ClusterModel
import ContainerRuntime
import LaunchProtocol
import LinuxSystem
import NodeExchange
import Primitives
package import TaskLogs

extension ContainerTasks {
    /// Copies the end of a container's log before its removal.
    func keepLog(of record: TaskRecord) async throws {
        let lines = try runtime.log(of: ContainerTasks.containerID(of: record.task.id))
        await keptLogs.keep(describeLog(of: record)) { try lines.lastRecords(upTo: KeptLogLimits.taskBytes) }
    }

    /// The logs that a manager asks for besides those of the tasks that it knows. The agent may not have removed the
    /// container of a forgotten task yet.
    package func formerLogs(for request: LogsRequest) async throws -> [KeptLog] {
        guard let wanted = request.kept else { return [] }
        var seen = Set(request.tasks)
        let waiting = records.all.filter { record in
            (record.isForgotten || record.phase == .ended || record.phase == .removing)
                && !seen.contains(record.task.id) && !record.task.isOfCommand
                && (wanted.services.contains(record.task.serviceID)
                    || !wanted.stack.isEmpty && record.task.spec.stack == wanted.stack)
        }
        let found = (try await keptLogs.all() + waiting.map(describeLog)).filter { log in
            seen.insert(log.id).inserted && log.isSelected(by: wanted) && log.ended >= request.since ?? .zero
        }
        guard wanted.isOfBuilds, request.since == nil, request.until == nil else { return found }
        return Dictionary(grouping: found, by: \.series).values.compactMap { $0.max { $0.ended < $1.ended } }
    }

    private func describeLog(of record: TaskRecord) -> KeptLog {
        let (task, times) = (record.task, times(of: record.task.id))
        let ended = times.exit?.finishedAt ?? Clock.wallTime
        return KeptLog(
            id: task.id, service: task.serviceID, stack: task.spec.stack, series: task.serviceName, slot: task.slotName,
            version: task.isOfJob ? 0 : task.serviceVersion, hasFailed: record.status.state == .failed,
            began: times.createdAt ?? ended, ended: ended)
    }
}
