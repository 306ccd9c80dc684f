import Glibc
import LaunchProtocol
import LinuxSystem
import Primitives

/// The directories and cgroups of one container.
struct ContainerPaths: Sendable {
    let id: String
    let stateFolder: String
    let runFolder: String
    let cgroup: Cgroup
    let supervisors: Cgroup

    /// - Parameter cgroupParent: as ``ContainerConfiguration/cgroupParent``.
    init(id: String, settings: RuntimeSettings, layout: CgroupLayout, cgroupParent: String) {
        self.id = id
        stateFolder = settings.stateFolder + "/" + id
        runFolder = settings.runFolder + "/" + id
        let own = Cgroup(layout: layout, path: settings.cgroupParent).child("containers")
        let above =
            cgroupParent.hasPrefix("/")
            ? String(cgroupParent.drop { $0 == "/" }) : own.path + (cgroupParent.isEmpty ? "" : "/" + cgroupParent)
        let placed = Cgroup(layout: layout, path: above + "/" + id)
        let former = Cgroup(layout: layout, path: ContainerPaths.usualParent).child("containers").child(id)
        cgroup = former != placed && former.exists && !placed.exists ? former : placed
        supervisors = ContainerPaths.supervisors(settings: settings, layout: layout)
    }

    static func supervisors(settings: RuntimeSettings, layout: CgroupLayout) -> Cgroup {
        Cgroup(layout: layout, path: settings.cgroupParent).child("supervisors")
    }

    /// A file in the container's directory that records a non-default cgroup parent.
    static let parentFile = "cgroup-parent"

    /// The default cgroup parent. Containers are still found here if they were started before the daemon was given
    /// another parent, for example by its package.
    private static let usualParent = "swarm"

    var logPath: String { stateFolder + "/container-json.log" }

    /// Validates an id, which becomes the name of directories and cgroups.
    static func check(id: String) throws(Failure) {
        let isFit = id.utf8.allSatisfy { $0.isLetterOrDigit || "-_.".utf8.contains($0) }
        guard isFit, !id.isEmpty, id.utf8.count <= 128, !id.hasPrefix(".") else {
            throw Failure(.invalidArgument, "invalid container id \"\(id)\": letters, digits, '.', '_' and '-' only")
        }
    }

    /// The cgroup directories to pass to the supervisor.
    var placement: CgroupPlacement {
        var legacy: [KeyValue] = []
        var memoryEvents: String?
        switch cgroup.layout {
        case .unified(let root): memoryEvents = root + "/" + cgroup.path + "/memory.events"
        case .legacy(let hierarchies, _):
            for hierarchy in hierarchies {
                let name = hierarchy.root.split(separator: "/").last.map(String.init) ?? hierarchy.root
                let folder = hierarchy.root + "/" + cgroup.path
                legacy.append(KeyValue(name, folder))
                if hierarchy.controllers.contains("memory") { memoryEvents = folder + "/memory.oom_control" }
            }
        }
        let supervisor = supervisors.legacyFolders + [supervisors.unifiedFolder].compactMap { $0 }
        return CgroupPlacement(
            unified: cgroup.unifiedFolder, legacy: legacy, supervisor: supervisor, memoryEvents: memoryEvents)
    }
}

/// Kills a container through its state record, if its supervisor is gone or unresponsive. Blocks.
extension ContainerPaths {
    /// Kills all processes in the container, and resumes a stopped supervisor so that it records the exit.
    func killContainer() {
        if let state = SupervisorRecords.readState(stateFolder) {
            // Errors are ESRCH: the process has already exited.
            try? state.process.send(Signal.kill)
            try? state.supervisor.send(Signal.proceed)
        }
        cgroup.killAll()
    }

    /// Writes an empty exit record if the supervisor left none, because log followers wait for it.
    func noteLoss() {
        // If the directory is missing, so is the log.
        _ = try? File.open(stateFolder + "/" + ExitRecord.fileName, O_WRONLY | O_CREAT, mode: 0o600)
    }

    func killSupervisor() {
        guard let state = SupervisorRecords.readState(stateFolder) else { return }
        try? state.supervisor.send(Signal.kill)
    }
}
