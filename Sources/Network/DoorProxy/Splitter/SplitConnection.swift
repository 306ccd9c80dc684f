import Primitives

/// Splits a client's HTTP/2 connection into lanes, and renews a stream's window only for data that its lane has taken.
///
/// It does no I/O. The caller reports events, then calls ``advance(now:isFull:)``, and makes the sockets follow the links that
/// this returns. One lane always stays open, so that HAProxy's GOAWAY after a reload or a timeout reaches the client.
final class SplitConnection {
    let client: SplitLink
    private var lanes: [SplitLink] = []
    /// The lane that was used last is at the end.
    private var idleLanes: [SplitLink] = []
    private var streams: [Int: SplitStream] = [:]
    /// The streams that may be able to move, in the order of their turns.
    private var queue: [SplitStream] = []
    private var changed: [SplitLink] = []
    /// HAProxy's PROXY header and the client's preface, with which each lane begins too.
    private var opening: [UInt8]?
    private var expander = HeaderExpander()
    /// A client that has set the size of its header table expects the next block to confirm a size.
    private var owesTableSize = false
    /// The bytes that waited in all streams after the last ``advance(now:isFull:)``.
    private(set) var held = (requests: 0, responses: 0)
    private var countedBytes = 0
    private var resetsLeft = SplitterLimits.resetBurst

    private var waitingRequestBytes: Int { lanes.reduce(held.requests) { $0 + $1.output.count } }

    init(now: Instant) { client = .client(now: now) }

    /// Returns the growth of the data in streams and outputs since the last call.
    func recount() -> Int {
        let bytes = client.isClosed ? 0 : waitingRequestBytes + held.responses + client.output.count
        return bytes - exchange(&countedBytes, with: bytes)
    }

    /// - Parameter heldBytes: the sum of ``recount()`` over all connections.
    func wantsInput(of link: SplitLink, heldBytes: Int) -> Bool {
        guard link.output.count < SplitterLimits.outputBytes else { return false }
        if link === client, resetsLeft <= 0 { return false }
        let waiting = link === client ? waitingRequestBytes + client.output.count : link.stream?.response.bytes ?? 0
        if heldBytes >= SplitterLimits.totalBytes { return waiting == 0 }
        guard link === client else { return waiting <= SplitterLimits.responseBytes }
        return heldBytes < SplitterLimits.scarceBytes || waiting <= SplitterLimits.shareBytes
    }

    // MARK: Events

    func onInput(_ bytes: [UInt8], from link: SplitLink) {
        link.reader.append(bytes)
        onRoom(in: link)
        expander.allowance = SplitterLimits.expandedBytes
        let window = client.streamWindow
        do throws(StreamFault) {
            if opening == nil { opening = try readOpening() }
            while opening != nil, let frame = try link.receive() {
                if link === client { try onClient(frame) } else { onLane(link, frame) }
            }
        } catch { onEnd(of: link, error) }
        if client.streamWindow > window { streams.values.forEach(enqueue) }
    }

    /// Some of the link's output was written.
    func onRoom(in link: SplitLink) {
        note(link)
        if let stream = link.stream { enqueue(stream) }
    }

    /// - Parameter fault: ``StreamFault/refused`` only if HAProxy has seen nothing of the lane's stream.
    func onEnd(of link: SplitLink, _ fault: StreamFault) {
        if link.isClosed { return }
        guard link === client else {
            close(link, fault)
            return drain()
        }
        for stream in streams.values { cancel(stream) }
        for lane in lanes { close(lane) }
        client.send(.goAway(fault, after: client.lastStream))
        client.isClosed = true
    }

    /// Asks the client to use a new connection. Requests that still arrive on this one are served.
    func drain() {
        if !exchange(&client.isDraining, with: true) { client.send(.goAway(.noError, after: StreamFrame.greatest)) }
    }

