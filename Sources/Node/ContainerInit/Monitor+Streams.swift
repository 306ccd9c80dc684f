import Glibc
import LaunchProtocol
import LinuxSystem
import Primitives

/// Forwards the program's output to its log and to attached clients.
extension Monitor {
    /// A stream that the program writes to.
    final class OutputStream {
        let source: OwnedDescriptor
        let kind: JSONFileLog.Stream
        let token: UInt64
        var lines = LineSplitter()
        var isWatched = false

        init(_ source: consuming OwnedDescriptor, _ kind: JSONFileLog.Stream, token: UInt64) {
            self.source = source
            self.kind = kind
            self.token = token
        }
    }

    /// The result of one read from a stream.
    private enum Progress {
        case some, nothing, end
    }

    /// Docker's stream frame header: the stream number, three zeros, the length (big-endian).
    private static let headerBytes = 8

    static func makeReadBuffer() -> [UInt8] {
        [UInt8](repeating: 0, count: headerBytes + SupervisorLimits.pipeReadBytes)
    }

    var hasTerminal: Bool {
        if case .terminal = configuration.streams { true } else { false }
    }

    // MARK: Setup

    /// Creates the program's pipes. A program with a terminal gets none: its stage opens the terminal.
    func makePipes() throws(Errno) -> ProgramPipes {
        var pipes = ProgramPipes()
        guard case .pipes(let wantedInput) = configuration.streams else { return pipes }
        func makeOutput(_ kind: JSONFileLog.Stream, _ token: UInt64) throws(Errno) -> (OutputStream, SharedDescriptor) {
            let pipe = try Pipe()
            let reading = pipe.reading
            let writing = SharedDescriptor(pipe.writing)
            try reading.setNonBlocking()
            return (OutputStream(reading, kind, token: token), writing)
        }
        (output, pipes.output) = try makeOutput(.stdout, Token.output)
        (error, pipes.error) = try makeOutput(.stderr, Token.error)
        if wantedInput != .closed {
            let pipe = try Pipe()
            let writing = pipe.writing
            pipes.input = SharedDescriptor(pipe.reading)
            try writing.setNonBlocking()
            input = InputStream(writing)
        }
        return pipes
    }

    /// Takes both ends of the terminal that the stage has opened.
    func takeTerminal(_ numbers: [Int32]) {
        guard case .terminal(_, let takesInput) = configuration.streams, numbers.count == 2 else { return }
        let master = OwnedDescriptor(adopting: numbers[0])
        terminal = SharedDescriptor(OwnedDescriptor(adopting: numbers[1]))
        try? master.setNonBlocking()
        if takesInput, let twin = try? master.duplicate() { input = InputStream(twin) }
        output = OutputStream(master, .stdout, token: Token.output)
        watchStreams()
    }

    func resizeTerminal(_ size: TerminalSize, _ waiter: Waiter) {
        do throws(LaunchFailure) {
            try during("resize the terminal") { () throws(Errno) in
                guard let terminal else { throw .noDevice }
                try Terminal.resize(terminal.descriptor, columns: size.columns, rows: size.rows)
            }
            reply(.done, to: waiter)
        } catch {
            reply(.failed(error), to: waiter)
        }
    }

    // MARK: Output

    func readOutput(_ stream: OutputStream) {
        if pass(stream) == .end {
            finishLines(of: stream)
            try? events.remove(stream.source)
            if stream.kind == .stdout { output = nil } else { error = nil }
        }
        watchStreams()
    }

    private func pass(_ stream: OutputStream) -> Progress {
        let header = Monitor.headerBytes
        let count: Int
        do throws(Errno) {
            count = try stream.source.read(into: &readBuffer, from: header)
        } catch {
            // Reading a terminal that no program has open fails with EIO.
            return error == .tryAgain ? .nothing : .end
        }
        if count == 0 { return .end }
        let now = Clock.wallTime
        stream.lines.append(readBuffer[header..<(header + count)]) {
            log.append($0, endsLine: $1, stream.kind, at: now)
        }
        if attachedClients.isEmpty { return .some }
        readBuffer[0] = stream.kind == .stdout ? 1 : 2
        for index in 0..<4 { readBuffer[4 + index] = UInt8(truncatingIfNeeded: count >> (24 - 8 * index)) }
        let piece = readBuffer[(hasTerminal ? header : 0)..<(header + count)]
        for client in attachedClients.values where client.has(stream.kind) { client.send(piece) }
        return .some
    }

    private func finishLines(of stream: OutputStream) {
        let now = Clock.wallTime
        stream.lines.finish { log.append($0, endsLine: $1, stream.kind, at: now) }
    }

    /// Applies backpressure by polling only sources whose data can be forwarded. A slow attached client blocks the
    /// program, as a slow terminal would, and a program that does not read blocks its clients.
    func watchStreams() {
        for stream in [output, error].compactMap({ $0 }) {
            let isHeld = attachedClients.values.contains { $0.isBehind && $0.has(stream.kind) }
            guard stream.isWatched == isHeld else { continue }
            if isHeld {
                try? events.remove(stream.source)
            } else {
                try? events.add(stream.source, token: stream.token)
            }
            stream.isWatched = !isHeld
        }
        watchInput()
        for (token, client) in attachedClients { watch(client, token) }
    }

    /// Forwards the program's remaining output.
    func finishStreams() {
        // The supervisor's own descriptor of the terminal would prevent EOF.
        terminal = nil
        for stream in [output, error].compactMap({ $0 }) {
            var reads = 0
            while reads < SupervisorLimits.drainReadsMax, pass(stream) == .some { reads += 1 }
            finishLines(of: stream)
        }
        (output, error) = (nil, nil)
        for client in attachedClients.values { client.finish() }
        attachedClients = [:]
    }
}
