import DockerSchema
import NIOCore
import Primitives

/// Copies bytes between a client's connection and a program's streams, on a single event loop. Both directions have
/// backpressure, so buffers stay small.
final class StreamSession {
    private let terms: StreamTerms
    private let api: EngineAPI
    private let eventLoop: any EventLoop
    private var keys: DetachKeys?
    /// Strips frame headers; nil if the client expects frames or there are none.
    private var frames: StreamFrame.Reader?
    /// nil once the client has disconnected or its connection is being closed.
    private var client: ClientEnd?
    private var input: ProgramEnd?
    private var outputs: [ProgramEnd] = []
    /// Whether the session ever had output streams.
    private var hadOutputs = false
    /// Output that arrives before the response head is sent, e.g. from a program that exits while it is being
    /// connected; nil afterwards.
    private var early: [(bytes: ByteBuffer, stream: StreamFrame.Stream?)]? = []
    /// Reading from the client is paused until the program has caught up.
    private var holdsClient = false
    /// Output bytes received since the program exited; nil before that, and always nil unless the program is an exec.
    private var lateBytes: Int?

    init(_ terms: StreamTerms, client: ClientEnd, api: EngineAPI) {
        self.terms = terms
        self.client = client
        self.api = api
        eventLoop = client.eventLoop
        keys = terms.detachKeys
        if !terms.hasFrames, !terms.isTerminal { frames = StreamFrame.Reader() }
    }

    /// Connects the program's streams, so that it receives the client's input, which may already be buffered.
    func join(_ ends: [ProgramEnd]) {
        input = ends.first { $0.takesInput && !$0.hasEnded }
        outputs = ends.filter { $0.givesOutput && !$0.hasEnded }
        hadOutputs = ends.contains(where: \.givesOutput)
    }

    /// Call once the response head is written.
    func start() {
        let before = early ?? []
        early = nil
        for (bytes, stream) in before { programSent(bytes, stream) }
        client?.flush()
        for end in outputs { end.read() }
        client?.read()
        if outputs.isEmpty, hadOutputs || input == nil { conclude() }
        if client == nil { leaveProgram() }
        guard let id = terms.execID else { return }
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
        guard keys != nil else { return input.write(bytes) }
        let (typed, isWhole) = keys?.scan(bytes.readableBytesView) ?? ([], false)
        input.write(ByteBuffer(bytes: typed))
        guard isWhole else { return }
        detach()
        Task { [api, terms] in await api.containers.clientDetached(from: terms.containerID, exec: terms.execID) }
    }

    func clientPaused() {
        input?.flush()
        if input?.isWritable ?? true { client?.read() } else { holdsClient = true }
    }

    func clientEndedInput() {
        guard terms.takesInput else { return }
        if terms.endsInput { input?.endInput() } else { detach() }
    }

    func clientTakesMore() {
        for end in outputs where end.isHeld { end.read() }
    }

    func clientLeft() {
        client = nil
        leaveProgram()
    }

    /// Detaches the client and closes its connection. Input that it sent before still reaches the program.
    private func detach() {
        input?.flush()
        finishClient()
        guard !terms.outlivesClient else { return }
        input?.endInput()
        after(EngineLimits.lastInputWait) { $0.stop() }
    }

    private func leaveProgram() {
        guard terms.outlivesClient else { return stop() }
        // Closing a terminal would terminate the program.
        if !terms.isTerminal { input?.endInput() }
        clientTakesMore()
    }

    /// Closes the program's streams at once.
    func stop() {
        for end in outputs { end.close() }
        input?.close()
    }

    // MARK: From the program

    func programSent(_ bytes: ByteBuffer, _ stream: StreamFrame.Stream?) {
        guard early == nil else {
            early?.append((bytes, stream))
            return
        }
        lateBytes? += bytes.readableBytes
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
        // Before `start` there is nothing to do: `join` skips streams that have already ended.
        guard early == nil else { return }
        outputs.removeAll { $0 === end }
        if input === end {
            input = nil
            programTakesMore()
        }
        if outputs.isEmpty, hadOutputs || input == nil { conclude() }
    }

    // MARK: Closing

    /// Called once all output has been written to the client.
    private func conclude() {
        input?.close()
        guard client != nil else { return }
        // Clients query the exit code as soon as the connection closes, so it must be known by then.
        if terms.execID == nil || lateBytes != nil { return finishClient() }
        after(EngineLimits.exitCodeWait) { $0.finishClient() }
    }

    private func programHasExited() {
        lateBytes = 0
        if outputs.isEmpty { finishClient() } else { lookForRest(lateBytes) }
    }

    /// Closes the client's connection once an exited program's output is drained. If the output is still open, a
    /// leftover child process holds it, and the client does not wait for that.
    private func lookForRest(_ lastBytes: Int?) {
        after(EngineLimits.execEndWait) { session in
            guard session.client != nil, let bytes = session.lateBytes else { return }
            let isRead = bytes == lastBytes || bytes >= session.outputs.count * EngineLimits.execLeftBytes
            if isRead, !session.outputs.contains(where: \.isHeld) {
                session.finishClient()
            } else {
                session.lookForRest(bytes)
            }
        }
    }

    private func finishClient() {
        guard let client else { return }
        self.client = nil
        client.finish()
        clientTakesMore()
    }
}
