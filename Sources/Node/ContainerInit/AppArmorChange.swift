import LaunchProtocol
import LinuxSystem

/// Puts the container's processes under its AppArmor profile.
enum AppArmorChange {
    /// Has the kernel apply the profile at the next exec of this process or of its children.
    ///
    /// Call while the host's /proc is mounted: in the container's tree, the file could be another one (CVE-2019-16884).
    static func atExec(_ profile: String) throws(LaunchFailure) {
        if profile.isEmpty { return }
        try during("apply the AppArmor profile", profile) { () throws(Errno) in
            try File.writeValue("/proc/self/attr/apparmor/exec", "exec " + profile)
        }
    }

    /// Whether the init process may execute `container-init`. A user's profile may forbid mapping that file, for which
    /// the kernel kills the process.
    static func allowsInit(_ profile: String) -> Bool {
        profile.isEmpty || profile == LaunchConfiguration.defaultAppArmorProfile
    }

    /// Applies the profile to an init process that has executed no program, so that the container can signal it.
    /// A failure is harmless: the profile keeps the container from tracing processes outside of it.
    static func now(_ profile: String) {
        if !profile.isEmpty { try? File.writeValue("/proc/self/attr/apparmor/current", "changeprofile " + profile) }
    }
}