    func onTick(now: Instant) {
        resetsLeft = min(resetsLeft + SplitterLimits.resetsPerTick, SplitterLimits.resetBurst)
        for lane in idleLanes where lanes.count > 1 && now - lane.idleSince >= .seconds(SplitterLimits.idleLaneSeconds)
        {
            close(lane)
        }
        for stream in streams.values where !stream.response.isEmpty {
            let since = stream.unreadSince ?? now
            stream.unreadSince = since
            if now - since >= .seconds(ProxyLimits.clientSilenceSeconds) { reset(stream, .cancelled) }
        }
        guard streams.isEmpty, opening == nil || client.isDraining else {
            client.idleSince = now
            return
        }
        // Megabytes of a response may still be in socket buffers. After a close, the client's next window update would
        // reset the connection and discard them, so the client closes first.
        let seconds =
            opening == nil
            ? ProxyLimits.headSeconds
            : client.lastStream == 0 ? SplitterLimits.drainSeconds : ProxyLimits.clientSilenceSeconds
        if now - client.idleSince >= .seconds(seconds) { onEnd(of: client, .noError) }
    }

    // MARK: Frames

    private func readOpening() throws(StreamFault) -> [UInt8]? {
        // The fixed part of a PROXY header ends with the length of the rest.
        let (unread, fixedBytes) = (client.reader.unread, 16)
        let size = fixedBytes + unread.bigEndian(at: fixedBytes - 2, count: 2) + StreamFrame.preface.count
        guard unread.count >= size else { return nil }
        guard unread.prefix(size).suffix(StreamFrame.preface.count) == StreamFrame.preface[...] else {
            throw .malformed
        }
        client.reader.unread = unread.dropFirst(size)
        return Array(unread.prefix(size))
    }

    private func onClient(_ received: StreamFrame) throws(StreamFault) {
        var frame = received
        if frame.kind == .settings, frame.value(of: .tableSize) != nil { owesTableSize = true }
        if frame.stream == 0 || frame.kind == .priority { return }
        let isNew = frame.stream > client.lastStream
        if isNew {
            guard frame.kind == .headers, frame.stream % 2 == 1 else { throw .malformed }
            client.lastStream = frame.stream
            streams[frame.stream] = SplitStream(id: frame.stream)
        }
        // The block of a closed stream changes the table too.
        let block = frame.kind == .headers ? try expander.expand(frame.payload) : nil
        guard let stream = streams[frame.stream] else { return }
        switch frame.kind {
        case .reset: return cancel(stream)
        case .window:
            stream.response.balance += frame.number
            return stream.response.balance > StreamFrame.greatest ? reset(stream, .flowControl) : enqueue(stream)
        case .headers:
            guard streams.count <= SplitterLimits.heldStreams else { return reset(stream, .refused) }
            guard isNew || frame.has(StreamFrame.endStream) else { return reset(stream, .malformed) }
            guard let block else { return reset(stream, .excessive) }
            frame.payload = block[...]
        default:
            stream.uploadWindow -= frame.payload.count + frame.padding
            guard stream.uploadWindow >= 0 else { return reset(stream, .flowControl) }
        }
        guard stream.request.end == nil else { return reset(stream, .closed) }
        stream.request.append(frame)
        enqueue(stream)
    }

    private func onLane(_ lane: SplitLink, _ frame: StreamFrame) {
        if frame.kind == .goAway {
            lane.isDraining = true
            drain()
            if frame.fault != .noError { return close(lane, frame.fault) }
            if lane.stream == nil || frame.number < lane.lastStream { close(lane, .refused) }
        }
        guard let stream = lane.stream else { return }
        if frame.kind == .ping, frame.has(StreamFrame.acknowledgement) { stream.blockage = .over }
        guard frame.stream == lane.lastStream else { return }
        switch frame.kind {
        case .headers, .data: if stream.response.end == nil { stream.response.append(frame) }
        case .window: stream.request.balance += frame.number
        case .reset: close(lane, frame.fault)
        default: break
        }
    }

    // MARK: Moving

