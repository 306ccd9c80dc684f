import DockerSchema
import EngineCore
import EnginePorts
import NIOCore
import Primitives

/// Copies bytes between a client's connection and a program's streams, on a single event loop. Both directions have
/// backpressure, so buffers stay small.
///
/// Input, output and the program end independently. The session ends when all three have.
package final class StreamSession {
    private let terms: StreamTerms
    private let api: ContainerAPI
    private let eventLoop: any EventLoop
    private var keys: DetachKeys?
    /// Strips frame headers; nil if the client expects frames or there are none.
    private var frames: StreamFrame.Reader?
    /// nil once the client has disconnected or its connection is being closed.
    private var client: ClientEnd?
    private var input: ProgramEnd?
    private var outputs: [ProgramEnd] = []
    private var hadStreams = false
    /// Output that arrives before the response head is sent, e.g. from a program that exits while it is being
    /// connected; nil afterwards.
    private var early: [(bytes: ByteBuffer, stream: StreamFrame.Stream?)]? = []
    /// Reading from the client is paused until the program has caught up.
    private var holdsClient = false
    /// Set once the program of an exec has exited.
    private var aftermath: ExecAftermath?

    package init(_ terms: StreamTerms, client: ClientEnd, api: ContainerAPI) {
        self.terms = terms
        self.client = client
        self.api = api
        eventLoop = client.eventLoop
        keys = terms.detachKeys
        if !terms.hasFrames, !terms.isTerminal { frames = StreamFrame.Reader() }
    }

    /// Connects the program's streams, so that it receives the client's input, which may already be buffered.
    package func join(_ ends: [ProgramEnd]) {
        input = ends.first { $0.takesInput && !$0.hasEnded }
        outputs = ends.filter { $0.givesOutput && !$0.hasEnded }
        hadStreams = !ends.isEmpty
    }

    /// Call once the response head is written.
    package func start() {
        let before = early ?? []
        early = nil
        for (bytes, stream) in before { programSent(bytes, stream) }
        client?.flush()
        for end in outputs { end.read() }
        client?.read()
        finishIfComplete()
        guard let id = terms.execID else { return }
        if !hadStreams { after(EngineLimits.exitCodeWait) { $0.finishClient() } }
        let here = NIOLoopBound(self, eventLoop: eventLoop)
        // The task finishes when the program exits. An unknown exec counts as exited.
        Task { [api] in
            try? await api.containers.awaitExecEnd(id)
            here.eventLoop.execute { here.value.programHasExited() }
        }
    }

    private func after(_ delay: Duration, _ body: @escaping (StreamSession) -> Void) {
        let here = NIOLoopBound((self, body), eventLoop: eventLoop)
        eventLoop.scheduleTask(in: .init(delay)) { here.value.1(here.value.0) }
    }

    // MARK: From the client

    func clientSent(_ bytes: ByteBuffer) {
        guard terms.takesInput, let input else { return }
        if !terms.isTerminal { aftermath?.onInput() }
        guard keys != nil else { return input.write(bytes) }
        let (typed, isWhole) = keys?.scan(bytes.readableBytesView) ?? ([], false)
        input.write(ByteBuffer(bytes: typed))
        guard isWhole else { return }
        finishClient()
        Task { [api, terms] in await api.containers.clientDetached(from: terms.containerID, exec: terms.execID) }
    }

    func clientPaused() {
        input?.flush()
        if input?.isWritable ?? true { client?.read() } else { holdsClient = true }
    }

    func clientEndedInput() {
        guard terms.takesInput else { return }
        switch terms.halfClose {
        case .endsInput: input?.endInput()
        case .detaches: finishClient()
        case .detachesUnlessAwaited: endInputUnlessAwaited()
        }
    }

    private func endInputUnlessAwaited() {
        input?.flush()
        let here = NIOLoopBound(self, eventLoop: eventLoop)
        Task { [api, id = terms.containerID] in
            // `docker start -ai` may end its input before it waits, but it waits before it starts the container.
            let isStarted = (try? await api.containers.container(id).state.pid) != 0
            if isStarted, !api.watchers.isAwaited(id) { here.eventLoop.execute { here.value.input?.endInput() } }
        }
    }

    func clientTakesMore() {
        for end in outputs where end.isHeld { end.read() }
    }

    func clientLeft() {
        client = nil
        leaveProgram()
    }

    /// Input that the client has sent still reaches the program. Output is discarded from now on.
    private func leaveProgram() {
        if !terms.outlivesClient {
            input?.closeAfterInput()
        } else if terms.isTerminal {
            // Closing a terminal would terminate the program.
            input?.flush()
        } else {
            input?.endInput()
        }
        clientTakesMore()
    }

    // MARK: From the program

    func programSent(_ bytes: ByteBuffer, _ stream: StreamFrame.Stream?) {
        guard early == nil else {
            early?.append((bytes, stream))
            return
        }
        aftermath?.onOutput(bytes: bytes.readableBytes)
        guard let client else { return }
        if let stream, terms.hasFrames { client.write(StreamFrame.header(stream, length: bytes.readableBytes)) }
        client.write(stream == nil ? frames?.content(of: bytes) ?? bytes : bytes)
    }

    func programPaused(_ end: ProgramEnd) {
        client?.flush()
        if client?.isWritable ?? true { end.read() } else { end.isHeld = true }
    }

    func programTakesMore() {
        guard holdsClient else { return }
        holdsClient = false
        client?.read()
    }

    func programEnded(_ end: ProgramEnd) {
        outputs.removeAll { $0 === end }
        if input === end {
            input = nil
            programTakesMore()
        }
        guard early == nil else { return }
        client?.flush()
        finishIfComplete()
    }

    // MARK: Closing

    private func finishIfComplete() {
        // Clients query an exec's exit code as soon as the connection closes, so it must be known by then.
        if outputs.isEmpty, input == nil, terms.execID == nil || aftermath != nil { finishClient() }
    }

    private func programHasExited() {
        aftermath = ExecAftermath()
        finishIfComplete()
        if client != nil { after(EngineLimits.execEndWait) { $0.checkAftermath() } }
    }

    /// Streams that are still open after the program's exit are held by its background processes.
    private func checkAftermath() {
        guard let client, let id = terms.execID,
            let verdict = aftermath?.check(isClientBehind: outputs.contains(where: \.isHeld))
        else { return }
        if verdict == .wait { return after(EngineLimits.execEndWait) { $0.checkAftermath() } }
        for end in outputs { end.unread?.drain() }
        if verdict == .endless, terms.hasFrames {
            let warning = "the command has exited: further output of its background processes is discarded\n"
            client.write(StreamFrame.frame(.error, warning.utf8))
        }
        if holdsClient, input?.hasInputEnded == false { api.execLosses.note(.inputNotRead, of: id) }
        finishClient()
    }

    private func finishClient() {
        guard let client else { return }
        self.client = nil
        client.finish()
        leaveProgram()
    }
}
