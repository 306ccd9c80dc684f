import Glibc
import LinuxSystem
import Primitives

/// The thread that communicates with the network process.
extension NetworkProcess {
    /// State that only this thread accesses.
    private struct Talk {
        var link: Link?
        var token: UInt64 = 0
        var pace = RestartBackoff()
        var startAt = Instant(nanoseconds: 0)
    }

    func talk(_ former: Former?) {
        var talk = Talk()
        if let former { takeOver(former, &talk) }
        while true {
            let demand = demand
            if talk.link == nil, demand.isNeeded, !demand.isClosed, talk.startAt <= Clock.now {
                begin(&talk) { () throws(Errno) in try launch() }
            }
            if demand.isUnneeded {
                release(&talk)
                // The process does not remove its socket itself, because its successor's has the same name.
                try? File.remove("\(folder)/\(NetworkKeeper.socketName)")
            } else if let link = talk.link {
                tell(link, &talk)
            }
            setLinked(talk.link != nil)
            settled()
            if demand.isClosed { return refuseQuestions(all: true) }
            wait(&talk)
            refuseQuestions(all: false)
        }
    }

    /// Adopts the process of an earlier run. One of another version is replaced once its successor is ready; packets
    /// queue in the shared descriptors meanwhile.
    private func takeOver(_ former: Former, _ talk: inout Talk) {
        guard !former.isCurrent, let link = startSuccessor() else {
            return begin(&talk) { () throws(Errno) in former.link }
        }
        // If the handover fails, new sessions are negotiated with other nodes, and clients have to reconnect.
        try? handOver(from: former.link, to: link)
        end(former.link)
        begin(&talk) { () throws(Errno) in link }
    }

    /// Starts a successor with all duties except the membership, because two data paths must not read the same sockets.
    /// On failure, the old process continues.
    private func startSuccessor() -> Link? {
        let known = known
        // The successor replaces the old process's socket file, so keep a link to restore it.
        let name = "\(folder)/\(NetworkKeeper.socketName)"
        let kept = name + ".former"
        defer { try? File.remove(kept) }
        var successor: Link?
        do throws(Errno) {
            try File.remove(kept)
            guard Glibc.link(name, kept) == 0 else { throw Errno.current }
            let link = try launch()
            successor = link
            try tellAll(link, holding: DutyName.membership)
            try waitUntilDone(link)
            return link
        } catch {
            if let successor { end(successor) }
            rename(kept, name)
            tellChanges(since: known)
            note("the network process of another version goes on, since this version's fails: \(error)")
            return nil
        }
    }

    /// Transfers sessions and connections over a socket pair. An old process that does not support this closes its end.
    private func handOver(from former: Link, to link: Link) throws(Errno) {
        try connect(former, link)
        try waitUntilDone(link)
    }

    /// Keeps no end of the socket pair open here, so that each process notices when the other is gone.
    private func connect(_ former: Link, _ link: Link) throws(Errno) {
        let pair = try MessageSocket.makePair()
        let taking = SharedDescriptor(try pair.second.descriptor.duplicate())
        try link.socket.send(ProcessRequest.inherit.bytes, [taking])
        let giving = SharedDescriptor(try pair.first.descriptor.duplicate())
        try former.socket.send(ProcessRequest.handOver.bytes, [giving])
    }

    /// Waits until the process has completed all requests sent so far.
    private func waitUntilDone(_ link: Link) throws(Errno) {
        let deadline = Clock.now + .seconds(ProcessLimits.answerSeconds)
        try link.socket.send(ProcessRequest.count(0).bytes)
        while let message = try link.socket.receive(until: deadline) {
            let reply = try? ProcessReply(bytes: message.bytes)
            if case .counted(0, _)? = reply { return }
            hear(message)
            // The request was lost with the carrier that should have answered it, so repeat it.
            if case .failed? = reply { try link.socket.send(ProcessRequest.count(0).bytes) }
        }
        throw .brokenPipe
    }

