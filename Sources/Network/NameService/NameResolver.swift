public import Primitives

/// Identifies the client of a query, for the directive that answers it. Only the shell interprets the value.
public struct NameClient: Hashable, Sendable {
    public enum Transport: Hashable, Sendable {
        case udp(IPv4Address, port: UInt16)
        case tcp(connection: UInt64)
    }

    public var transport: Transport

    public init(_ transport: Transport) { self.transport = transport }

    var isStream: Bool {
        if case .tcp = transport { return true }
        return false
    }
}

/// An effect that the resolver asks its shell for.
public enum NameDirective: Hashable, Sendable {
    /// Sends a message to the client. For TCP, the shell adds the length prefix.
    case answer([UInt8], to: NameClient)
    /// Sends a message to an upstream from a new socket. The shell passes the response to `onUpstreamAnswer` with the
    /// same exchange.
    case ask([UInt8], upstream: String, exchange: UInt64, stream: Bool)
    /// Closes the socket of an exchange.
    case close(exchange: UInt64)
}

/// The resolver of one container. It answers for names in the container's networks and forwards other queries.
public struct NameResolver: Sendable {
    /// One table per network of the container, in order. Nil until the managers have sent the networks.
    public var tables: [NameTable]? { didSet { ready.removeAll() } }
    /// Numeric addresses of the host's resolvers, or of those configured for the container.
    public var upstreams: [String] { didSet { late.removeAll() } }
    /// The upstreams that are queried from inside the container's namespace, because they may be in its networks.
    public let askedInside: Set<String>
    /// Link aliases, visible only to this container, in lower case.
    public var links: [String: String] { didSet { ready.removeAll() } }
    /// The container's stack, whose services take precedence over others of the same name. Empty if it has none.
    public let stack: String
    /// Nil if the names of services lead the container only to ready tasks.
    public var unreadyAccess: NameTable.UnreadyAccess? { didSet { ready.removeAll() } }
    /// Search domains for single-label names that no upstream knows.
    public let search: [String]
    private var ready = ResponseCache()
    private var late = LateAnswers()
    private var pending: [UInt64: PendingQuestion] = [:]
    /// The key in `pending` of each exchange.
    private var questions: [UInt64: UInt64] = [:]
    private var lastExchange: UInt64
    /// Unresponsive upstreams, and until when they are tried last.
    private var silent: [String: Instant] = [:]

    /// `firstExchange` keeps the exchange numbers of several resolvers in one shell distinct.
    public init(
        tables: [NameTable]?, upstreams: [String], askedInside: Set<String> = [], links: [String: String] = [:],
        stack: String = "", search: [String] = [], firstExchange: UInt64 = 0
    ) {
        self.tables = tables
        self.upstreams = upstreams
        self.askedInside = askedInside
        self.links = links
        self.stack = stack
        self.search = search
        lastExchange = firstExchange
    }

    /// When `onTick` has to be called next; nil if no query is pending.
    public var nextDeadline: Instant? { pending.values.map(\.deadline).min() }

    /// The addresses that the container has lately looked up, and may still connect to, in no order.
    public mutating func recentAddresses(now: Instant) -> [IPv4Address] { ready.recentAddresses(now: now) }

    // MARK: Events

    /// Allocation-free fast path of ``onQuery`` for a datagram that repeats an earlier query. Returns the response's
    /// length, or nil if none is cached.
    ///
    /// - Parameter answer: must have room for ``NameLimits/greatestDatagramBytes``.
    public mutating func onRepeatedQuery(
        _ message: UnsafeRawBufferPointer, into answer: UnsafeMutableRawBufferPointer, now: Instant
    ) -> Int? {
        ready.write(message, into: answer, now: now)
    }

    public mutating func onQuery(
        _ message: [UInt8], from client: NameClient, now: Instant, using random: inout some RandomNumberGenerator
    ) -> [NameDirective] {
        if !client.isStream, let answer = ready.answer(to: message, now: now) { return [.answer(answer, to: client)] }
        do throws(DNSQuery.Refusal) {
            let query = try DNSQuery(message)
            guard let answer = localAnswer(query, isStream: client.isStream) else {
                return forward(query, message, client, now: now, using: &random)
            }
            // Start at a random record, so that clients that resolve only once, for example at startup, do not all pick
            // the same task.
            let first = answer.count > 1 ? Int.random(in: 0..<answer.count, using: &random) : 0
            if query.isUsual, !client.isStream {
                ready.keep(answer, to: message, first: first + 1 < answer.count ? first + 1 : 0, now: now)
            } else {
                ready.note(answer, givenAt: now)
            }
            return [.answer(answer.bytes(number: query.id, first: first), to: client)]
        } catch {
            switch error {
            case .ignored: return []
            case .malformed(let id):
                return [.answer(DNSAnswer.error(number: id, code: DNSCode.formatError), to: client)]
            case .notImplemented(let id):
                return [.answer(DNSAnswer.error(number: id, code: DNSCode.notImplemented), to: client)]
            }
        }
    }

