import Glibc
import LaunchProtocol
import LinuxSystem
import Primitives

/// Running other programs in the container.
extension Monitor {
    /// Runs a program and returns its output in the reply.
    func execute(_ request: ExecRequest, _ waiter: Waiter) {
        var program = ProgramLaunch(
            arguments: request.arguments, streams: .pipes(StreamSelection(input: false, output: true, error: true)))
        program.environment = request.environment
        program.user = request.user
        program.workingDirectory = request.workingDirectory
        start(program, waiter) { () throws(Errno) in
            let pipe = try Pipe()
            let reading = pipe.reading
            let writing = SharedDescriptor(pipe.writing)
            try reading.setNonBlocking()
            return (.answer(Program.Collection(reading, request)), ProgramPipes(output: writing, error: writing))
        }
    }

    /// Runs a program and passes its streams to the daemon.
    func run(_ program: ProgramLaunch, _ waiter: Waiter) {
        start(program, waiter) { () throws(Errno) in
            switch program.streams {
            case .terminal(_, let isConnected): (isConnected ? .streams([]) : .unseen, ProgramPipes())
            case .pipes(let selection): try Monitor.makePipes(selection)
            }
        }
    }

    private static func makePipes(
        _ selection: StreamSelection
    ) throws(Errno) -> (Program.Purpose, ProgramPipes) {
        var pipes = ProgramPipes()
        var others: [SharedDescriptor] = []
        if selection.input {
            let pipe = try Pipe()
            pipes.input = SharedDescriptor(pipe.reading)
            others.append(SharedDescriptor(pipe.writing))
        }
        for (isWanted, stream) in [(selection.output, \ProgramPipes.output), (selection.error, \.error)] where isWanted
        {
            let pipe = try Pipe()
            pipes[keyPath: stream] = SharedDescriptor(pipe.writing)
            others.append(SharedDescriptor(pipe.reading))
        }
        return (.streams(others), pipes)
    }

    private func start(
        _ program: ProgramLaunch, _ waiter: Waiter, _ prepare: () throws(Errno) -> (Program.Purpose, ProgramPipes)
    ) {
        do throws(LaunchFailure) {
            guard case .running = phase, let processDescriptor else {
                throw LaunchFailure(stage: "exec", errno: ESRCH, reason: "the container is not running")
            }
            guard programs.count < SupervisorLimits.concurrentExecsMax else {
                throw LaunchFailure(
                    stage: "exec", errno: EAGAIN, reason: "\(programs.count) programs are being run in it already")
            }
            let pair = try during("socketpair") { () throws(Errno) in try MessageSocket.makePair() }
            let near = pair.first
            let far = pair.second
            let (purpose, pipes) = try during("pipe") { () throws(Errno) in try prepare() }
            let token = nextToken
            nextToken += 2
            try during("epoll") { () throws(Errno) in
                try events.add(near.descriptor, token: token)
                if case .answer(let collection) = purpose, let pipe = collection.pipe {
                    try events.add(pipe.descriptor, token: token + 1)
                }
            }
            let helper = try forkIntoGroup {
                ExecStage.run(
                    program, configuration, target: processDescriptor.descriptor, channel: far, streams: pipes.streams,
                    users: users)
            }
            withExtendedLifetime(pipes) {}
            programs[token] = Program(purpose, waiter: waiter, helper: helper, channel: near)
        } catch {
            reply(.failed(error), to: waiter)
        }
    }

    /// Forks a child into the container's cgroup (v2).
    private func forkIntoGroup(_ body: () -> Never) throws(LaunchFailure) -> ForkedChild {
        let folder = configuration.cgroups.unified
        let group = try GroupEntry.open(folder)
        defer { withExtendedLifetime(group) {} }
        return try during("clone3") { () throws(Errno) in
            do throws(Errno) {
                return try ChildProcess.fork(cgroup: group?.descriptor.number ?? -1, body)
            } catch {
                guard error == .busy, let folder else { throw error }
                // An init system in the container has created sub-cgroups, and only leaf cgroups may hold processes.
                let part = try File.open(folder + partOfGroup(), O_RDONLY | O_DIRECTORY)
                return try ChildProcess.fork(cgroup: part.number, body)
            }
        }
    }

    /// The sub-cgroup (v2) that contains the container's first process, such as `/init.scope`.
    private func partOfGroup() throws(Errno) -> String {
        let lines = try File.readText("/proc/\(process)/cgroup").split(separator: "\n")
        let path = lines.first { $0.hasPrefix("0::") }?.dropFirst(3) ?? ""
        guard let own = path.firstRange(of: "/" + configuration.id) else { throw .busy }
        return String(path[own.upperBound...])
    }

    // MARK: Events

    /// Handles an event of an exec: a message from its stage, or its output.
    func serveProgram(_ token: UInt64) {
        if let program = programs[token] { return readChannel(of: program, token) }
        guard let program = programs[token - 1] else { return }
        if case .answer(let collection) = program.purpose {
            _ = collection.read()
        } else if let terminal = program.unseenTerminal {
            do throws(Errno) {
                _ = try terminal.descriptor.read(upTo: SupervisorLimits.pipeReadBytes)
            } catch {
                // The terminal's other side is closed.
                if error != .tryAgain { program.unseenTerminal = nil }
            }
        }
    }

