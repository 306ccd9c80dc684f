import ClusterModel
import ContainerRuntime
import Logging
import Primitives

/// The AppArmor profile that a container gets.
struct AppArmorChoice: Hashable, Sendable {
    var profile: String
    /// Whether the container must not start if the kernel has AppArmor, but the profile cannot be loaded.
    var isRequired: Bool

    /// The name by which compose files ask for the default profile.
    private static let dockerProfile = "docker-default"

    /// Nil for none.
    ///
    /// - Parameter isDefault: whether containers get the default profile without asking.
    init?(_ spec: TaskSpec, isDefault: Bool) {
        let host = spec.container.host
        switch host.appArmorProfile {
        case HostSettings.noAppArmorProfile: return nil
        case "":
            guard !host.isPrivileged, isDefault || spec.isConfined else { return nil }
            (profile, isRequired) = (AppArmor.defaultProfile, spec.isConfined)
        case Self.dockerProfile: (profile, isRequired) = (AppArmor.defaultProfile, spec.isConfined)
        // Versions before 0.5.0 ignored a service's profile, so in their clusters it may be loaded nowhere.
        case let name: (profile, isRequired) = (name, isDefault || spec.isConfined)
        }
    }
}

extension ContainerHost {
    /// The profile for a container, loaded; empty for none.
    func appArmorProfile(of task: ClusterTask) async throws -> String {
        guard let choice = AppArmorChoice(task.spec, isDefault: runtime.appArmor.isDefault) else {
            return ""
        }
        let isBinding = task.spec.container.labels[HostSettings.appArmorRequiredLabel] == "true"
        guard AppArmor.isEnabled else {
            if choice.profile == AppArmor.defaultProfile, !isBinding { return "" }
            // A service's nodes may differ, so its task runs anyway, as in Docker.
            guard task.serviceID.value != 0, !isBinding else {
                throw Failure(
                    .invalidArgument,
                    "SecurityOpt \"apparmor=\(choice.profile)\": this node's kernel has no AppArmor: leave it out")
            }
            log.warning("task \(task.name) runs without the profile \(choice.profile): the kernel has no AppArmor")
            return ""
        }
        do {
            try await runtime.prepare(appArmorProfile: choice.profile)
            return choice.profile
        } catch {
            let isNamedByPlainContainer = task.serviceID.value == 0 && choice.profile != AppArmor.defaultProfile
            if choice.isRequired || isBinding || isNamedByPlainContainer { throw error }
            log.warning("container \(task.name) runs without an AppArmor profile: \(error)")
            return ""
        }
    }
}