    /// Handles an upstream's response. One that matches no exchange or question is ignored. After a server error, the
    /// next upstream is tried.
    public mutating func onUpstreamAnswer(
        _ message: [UInt8], exchange: UInt64, now: Instant, using random: inout some RandomNumberGenerator
    ) -> [NameDirective] {
        guard let key = questions[exchange], let waiting = pending[key], let asked = waiting.exchanges[exchange],
            waiting.isAnswered(by: message, in: asked)
        else { return [] }
        silent.removeValue(forKey: asked.upstream)
        let code = message[3] & 0x0f
        // A server without EDNS may respond with a bare format error (RFC 6891 section 7).
        if DNSCode.isOfServer(code) || DNSCode.isBare(message) {
            pending[key]?.code = code
            pending[key]?.others.removeAll { $0 == asked.upstream }
            return end(exchange, of: key, now: now, using: &random)
        }
        if asked.deadline < now, !waiting.client.isStream, !waiting.wantsDomain(after: message) {
            late.keep(message, to: waiting.words, now: now)
        }
        var directives: [NameDirective] = []
        for key in pending.filter({ $0.value.isLike(waiting) }).keys.sorted() {
            directives += finish(key, with: message, now: now, using: &random)
        }
        return directives
    }

    /// Handles a socket error of an exchange: tries the next upstream, or sends the client an error.
    public mutating func onUpstreamFailure(
        exchange: UInt64, now: Instant, using random: inout some RandomNumberGenerator
    ) -> [NameDirective] {
        guard let key = questions[exchange], let asked = pending[key]?.exchanges[exchange] else { return [] }
        silent[asked.upstream] = now + .seconds(NameLimits.silenceSeconds)
        // Do not retry this upstream: it would refuse again until the kernel rate-limits its ICMP errors, and then
        // every query would time out.
        pending[key]?.others.removeAll { $0 == asked.upstream }
        return end(exchange, of: key, now: now, using: &random)
    }

    /// Handles timeouts: tries the next upstream, or sends the client an error.
    public mutating func onTick(now: Instant, using random: inout some RandomNumberGenerator) -> [NameDirective] {
        var directives: [NameDirective] = []
        for (key, waiting) in pending.filter({ $0.value.deadline <= now }).sorted(by: { $0.key < $1.key }) {
            if let asked = waiting.exchanges[waiting.last] {
                silent[asked.upstream] = now + .seconds(NameLimits.silenceSeconds)
            }
            directives += askNext(key, now: now, using: &random)
        }
        return directives
    }

    // MARK: Local names

    private func localAnswer(_ query: DNSQuery, isStream: Bool) -> DNSAnswer? {
        let maximum = isStream ? NameLimits.greatestMessageBytes : query.datagramBytes
        guard query.isInternet, let tables else {
            // Without tables it is unknown whether the name exists, so make the client retry.
            if query.isInternet, !query.name.contains(".") {
                return DNSAnswer(query, code: DNSCode.serverFailure, maximumBytes: maximum)
            }
            return nil
        }
        if let address = query.reverseAddress {
            let names = tables.lazy.compactMap { $0.name(of: address) }
            guard let name = names.first, let data = DNSName.encode(name) else { return nil }
            let isAsked = query.type == DNSCode.pointer || query.type == DNSCode.any
            return DNSAnswer(query, type: DNSCode.pointer, data: isAsked ? [data] : [], maximumBytes: maximum)
        }
        guard let (addresses, table) = addresses(of: query.name, in: tables) else { return nil }
        return answer(query, with: addresses, of: table, maximumBytes: maximum)
    }

