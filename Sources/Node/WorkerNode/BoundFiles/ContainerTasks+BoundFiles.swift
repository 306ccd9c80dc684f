import AgentCore
public import ClusterModel
import ContainerRuntime
import LinuxSystem
import Logging
public import Primitives

/// See ``BoundFiles``.
extension ContainerTasks {
    /// Starts the task's program, after hashing its bound files.
    func startProgram(of task: ClusterTask, in container: Container) async throws {
        let spec = asOnThisNode(task).spec
        if spec.container.mounts.contains(where: { $0.boundPath != nil }) {
            do {
                try await OwnThread.run("binds") { [self, pid = container.pid] in
                    try boundFiles.begin(folder(of: task.id), pid: pid, spec: spec, sockets: sockets)
                }
            } catch { log.warning("task \(task.name) is not replaced if its bound files are edited: \(error)") }
        }
        await watchWrites(of: task, in: container, startedAt: nil)
        try await container.start()
    }

    /// See ``BindWrites``. Only a replica can stay with a folder.
    private func watchWrites(of task: ClusterTask, in container: Container, startedAt: Timestamp?) async {
        let mounts = asOnThisNode(task).spec.container.mounts
        guard task.slot > 0, !task.isOfJob, mounts.contains(where: { !$0.readOnly && $0.dataPath != nil }) else {
            return
        }
        do {
            try await OwnThread.run("binds") { [self, pid = container.pid] in
                try bindWrites.begin(task.id, pid: pid, mounts: mounts, startedAt: startedAt)
            }
        } catch { log.warning("cannot tell whether task \(task.name) writes to its binds: \(error)") }
    }

    /// The targets of the binds to which a container has written until its exit.
    func finalWrites(of task: TaskID) async -> [String] {
        guard bindWrites.news(of: task) != nil else { return [] }
        defer { bindWrites.forget(task) }
        return (try? await OwnThread.run("binds") { [self] in bindWrites.finalTargets(of: task) }) ?? []
    }

    func resumeBoundFiles(of tasks: [TaskID]) async throws {
        try await OwnThread.run("binds") { [self] in
            for task in tasks { boundFiles.resume(folder(of: task)) }
        }
        for id in tasks {
            guard let task = records[id]?.task, let container = container(of: id), let start = container.startedAt
            else { continue }
            await watchWrites(of: task, in: container, startedAt: start)
        }
    }

    /// Returns at once, so that a slow disk does not delay the report of an exit.
    func forgetBoundFiles(of task: TaskID) {
        guard boundFiles.knows(folder(of: task)) else { return }
        // Without a thread, the container's removal tries again.
        try? SystemThread.start(name: "binds") { [self] in boundFiles.end(folder(of: task)) }
    }

    /// For the target of each file that was hashed at the task's start, whether its source has been edited since.
    ///
    /// - Parameter replaced: the targets whose source is another file now, which a bind of that file cannot have done.
    public func editedFiles(of task: TaskID, replaced: Set<String>) async throws -> [String: Bool] {
        guard boundFiles.knows(folder(of: task)) else { return [:] }
        return try await OwnThread.run("binds") { [self] in
            boundFiles.edits(in: folder(of: task)) { entry in
                let names = entry.source.pathNames.dropLast(replaced.contains(entry.target) ? 1 : 0)
                return records.all.flatMap { asOnThisNode($0.task).spec.container.mounts }.contains { mount in
                    !mount.readOnly && mount.boundPath.map { names.starts(with: $0.pathNames) } == true
                }
            }
        }
    }
}
