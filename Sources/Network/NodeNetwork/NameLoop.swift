import ClusterModel
import LinuxSystem
import NameService
import Primitives
import Telemetry

/// The event loop of the resolver's thread.
struct NameLoop: ThreadLoop {
    private enum Watched {
        case udp(TaskID)
        case listener(TaskID)
        case connection(TaskID)
        case exchange(TaskID, UInt64)
    }

    private struct Served {
        var container: NameServer.Container
        var resolver: NameResolver
        /// The container's TCP connections. The resolver limits its upstream queries separately.
        var connections = 0

        /// Answers the datagrams that have a cached response, and returns the indexes of the others.
        mutating func answerRepeated(_ count: Int, of batch: DatagramBatch, _ figures: NameFigures, now: Instant)
            -> [Int]
        {
            var others: [Int] = []
            for index in 0..<count {
                if let length = resolver.onRepeatedQuery(batch[index], into: batch.room, now: now) {
                    figures.queries.add()
                    figures.noteAnswer(batch.room)
                    batch.answer(index, byteCount: length)
                } else {
                    others.append(index)
                }
            }
            return others
        }
    }

    /// A client's TCP connection, or a socket to an upstream.
    private struct Channel {
        var socket: SharedDescriptor
        /// Nil for UDP.
        var stream: MessageStream?
    }

    private var containers: [TaskID: Served] = [:]
    private var watched: [UInt64: Watched] = [:]
    private var channels: [UInt64: Channel] = [:]
    /// Connections that have a new response, or can make progress for another reason.
    private var unsettled: Set<UInt64> = []
    private var tokenOfExchange: [UInt64: UInt64] = [:]
    private var lastToken: UInt64 = 0
    private var serial: UInt64 = 0
    private var clusterTables: [NetworkID: NameTable]?
    private var unreadyPeers = UnreadyPeers()
    private var localTables: [NetworkID: NameTable] = [:]
    private var upstreams: [String] = []
    private var random = SystemRandomNumberGenerator()
    private let patience: Duration
    private let figures: NameFigures
    private let onRefusal: DutyRefusal
    private let batch = DatagramBatch()
    /// When to scan for expired deadlines next, so that not every query scans them. Nil if there are none.
    private var nextLook: Instant?

    /// - Parameter onRefusal: called for a container that cannot be served.
    init(patience: Duration, _ figures: NameFigures, onRefusal: @escaping DutyRefusal) {
        self.patience = patience
        self.figures = figures
        self.onRefusal = onRefusal
    }

    func timeoutMilliseconds(now: Instant) -> Int32? {
        nextLook.map { Int32(clamping: max(0, ($0 - now).wholeMilliseconds + 1)) }
    }

    private mutating func look(at deadline: Instant?) {
        guard let deadline else { return }
        nextLook = min(nextLook ?? deadline, deadline)
    }

    private func isConnection(_ token: UInt64) -> Bool {
        if case .connection = watched[token] { return true }
        return false
    }

    private mutating func watch(
        _ what: Watched, _ socket: SharedDescriptor, _ events: borrowing EventQueue,
        _ interest: EventQueue.Interest = .readable
    ) throws(Errno) -> UInt64 {
        lastToken += 1
        try events.add(socket.descriptor, token: lastToken, interest)
        watched[lastToken] = what
        return lastToken
    }

    // MARK: Commands

