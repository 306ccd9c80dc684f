import EnginePorts
import Foundation
import Glibc
import LinuxSystem
import Primitives
import Synchronization

/// The streams of a container's main program, and their attached clients. Each stream has a blocking thread.
final class FakeStreams: Sendable {
    private struct Viewer {
        var socket: SharedDescriptor
        var request: AttachRequest
    }

    private struct State {
        var viewers: [Viewer] = []
        var log: [(isError: Bool, bytes: [UInt8])] = []
        var input: SharedDescriptor?
        var hasEnded = false
    }

    let terminal: FakeTerminal?
    private let state = Mutex(State())
    /// Held while a frame is written, so that frames of the two streams do not interleave.
    private let sending = Mutex(())
    private let endsInputWithClient: Bool
    /// The pipes of the program's standard streams. The program's ends are closed here once it has started.
    private let inputs: SharedPipe?
    private let outputs: [SharedPipe]

    init(hasTerminal: Bool, hasInput: Bool, endsInputWithClient: Bool) throws {
        self.endsInputWithClient = endsInputWithClient
        terminal = hasTerminal ? try FakeTerminal() : nil
        inputs = hasInput && !hasTerminal ? try SharedPipe() : nil
        outputs = hasTerminal ? [] : [try SharedPipe(), try SharedPipe()]
        let input = terminal?.own ?? inputs?.writing
        state.withLock { $0.input = input }
    }

    var hasEnded: Bool { state.withLock { $0.hasEnded } }
    var log: [(isError: Bool, bytes: [UInt8])] { state.withLock { $0.log } }

    /// Runs the program until it has exited and all its output has been forwarded.
    func run(_ arguments: [String], _ started: (FakeProcess) -> Void) throws -> Int32 {
        let own: [SharedDescriptor]
        if let terminal {
            own = [terminal.other, terminal.other, terminal.other]
        } else {
            let input = try inputs?.reading ?? SharedDescriptor(File.open("/dev/null", O_RDONLY))
            own = [input] + outputs.map(\.writing)
        }
        let process = try FakeProcess(arguments, own)
        // Close these copies, so that the other ends see EOF when the program exits.
        for descriptor in own { descriptor.descriptor.end() }
        started(process)
        let pumps = DispatchGroup()
        for (index, source) in (terminal.map { [$0.own] } ?? outputs.map(\.reading)).enumerated() {
            pumps.enter()
            Thread.detachNewThread { [self] in
                pump(source, isError: index == 1)
                pumps.leave()
            }
        }
        let code = process.awaitEnd()
        pumps.wait()
        state.withLock { state in
            state.hasEnded = true
            for viewer in state.viewers { viewer.socket.descriptor.end() }
            state.viewers = []
        }
        return code
    }

    private func pump(_ source: SharedDescriptor, isError: Bool) {
        while let bytes = try? source.descriptor.read(upTo: 65_536), !bytes.isEmpty {
            let viewers = state.withLock { state in
                state.log.append((isError, bytes))
                return state.viewers
            }
            for viewer in viewers where isError ? viewer.request.error : viewer.request.output {
                sending.withLock { _ in send(bytes, isError: isError, to: viewer.socket) }
            }
        }
    }

    private func send(_ bytes: [UInt8], isError: Bool, to socket: SharedDescriptor) {
        var frame = bytes
        if terminal == nil {
            var header = ByteWriter()
            header.write(UInt8(isError ? 2 : 1))
            header.write(bytes: [0, 0, 0])
            header.write(UInt32(bytes.count))
            frame = header.bytes + bytes
        }
        var rest = frame[...]
        while !rest.isEmpty {
            let count = rest.withUnsafeBytes {
                Glibc.send(socket.descriptor.number, $0.baseAddress, $0.count, Int32(MSG_NOSIGNAL))
            }
            guard count > 0 else { return state.withLock { $0.viewers.removeAll { $0.socket === socket } } }
            rest = rest.dropFirst(count)
        }
    }

    func attach(_ request: AttachRequest) throws -> SharedDescriptor {
        let pair = try StreamSocketPair()
        let theirs = SharedDescriptor(try pair.first.duplicate())
        let own = SharedDescriptor(try pair.second.duplicate())
        let goesOn = state.withLock { state in
            if !state.hasEnded { state.viewers.append(Viewer(socket: own, request: request)) }
            return !state.hasEnded
        }
        if request.input, goesOn { Thread.detachNewThread { [self] in takeInput(from: own) } }
        return theirs
    }

    private func takeInput(from socket: SharedDescriptor) {
        while let bytes = try? socket.descriptor.read(upTo: 65_536), !bytes.isEmpty {
            guard let input = state.withLock({ $0.input }) else { return }
            // It is not an error if the program has stopped reading.
            try? input.descriptor.write(all: bytes)
        }
        guard endsInputWithClient, terminal == nil else {
            // The program's input stays open, so the client is disconnected instead of waiting for the exit.
            state.withLock { $0.viewers.removeAll { $0.socket === socket } }
            return socket.descriptor.end()
        }
        state.withLock { state in
            state.input?.descriptor.end()
            state.input = nil
        }
    }
}
