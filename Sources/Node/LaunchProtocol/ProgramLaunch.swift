public import Primitives

/// The standard streams of a program that a client is connected to.
public struct StreamSelection: Hashable, Sendable, LaunchCodable {
    public var input: Bool
    public var output: Bool
    public var error: Bool

    public init(input: Bool, output: Bool, error: Bool) {
        self.input = input
        self.output = output
        self.error = error
    }

    public func write(to writer: inout ByteWriter) {
        writer.write(input)
        writer.write(output)
        writer.write(error)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        input = try reader.readBool()
        output = try reader.readBool()
        error = try reader.readBool()
    }
}

/// A program to run in a running container, with streams that bypass the supervisor.
public struct ProgramLaunch: Hashable, Sendable, LaunchCodable {
    public enum Streams: Hashable, Sendable {
        /// Pipes, in the order input, output, error; unselected streams are /dev/null.
        case pipes(StreamSelection)
        /// Its own terminal. Output is discarded if no client is connected.
        case terminal(TerminalSize?, isConnected: Bool)
    }

    public var arguments: [String]
    /// Added to the container's environment.
    public var environment: [String]
    /// Nil means the container's user.
    public var user: String?
    public var workingDirectory: String?
    public var isPrivileged: Bool
    public var streams: Streams

    public init(arguments: [String], streams: Streams) {
        self.arguments = arguments
        self.streams = streams
        environment = []
        user = nil
        workingDirectory = nil
        isPrivileged = false
    }

    public func write(to writer: inout ByteWriter) {
        writer.write(arguments)
        writer.write(environment)
        writer.write(user)
        writer.write(workingDirectory)
        writer.write(isPrivileged)
        streams.write(to: &writer)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        arguments = try reader.readTexts()
        environment = try reader.readTexts()
        user = try reader.readOptionalText()
        workingDirectory = try reader.readOptionalText()
        isPrivileged = try reader.readBool()
        streams = try Streams(from: &reader)
    }
}

extension ProgramLaunch.Streams: LaunchCodable {
    private enum Tag: UInt8 {
        case pipes = 0
        case terminal = 1
    }

    public func write(to writer: inout ByteWriter) {
        switch self {
        case .pipes(let selection):
            writer.write(Tag.pipes.rawValue)
            selection.write(to: &writer)
        case .terminal(let size, let isConnected):
            writer.write(Tag.terminal.rawValue)
            writer.write(size)
            writer.write(isConnected)
        }
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        switch try reader.readCase(Tag.self) {
        case .pipes: self = .pipes(try StreamSelection(from: &reader))
        case .terminal: self = .terminal(try reader.readOptional(), isConnected: try reader.readBool())
        }
    }
}
