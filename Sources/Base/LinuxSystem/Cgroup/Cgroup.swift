import Glibc

/// A cgroup in every hierarchy of the node, with one interface for v1 and v2.
///
/// The value only names directories; `create` and `remove` manage them.
public struct Cgroup: Hashable, Sendable {
    public let layout: CgroupLayout
    /// The path below the mount points, without leading or trailing slash: `swarm/tasks/ID`.
    public let path: String

    public init(layout: CgroupLayout, path: String) {
        self.layout = layout
        self.path = path.split(separator: "/").joined(separator: "/")
    }

    /// A group inside this one.
    public func child(_ name: String) -> Cgroup { Cgroup(layout: layout, path: path + "/" + name) }

    /// An error with the file that it occurred on.
    public struct Failure: Error, Hashable, Sendable, CustomStringConvertible {
        public var path: String
        public var errno: Errno

        public var description: String { "cgroup \(path): \(errno)" }
    }

    /// The directory in the v2 hierarchy, if there is one.
    public var unifiedFolder: String? {
        switch layout {
        case .unified(let root): root + "/" + path
        case .legacy(_, let unified): unified.map { $0 + "/" + path }
        }
    }

    /// The directories in the v1 hierarchies.
    public var legacyFolders: [String] { hierarchies.map { $0.root + "/" + path } }

    private var hierarchies: [CgroupLayout.Hierarchy] {
        if case .legacy(let hierarchies, _) = layout { hierarchies } else { [] }
    }

    /// The v1 directory of a controller.
    func legacyFolder(_ controller: String) -> String? {
        hierarchies.first { $0.controllers.contains(controller) }.map { $0.root + "/" + path }
    }

    var folders: [String] { legacyFolders + (unifiedFolder.map { [$0] } ?? []) }

    public var exists: Bool { folders.contains(where: File.exists) }

    // MARK: Creating

    /// Creates the directories and their parents, and enables the controllers for them.
    public func create() throws(Failure) {
        var attempt = 1
        while true {
            var made: [String] = []
            do throws(Failure) { return try create(&made) } catch {
                // A concurrent `visit` may have removed an empty parent.
                guard error.errno == .noSuchFile, attempt < Cgroup.attempts else { throw error }
                attempt += 1
            }
        }
    }

    private static let attempts = 8

    /// Runs `body` while the group exists. Directories created for that are removed again, unless they are in use by
    /// then.
    public func visit<Value>(_ body: () -> Value) throws(Failure) -> Value {
        var made: [String] = []
        defer { for folder in made.reversed() { rmdir(folder) } }
        try create(&made)
        return body()
    }

    /// - Parameter made: receives the directories that were created, parents first.
    private func create(_ made: inout [String]) throws(Failure) {
        for hierarchy in hierarchies {
            try Cgroup.createFolder(hierarchy.root, path, &made) { (above, folder) throws(Failure) in
                // A v1 cpuset starts empty, and no process can enter an empty one (cpuset(7)).
                guard hierarchy.controllers.contains("cpuset") else { return }
                for file in ["cpuset.cpus", "cpuset.mems"] { try Cgroup.inherit(file, from: above, to: folder) }
            }
        }
        guard let root = unifiedRoot else { return }
        try Cgroup.createFolder(root, path, &made) { (above, _) throws(Failure) in
            if case .unified = layout { try Cgroup.enableControllers(in: above) }
        }
    }

    private var unifiedRoot: String? {
        switch layout {
        case .unified(let root): root
        case .legacy(_, let unified): unified
        }
    }

    private static func createFolder(
        _ root: String, _ path: String, _ made: inout [String],
        prepare: (_ above: String, _ folder: String) throws(Failure) -> Void
    ) throws(Failure) {
        var above = root
        for name in path.split(separator: "/") {
            let folder = above + "/" + name
            if mkdir(folder, 0o755) == 0 {
                made.append(folder)
            } else if Errno.current != .exists {
                throw Failure(path: folder, errno: Errno.current)
            }
            try prepare(above, folder)
            above = folder
        }
    }

