public import Primitives

/// One message on a control socket: a request, its answer with the same number, or an event with number 0.
public struct ControlMessage<Body: LaunchCodable & Sendable>: Sendable, LaunchCodable {
    public var number: UInt32
    public var body: Body

    public init(number: UInt32, body: Body) {
        self.number = number
        self.body = body
    }

    public var version: UInt16 { body.version }

    public func write(to writer: inout ByteWriter) {
        writer.write(number)
        body.write(to: &writer)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        number = try reader.readUInt32()
        body = try Body(from: &reader)
    }
}

extension ControlMessage: Equatable where Body: Equatable {}

/// A request from a daemon to a supervisor.
public enum ControlRequest: Hashable, Sendable, LaunchCodable {
    case status
    case start
    case signal(Int32)
    case execute(ExecRequest)
    /// Stores the message's descriptors under a name, replacing any stored before.
    case storeDescriptors(name: String)
    /// Requests copies of stored descriptors.
    case fetchDescriptors(name: String)
    /// Runs a program and passes its streams to the caller. Answered with `running`, and with `ended` when it exits.
    case run(ProgramLaunch)
    /// Requests a stream socket connected to the streams of the container's program.
    case attach(StreamSelection)
    /// Resizes the container's terminal.
    case resize(TerminalSize)

    private enum Tag: UInt8 {
        case status = 1
        case start = 2
        case signal = 3
        case execute = 4
        case storeDescriptors = 5
        case fetchDescriptors = 6
        case run = 7
        case attach = 8
        case resize = 9
    }

    public var version: UInt16 {
        switch self {
        case .status, .start, .signal, .execute, .storeDescriptors, .fetchDescriptors: 1
        case .run, .attach, .resize: 2
        }
    }

    public func write(to writer: inout ByteWriter) {
        switch self {
        case .status: writer.write(Tag.status.rawValue)
        case .start: writer.write(Tag.start.rawValue)
        case .signal(let signal):
            writer.write(Tag.signal.rawValue)
            writer.write(signal)
        case .execute(let request):
            writer.write(Tag.execute.rawValue)
            request.write(to: &writer)
        case .storeDescriptors(let name):
            writer.write(Tag.storeDescriptors.rawValue)
            writer.write(name)
        case .fetchDescriptors(let name):
            writer.write(Tag.fetchDescriptors.rawValue)
            writer.write(name)
        case .run(let program):
            writer.write(Tag.run.rawValue)
            program.write(to: &writer)
        case .attach(let streams):
            writer.write(Tag.attach.rawValue)
            streams.write(to: &writer)
        case .resize(let size):
            writer.write(Tag.resize.rawValue)
            size.write(to: &writer)
        }
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        switch try reader.readCase(Tag.self) {
        case .status: self = .status
        case .start: self = .start
        case .signal: self = .signal(try reader.readInt32())
        case .execute: self = .execute(try ExecRequest(from: &reader))
        case .storeDescriptors: self = .storeDescriptors(name: try reader.readText())
        case .fetchDescriptors: self = .fetchDescriptors(name: try reader.readText())
        case .run: self = .run(try ProgramLaunch(from: &reader))
        case .attach: self = .attach(try StreamSelection(from: &reader))
        case .resize: self = .resize(try TerminalSize(from: &reader))
        }
    }
}

/// A supervisor's reply, or an unsolicited event (`created`, `exited`).
public enum ControlReply: Hashable, Sendable, LaunchCodable {
    case done
    case failed(LaunchFailure)
    case status(SupervisorStatus)
    case executed(ExecResult)
    /// The namespaces and mounts are set up, and the program waits for `start`.
    case created(StateRecord)
    case exited(ExitRecord)
    /// The requested program runs. The message carries its streams: pipe ends, or the terminal's master side.
    case running(pid: Int32)
    /// The program has exited; the code is 128 plus the signal number if it was killed.
    case ended(exitCode: Int32)

    private enum Tag: UInt8 {
        case done = 1
        case failed = 2
        case status = 3
        case executed = 4
        case created = 5
        case exited = 6
        case running = 7
        case ended = 8
    }

    public var version: UInt16 {
        switch self {
        case .done, .failed, .status, .executed, .created, .exited: 1
        case .running, .ended: 2
        }
    }

