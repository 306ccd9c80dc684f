import Primitives

/// A client's query that is forwarded to one upstream after another. An upstream that has timed out may still answer
/// it.
struct PendingQuestion: Sendable {
    struct Exchange: Sendable {
        var upstream: String
        /// The DNS message id.
        var number: UInt16
        /// A response after this time counts as late.
        var deadline: Instant
    }

    /// The result for the client's original name.
    private struct Outcome: Sendable {
        var answer: [UInt8]?
        var code: UInt8?
    }

    let query: DNSQuery
    let client: NameClient
    /// The query without its id: the client's original, or with a search domain appended to the name.
    private(set) var words: [UInt8]
    /// The name in ``words``.
    private var name: String
    /// The search domains still to try.
    private var domains: ArraySlice<String>
    /// Set when the first search domain is tried; nil while the original name is being queried.
    private var first: Outcome?
    let upstreams: [String]
    /// The part of the client's query after the name.
    private let rest: ArraySlice<UInt8>
    /// The exchanges that may still get a response.
    var exchanges: [UInt64: Exchange] = [:]
    /// The most recent exchange.
    var last: UInt64 = 0
    /// The upstreams to try next, in order.
    var others: [String]
    /// When to try the next upstream, or to send the client an error.
    var deadline: Instant
    let end: Instant
    /// The response code of the last upstream that returned a server error.
    var code: UInt8?
    /// The client's response without records, while the other type of address is being queried.
    private(set) var emptyReply: [UInt8]?

    /// - Parameter search: domains to try if no upstream knows the name.
    init(
        _ query: DNSQuery, _ message: [UInt8], from client: NameClient, to upstreams: [String],
        search: [String] = [], now: Instant
    ) {
        self.query = query
        self.client = client
        self.upstreams = upstreams
        words = Array(message.dropFirst(2))
        rest = message[(DNSName.end(message, at: 12) ?? message.count)...]
        name = query.name
        domains = query.isCompleted ? search.prefix(NameLimits.searchedDomains) : []
        others = upstreams
        deadline = now
        end = now + .seconds(NameLimits.questionSeconds)
    }

    /// Whether one response answers both queries. That is common, because clients repeat a query while they wait.
    func isLike(_ other: PendingQuestion) -> Bool {
        client.isStream == other.client.isStream && words == other.words && query.name == other.query.name
    }

    /// Whether the message is the response to this exchange (RFC 5452 section 9.1). Some servers omit the question from
    /// an error response.
    func isAnswered(by message: [UInt8], in exchange: Exchange) -> Bool {
        guard message.count >= 12, UInt16(message[0]) << 8 | UInt16(message[1]) == exchange.number,
            message[2] & 0x80 != 0
        else { return false }
        if DNSCode.isBare(message) {
            let code = message[3] & 0x0f
            return DNSCode.isOfServer(code) || code == DNSCode.formatError
        }
        guard let (name, end) = DNSName.read(message, at: 12), name == self.name else { return false }
        // The type and class must match too.
        return message[end...].starts(with: words.suffix(rest.count).prefix(4))
    }

    // MARK: The search list

    /// Whether to retry with a search domain, because the name is unknown as queried.
    ///
    /// - Parameter answer: the upstream's response, or nil if none answered.
    func wantsDomain(after answer: [UInt8]?) -> Bool {
        let isUnknown = answer.map { $0[3] & 0x0f == DNSCode.nameError } ?? (code != nil)
        return isUnknown && !domains.isEmpty
    }

    /// Advances to the next search domain. Returns false if no remaining domain gives a name within the length limits.
    mutating func takeNextDomain(after answer: [UInt8]?) -> Bool {
        if first == nil { first = Outcome(answer: answer, code: code) }
        while let domain = domains.popFirst() {
            let labels = [query.name] + domain.lowercased().split(separator: ".").map(String.init)
            guard let encoded = DNSName.encode(labels.joined(separator: ".")) else { continue }
            // Replace only the name. Flags, counts, type, class and EDNS stay as the client sent them.
            words = words[..<10] + encoded + rest
            name = labels.joined(separator: ".")
            others = upstreams
            code = nil
            return true
        }
        return false
    }

    /// Goes on with AAAA in place of A, or the reverse, to learn whether the name has any address.
    mutating func takeOtherType(after reply: [UInt8]) {
        words[words.count - rest.count + 1] = UInt8(query.type == DNSCode.a ? DNSCode.ipv6 : DNSCode.a)
        (emptyReply, others, code, domains, exchanges) = (reply, upstreams, nil, [], [:])
    }

    /// The response for the client, or nil if it is to get an error with ``code``.
    mutating func reply(to answer: [UInt8]?) -> [UInt8]? {
        if let emptyReply { return answer?.hasRecords == true ? emptyReply : nil }
        guard let first else { return answer?.numbered(query.id) }
        guard let answer else { return nil }
        if answer[3] & 0x0f == DNSCode.noError {
            let maximum = client.isStream ? NameLimits.greatestMessageBytes : query.datagramBytes
            return DNSAnswer(query, renaming: answer, maximumBytes: maximum).bytes(number: query.id)
        }
        code = first.code
        return first.answer?.numbered(query.id)
    }
}

/// Caches responses that arrived after their clients may have given up, for clients that retry.
struct LateAnswers: Sendable {
    private struct Entry: Sendable {
        var answer: [UInt8]
        var end: Instant
    }

    /// Keyed by the query without its id.
    private var entries: [[UInt8]: Entry] = [:]

    mutating func removeAll() { entries.removeAll() }

    mutating func keep(_ answer: [UInt8], to words: [UInt8], now: Instant) {
        entries = entries.filter { $0.value.end > now }
        guard entries.count < NameLimits.lateAnswersPerContainer else { return }
        entries[words] = Entry(answer: answer, end: now + .seconds(NameLimits.lateAnswerSeconds))
    }

    /// Returns nil if there is no entry or it has expired.
    func answer(to words: ArraySlice<UInt8>, now: Instant) -> [UInt8]? {
        guard !entries.isEmpty, let entry = entries[Array(words)], entry.end > now else { return nil }
        return entry.answer
    }
}

extension [UInt8] {
    /// Whether the response has records, or is cut before them.
    var hasRecords: Bool { self[2] & 0x02 != 0 || self[6] != 0 || self[7] != 0 }

    /// The same message with another DNS id.
    func numbered(_ number: UInt16) -> [UInt8] { [UInt8(number >> 8), UInt8(number & 0xff)] + dropFirst(2) }
}
