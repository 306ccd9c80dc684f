import FoundationEssentials
import LinuxSystem
import NIOCore
import NIOPosix
import Primitives

/// A name server, which is asked over TCP.
struct ZoneServer: Sendable {
    var host: String
    var port = 53

    /// The first one in `/etc/resolv.conf`.
    static var system: ZoneServer? {
        let text = (try? String(contentsOfFile: "/etc/resolv.conf", encoding: .utf8)) ?? ""
        for line in text.split(whereSeparator: \.isNewline) {
            let words = line.split(whereSeparator: \.isWhitespace)
            if words.count > 1, words[0] == "nameserver" { return ZoneServer(host: String(words[1])) }
        }
        return nil
    }

    func ask(_ kind: ZoneMessage.Kind, of name: String) async throws -> ZoneResponse {
        try await exchange(ZoneMessage.query(kind, of: name, id: .random(in: .min ... .max)))
    }

    /// The zone that has the name, and the name there, which differs if a CNAME record delegates it.
    func locate(_ name: String) async throws -> (zone: String, name: String) {
        try await ZoneServer.locate(name) { try await ask(.soa, of: $0) }
    }

    /// - Parameter ask: queries a name's SOA record.
    static func locate(_ name: String, ask: (String) async throws -> ZoneResponse) async throws -> (
        zone: String, name: String
    ) {
        var name = name
        for _ in 0...ACMELimits.aliases {
            var owner = name
            var response = try await ask(name)
            if let target = try await delegation(of: name, in: response, ask: ask) {
                name = target
                continue
            }
            // The answer for an alias has the SOA record of its target, if any.
            while !owner.isEmpty, !response.targets(.cname, of: owner).isEmpty {
                owner = parent(of: owner)
                response = try await ask(owner)
            }
            guard let zone = response.records.first(where: { $0.kind == .soa })?.name else {
                throw Failure(.notFound, "it has no zone for \(name.quotable)")
            }
            return (zone, name)
        }
        throw Failure(.resourceExhausted, "the name leads through more than \(ACMELimits.aliases) CNAME records")
    }

    /// The name to which CNAME records delegate this one, as far as the server tells. The target's zone may be unknown
    /// to it.
    static func target(of name: String, ask: (String) async throws -> ZoneResponse) async -> String {
        var name = name
        for _ in 0..<ACMELimits.aliases {
            guard let response = try? await ask(name),
                let next = try? await delegation(of: name, in: response, ask: ask),
                // The name becomes a hook's argument.
                next.first != "-", next.allSatisfy({ $0.isASCII && ($0.isLetter || $0.isNumber || "-_.".contains($0)) })
            else { break }
            name = next
        }
        return name
    }

    /// A wildcard's CNAME record delegates nothing: it no longer applies once the name has a record.
    private static func delegation(
        of name: String, in response: ZoneResponse, ask: (String) async throws -> ZoneResponse
    ) async throws -> String? {
        guard let target = response.targets(.cname, of: name).first else { return nil }
        let wildcard = "*." + parent(of: name)
        return try await ask(wildcard).targets(.cname, of: wildcard) == [target] ? nil : target
    }

    private static func parent(of name: String) -> String { String(name.drop { $0 != "." }.dropFirst()) }

    func update(_ name: String, text: String, adds: Bool, key: TransactionKey) async throws {
        let place = try await locate(name)
        let update = try ZoneMessage.update(
            zone: place.zone, name: place.name, text: text, adds: adds, id: .random(in: .min ... .max))
        let signed = try key.sign(update, seconds: UInt64(clamping: Clock.wallTime.nanoseconds / 1_000_000_000))
        try key.verify(try await exchange(signed.message), requestMAC: signed.mac)
    }

    private func exchange(_ message: [UInt8]) async throws -> ZoneResponse {
        try await limited(to: ACMELimits.dnsExchange) {
            let connection = try await ClientBootstrap(group: .singletonMultiThreadedEventLoopGroup)
                .connectTimeout(TimeAmount(ACMELimits.dnsExchange)).connect(host: host, port: port) { channel in
                    channel.eventLoop.makeCompletedFuture {
                        try NIOAsyncChannel<ByteBuffer, ByteBuffer>(wrappingChannelSynchronously: channel)
                    }
                }
            return try await connection.executeThenClose { inbound, outbound in
                try await outbound.write(ByteBuffer(bytes: ZoneMessage.shorts(UInt64(message.count)) + message))
                var received = ByteBuffer()
                for try await part in inbound {
                    received.writeImmutableBuffer(part)
                    guard let response = received.readLengthPrefixedSlice(as: UInt16.self) else { continue }
                    guard response.readableBytesView.starts(with: message.prefix(2)) else { break }
                    return try ZoneResponse(Array(response.readableBytesView))
                }
                throw ZoneResponse.malformed
            }
        }
    }
}

extension ZoneServer {
    /// - Parameter address: `HOST:PORT` or `HOST`, with an IPv6 address in brackets.
    init(address: String) throws(Failure) {
        guard let url = URLComponents(string: "dns://" + address), let host = url.host, !host.isEmpty,
            (1...65_535).contains(url.port ?? 53)
        else { throw Failure(.invalidArgument, "it is not HOST:PORT") }
        self.init(host: host.filter { $0 != "[" && $0 != "]" }, port: url.port ?? 53)
    }
}
