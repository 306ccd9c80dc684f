import DockerSchema

/// Something that needs attention: what, since when, and why. Pure.
package struct ClusterTrouble: Codable, Hashable {
    package enum Kind: String, Codable {
        case node, service, volume, stack, other
    }

    package var kind: Kind
    package var id: String
    package var name: String
    /// In RFC 3339; nil if the API does not tell.
    var since: String?
    var reasons: [String]
    /// False for a warning, and for what may pass by itself, such as tasks that are starting.
    var isFailure = true
    /// The ID of the task whose log may explain it.
    var task: String?
    /// The names of the services in whose views it belongs.
    package var services: [String] = []
    /// The daemon's entry; nil for a node's full disk, which the client has found.
    var problem: Docker.ClusterProblem?
}

extension ClusterTrouble {
    init(_ problem: Docker.ClusterProblem) {
        let all = [problem] + problem.Consequences
        var reasons = problem.Details
        for consequence in problem.Consequences {
            reasons += [consequence.Summary] + consequence.Details.filter { !problem.Details.contains($0) }
        }
        let task = all.filter { $0.ObjectID == problem.ObjectID }.compactMap(\.TaskID).first
        self.init(
            kind: Kind(rawValue: problem.Object) ?? .other, id: problem.ObjectID, name: problem.Name,
            since: problem.Since,
            reasons: reasons, isFailure: problem.isFailure, task: task, services: Set(all.flatMap(\.Services)).sorted(),
            problem: problem)
    }
}
