import Primitives

/// A cache of encoded responses, keyed by the query's bytes. Clients look up a few names repeatedly, and their queries
/// usually differ only in the id. It also knows when the client last got each address.
struct ResponseCache: Sendable {
    private struct Entry {
        /// The query without its id.
        let words: [UInt8]
        let answer: DNSAnswer
        /// The index of the first record in the next response.
        var first: Int
        var givenAt: Instant

        mutating func write(_ query: UnsafeRawBufferPointer, into message: UnsafeMutableRawBufferPointer, now: Instant)
            -> Int?
        {
            guard isAsked(by: query), answer.byteCount <= message.count else { return nil }
            givenAt = now
            answer.write(number: ResponseCache.number(of: query), first: first, into: message)
            first = first + 1 < answer.count ? first + 1 : 0
            return answer.byteCount
        }

        private func isAsked(by query: UnsafeRawBufferPointer) -> Bool {
            guard query.count == words.count + 2 else { return false }
            return words.withUnsafeBytes { words in
                var offset = 0
                while offset + 8 <= words.count {
                    guard
                        words.loadUnaligned(fromByteOffset: offset, as: UInt64.self)
                            == query.loadUnaligned(fromByteOffset: offset + 2, as: UInt64.self)
                    else { return false }
                    offset += 8
                }
                return words[offset...].elementsEqual(query[(offset + 2)...])
            }
        }
    }

    /// Keyed by a hash of the query. On a collision the new entry replaces the old one.
    private var entries: [Int: Entry] = [:]
    /// When each address was last given by a response that is not in `entries`.
    private var given: [IPv4Address: Instant] = [:]

    mutating func removeAll() {
        for entry in exchange(&entries, with: [:]).values { note(entry.answer, givenAt: entry.givenAt) }
    }

    /// Records the addresses of a response that is not kept.
    mutating func note(_ answer: DNSAnswer, givenAt time: Instant) {
        for address in answer.addresses { given[address] = max(time, given[address] ?? time) }
    }

    /// The addresses that were given within ``NameLimits/lookupMemorySeconds``. Earlier ones are forgotten.
    mutating func recentAddresses(now: Instant) -> [IPv4Address] {
        let memory: Duration = .seconds(NameLimits.lookupMemorySeconds)
        given = given.filter { now - $0.value < memory }
        return given.keys + entries.values.filter { now - $0.givenAt < memory }.flatMap(\.answer.addresses)
    }

    /// - Parameter first: the index of the first record in the next response.
    mutating func keep(_ answer: DNSAnswer, to query: [UInt8], first: Int, now: Instant) {
        if entries.count >= NameLimits.readyAnswersPerContainer { removeAll() }
        let key = query.withUnsafeBytes { Self.key(of: $0) }
        if let replaced = entries[key] { note(replaced.answer, givenAt: replaced.givenAt) }
        entries[key] = Entry(words: Array(query.dropFirst(2)), answer: answer, first: first, givenAt: now)
    }

    /// Writes the cached response to a query and returns its length. Returns nil on a cache miss, or if the response
    /// does not fit.
    mutating func write(_ query: UnsafeRawBufferPointer, into message: UnsafeMutableRawBufferPointer, now: Instant)
        -> Int?
    {
        guard !entries.isEmpty, query.count > 2 else { return nil }
        return entries[Self.key(of: query)]?.write(query, into: message, now: now)
    }

    /// Like ``write(_:into:now:)``, but returns a new array.
    mutating func answer(to query: [UInt8], now: Instant) -> [UInt8]? {
        guard !entries.isEmpty else { return nil }
        let answer = [UInt8](unsafeUninitializedCapacity: NameLimits.greatestDatagramBytes) { message, count in
            count = query.withUnsafeBytes { write($0, into: UnsafeMutableRawBufferPointer(message), now: now) } ?? 0
        }
        return answer.isEmpty ? nil : answer
    }

    private static func key(of query: UnsafeRawBufferPointer) -> Int {
        var hasher = Hasher()
        hasher.combine(bytes: UnsafeRawBufferPointer(rebasing: query[2...]))
        return hasher.finalize()
    }

    private static func number(of query: UnsafeRawBufferPointer) -> UInt16 {
        UInt16(bigEndian: query.loadUnaligned(as: UInt16.self))
    }
}