    private func readChannel(of program: Program, _ token: UInt64) {
        while let channel = program.channel.take() {
            let message: MessageSocket.Message?
            do throws(Errno) {
                message = try channel.receive(maximumBytes: LaunchLimits.messageBytesMax, waits: false)
            } catch {
                if error == .tryAgain { program.channel = consume channel }
                return
            }
            guard let message else { return stageHasEnded(of: program) }
            program.channel = consume channel
            let descriptors = message.descriptors.map { SharedDescriptor(OwnedDescriptor(adopting: $0)) }
            switch try? StageMessage(versionedBytes: message.bytes) {
            case .entered(let pid):
                program.pid = pid
                program.descriptor = try? SharedDescriptor(Signal.openProcess(pid))
            case .terminal: take(descriptors, of: program, token)
            case .failed(let failure): program.failure = failure
            case .ready, .start, .mounted, .proceed, nil: break
            }
        }
    }

    private func take(_ terminal: [SharedDescriptor], of program: Program, _ token: UInt64) {
        if case .streams = program.purpose {
            program.purpose = .streams(terminal)
        } else if let terminal = terminal.first {
            try? terminal.descriptor.setNonBlocking()
            try? events.add(terminal.descriptor, token: token + 1)
            program.unseenTerminal = terminal
        }
    }

    /// The stage's socket closed, either on a successful exec or on an exit that its status will explain.
    private func stageHasEnded(of program: Program) {
        if program.failure == nil, program.pid != 0 { reportRunning(program) }
    }

    private func reportRunning(_ program: Program) {
        if program.isReported { return }
        program.isReported = true
        switch program.purpose {
        case .answer: break
        case .streams(let streams):
            reply(.running(pid: program.pid), descriptors: streams.map { $0.descriptor.number }, to: program.waiter)
            program.purpose = .streams([])
        case .unseen: reply(.running(pid: program.pid), to: program.waiter)
        }
    }

    // MARK: Exits

    /// Handles the exit of a child other than the container's main process.
    func childHasEnded(_ pid: Int32, _ end: ProcessEnd) {
        // Process messages sent before the exit first.
        for (token, program) in programs where program.channel != nil { readChannel(of: program, token) }
        if let (token, program) = programs.first(where: { $0.value.pid == pid }) {
            finish(program, token, end)
        } else if let (token, program) = programs.first(where: { $0.value.helper.pid == pid }) {
            // The helper normally exits after forking the program; only an earlier exit ends the exec.
            if program.pid == 0 { finish(program, token, end) }
        } else {
            // A program may exit before its helper has reported its pid.
            strays[pid] = end
        }
        for (token, program) in programs {
            if let end = strays.removeValue(forKey: program.pid) { finish(program, token, end) }
        }
        if case .launching = phase { return }
        if programs.values.allSatisfy({ $0.pid != 0 }) { strays = [:] }
    }

    private func finish(_ program: Program, _ token: UInt64, _ end: ProcessEnd) {
        programs[token] = nil
        if let failure = program.failure { return reply(.failed(failure), to: program.waiter) }
        if case .answer(let collection) = program.purpose {
            var reads = 0
            while reads < SupervisorLimits.drainReadsMax, collection.read() { reads += 1 }
            let result = ExecResult(
                exitCode: end.exitCode, timedOut: collection.timedOut, output: collection.bytes,
                outputWasCut: collection.wasCut)
            return reply(.executed(result), to: program.waiter)
        }
        guard program.pid != 0 else {
            let failure = LaunchFailure(stage: "exec", errno: ESRCH, reason: "it was killed before it had entered")
            return reply(.failed(failure), to: program.waiter)
        }
        reportRunning(program)
        reply(.ended(exitCode: end.exitCode), to: program.waiter)
    }

    /// Ends all execs, because the container has exited.
    func abandonPrograms() {
        let failure = LaunchFailure(stage: "exec", errno: ESRCH, reason: "the container has ended")
        for (_, program) in programs.sorted(by: { $0.key < $1.key }) {
            reply(program.isReported ? .ended(exitCode: 128 + SIGKILL) : .failed(failure), to: program.waiter)
        }
        programs = [:]
    }

    // MARK: Timeouts

    func nextDeadlineMilliseconds() -> Int32? {
        let deadlines = programs.values.compactMap { $0.collection.flatMap { $0.timedOut ? nil : $0.deadline } }
        guard let next = deadlines.min() else { return nil }
        // Round up: waking up too early would spin until the deadline.
        return Int32(clamping: max(0, (next - Clock.now).wholeMilliseconds + 1))
    }

    func killOverduePrograms() {
        if programs.isEmpty { return }
        let now = Clock.now
        for program in programs.values {
            guard let collection = program.collection, let deadline = collection.deadline, deadline <= now,
                !collection.timedOut
            else { continue }
            collection.timedOut = true
            if let descriptor = program.descriptor {
                try? Signal.send(SIGKILL, to: descriptor.descriptor)
            } else {
                try? Signal.send(SIGKILL, to: program.helper.pidfd)
            }
        }
    }
}