    mutating func on(_ command: NameServer.Command, _ events: borrowing EventQueue) {
        switch command {
        case .serve(let container):
            forget(container.task, events)
            serial += 1
            // Servers on this node are queried from the host's namespace, because its firewall may block containers.
            let inside = (container.upstreams ?? []).filter { !Underlay.isOwn($0) }
            // Each container has 2^32 exchange numbers before they collide with another's.
            var resolver = NameResolver(
                tables: tables(of: container), upstreams: container.upstreams ?? upstreams,
                askedInside: Set(inside), links: container.links, stack: container.stack,
                search: container.search, firstExchange: serial << 32)
            resolver.unreadyAccess = unreadyPeers.access(of: container.task)
            containers[container.task] = Served(container: container, resolver: resolver)
            do throws(Errno) {
                _ = try watch(.udp(container.task), container.udp, events)
                _ = try watch(.listener(container.task), container.tcp, events)
            } catch {
                forget(container.task, events)
                onRefusal(DutyName.container(container.task), error)
            }
        case .forget(let task): forget(task, events)
        case .listRecentAddresses(let deliver):
            let now: Instant = Clock.now
            var addresses: Set<IPv4Address> = []
            for task in Array(containers.keys) {
                addresses.formUnion(containers[task]?.resolver.recentAddresses(now: now) ?? [])
            }
            deliver(addresses)
        case .move(let task, let networks, let links):
            containers[task]?.container.networks = networks
            containers[task]?.resolver.links = links
            refreshTables()
        case .clusterTables(let new):
            clusterTables = new
            refreshTables()
        case .unreadyPeers(let new):
            unreadyPeers = new
            for task in Array(containers.keys) {
                let access = new.access(of: task)
                if containers[task]?.resolver.unreadyAccess != access {
                    containers[task]?.resolver.unreadyAccess = access
                }
            }
        case .localTables(let new):
            localTables = new
            refreshTables()
        case .upstreams(let new):
            upstreams = new
            for task in Array(containers.keys) where containers[task]?.container.upstreams == nil {
                containers[task]?.resolver.upstreams = new
            }
        }
    }

    private mutating func refreshTables() {
        for task in Array(containers.keys) {
            guard let container = containers[task]?.container else { continue }
            let known = tables(of: container)
            containers[task]?.resolver.tables = known
        }
    }

    private func tables(of container: NameServer.Container) -> [NameTable]? {
        var found: [NameTable] = []
        for network in container.networks {
            if network == PredefinedNetwork.bridge.id {
                // `bridge` has no names, but has external access.
                found.append(NameTable())
            } else if let local = localTables[network] {
                found.append(local)
            } else if let clusterTables {
                // A network that the managers do not or no longer know cannot be assumed to have external access.
                found.append(clusterTables[network] ?? NameTable(isInternal: true))
            } else {
                return nil
            }
        }
        return found
    }

    private mutating func forget(_ task: TaskID, _ events: borrowing EventQueue) {
        guard let served = containers.removeValue(forKey: task) else { return }
        try? events.remove(served.container.udp.descriptor)
        try? events.remove(served.container.tcp.descriptor)
        for (token, what) in watched {
            switch what {
            case .udp(task), .listener(task): watched.removeValue(forKey: token)
            case .connection(task), .exchange(task, _): close(token, events)
            default: continue
            }
        }
    }

    private mutating func close(_ token: UInt64, _ events: borrowing EventQueue) {
        switch watched.removeValue(forKey: token) {
        case .exchange(_, let exchange): tokenOfExchange.removeValue(forKey: exchange)
        case .connection(let task): containers[task]?.connections -= 1
        case .udp, .listener, nil: break
        }
        unsettled.remove(token)
        if let channel = channels.removeValue(forKey: token) { try? events.remove(channel.socket.descriptor) }
    }

    // MARK: Events

    mutating func onReady(_ event: EventQueue.Event, _ events: borrowing EventQueue, now: Instant) {
        guard let what = watched[event.token] else { return }
        switch what {
        case .udp(let task): receive(task, events, now: now)
        case .listener(let task): accept(task, events, now: now)
        case .connection: serveConnection(event, events)
        case .exchange(let task, let exchange): serveExchange(event, task, exchange, events, now: now)
        }
        settle(events, now: now)
    }

    mutating func onTick(_ events: borrowing EventQueue, now: Instant) {
        guard let due = nextLook, due <= now else { return }
        for task in containers.keys.sorted() where (containers[task]?.resolver.nextDeadline).map({ $0 <= now }) == true
        {
            let directives = containers[task]?.resolver.onTick(now: now, using: &random) ?? []
            perform(directives, task, events, now: now)
        }
        settle(events, now: now)
        for (token, channel) in channels where isConnection(token) {
            if let deadline = channel.stream?.deadline, deadline <= now { close(token, events) }
        }
        nextLook = containers.values.compactMap(\.resolver.nextDeadline).min()
        let connections = channels.compactMap { isConnection($0.key) ? $0.value.stream?.deadline : nil }
        look(at: connections.min())
    }

