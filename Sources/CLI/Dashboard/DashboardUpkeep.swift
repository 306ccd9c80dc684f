import ClusterModel
import DockerSchema
import Operations
import StackClient
import SwarmClient

/// The requests below `/upkeep`, which restart a stack, create a network, and delete what stacks have left.
enum DashboardUpkeep: Hashable {
    case restartPlan(stack: String), restart(stack: String)
    case ownVolumes(stack: String), removeStack(String, volumes: [String])
    case removeVolume(id: String)
    case createNetwork(NewNetwork)
    case removedStacks, removeFiles(stack: String)

    struct NewNetwork: Codable, Hashable {
        var name: String
        var stack, subnet: String?
        var isInternal, isAttachable: Bool?
    }

    private struct Wish: Codable {
        var name: String
        /// As ``Volume/id``.
        var volumes: [String]?
    }

    private struct Volume: Encodable {
        /// `NODE-ID/NAME`.
        var id: String
        var reference: String
        var size: String?
    }

    private struct RestartPlan: Encodable {
        var rounds: [[String]]
        var skipped: [String]
    }

    /// - Parameter words: the path's words after the first.
    init?(_ method: String, _ words: [String], _ query: DashboardQuery, _ body: [UInt8]) {
        let wish: Wish? = try? DockerJSON.decode(Wish.self, from: body)
        let name: String = wish?.name ?? query["name"] ?? ""
        switch (method, words.joined(separator: "/"), name.isEmpty) {
        case ("GET", "removed", _): self = .removedStacks
        case ("GET", "restart", false): self = .restartPlan(stack: name)
        case ("POST", "restart", false): self = .restart(stack: name)
        case ("GET", "volumes", false): self = .ownVolumes(stack: name)
        case ("POST", "remove", false): self = .removeStack(name, volumes: wish?.volumes ?? [])
        case ("POST", "volumes/remove", false): self = .removeVolume(id: name)
        case ("POST", "files/remove", false): self = .removeFiles(stack: name)
        case ("POST", "networks", false):
            guard let network = try? DockerJSON.decode(NewNetwork.self, from: body) else { return nil }
            self = .createNetwork(network)
        default: return nil
        }
    }

    func answer(at seat: DashboardSeat) async throws -> DashboardAnswer {
        let engine: EngineClient = seat.engine
        var warnings: [String] = []
        switch self {
        case .removedStacks: return try .json(try await engine.removedStacks())
        case .restartPlan(let name):
            let restart: Restart = try await Restart(ofStack: name, engine)
            let rounds: [[String]] = restart.rounds.map { $0.compactMap(\.Spec.Name) }
            return try .json(RestartPlan(rounds: rounds, skipped: restart.skipped))
        case .ownVolumes(let name):
            let volumes: [Docker.ClusterVolume] = try await engine.ownVolumes(ofStack: name, .size)
            return try .json(
                volumes.map { Volume(id: $0.pageID, reference: $0.reference, size: $0.Size.map(Humanize.size)) })
        // A browser that stops waiting must not end these two halfway. Their waits have a timeout.
        case .restart(let name): try await Task { try await Restart(ofStack: name, engine).run(engine) }.value
        case .removeStack(let name, let volumes):
            warnings = try await Task { try await engine.removeStack(name, withVolumes: volumes) }.value
        case .removeVolume(let id):
            let parts: [String] = id.split(separator: "/").map(String.init)
            guard parts.count == 2 else { throw CommandFailure("\"\(id)\" is not NODE/NAME") }
            try await engine.removeVolume(parts[1], onNode: parts[0])
        case .removeFiles(let name): try await engine.send("DELETE", ["stacks", name, "files"])
        case .createNetwork(let wish):
            let created: Docker.NetworkCreated = try await engine.post(["networks", "create"], [], wish.request)
            if !created.Warning.isEmpty { warnings = [created.Warning] }
        }
        return try .json(warnings)
    }
}

extension DashboardUpkeep.NewNetwork {
    fileprivate var request: Docker.NetworkCreate {
        var request: Docker.NetworkCreate = Docker.NetworkCreate(Name: name)
        request.Driver = "overlay"
        request.Internal = isInternal == true
        request.Attachable = isAttachable == true
        if let stack, !stack.isEmpty { request.Labels = [ClusterTask.stackLabel: stack] }
        if let subnet, !subnet.isEmpty {
            request.IPAM = Docker.IPAM(Driver: "default", Config: [Docker.IPAMConfig(Subnet: subnet)])
        }
        return request
    }
}

extension Docker.ClusterVolume {
    var pageID: String { "\(NodeID)/\(Name)" }
}

extension EngineClient {
    /// - Returns: a warning for each volume that stays.
    /// - Throws: ``CommandFailure`` before any change if a volume is not the stack's own.
    fileprivate func removeStack(_ name: String, withVolumes ids: [String]) async throws -> [String] {
        let own: [Docker.ClusterVolume] = ids.isEmpty ? [] : try await ownVolumes(ofStack: name, .users)
        if let other = ids.first(where: { id in !own.contains { $0.pageID == id } }) {
            throw CommandFailure("nothing was removed: volume \(other) has moved, or is not used by \(name) alone")
        }
        try await StackRemoval(of: [name], Waiting(quiet: true), self).run()
        var warnings: [String] = []
        for volume in own where ids.contains(volume.pageID) {
            do { try await removeVolume(volume.Name, onNode: volume.NodeID) } catch {
                warnings.append("Volume \(volume.Name) stays: \(CommandFailure.text(of: error))")
            }
        }
        return warnings
    }
}
