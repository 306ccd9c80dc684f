import ClusterModel
import Primitives

/// A process outside of the tasks that may serve a database. `File` identifies a file by device and inode.
public struct OutsideServer<File: Hashable & Sendable>: Sendable {
    /// The ids of the containers that its cgroup names, outermost first.
    public let containers: [String]
    public var name = ""
    public var isOfCompose = false
    public var workingFolder: File?
    public var writtenFiles: [File] = []
    private let isServer: Bool

    /// Returns nil for a process of a task, or of another swarmd such as another node of a lab.
    ///
    /// - Parameter cgroups: the text of `/proc/PID/cgroup`. `tasks` and `plain` are the ids of this node's containers.
    public init?(program: String, cgroups: String, tasks: Set<String>, plain: Set<String>) {
        let words = cgroups.split { "/-.\n".contains($0) }.map(String.init)
        (containers, isServer) = (words.filter { $0.count == 64 }, ContainerSpec.isServerProcess(program))
        for (parent, id) in zip(words, words.dropFirst()) where containers.contains(id) {
            if tasks.contains(id) || parent == "containers" && !plain.contains(id) { return nil }
        }
    }

    /// The end of a message about the server.
    public var advice: String {
        let move = isOfCompose ? ". \(Remedy.migrateCompose) moves its project here with all data" : ""
        let remedy = containers.isEmpty ? "disable its unit" : "remove its container"
        return "\(move). A reboot can start a server that you have only stopped, so \(remedy)"
    }

    /// Another program of a database's container counts only if it both works and writes in the data.
    public func serves(_ data: Set<File>) -> Bool {
        let (works, writes) = (workingFolder.map(data.contains) == true, !data.isDisjoint(with: writtenFiles))
        return isServer ? works || writes : works && writes
    }
}