    private func begin(_ talk: inout Talk, _ make: () throws(Errno) -> Link) {
        talk.pace.onStart(at: Clock.now)
        do throws(Errno) {
            let link = try make()
            talk.token += 1
            try link.socket.watch(in: events, token: talk.token)
            talk.link = link
            note(nil)
        } catch {
            talk.startAt = Clock.now + talk.pace.onEnd(at: Clock.now)
            note("the network process cannot be started: \(error)")
        }
    }

    /// Ends the connected process, if any.
    @discardableResult
    private func release(_ talk: inout Talk) -> ProcessEnd? {
        guard let link = talk.link else { return nil }
        talk.link = nil
        link.socket.unwatch(in: events)
        return end(link)
    }

    private func tell(_ link: Link, _ talk: inout Talk) {
        do throws(Errno) { try tellAll(link) } catch { lose("does not listen: \(error)", &talk) }
    }

    /// - Parameter held: as in ``nextRequest(holding:)``.
    /// - Throws: if the connection is broken. A request that fails for lack of memory or descriptors is retried later.
    func tellAll(_ link: Link, holding held: String? = nil) throws(Errno) {
        while let word = nextRequest(holding: held) {
            try hearAll(link)
            do throws(Errno) { try say(word, to: link) } catch {
                guard error.isShortage else { throw error }
                switch word {
                case .take(let name, _, _), .drop(let name): refuse(name, "\(error)")
                // The caller gets a timeout.
                case .count: break
                }
            }
        }
    }

    private func say(_ word: Word, to link: Link) throws(Errno) {
        switch word {
        case .take(let name, let bytes, let descriptors):
            let (record, file) = try DutyRecord.make(name, bytes)
            try link.socket.send(ProcessRequest.take(record).bytes, file + descriptors)
        case .drop(let name): try link.socket.send(ProcessRequest.drop(name).bytes)
        case .count(let number): try link.socket.send(ProcessRequest.count(number).bytes)
        }
    }

    /// Reads all pending replies, because the process cannot receive while it is blocked sending.
    private func hearAll(_ link: Link) throws(Errno) {
        do throws(Errno) {
            while let message = try link.socket.receive(waits: false) { hear(message) }
        } catch {
            if error != .tryAgain { throw error }
        }
    }

    private func wait(_ talk: inout Talk) {
        let demand = demand
        var next = demand.nextDeadline
        if talk.link == nil, demand.isNeeded { next = min(next ?? talk.startAt, talk.startAt) }
        let milliseconds = next.map { Int32(clamping: max(0, ($0 - Clock.now).wholeMilliseconds + 1)) }
        for event in (try? events.wait(timeoutMilliseconds: milliseconds)) ?? [] {
            if event.token == 0 { clearWakeUp() } else if event.token == talk.token { listen(&talk) }
        }
    }

    private func listen(_ talk: inout Talk) {
        guard let link = talk.link else { return }
        do throws(Errno) {
            guard let message = try link.socket.receive(waits: false) else { return lose("has ended", &talk) }
            hear(message)
        } catch {
            if error != .tryAgain { lose("fails: \(error)", &talk) }
        }
    }

    func hear(_ message: ProcessSocket.Message) {
        switch try? ProcessReply(bytes: message.bytes) {
        case .counted(let number, let counters): answer(number, counters)
        case .failed(let text): note(text)
        case .refused(let name, let text): refuse(name, text)
        case .unreachable(let nodes): follow(unreachable: nodes)
        case .duty, .listed, nil: break
        }
    }

    /// Handles the loss of the process. Its replacement receives all duties.
    private func lose(_ reason: String, _ talk: inout Talk) {
        let end = release(&talk)
        talk.startAt = Clock.now + talk.pace.onEnd(at: Clock.now)
        refuseQuestions(all: true)
        note("the network process is started again: it \(end?.crash ?? reason)")
    }
}
