import Glibc
import LaunchProtocol
import LinuxSystem
import Primitives

/// The `container-init` program: `container-init monitor` supervises one container.
///
/// It is started with /dev/null as descriptors 0–2, the launch configuration as 3 and a control socket as 4.
/// Strictly single-threaded, because it forks without exec.
public enum ContainerInitProgram {
    static let configurationDescriptor: Int32 = 3
    static let controlDescriptor: Int32 = 4

    public static func run(_ arguments: [String]) -> Int32 {
        switch arguments.dropFirst().first {
        case "monitor":
            return monitor()
        case "watchdog":
            return ThawWatchdog.run(Array(arguments.dropFirst(2)))
        case Init.command:
            return Init.resume(Array(arguments.dropFirst(2)))
        case "--version":
            print("container-init, launch protocol \(LaunchLimits.protocolVersions.upperBound)")
            return 0
        default:
            print("container-init is started by swarmd; it has no use on its own")
            return 2
        }
    }

    private static func monitor() -> Int32 {
        let control = MessageSocket(OwnedDescriptor(adopting: controlDescriptor))
        OuterNamespace.load()
        let monitor: Monitor
        do throws(LaunchFailure) {
            try during("detach") { () throws(Errno) in
                try CurrentProcess.closeDescriptors(from: UInt32(controlDescriptor) + 1)
            }
            let configuration = try readConfiguration()
            try detach(configuration.cgroups.supervisor)
            try settle()
            monitor = try Monitor(configuration)
        } catch {
            report(error, to: control)
            return 1
        }
        return monitor.run(control)
    }

    private static func readConfiguration() throws(LaunchFailure) -> LaunchConfiguration {
        let bytes = try during("read the launch configuration") { () throws(Errno) in
            try OwnedDescriptor(adopting: configurationDescriptor)
                .readAll(maximumBytes: LaunchLimits.configurationBytesMax)
        }
        do throws(DecodeError) {
            return try LaunchConfiguration(versionedBytes: bytes)
        } catch {
            throw LaunchFailure(stage: "read the launch configuration", errno: EINVAL, reason: error.description)
        }
    }

    /// Forks and continues as the child, in the supervisors' cgroups.
    ///
    /// This process was started as a session leader. Its child is not one, so it can never acquire a controlling
    /// terminal. The daemon waits only for the leader, and is not the supervisor's parent.
    private static func detach(_ groups: [String]) throws(LaunchFailure) {
        try GroupEntry.continueAsChild(in: groups) { _ in _exit(0) }
        CurrentProcess.setName("swarm-monitor")
    }

    /// Resets the umask, working directory and OOM score inherited from the daemon, and makes the process non-dumpable.
    private static func settle() throws(LaunchFailure) {
        umask(0o022)
        chdir("/")
        avoidOutOfMemoryKiller()
        // Keeps /proc/PID/exe and this process's memory inaccessible from the container.
        try during("prctl") { () throws(Errno) in try CurrentProcess.setDumpable(false) }
    }

    /// Has no effect without CAP_SYS_RESOURCE.
    static func avoidOutOfMemoryKiller() {
        try? File.writeValue("/proc/self/oom_score_adj", "\(SupervisorLimits.outOfMemoryScore)")
    }

    private static func report(_ failure: LaunchFailure, to control: consuming MessageSocket) {
        let message = ControlMessage<ControlReply>(number: 0, body: .failed(failure))
        try? control.send(message.versionedBytes)
    }
}
