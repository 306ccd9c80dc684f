import ArgumentParser
import ClusterModel
import DockerSchema
import SwarmClient

/// The options of `init` and `update` for the limits that nodes put on all containers.
struct ProtectionOptions: ParsableArguments {
    @Option(
        help: "Keep tasks from reaching each other in the network ingress: true (in new clusters) or false",
        completion: .list(["true", "false"]))
    var isolateIngress: Bool?
    @Option(
        help: "Start containers with the default AppArmor profile: true (in new clusters) or false",
        completion: .list(["true", "false"]))
    var apparmor: Bool?

    /// Nil if no option is given.
    var wanted: Docker.Protections? {
        isolateIngress == nil && apparmor == nil
            ? nil : Docker.Protections(IsolateIngress: isolateIngress, AppArmor: apparmor)
    }

    /// Fails if the manager has not applied the options: one before 0.5.0 ignores them.
    func confirm(_ engine: EngineClient) async throws {
        if wanted == nil { return }
        let found = try await engine.get(["swarm"], as: Docker.Swarm.self).Spec.shownProtections
        if isolateIngress ?? found.isolatesIngress == found.isolatesIngress,
            apparmor ?? found.usesAppArmor == found.usesAppArmor
        {
            return
        }
        throw CommandFailure(
            "this manager does not know --isolate-ingress and --apparmor: upgrade it to 0.5.0 or later")
    }
}