    private mutating func receive(_ task: TaskID, _ events: borrowing EventQueue, now: Instant) {
        for _ in 0..<NetworkLimits.queryBatches {
            guard let socket = containers[task]?.container.udp else { return }
            let count = batch.receive(from: socket.descriptor)
            if count == 0 { return }
            let others = containers[task]?.answerRepeated(count, of: batch, figures, now: now) ?? []
            batch.send(on: socket.descriptor)
            for index in others {
                let (address, port) = batch.sender(of: index)
                query(Array(batch[index]), NameClient(.udp(address, port: port)), task, events, now: now)
            }
        }
    }

    /// Returns whether the query has been or will be answered.
    @discardableResult
    private mutating func query(
        _ bytes: [UInt8], _ client: NameClient, _ task: TaskID, _ events: borrowing EventQueue, now: Instant
    ) -> Bool {
        figures.queries.add()
        let directives = containers[task]?.resolver.onQuery(bytes, from: client, now: now, using: &random) ?? []
        perform(directives, task, events, now: now)
        return !directives.isEmpty
    }

    private mutating func accept(_ task: TaskID, _ events: borrowing EventQueue, now: Instant) {
        while let served = containers[task], let socket = InternetSocket.accept(served.container.tcp.descriptor) {
            // Over the limit, close the connection at once. The container has to wait for its existing ones.
            if served.connections >= NetworkLimits.nameConnectionsPerContainer { continue }
            let shared = SharedDescriptor(socket)
            guard let token = try? watch(.connection(task), shared, events) else { continue }
            containers[task]?.connections += 1
            channels[token] = Channel(socket: shared, stream: MessageStream(patience: patience, now: now))
            look(at: now + patience)
        }
    }

    /// Reads the available bytes. Returns nil if the peer has disconnected or the socket has failed.
    private mutating func read(_ token: UInt64) -> [UInt8]? {
        guard let socket = channels[token]?.socket else { return nil }
        do throws(Errno) {
            let bytes = try socket.descriptor.read(upTo: NameLimits.greatestMessageBytes)
            return bytes.isEmpty ? nil : bytes
        } catch {
            return error == .tryAgain ? [] : nil
        }
    }

    /// Writes pending output and updates the socket's event interest. Returns false if the stream is broken.
    private mutating func flush(_ token: UInt64, _ events: borrowing EventQueue, now: Instant) -> Bool {
        guard let socket = channels[token]?.socket, let waiting = channels[token]?.stream?.waitingOutput else {
            return false
        }
        do throws(Errno) {
            if !waiting.isEmpty {
                let count = try InternetSocket.write(waiting, to: socket.descriptor)
                channels[token]?.stream?.wrote(count, now: now)
            }
            var interest: EventQueue.Interest = []
            if channels[token]?.stream?.waitingOutput.isEmpty == false { interest.insert(.writable) }
            if channels[token]?.stream?.wantsInput == true { interest.insert(.readable) }
            try events.change(socket.descriptor, token: token, interest)
            return true
        } catch {
            return false
        }
    }

    private mutating func serveConnection(_ event: EventQueue.Event, _ events: borrowing EventQueue) {
        let token = event.token
        if channels[token]?.stream?.wantsInput == true {
            guard let bytes = read(token) else { return close(token, events) }
            channels[token]?.stream?.received(bytes)
        } else if !event.readiness.isDisjoint(with: [.failed, .hungUp]) {
            // The client is gone, and the event would otherwise be reported endlessly.
            return close(token, events)
        }
        unsettled.insert(token)
    }

    /// Processes buffered queries and writes responses, until every connection waits for its client or an upstream.
    private mutating func settle(_ events: borrowing EventQueue, now: Instant) {
        while let token = unsettled.popFirst() {
            guard case .connection(let task) = watched[token] else { continue }
            while let message = channels[token]?.stream?.nextQuery(now: now) {
                if !query(message, NameClient(.tcp(connection: token)), task, events, now: now) {
                    channels[token]?.stream?.answered()
                }
            }
            let before = channels[token]?.stream?.waitingOutput.count ?? 0
            unsettled.remove(token)
            guard flush(token, events, now: now) else {
                close(token, events)
                continue
            }
            // The write may have made room for queries that are already buffered.
            let after = channels[token]?.stream?.waitingOutput.count ?? 0
            if after < before, channels[token]?.stream?.hasMessage == true { unsettled.insert(token) }
        }
    }

