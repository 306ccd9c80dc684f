import ClusterModel
import DockerSchema
import SourceSchema
import SwarmClient

/// The architectures that suit an image of a stack, and the choice of the manager that builds it. Pure.
///
/// The architecture does not depend on which manager leads, nor on which one the client is connected to.
struct BuildTarget {
    struct Machine {
        var id: String
        var hostname: String
        var architecture: String
        var isManager = true
        /// Whether it can take a build now.
        var isReady = true
        var isLabelled = false
        var isLeader = false
        /// Whether the client is connected to it.
        var isOwn = false
    }

    struct Need {
        var service: String
        var architectures: Set<String>
        /// Whether the files name the architecture. Otherwise a trial has found nodes only of these.
        var isStated = false
        /// Whether only `build.platforms` names it, which does not apply to an image that exists.
        var isOfBuild = false
    }

    var image: String
    var machines: [Machine]
    var needs: [Need] = []
    /// The architectures whose nodes have no room for some of the tasks.
    var tight: Set<String> = []
    /// The architecture of the deployed image.
    var deployed: String?
    /// Whether the tasks write to mounts, which another architecture would leave behind.
    var hasData = false

    /// Nil if any architecture suits.
    private var suitable: Set<String>? {
        let common = needs.first.map { needs.reduce($0.architectures) { $0.intersection($1.architectures) } }
        if hasData, let deployed, common?.contains(deployed) != false { return [deployed] }
        return common
    }

    func suits(_ architecture: String) -> Bool {
        suitable?.contains(Self.nodeArchitecture(for: architecture)) ?? true
    }

    /// 64-bit nodes also run 32-bit programs.
    static func nodeArchitecture(for name: String) -> String {
        ["386": "amd64", "arm": "arm64"][name] ?? Platform.goName(ofArchitecture: name)
    }

    /// - Returns: nil if no manager has a suitable architecture. A build that only adds files to a foreign image works
    ///   on any manager, so ``check(_:)`` decides then.
    func builder() throws -> Machine? {
        if suitable?.isEmpty == true {
            throw CommandFailure(
                "nothing was deployed: \(image) is built for one architecture, but \(reasons): give each architecture "
                    + "its own image name, or change platform, build.platforms or the constraints")
        }
        let managers = machines.filter { $0.isManager && suits($0.architecture) }
        if managers.isEmpty { return nil }
        let ready = managers.filter(\.isReady)
        func rank(_ architecture: String) -> (Int, Int, Int, Int, String) {
            (
                tight.contains(architecture) ? 1 : 0, architecture == deployed ? 0 : 1,
                ready.contains { $0.architecture == architecture && $0.isLabelled } ? 0 : 1,
                -machines.count { $0.architecture == architecture }, architecture
            )
        }
        guard let architecture = ready.map(\.architecture).min(by: { rank($0) < rank($1) }) else {
            let names = managers.map(\.hostname).sorted().joined(separator: " or ")
            throw CommandFailure(
                "nothing was deployed: \(image) must be built on \(names), which is down: start it, "
                    + "or promote another node of its architecture", status: .unreachable)
        }
        func order(_ manager: Machine) -> (Int, Int, Int, String) {
            (manager.isOwn ? 0 : 1, manager.isLabelled ? 0 : 1, manager.isLeader ? 1 : 0, manager.hostname)
        }
        return ready.filter { $0.architecture == architecture }.min { order($0) < order($1) }
    }

    /// Refuses an image that its services cannot run. The deployed architecture passes while its nodes are down or full.
    func check(_ built: String) throws {
        let architecture = Self.nodeArchitecture(for: built)
        let isKept = architecture == deployed && needs.allSatisfy { !$0.isStated || $0.architectures == [architecture] }
        if isKept || suits(architecture) { return }
        let remedy =
            machines.contains { $0.isManager && suits($0.architecture) }
            ? "deploy with --build, and use a base image that exists for that architecture"
            : "managers build for their own architecture, so promote such a node, or push the image from elsewhere"
        throw CommandFailure("nothing was deployed: \(image) is for \(built), but \(reasons): \(remedy)")
    }

    private var reasons: String {
        var texts = needs.map {
            "service \($0.service) \($0.isStated ? "asks for" : "finds nodes only with") "
                + $0.architectures.sorted().joined(separator: " or ")
        }
        if hasData, let deployed, suits(deployed) { texts.append("the tasks' data is on nodes with \(deployed)") }
        return texts.joined(separator: ", and ")
    }
}

extension BuildTarget.Machine {
    /// Nil for a node that has never reported.
    init?(_ node: Docker.Node) {
        guard let description = node.Description, let architecture = description.Platform.Architecture else {
            return nil
        }
        self.init(
            id: node.ID, hostname: description.Hostname, architecture: Platform.goName(ofArchitecture: architecture),
            isManager: node.ManagerStatus != nil && node.Spec.Role == "manager",
            isReady: node.Status.State != "down" && node.ManagerStatus?.Reachability != "unreachable",
            isLabelled: node.Spec.Labels?[CommitJob.builderLabel] == "true",
            isLeader: node.ManagerStatus?.Leader == true)
    }
}