    /// Passes on all that can be. Responses take turns, a frame at a time.
    ///
    /// - Parameter isFull: refuses the streams that need a new lane. Their client repeats them on a new connection.
    /// - Returns: the links that are new or closed, or whose output or wish for input may have changed. The client
    ///   is the last, because its wish depends on what the lanes have written.
    func advance(now: Instant, isFull: Bool = false) -> [SplitLink] {
        var turns = exchange(&queue, with: []).filter { streams[$0.id] != nil }
        let all = turns
        for stream in all { stream.isQueued = false }
        while !turns.isEmpty { turns = turns.filter(deliver) }
        for stream in all {
            if !stream.isStarted { start(stream, now: now, isFull: isFull) }
            forward(stream, now: now)
            if stream.lane == nil, stream.response.isEmpty { finish(stream) }
        }
        if lanes.isEmpty, opening != nil, !client.isDraining, !client.isClosed { idleLanes.append(openLane(now: now)) }
        held = streams.values.reduce((0, 0)) { ($0.0 + $1.request.bytes, $0.1 + $1.response.bytes) }
        changed.removeAll { $0 === client }
        changed.append(client)
        for link in changed { link.isChanged = false }
        return exchange(&changed, with: [])
    }

    /// Sends the next frame of a response, and returns whether it could.
    private func deliver(_ stream: SplitStream) -> Bool {
        guard client.hasRoom, var frame = stream.response.take(for: client, stream: stream.id) else {
            if !stream.response.isEmpty, !client.hasRoom || client.window <= 0 { enqueue(stream) }
            return false
        }
        if frame.kind == .headers, exchange(&owesTableSize, with: false),
            frame.payload.first != HeaderExpander.emptyTable
        {
            frame.payload = [HeaderExpander.emptyTable] + frame.payload
        }
        client.send(frame)
        stream.unreadSince = nil
        return true
    }

    private func start(_ stream: SplitStream, now: Instant, isFull: Bool) {
        if isFull, idleLanes.isEmpty {
            stream.fault = .refused
            return drain()
        }
        let lane = idleLanes.popLast() ?? openLane(now: now)
        (stream.isStarted, stream.lane, lane.stream) = (true, lane, stream)
        lane.lastStream = stream.id
        if let head = stream.request.take(for: lane, stream: stream.id) { lane.send(head) }
    }

    private func forward(_ stream: SplitStream, now: Instant) {
        guard let lane = stream.lane else { return stream.request.discard() }
        note(lane)
        stream.feed(lane)
        if stream.request.end == nil, stream.request.credit > 0 {
            stream.uploadWindow += stream.request.credit
            client.send(.window(exchange(&stream.request.credit, with: 0), stream: stream.id))
        }
        guard stream.request.isDone, stream.response.end != nil, stream.blockage != .probed else { return }
        (stream.lane, lane.stream, lane.idleSince) = (nil, nil, now)
        if lane.isDraining { close(lane) } else { idleLanes.append(lane) }
    }

    private func finish(_ stream: SplitStream) {
        streams[stream.id] = nil
        guard let fault = stream.fault, stream.request.end == nil || stream.response.end == nil else { return }
        // HAProxy 2.6 cancels the rest of a request after its answer, which makes some clients drop the call's status.
        client.send(.reset(stream.response.end == .headers ? .noError : fault, stream: stream.id))
    }

    private func reset(_ stream: SplitStream, _ fault: StreamFault) {
        client.send(.reset(fault, stream: stream.id))
        cancel(stream)
    }

    private func cancel(_ stream: SplitStream) {
        streams[stream.id] = nil
        stream.request.discard()
        guard let lane = stream.lane else { return }
        resetsLeft -= 1
        lane.send(.reset(.cancelled, stream: stream.id))
        close(lane)
    }

    private func openLane(now: Instant) -> SplitLink {
        let lane = SplitLink.lane(opening: opening ?? [], now: now)
        lanes.append(lane)
        note(lane)
        return lane
    }

    private func close(_ lane: SplitLink, _ fault: StreamFault = .noError) {
        lane.isClosed = true
        lanes.removeAll { $0 === lane }
        idleLanes.removeAll { $0 === lane }
        note(lane)
        guard let stream = lane.stream.take() else { return }
        (stream.lane, stream.fault) = (nil, fault)
        enqueue(stream)
    }

    private func enqueue(_ stream: SplitStream) {
        if !exchange(&stream.isQueued, with: true) { queue.append(stream) }
    }

    private func note(_ link: SplitLink) {
        if !exchange(&link.isChanged, with: true) { changed.append(link) }
    }
}
