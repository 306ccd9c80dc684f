import Glibc
import LaunchProtocol
import LinuxSystem

/// The process that executes an additional program in a running container.
///
/// It enters the container's namespaces and forks, because entering a pid namespace affects only children. The new
/// process is a direct child of the supervisor.
enum ExecStage {
    static func run(
        _ program: ProgramLaunch, _ configuration: LaunchConfiguration, target: borrowing OwnedDescriptor,
        channel: borrowing MessageSocket, streams: StreamDescriptors, users: ContainerUsers?
    ) -> Never {
        CurrentProcess.setName("swarm-exec")
        do throws(LaunchFailure) {
            try enter(configuration, target)
            try during("descriptors") { () throws(Errno) in try streams.take(channel: channel, users: users) }
        } catch {
            try? channel.send(StageMessage.failed(error).versionedBytes)
            _exit(error.exitCode)
        }
        // The channel has been renumbered; its old descriptor must not be used any more.
        let channel = StageChannel.ofThisProcess()
        let failure: LaunchFailure
        do throws(LaunchFailure) {
            // The container sees only the child, which holds none of the supervisor's descriptors.
            try during("fork") { () throws(Errno) in
                try ChildProcess.becomeSibling { pid in
                    try? channel.send(.entered(pid: pid))
                    _exit(0)
                }
                // As for the main program: leave the supervisor's process group.
                try CurrentProcess.startSession()
            }
            try connect(program.streams, streams, channel)
            failure = perform(program, configuration, streams, users?.range)
        } catch {
            failure = error
        }
        try? channel.send(.failed(failure))
        _exit(failure.exitCode)
    }

    private static func enter(
        _ configuration: LaunchConfiguration, _ target: borrowing OwnedDescriptor
    ) throws(LaunchFailure) {
        try configuration.process.applyOutOfMemoryScore()
        try AppArmorChange.atExec(configuration.appArmorProfile)
        for folder in configuration.cgroups.legacy { try GroupEntry.enter(legacy: folder.value) }
        try during("setns") { () throws(Errno) in
            try Namespaces([.cgroup, .hostname, .interProcess, .network, .process, .mount]).enter(target)
        }
    }

    /// Connects the streams that are not pipes to /dev/null or a terminal.
    private static func connect(
        _ wanted: ProgramLaunch.Streams, _ streams: StreamDescriptors, _ channel: borrowing StageChannel
    ) throws(LaunchFailure) {
        guard case .terminal(let size, _) = wanted else {
            return try during("open", "/dev/null") { () throws(Errno) in
                try NullDevice.ofCurrentRoot().become(streams.others)
            }
        }
        try during("open a terminal", "/dev/pts") { () throws(Errno) in
            let folder = try File.open("/dev/pts", File.pathOnly | O_DIRECTORY | O_NOFOLLOW)
            let terminal = try PseudoTerminal(in: folder)
            if let size { try Terminal.resize(terminal.master, columns: size.columns, rows: size.rows) }
            try terminal.becomeStreams()
            try channel.send(.terminal, descriptors: [terminal.master.number])
        }
    }

    /// Returns only on failure.
    private static func perform(
        _ program: ProgramLaunch, _ configuration: LaunchConfiguration, _ streams: StreamDescriptors, _ ids: IDRange?
    ) -> LaunchFailure {
        var process = configuration.process
        process.arguments = program.arguments
        let replaced = Set(program.environment.map { $0.prefix { $0 != "=" } })
        process.environment.removeAll { replaced.contains($0.prefix { $0 != "=" }) }
        // `NAME` without a value unsets the container's variable.
        process.environment += program.environment.filter { $0.contains("=") }
        process.user = program.user ?? process.user
        process.workingDirectory = program.workingDirectory ?? process.workingDirectory
        if program.isPrivileged {
            process.capabilities = Capabilities.all.rawValue
        }
        var hasTerminal = false
        if case .terminal = program.streams { hasTerminal = true }
        let start = ProgramStart(
            process: process, pipes: streams.pipes, hasTerminal: hasTerminal, ids: ids,
            makesWorkingDirectory: program.workingDirectory == nil)
        do throws(LaunchFailure) {
            let environment = start.environment()
            try start.confine()
            return start.execute(environment)
        } catch {
            return error
        }
    }
}
