import ClusterModel
import Primitives

/// Why a task waits for the folder of a bind.
struct FolderWait: Equatable {
    enum Reason: Equatable {
        case elsewhere
        /// The service's other replicas use the folder on that node.
        case shared
        case unanswered
        case unmounted
        case onlyInBackup
        /// The path is named like a file, and this service may write to its folder.
        case unwritten(by: String)
        /// The node with this host name has a copy, which the task must not use.
        case copy(on: String, CopyFault)
        /// It is not final for another service's folder, which may have been created since the node's answer.
        case gone(isFinal: Bool)
    }

    enum CopyFault { case unread, changing, different, outdated, unsealed }

    let reason: Reason
    let path: String
    let node: NodeID
    let hostname: String

    /// Whether the wait ends without the operator.
    var isTransient: Bool {
        switch reason {
        case .copy(_, .unread), .copy(_, .changing), .unwritten: true
        default: false
        }
    }

    /// Nil for a replica that waits for the others' node, since `volume release` does not part them.
    var cause: Cause? {
        if reason == .shared { return nil }
        if reason == .onlyInBackup { return Cause(TaskCause.volumeMissing, subject: path) }
        return reason == .unmounted || reason == .gone(isFinal: true)
            ? Cause(TaskCause.bindMissing) : Cause(TaskCause.folderUnavailable, subject: hostname)
    }

    /// - Parameters:
    ///   - obstacle: why the node does not take the task, to follow its name.
    ///   - creates: whether another node would create the folder.
    func text(for service: String, obstacle: String, creates: Bool, isFile: Bool) -> String {
        let tool = isFile ? "touch" : "mkdir"
        let release = "\(Remedy.releaseFolder(service, hostname))"
        let anyway = "or start the task on these files: \(release)"
        return switch reason {
        case .elsewhere:
            "its folder \(path) is on node \(hostname), which \(obstacle); copy the folder to another node, or let the "
                + "task start without its files: \(creates ? "" : "\(tool) there, and ")\(release)"
        case .shared:
            "it shares the folder \(path) with the replicas on node \(hostname), which \(obstacle); with the label "
                + "\(SlotHomes.label)=false it starts elsewhere, on other files"
        case .unwritten(let writer):
            "waiting up to \(FolderLimits.fileTimeoutSeconds) s for \(writer) to write the file \(path), which otherwise "
                + "becomes a folder"
        case .unanswered:
            "its folder \(path) may be on node \(hostname), which \(obstacle); if it is not, create the folder on "
                + "another node with \(tool)"
        case .copy(let other, .unread): "the copy of its folder \(path) on node \(other) is being checked"
        case .copy(let other, .changing): "the copy of its folder \(path) on node \(other) is still being written"
        case .copy(let other, .different):
            "its folder \(path) is on node \(hostname), which \(obstacle), and the copy on node \(other) differs from "
                + "it; finish the copy or replace it with a new one, \(anyway)"
        case .copy(let other, .outdated):
            "its folder \(path) on node \(other) is older than the copy that it has used since on node \(hostname); "
                + "bring that copy or its node back, \(anyway)"
        case .copy(let other, .unsealed):
            "the copy of its folder \(path) on node \(other) may be incomplete or older than the one on node \(hostname), "
                + "which \(obstacle); to start the task on the copy, run touch on that folder, or \(release)"
        case .onlyInBackup:
            "its folder \(path) has not come back to node \(hostname); create it there with \(tool) to start empty"
        case .unmounted:
            "the disk of its folder \(path) is not mounted on node \(hostname); mount it, or put the files back"
        case .gone:
            "its folder \(path) is missing on node \(hostname), where it was in use; put it back, or create it there "
                + "with \(tool) to start empty"
        }
    }
}