    private func answer(
        _ query: DNSQuery, with all: [IPv4Address], of table: NameTable, maximumBytes maximum: Int
    ) -> DNSAnswer {
        // nginx takes two addresses for two servers, and shuns both for 10 s after a request during a restart. The
        // address is always the same, because clients such as Redis Sentinel identify a replica by it.
        let addresses = table.leadToOneReplica(all) ? [all[0]] : all
        var answer: DNSAnswer
        switch query.type {
        case DNSCode.a, DNSCode.any:
            answer = DNSAnswer(query, data: addresses.map(\.bytes), maximumBytes: maximum)
        case DNSCode.ipv6:
            let data = table.ipv6(of: addresses).map(\.bytes)
            answer = DNSAnswer(query, type: DNSCode.ipv6, data: data, maximumBytes: maximum)
        // No data, but the name exists: NODATA, not NXDOMAIN (RFC 2308 section 2.2).
        default: return DNSAnswer(query, maximumBytes: maximum)
        }
        answer.addresses = addresses
        return answer
    }

    /// The addresses of a name, with the table of their network. Nil if no network has the name.
    private func addresses(of name: String, in tables: [NameTable]) -> ([IPv4Address], NameTable)? {
        let link = links[name]
        // No other stack can take the host name of a member. Other host names are often only labels, as on an exporter.
        let isOfMember = tables.contains { $0.hasMember(named: link ?? name, in: stack) }
        for kind in NameTable.Kind.allCases {
            let stacks: [String?] = stack.isEmpty ? [nil] : isOfMember ? [stack] : [stack, nil]
            for stack in stacks {
                let found = tables.compactMap { table -> (NameTable.Destination, NameTable)? in
                    guard var destination = table.destination(of: link ?? name, kind, in: stack, isLinked: link != nil)
                    else { return nil }
                    if kind == .service, let unreadyAccess {
                        table.addUnready(to: &destination, of: name, for: unreadyAccess)
                    }
                    return (destination, table)
                }
                // Prefer the first network with a serving task, because the user chose the order of the networks.
                let first =
                    found.first { $0.0.isServing } ?? found.first { !$0.0.addresses.isEmpty } ?? found.first
                if let (destination, table) = first { return (destination.addresses, table) }
            }
        }
        return nil
    }

    // MARK: Forwarding

    private mutating func forward(
        _ query: DNSQuery, _ message: [UInt8], _ client: NameClient, now: Instant,
        using random: inout some RandomNumberGenerator
    ) -> [NameDirective] {
        guard let tables else {
            // Without tables it is also unknown whether the container may query external servers.
            return [refusal(of: query, client)]
        }
        // A forwarded name can exfiltrate data (CVE-2024-29018), so containers with only internal networks may only use
        // a server inside those networks.
        let isInternal = !tables.isEmpty && tables.allSatisfy(\.isInternal)
        let reachable = isInternal ? upstreams.filter { isNeighbour($0, in: tables) } : upstreams
        guard !reachable.isEmpty else {
            return [outcome(nil, of: query, client, code: DNSCode.nameError, now: now)]
        }
        if !client.isStream, let answer = late.answer(to: message.dropFirst(2), now: now), !isInDoubt(answer, query) {
            return [outcome(answer.numbered(query.id), of: query, client, now: now)]
        }
        guard pending.count < NameLimits.pendingPerContainer else { return [refusal(of: query, client)] }
        silent = silent.filter { $0.value > now && upstreams.contains($0.key) }
        let ordered = reachable.filter { silent[$0] == nil } + reachable.filter { silent[$0] != nil }
        // If there are fewer upstreams than tries, start over with the first.
        let others = (0..<NameLimits.upstreamTries).map { ordered[$0 % ordered.count] }
        let key = lastExchange &+ 1
        pending[key] = PendingQuestion(query, message, from: client, to: others, search: search, now: now)
        return askNext(key, now: now, using: &random)
    }

    private func isNeighbour(_ upstream: String, in tables: [NameTable]) -> Bool {
        guard askedInside.contains(upstream), let address = IPAddress(upstream) else { return false }
        return tables.contains { $0.name(of: address) != nil }
    }

    private func refusal(
        of query: DNSQuery, _ client: NameClient, code: UInt8 = DNSCode.serverFailure
    ) -> NameDirective {
        // Include the question, because glibc ignores an error response without one and keeps waiting.
        let answer = DNSAnswer(query, code: code, maximumBytes: query.datagramBytes)
        return .answer(answer.bytes(number: query.id), to: client)
    }