    private static func inherit(_ file: String, from above: String, to folder: String) throws(Failure) {
        let own = try read(folder, file)
        guard own.isEmpty else { return }
        try write(folder, file, try read(above, file))
    }

    private static let wantedControllers = ["cpuset", "cpu", "io", "memory", "pids"]

    /// Enables the available controllers for child groups.
    private static func enableControllers(in folder: String) throws(Failure) {
        let there = try read(folder, "cgroup.controllers").split(separator: " ").map(String.init)
        let enabled = try read(folder, "cgroup.subtree_control").split(separator: " ").map(String.init)
        for controller in wantedControllers where there.contains(controller) && !enabled.contains(controller) {
            try write(folder, "cgroup.subtree_control", "+" + controller)
        }
    }

    // MARK: Limits

    /// Writes the limits.
    ///
    /// - Returns: the limits that this kernel does not support, named as `docker run` options.
    @discardableResult
    public func apply(_ limits: CgroupLimits) throws(Failure) -> [String] {
        if limits.realtimeRuntimeMicroseconds ?? 0 > 0 { try openRealtimeAbove() }
        var postponed: [(folder: String, setting: CgroupSetting.Alternative)] = []
        for (folder, setting) in settings(for: limits) {
            guard let folder, let known = Cgroup.known(setting, in: folder) else { continue }
            do throws(Failure) {
                try Cgroup.write(folder, known.name, known.value)
            } catch {
                // Retry after the other settings. The memory limit may not exceed the memory-plus-swap limit, so the
                // valid order of the two depends on their old values.
                guard error.errno == .invalidArgument else { throw error }
                postponed.append((folder, known))
            }
        }
        for (folder, setting) in postponed { try Cgroup.write(folder, setting.name, setting.value) }
        return missing(limits)
    }

    /// The limits that this kernel does not support, named as `docker run` options. The group must exist.
    public func missing(_ limits: CgroupLimits) -> [String] {
        var options: [String] = []
        for (folder, setting) in settings(for: limits) where !options.contains(setting.option) {
            if let folder, Cgroup.known(setting, in: folder) != nil { continue }
            options.append(setting.option)
        }
        return options
    }

    /// The settings with their directories; a directory is nil if this node lacks the controller.
    private func settings(for limits: CgroupLimits) -> [(folder: String?, setting: CgroupSetting)] {
        if case .unified(let root) = layout { return limits.unifiedSettings.map { (root + "/" + path, $0) } }
        return CgroupLimits.legacyControllers.flatMap { controller in
            limits.legacySettings(controller: controller).map { (legacyFolder(controller), $0) }
        }
    }

    private static func known(_ setting: CgroupSetting, in folder: String) -> CgroupSetting.Alternative? {
        setting.files.first { File.exists(folder + "/" + $0.name) }
    }

    /// Refuses every device that no rule allows.
    public func restrictDevices(to rules: [DeviceRule]) throws(Failure) {
        if let folder = legacyFolder("devices") {
            try Cgroup.write(folder, "devices.deny", "a")
            for rule in rules { try Cgroup.write(folder, "devices.allow", rule.description) }
        } else if let folder = unifiedFolder {
            do throws(Errno) {
                try DeviceProgram.attach(rules, toFolder: folder)
            } catch { throw Failure(path: folder + " (device program)", errno: error) }
        } else {
            throw Failure(
                path: "\(path): cannot restrict devices: neither cgroup v2 nor the v1 devices controller is mounted",
                errno: .noDevice)
        }
    }

    // MARK: Members

    /// Moves a process (0: the caller) into the group of every tree.
    public func add(process pid: Int32) throws(Failure) {
        for folder in folders { try Cgroup.write(folder, "cgroup.procs", "\(pid)") }
    }

