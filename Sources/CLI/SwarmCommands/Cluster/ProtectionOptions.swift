import ArgumentParser
import DockerSchema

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
}