    public func write(to writer: inout ByteWriter) {
        switch self {
        case .done: writer.write(Tag.done.rawValue)
        case .failed(let failure):
            writer.write(Tag.failed.rawValue)
            failure.write(to: &writer)
        case .status(let status):
            writer.write(Tag.status.rawValue)
            status.write(to: &writer)
        case .executed(let result):
            writer.write(Tag.executed.rawValue)
            result.write(to: &writer)
        case .created(let state):
            writer.write(Tag.created.rawValue)
            state.write(to: &writer)
        case .exited(let record):
            writer.write(Tag.exited.rawValue)
            record.write(to: &writer)
        case .running(let pid):
            writer.write(Tag.running.rawValue)
            writer.write(pid)
        case .ended(let exitCode):
            writer.write(Tag.ended.rawValue)
            writer.write(exitCode)
        }
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        switch try reader.readCase(Tag.self) {
        case .done: self = .done
        case .failed: self = .failed(try LaunchFailure(from: &reader))
        case .status: self = .status(try SupervisorStatus(from: &reader))
        case .executed: self = .executed(try ExecResult(from: &reader))
        case .created: self = .created(try StateRecord(from: &reader))
        case .exited: self = .exited(try ExitRecord(from: &reader))
        case .running: self = .running(pid: try reader.readInt32())
        case .ended: self = .ended(exitCode: try reader.readInt32())
        }
    }
}

/// A program to run in a running container, with the container's restrictions and by default its user.
public struct ExecRequest: Hashable, Sendable, LaunchCodable {
    public var arguments: [String]
    /// Added to the container's environment.
    public var environment: [String]
    /// Nil means the container's user.
    public var user: String?
    public var workingDirectory: String?
    /// The program is killed after this time; 0 means never.
    public var timeoutMilliseconds: UInt32
    /// The limit for both streams together; further output is discarded. At most ``LaunchLimits/execOutputBytesMax``.
    public var outputBytesMax: UInt32

    public init(
        arguments: [String], environment: [String] = [], user: String? = nil, workingDirectory: String? = nil,
        timeoutMilliseconds: UInt32, outputBytesMax: UInt32
    ) {
        self.arguments = arguments
        self.environment = environment
        self.user = user
        self.workingDirectory = workingDirectory
        self.timeoutMilliseconds = timeoutMilliseconds
        self.outputBytesMax = outputBytesMax
    }

    public func write(to writer: inout ByteWriter) {
        writer.write(arguments)
        writer.write(environment)
        writer.write(user)
        writer.write(workingDirectory)
        writer.write(timeoutMilliseconds)
        writer.write(outputBytesMax)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        arguments = try reader.readTexts()
        environment = try reader.readTexts()
        user = try reader.readOptionalText()
        workingDirectory = try reader.readOptionalText()
        timeoutMilliseconds = try reader.readUInt32()
        outputBytesMax = try reader.readUInt32()
    }
}

/// The result of an ``ExecRequest``.
public struct ExecResult: Hashable, Sendable, LaunchCodable {
    /// 128 plus the signal number if the program was killed.
    public var exitCode: Int32
    public var timedOut: Bool
    /// The beginning of the combined stdout and stderr.
    public var output: [UInt8]
    public var outputWasCut: Bool

    public init(exitCode: Int32, timedOut: Bool, output: [UInt8], outputWasCut: Bool) {
        self.exitCode = exitCode
        self.timedOut = timedOut
        self.output = output
        self.outputWasCut = outputWasCut
    }

    public func write(to writer: inout ByteWriter) {
        writer.write(exitCode)
        writer.write(timedOut)
        writer.writePrefixed(bytes: output)
        writer.write(outputWasCut)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        exitCode = try reader.readInt32()
        timedOut = try reader.readBool()
        output = Array(try reader.readPrefixedBytes(maximum: LaunchLimits.execOutputBytesMax))
        outputWasCut = try reader.readBool()
    }
}

/// A supervisor's current state.
public struct SupervisorStatus: Hashable, Sendable, LaunchCodable {
    public enum Phase: UInt8, Hashable, Sendable {
        /// Namespaces and mounts are being set up.
        case launching = 0
        /// Waiting for `start`.
        case created = 1
        case running = 2
        case exited = 3
    }

    public var phase: Phase
    public var state: StateRecord?
    public var startedAt: Timestamp?
    public var lostLogLines: UInt64

    public init(phase: Phase, state: StateRecord?, startedAt: Timestamp?, lostLogLines: UInt64) {
        self.phase = phase
        self.state = state
        self.startedAt = startedAt
        self.lostLogLines = lostLogLines
    }

    public func write(to writer: inout ByteWriter) {
        writer.write(phase.rawValue)
        writer.write(state != nil)
        state?.write(to: &writer)
        writer.write(startedAt != nil)
        if let startedAt { writer.write(startedAt.nanoseconds) }
        writer.write(lostLogLines)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        phase = try reader.readCase()
        state = try reader.readBool() ? try StateRecord(from: &reader) : nil
        startedAt = try reader.readBool() ? Timestamp(nanoseconds: try reader.readInt64()) : nil
        lostLogLines = try reader.readUInt64()
    }
}
