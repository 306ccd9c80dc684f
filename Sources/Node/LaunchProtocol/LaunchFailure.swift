public import Primitives

/// Why a container or an exec failed to start: the step, its subject, and the kernel's error.
public struct LaunchFailure: Error, Hashable, Sendable, CustomStringConvertible, LaunchCodable {
    /// `mount`, `exec`, `chdir` …
    public var stage: String
    /// The path, user or device concerned; may be empty.
    public var subject: String
    /// 0 if only `reason` describes the error.
    public var errno: Int32
    public var reason: String
    /// Docker's exit code: 125 for a failure of the runtime, 126 not executable, 127 not found.
    public var exitCode: Int32

    public static let runtimeFailed: Int32 = 125
    public static let notExecutable: Int32 = 126
    public static let notFound: Int32 = 127

    public init(stage: String, subject: String = "", errno: Int32, reason: String, exitCode: Int32 = runtimeFailed) {
        self.stage = stage
        self.subject = subject
        self.errno = errno
        self.reason = reason
        self.exitCode = exitCode
    }

    /// The `stage` with which a supervisor rejects a request that it is too old to know.
    public static let request = "request"

    public var isOfUnknownRequest: Bool { stage == LaunchFailure.request && errno == 22 }

    /// The `stage` of a failure that the container would not have without a user namespace.
    public static let userNamespace = "user namespace"

    public init(userNamespace reason: String) {
        self.init(stage: LaunchFailure.userNamespace, errno: 0, reason: reason)
    }

    /// `exec /nope: no such file or directory`.
    public var description: String { stage + (subject.isEmpty ? "" : " " + subject) + ": " + reason }

    public func write(to writer: inout ByteWriter) {
        writer.write(stage)
        writer.write(subject)
        writer.write(errno)
        writer.write(reason)
        writer.write(exitCode)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        stage = try reader.readText()
        subject = try reader.readText()
        errno = try reader.readInt32()
        reason = try reader.readText()
        exitCode = try reader.readInt32()
    }
}
