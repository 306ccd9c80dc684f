public import Primitives

extension ProcessIdentity: LaunchCodable {
    public func write(to writer: inout ByteWriter) {
        writer.write(pid)
        writer.write(startTime)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        self.init(pid: try reader.readInt32(), startTime: try reader.readUInt64())
    }
}

/// Written to the container's directory by the supervisor, so that a later daemon can find supervisor and container.
public struct StateRecord: Hashable, Sendable, LaunchCodable {
    public static let fileName = "state"

    public var id: String
    public var supervisor: ProcessIdentity
    public var process: ProcessIdentity
    public var runFolder: String
    public var createdAt: Timestamp

    public init(
        id: String, supervisor: ProcessIdentity, process: ProcessIdentity, runFolder: String, createdAt: Timestamp
    ) {
        self.id = id
        self.supervisor = supervisor
        self.process = process
        self.runFolder = runFolder
        self.createdAt = createdAt
    }

    public func write(to writer: inout ByteWriter) {
        writer.write(id)
        supervisor.write(to: &writer)
        process.write(to: &writer)
        writer.write(runFolder)
        writer.write(createdAt.nanoseconds)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        id = try reader.readText()
        supervisor = try ProcessIdentity(from: &reader)
        process = try ProcessIdentity(from: &reader)
        runFolder = try reader.readText()
        createdAt = Timestamp(nanoseconds: try reader.readInt64())
    }
}

/// A container's exit status, written to its directory before any client is notified.
public struct ExitRecord: Hashable, Sendable, LaunchCodable {
    public static let fileName = "exit"

    /// 128 plus the signal number for a killed process; 125, 126 or 127 if it never ran.
    public var exitCode: Int32
    /// The signal that killed the first process, if any. With the exit code 0, the SIGTERM of a machine's shutdown.
    public var signal: Int32?
    /// The OOM killer killed one of the container's processes.
    public var wasOutOfMemory: Bool
    /// Nil if the program never ran.
    public var startedAt: Timestamp?
    public var finishedAt: Timestamp
    /// Why the program never ran.
    public var failure: LaunchFailure?
    /// Log lines that could not be written, for example on a full disk.
    public var lostLogLines: UInt64

    public init(
        exitCode: Int32, signal: Int32?, wasOutOfMemory: Bool, startedAt: Timestamp?, finishedAt: Timestamp,
        failure: LaunchFailure?, lostLogLines: UInt64
    ) {
        self.exitCode = exitCode
        self.signal = signal
        self.wasOutOfMemory = wasOutOfMemory
        self.startedAt = startedAt
        self.finishedAt = finishedAt
        self.failure = failure
        self.lostLogLines = lostLogLines
    }

    public func write(to writer: inout ByteWriter) {
        writer.write(exitCode)
        writer.write(signal ?? 0)
        writer.write(wasOutOfMemory)
        writer.write(startedAt != nil)
        if let startedAt { writer.write(startedAt.nanoseconds) }
        writer.write(finishedAt.nanoseconds)
        writer.write(failure != nil)
        failure?.write(to: &writer)
        writer.write(lostLogLines)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        exitCode = try reader.readInt32()
        let signal = try reader.readInt32()
        self.signal = signal == 0 ? nil : signal
        wasOutOfMemory = try reader.readBool()
        startedAt = try reader.readBool() ? Timestamp(nanoseconds: try reader.readInt64()) : nil
        finishedAt = Timestamp(nanoseconds: try reader.readInt64())
        failure = try reader.readBool() ? try LaunchFailure(from: &reader) : nil
        lostLogLines = try reader.readUInt64()
    }
}

/// The socket on which a supervisor listens, in the container's run directory.
public enum ControlSocket {
    public static let fileName = "control.sock"
}
