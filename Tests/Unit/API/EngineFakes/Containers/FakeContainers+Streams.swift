import DockerSchema
public import EnginePorts
import Foundation
public import LinuxSystem
import Primitives

extension FakeContainers {
    public func attach(_ name: String, _ request: AttachRequest) throws -> ProgramStreams {
        let entry = entries[try index(name)]
        return .socket(try entry.streams.attach(request), isTerminal: entry.streams.terminal != nil)
    }

    public func clientDetached(from container: String, exec: String?) { detached.append(exec ?? container) }

    public func resize(_ name: String, columns: UInt16, rows: UInt16) throws {
        entries[try index(name)].streams.terminal?.resize(columns: columns, rows: rows)
    }

    /// Container programs run on this machine, so their ports are local.
    public func connect(to name: String, port: UInt16) throws -> SharedDescriptor {
        _ = try index(name)
        return SharedDescriptor(try InternetSocket.connectTCP("127.0.0.1", port: port))
    }

    // MARK: Execs

    public func createExec(in name: String, _ request: APIExecRequest) throws -> String {
        let entry = entries[try index(name)]
        guard entry.details.state.phase == .running else {
            throw Failure(.conflict, "container \(entry.details.id) is not running")
        }
        let id = freshID()
        execs[id] = Exec(
            details: ExecDetails(
                id: id, containerID: entry.details.id, request: request, isRunning: false, exitCode: nil, pid: 0))
        return id
    }

    public func exec(_ id: String) throws -> ExecDetails {
        guard let exec = execs[id] else { throw Failure(.notFound, "No such exec instance: \(id)") }
        return exec.details
    }

    public func awaitExecEnd(_ id: String) async throws {
        while try exec(id).isRunning { try await Task.sleep(for: .milliseconds(2)) }
    }

    public func resizeExec(_ id: String, columns: UInt16, rows: UInt16) throws {
        _ = try exec(id)
        execs[id]?.terminal?.resize(columns: columns, rows: rows)
    }

    public func startExec(_ id: String, isDetached: Bool) throws -> ProgramStreams? {
        let details = try exec(id)
        if details.wasStarted { throw Failure(.conflict, "exec \(id) was started before") }
        let request = details.request
        do {
            if request.hasTerminal {
                let terminal = try FakeTerminal()
                if let size = request.size { terminal.resize(columns: size.columns, rows: size.rows) }
                try run(id, request, [terminal.other, terminal.other, terminal.other])
                execs[id]?.terminal = terminal
                return isDetached ? nil : .terminal(terminal.own)
            }
            let (input, output, error) = (try SharedPipe(), try SharedPipe(), try SharedPipe())
            if !request.input { input.writing.descriptor.end() }
            try run(id, request, [input.reading, output.writing, error.writing])
            return isDetached
                ? nil
                : .pipes(
                    input: request.input ? input.writing : nil, output: request.output ? output.reading : nil,
                    error: request.error ? error.reading : nil)
        } catch let failure as Failure {
            execs[id]?.details.exitCode = 127
            throw failure
        }
    }

    private func run(_ id: String, _ request: APIExecRequest, _ streams: [SharedDescriptor]) throws {
        let process = try FakeProcess(request.arguments, streams)
        // The program has its own copies now.
        for stream in streams { stream.descriptor.end() }
        execs[id]?.details.isRunning = true
        execs[id]?.details.pid = process.pid
        Thread.detachNewThread {
            let code = process.awaitEnd()
            Task { await self.endExec(id, code) }
        }
    }

    private func endExec(_ id: String, _ code: Int32) {
        execs[id]?.details.isRunning = false
        execs[id]?.details.exitCode = code
    }

    // MARK: Logs, usage and processes

    public func logs(
        of name: String, _ options: LogOptions
    ) throws -> AsyncThrowingStream<ContainerLogLine, any Error> {
        let entry = entries[try index(name)]
        let time = clock
        return AsyncThrowingStream { continuation in
            Thread.detachNewThread {
                var sent = 0
                // A followed log is polled until the program has exited. Blocking a thread is acceptable in tests.
                while true {
                    let hasEnded = entry.streams.hasEnded
                    let log = entry.streams.log
                    var lines = log[sent...].filter { $0.isError ? options.stderr : options.stdout }
                    if let grep = options.grep { lines = lines.filter { grep.isFound(in: $0.bytes) } }
                    if let tail = options.tail, sent == 0 { lines = lines.suffix(tail) }
                    for line in lines {
                        continuation.yield(ContainerLogLine(isError: line.isError, time: time, bytes: line.bytes))
                    }
                    sent = log.count
                    guard options.follow, !hasEnded else { break }
                    usleep(2000)
                }
                continuation.finish()
            }
        }
    }

    public func census() -> ContainerCensus {
        let running = entries.map(\.details).filter { $0.state.phase == .running }
        return ContainerCensus(
            running: running.map { container in
                .init(
                    id: container.id, name: container.name, image: container.definition.config.Image ?? "",
                    labels: container.definition.config.Labels ?? [:], startedAt: container.state.startedAt,
                    limits: .init(container.definition.HostConfig ?? Docker.HostConfig()))
            }, stopped: entries.count - running.count)
    }

    public nonisolated func usageMeter() -> any UsageMeter { FakeMeter(containers: self) }

    fileprivate func reading(of id: String) -> UsageReading {
        guard let index = try? index(id) else { return .gone }
        guard entries[index].details.state.phase == .running else { return .resting }
        entries[index].samples += 1
        var usage = ContainerUsage()
        usage.time = clock
        usage.cpuNanoseconds = UInt64(entries[index].samples) * 500_000_000
        usage.machineCPUNanoseconds = UInt64(entries[index].samples) * 2_000_000_000
        usage.onlineCPUs = 2
        (usage.memoryBytes, usage.memoryLimitBytes) = (48 << 20, 64 << 20)
        usage.memoryDetails = ["anon": 32 << 20, "inactive_file": 16 << 20]
        usage.processes = 3
        usage.interfaces = [ContainerUsage.Interface(name: "eth0")]
        usage.interfaces[0].receivedBytes = 1000
        usage.devices = [ContainerUsage.BlockDevice(major: 8, minor: 0, readBytes: 4096, writtenBytes: 8192)]
        (usage.extras.swapBytes, usage.extras.outOfMemoryKills) = (4096, 2)
        usage.extras.pressure.cpu = Pressure.Times(waitingNanoseconds: 1_500_000_000)
        return .running(usage)
    }

    public func processes(of name: String, arguments: String) throws -> [[String]] {
        let entry = entries[try index(name)]
        return [["PID", "CMD"], ["\(entry.process?.pid ?? 0)", entry.details.command.joined(separator: " ")]]
    }
}

private struct FakeMeter: UsageMeter {
    let containers: FakeContainers

    func read(_ ids: [String]) async -> [UsageReading] {
        var readings: [UsageReading] = []
        for id in ids { readings.append(await containers.reading(of: id)) }
        return readings
    }

    func forget(_ id: String) {}
}