    private mutating func serveExchange(
        _ event: EventQueue.Event, _ task: TaskID, _ exchange: UInt64, _ events: borrowing EventQueue, now: Instant
    ) {
        let token = event.token
        guard let channel = channels[token] else { return }
        guard channel.stream != nil else {
            guard let bytes = read(token) else { return fail(task, exchange, events, now: now) }
            return take(bytes, task, exchange, events, now: now)
        }
        if event.readiness.contains(.writable), !flush(token, events, now: now) {
            return fail(task, exchange, events, now: now)
        }
        guard let bytes = read(token) else { return fail(task, exchange, events, now: now) }
        channels[token]?.stream?.received(bytes)
        while let message = channels[token]?.stream?.takeMessage() { take(message, task, exchange, events, now: now) }
    }

    private mutating func take(
        _ message: [UInt8], _ task: TaskID, _ exchange: UInt64, _ events: borrowing EventQueue, now: Instant
    ) {
        guard !message.isEmpty else { return }
        let directives =
            containers[task]?.resolver.onUpstreamAnswer(message, exchange: exchange, now: now, using: &random) ?? []
        perform(directives, task, events, now: now)
    }

    private mutating func fail(
        _ task: TaskID, _ exchange: UInt64, _ events: borrowing EventQueue, now: Instant
    ) {
        let directives =
            containers[task]?.resolver.onUpstreamFailure(exchange: exchange, now: now, using: &random) ?? []
        perform(directives, task, events, now: now)
    }

    // MARK: Directives

    private mutating func perform(
        _ directives: [NameDirective], _ task: TaskID, _ events: borrowing EventQueue, now: Instant
    ) {
        for directive in directives {
            switch directive {
            case .answer(let bytes, let client): answer(bytes, client, task)
            case .close(let exchange):
                if let token = tokenOfExchange[exchange] { close(token, events) }
            case .ask(let bytes, let upstream, let exchange, let isStream):
                if !ask(bytes, upstream, exchange, isStream: isStream, task, events, now: now) {
                    fail(task, exchange, events, now: now)
                }
            }
        }
    }

    private mutating func answer(_ bytes: [UInt8], _ client: NameClient, _ task: TaskID) {
        figures.noteAnswer(bytes)
        switch client.transport {
        case .udp(let address, let port):
            guard let socket = containers[task]?.container.udp else { return }
            InternetSocket.send(bytes, to: address, port: port, on: socket.descriptor)
        case .tcp(let token):
            guard channels[token] != nil else { return }
            channels[token]?.stream?.answered()
            channels[token]?.stream?.append(bytes)
            unsettled.insert(token)
        }
    }

    private func connect(to upstream: String, isStream: Bool, for task: TaskID) throws(Errno) -> OwnedDescriptor {
        if let served = containers[task], served.resolver.askedInside.contains(upstream) {
            return try InternetSocket.connect(
                upstream, port: 53, isStream: isStream, beside: served.container.udp.descriptor)
        }
        return isStream
            ? try InternetSocket.connectTCP(upstream, port: 53) : try InternetSocket.connectUDP(upstream, port: 53)
    }

    private mutating func ask(
        _ bytes: [UInt8], _ upstream: String, _ exchange: UInt64, isStream: Bool, _ task: TaskID,
        _ events: borrowing EventQueue, now: Instant
    ) -> Bool {
        figures.forwarded.add()
        do throws(Errno) {
            let socket = try connect(to: upstream, isStream: isStream, for: task)
            if !isStream { try socket.write(all: bytes) }
            let shared = SharedDescriptor(socket)
            let interest: EventQueue.Interest = isStream ? [.readable, .writable] : .readable
            let token = try watch(.exchange(task, exchange), shared, events, interest)
            // The resolver tracks the deadlines of upstream sockets.
            var channel = Channel(socket: shared)
            if isStream {
                channel.stream = MessageStream(patience: patience, now: now)
                channel.stream?.append(bytes)
            }
            channels[token] = channel
            tokenOfExchange[exchange] = token
            look(at: containers[task]?.resolver.nextDeadline)
            return true
        } catch {
            return false
        }
    }
}