    private mutating func askNext(
        _ key: UInt64, now: Instant, using random: inout some RandomNumberGenerator
    ) -> [NameDirective] {
        guard var waiting = pending[key] else { return [] }
        // A name of Compose does not wait for upstreams that have all been unresponsive.
        if waiting.upstreams.allSatisfy({ silent[$0] != nil }), composeAddresses(for: waiting.query) != nil {
            return finish(key, with: nil, now: now, using: &random)
        }
        guard !waiting.others.isEmpty else {
            // If no upstream has responded at all, keep waiting for a slow one.
            if waiting.code == nil, !waiting.exchanges.isEmpty, now < waiting.end {
                pending[key]?.deadline = waiting.end
                return []
            }
            return finish(key, with: nil, now: now, using: &random)
        }
        lastExchange &+= 1
        let asked = PendingQuestion.Exchange(
            upstream: waiting.others.removeFirst(), number: UInt16.random(in: .min ... .max, using: &random),
            deadline: now + .seconds(NameLimits.upstreamSeconds))
        waiting.exchanges[lastExchange] = asked
        (waiting.last, waiting.deadline) = (lastExchange, asked.deadline)
        questions[lastExchange] = key
        pending[key] = waiting
        let message = [0, 0] + waiting.words
        return [
            .ask(
                message.numbered(asked.number), upstream: asked.upstream, exchange: lastExchange,
                stream: waiting.client.isStream)
        ]
    }

    /// Closes a failed exchange. Tries the next upstream, unless a later exchange is still in progress.
    private mutating func end(
        _ exchange: UInt64, of key: UInt64, now: Instant, using random: inout some RandomNumberGenerator
    ) -> [NameDirective] {
        questions.removeValue(forKey: exchange)
        pending[key]?.exchanges.removeValue(forKey: exchange)
        let isAwaited = pending[key].map { $0.last != exchange && !$0.exchanges.isEmpty } ?? false
        return [.close(exchange: exchange)] + (isAwaited ? [] : askNext(key, now: now, using: &random))
    }

    /// Sends the client an upstream's response, or an error. An unknown name is first retried with the search list.
    private mutating func finish(
        _ key: UInt64, with answer: [UInt8]?, now: Instant, using random: inout some RandomNumberGenerator
    ) -> [NameDirective] {
        guard var waiting = pending.removeValue(forKey: key) else { return [] }
        let exchanges = waiting.exchanges.keys.sorted()
        for exchange in exchanges { questions.removeValue(forKey: exchange) }
        let closing = exchanges.map { NameDirective.close(exchange: $0) }
        if now < waiting.end, waiting.wantsDomain(after: answer), waiting.takeNextDomain(after: answer) {
            waiting.exchanges = [:]
            pending[key] = waiting
            return closing + askNext(key, now: now, using: &random)
        }
        let reply = waiting.reply(to: answer)
        if now < waiting.end, waiting.emptyReply == nil, let reply, isInDoubt(reply, waiting.query) {
            waiting.takeOtherType(after: reply)
            pending[key] = waiting
            return closing + askNext(key, now: now, using: &random)
        }
        let code = waiting.code ?? DNSCode.serverFailure
        return closing + [outcome(reply, of: waiting.query, waiting.client, code: code, now: now)]
    }

    /// Whether the reply leaves open who has a name of Compose. Some routers send no records for any unknown single
    /// label, and so does every server for a machine that has only the other type of address.
    private func isInDoubt(_ reply: [UInt8], _ query: DNSQuery) -> Bool {
        reply[3] & 0x0f == DNSCode.noError && !reply.hasRecords && [DNSCode.a, DNSCode.ipv6].contains(query.type)
            && composeAddresses(for: query) != nil
    }

    private func composeAddresses(for query: DNSQuery) -> ([IPv4Address], NameTable)? {
        for stack in [stack, nil] where query.isInternet {
            for table in tables ?? [] {
                if let found = table.addresses(ofComposeName: query.name, in: stack) { return (found, table) }
            }
        }
        return nil
    }

    /// Ends a forwarded query. Compose's name of a container counts only if no upstream knows it, because a machine of
    /// the LAN may have such a name too.
    private mutating func outcome(
        _ reply: [UInt8]?, of query: DNSQuery, _ client: NameClient, code: UInt8 = DNSCode.serverFailure, now: Instant
    ) -> NameDirective {
        if let reply, reply[3] & 0x0f == DNSCode.noError { return .answer(reply, to: client) }
        if let (addresses, table) = composeAddresses(for: query) {
            let maximum = client.isStream ? NameLimits.greatestMessageBytes : query.datagramBytes
            let own = answer(query, with: addresses, of: table, maximumBytes: maximum)
            ready.note(own, givenAt: now)
            return .answer(own.bytes(number: query.id), to: client)
        }
        return reply.map { .answer($0, to: client) } ?? refusal(of: query, client, code: code)
    }
}