    /// The processes in the group and the groups below it, as pids of the reader's namespace, sorted.
    public var processes: [Int32] { Cgroup.processes(in: folders) }

    private static func processes(in folders: [String]) -> [Int32] {
        var found: Set<Int32> = []
        for folder in folders {
            let own = (try? File.readText(folder + "/cgroup.procs")) ?? ""
            found.formUnion(own.split(separator: "\n").compactMap { Int32($0) })
            found.formUnion(processes(in: children(of: folder)))
        }
        return found.sorted()
    }

    private static func children(of folder: String) -> [String] {
        ((try? File.names(in: folder)) ?? []).map { folder + "/" + $0 }.filter(File.isDirectory)
    }

    /// Sends SIGKILL to every member. They may still be there when this returns.
    public func killAll() {
        Cgroup.kill(unified: unifiedFolder, legacy: legacyFolders)
        // Processes frozen by the v1 freezer die only after they are thawed.
        if unifiedFolder == nil { try? thaw() }
    }

    /// Sends SIGKILL to every member of the group with these directories.
    ///
    /// - Returns: the number of members.
    @discardableResult
    public static func kill(unified: String?, legacy: [String]) -> Int {
        let members = processes(in: legacy + (unified.map { [$0] } ?? []))
        // cgroup.kill also catches processes that are forked meanwhile.
        if let unified { try? File.writeValue(unified + "/cgroup.kill", "1") }
        for pid in members where pid > 0 { Glibc.kill(pid, SIGKILL) }
        return members.count
    }

    /// Kills remaining processes and removes the groups, children first. Succeeds if they do not exist.
    ///
    /// Blocks for at most the deadline: the kernel keeps a group busy until its last process has been reaped.
    public func remove(deadlineMilliseconds: Int = 5_000) throws(Failure) {
        var waited = 0
        while true {
            var busy: Failure?
            for folder in folders {
                do throws(Failure) { try Cgroup.removeFolder(folder) } catch {
                    if error.errno != .busy { throw error }
                    busy = error
                }
            }
            guard let busy else { return }
            guard waited < deadlineMilliseconds else { throw busy }
            killAll()
            let step = 2
            usleep(UInt32(step * 1_000))
            waited += step
        }
    }

    private static func removeFolder(_ folder: String) throws(Failure) {
        // Most groups have no children, and finding that out takes a stat(2) for each of their files.
        if rmdir(folder) == 0 { return }
        for child in children(of: folder) { try removeFolder(child) }
        if rmdir(folder) == -1, Errno.current != .noSuchFile { throw Failure(path: folder, errno: Errno.current) }
    }

    // MARK: Files

    /// Gives the ancestors a real-time CPU budget: a v1 group draws it from its parent, and a new parent has none. Not
    /// all kernels support this.
    private func openRealtimeAbove() throws(Failure) {
        let file = "cpu.rt_runtime_us"
        guard var above = hierarchies.first(where: { $0.controllers.contains("cpu") })?.root,
            File.exists(above + "/" + file)
        else { return }
        for name in path.split(separator: "/").dropLast() {
            let folder = above + "/" + name
            if try Cgroup.read(folder, file) == "0" { try Cgroup.write(folder, file, try Cgroup.read(above, file)) }
            above = folder
        }
    }

    static func read(_ folder: String, _ file: String) throws(Failure) -> String {
        do throws(Errno) {
            let text = try File.readText(folder + "/" + file)
            return String(text.reversed().drop { $0.isWhitespace }.reversed())
        } catch {
            throw Failure(path: folder + "/" + file, errno: error)
        }
    }

    static func write(_ folder: String, _ file: String, _ value: String) throws(Failure) {
        do throws(Errno) {
            try File.writeValue(folder + "/" + file, value)
        } catch {
            throw Failure(path: folder + "/" + file + " = " + value, errno: error)
        }
    }
}
