import AgentCore
public import ClusterModel
import ContainerRuntime
import LaunchProtocol
import LinuxSystem
import Primitives
public import WorkerNode

/// Finds what the running tasks have not got. It reads their containers, so it also covers those of an earlier daemon.
public struct TaskShortfalls: Sendable {
    private var known: [TaskID: [Shortfall]] = [:]
    private var fstab = ""
    /// The second servers of databases; nil if a search is due.
    private var servers: [Shortfall]?
    private var databaseFiles = BoundDatabaseFiles()

    public init() {}

    public mutating func forgetFindings() { (known, servers) = (known.filter { $0.value.isEmpty }, nil) }

    /// Returns one shortfall for each service and kind. A task is read once, and again when fstab changes.
    public mutating func measure(_ tasks: ContainerTasks?) async -> [Shortfall] {
        guard let tasks else { return [] }
        let running = tasks.records.all.filter {
            $0.status.state == .running
                && (!$0.task.spec.container.mounts.isEmpty || $0.task.spec.container.userNamespace != .host)
        }.map(\.task)
        let text = running.isEmpty ? "" : (try? File.readText("/etc/fstab")) ?? ""
        let ids: Set<TaskID> = exchange(&fstab, with: text) == text ? Set(running.map(\.id)) : []
        known = known.filter { ids.contains($0.key) }
        let new = running.filter { known[$0.id] == nil }
        // After an error the tasks stay unknown, so that the next call reads them.
        if !new.isEmpty, let read = try? await OwnThread.run("shortfalls", { try Self.read(new, tasks, fstab: text) }) {
            known.merge(read) { $1 }
        }
        let files = await databaseFiles.measure(running, tasks, isDue: servers == nil)
        let databases = servers == nil ? running.filter(\.isSoleServer).sorted { $0.id < $1.id } : []
        let outside = databases.isEmpty ? [] : await tasks.outsideServers()
        var shared = servers ?? []
        for task in databases {
            guard let server = await tasks.server(of: task, among: outside) else { continue }
            let reason = "\(server.name) serves the same files, and two servers destroy them"
            let remedy = "Stop one, and check the data\(server.advice)."
            shared.append(.init(.secondServer, reason: reason, remedy: remedy, service: task.serviceID))
        }
        servers = shared
        var found: [Shortfall] = []
        for item in shared + files + known.filter({ !$0.value.isEmpty }).keys.sorted().flatMap({ known[$0] ?? [] })
        where !found.contains(where: { $0.service == item.service && $0.kind == item.kind }) {
            found.append(item)
        }
        return found
    }

    private static func read(_ new: [ClusterTask], _ tasks: ContainerTasks, fstab: String) throws
        -> [TaskID: [Shortfall]]
    {
        let points = BareMountPoint.all(fstab: fstab, mounts: try MountInfo.ofProcess("self"))
        var found: [TaskID: [Shortfall]] = [:]
        for task in new {
            guard let container = tasks.container(of: task.id),
                let mounts = try? MountInfo.ofProcess("\(container.pid)")
            else { continue }
            var own = points.compactMap { $0.shortfall(of: task.serviceID, mounts: mounts) }
            let folder = tasks.folder(of: task.id)
            let users = Shortfall(
                .userNamespace,
                reason: (try? File.readText("\(folder)/\(ContainerHost.refusalFile)"))
                    ?? "the first line of its log says why",
                remedy: "Remove that cause, or accept it with userns_mode: host. If it is a file system, use one "
                    + "that maps owners, such as ext4, XFS, Btrfs or ZFS 2.2.", service: task.serviceID)
            if users.weakens(task.spec), !File.exists("\(folder)/\(LaunchConfiguration.idMapFile)") {
                own.append(users)
            }
            found[task.id] = own
        }
        return found
    }
}

/// The folder beneath a file system that fstab mounts at boot. A container keeps it even if the machine mounts later.
struct BareMountPoint {
    private let path: String
    private let isMounted: Bool
    /// The file system that holds the folder, and the folder's path in it.
    private let device: String
    private let root: [Substring]

    static func all(fstab: String, mounts: [MountInfo]) -> [BareMountPoint] {
        let entries = FolderProbe.Disks.entries(of: fstab, present: mounts.map(\.mountPoint.pathNames))
        return entries.filter(\.isAutomatic).compactMap { entry -> BareMountPoint? in
            let names = entry.names
            let above = mounts.reversed().filter { names.dropLast().starts(with: $0.mountPoint.pathNames) }
            guard let holder = above.max(by: { $0.mountPoint.count < $1.mountPoint.count }) else { return nil }
            let root = holder.root.pathNames + Array(names.dropFirst(holder.mountPoint.pathNames.count))
            // A folder may be bound onto itself, to change its options.
            let cover = mounts.last { $0.mountPoint.pathNames == names }
            if let cover, cover.device == holder.device, cover.root.pathNames.starts(with: root) { return nil }
            return BareMountPoint(
                path: "/" + names.joined(separator: "/"), isMounted: cover != nil, device: holder.device, root: root)
        }
    }

    /// - Parameter mounts: a container's. With propagation, the file system has covered the folder there too.
    func shortfall(of service: ServiceID, mounts: [MountInfo]) -> Shortfall? {
        let kinds = mounts.compactMap { kind(of: $0, among: mounts) }
        if kinds.isEmpty { return nil }
        let start = isMounted ? "Its files there are hidden now" : "Save its files there, which the mount will hide"
        // Only a problem has a command of its own.
        let restart =
            kinds.contains(.mount) ? "" : " Otherwise mount it, and run \(Remedy.restartService.line("SERVICE"))."
        return Shortfall(
            kinds.contains(.mount) ? .mount : .innerMount,
            reason: "\(path) is in /etc/fstab, but "
                + (isMounted ? "was mounted after the task started" : "is not mounted"),
            remedy: "\(start). If the task should run without the mount, add noauto to that line.\(restart)",
            service: service)
    }

    /// A bind of a folder above it counts too, unless that is read-only or the machine's root.
    private func kind(of mount: MountInfo, among mounts: [MountInfo]) -> Shortfall.Kind? {
        let bound = mount.root.pathNames
        let rest = root.dropFirst(bound.count)
        let isAbove = root.starts(with: bound) && !mount.isReadOnly && rest.count < path.pathNames.count
        guard mount.device == device, bound.starts(with: root) || isAbove else { return nil }
        let place = mount.mountPoint.pathNames + Array(rest)
        if mounts.contains(where: { $0.parent == mount.id && place.starts(with: $0.mountPoint.pathNames) }) {
            return nil
        }
        return bound.starts(with: root) ? .mount : .innerMount
    }
}
