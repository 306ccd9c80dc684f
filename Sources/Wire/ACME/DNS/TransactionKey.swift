import Crypto
import FoundationEssentials
import Primitives

/// A TSIG key (RFC 8945).
struct TransactionKey: Sendable {
    private let algorithm: String
    private let name: String
    private let mac: @Sendable ([UInt8]) -> [UInt8]

    /// - Parameter text: `ALGORITHM:NAME:BASE64`.
    init(_ text: String) throws(Failure) {
        let parts = text.stripped.split(separator: ":").map(String.init)
        guard parts.count == 3, let secret = Data(base64Encoded: parts[2]) else {
            throw Failure(.invalidArgument, "the DNS key is not ALGORITHM:NAME:BASE64: set it with --dns-key-file")
        }
        func hmac<Hash: HashFunction & SendableMetatype>(_: Hash.Type) -> @Sendable ([UInt8]) -> [UInt8] {
            { Array(HMAC<Hash>.authenticationCode(for: $0, using: SymmetricKey(data: secret))) }
        }
        (algorithm, name) = (parts[0].lowercased(), parts[1])
        switch algorithm {
        case "hmac-sha1": mac = hmac(Insecure.SHA1.self)
        case "hmac-sha256": mac = hmac(SHA256.self)
        case "hmac-sha384": mac = hmac(SHA384.self)
        case "hmac-sha512": mac = hmac(SHA512.self)
        default:
            throw Failure(.invalidArgument, "the DNS key's algorithm is not hmac-sha1, -sha256, -sha384 or -sha512")
        }
    }

    /// Appends the TSIG record to a message that has no additional records.
    func sign(_ message: [UInt8], seconds: UInt64) throws(Failure) -> (message: [UInt8], mac: [UInt8]) {
        let times = ZoneMessage.shorts(seconds >> 32, seconds >> 16, seconds, ACMELimits.fudgeSeconds)
        let noError = ZoneMessage.shorts(0, 0)
        let code = mac(message + (try variables(times + noError)))
        var data = try ZoneMessage.encoded(algorithm) + times
        data += ZoneMessage.shorts(UInt64(code.count)) + code + message.prefix(2) + noError
        var signed = message + (try ZoneMessage.encoded(name))
        signed += ZoneMessage.shorts(ZoneMessage.Kind.tsig.rawValue, ZoneMessage.anyClass, 0, 0, UInt64(data.count))
        signed[11] = 1
        return (signed + data, code)
    }

    /// Throws unless the response reports success and is signed with this key.
    func verify(_ response: ZoneResponse, requestMAC: [UInt8]) throws(Failure) {
        let refusal = Failure(
            .permissionDenied, "it answers with RCODE \(response.code): let the key update TXT records in the zone")
        let unsigned = Failure(.unauthenticated, "its answer is not signed with the key")
        guard let record = response.records.last, record.kind == .tsig else {
            throw response.code == 0 ? unsigned : refusal
        }
        let times = try response.name(at: record.data.lowerBound).end
        let code = times + 10..<times + 10 + (try response.short(at: times + 8))
        switch try response.short(at: code.upperBound + 2) {
        case 0: break
        case 18: throw Failure(.unauthenticated, "its clock differs from the leader's (BADTIME): set both")
        default: throw Failure(.unauthenticated, "it does not accept the key: compare its name, algorithm and secret")
        }
        guard response.code == 0 else { throw refusal }
        var message = Array(response.bytes[..<record.start])
        message[10..<12] = ZoneMessage.shorts(UInt64(truncatingIfNeeded: try response.short(at: 10) - 1))[...]
        let rest = Array(response.bytes[times..<times + 8] + response.bytes[(code.upperBound + 2)...])
        let covered = ZoneMessage.shorts(UInt64(requestMAC.count)) + requestMAC + message + (try variables(rest))
        guard mac(covered).elementsEqual(response.bytes[code]) else { throw unsigned }
    }

    /// RFC 8945, section 4.3.3.
    private func variables(_ rest: [UInt8]) throws(Failure) -> [UInt8] {
        try ZoneMessage.encoded(name) + ZoneMessage.shorts(ZoneMessage.anyClass, 0, 0) + ZoneMessage.encoded(algorithm)
            + rest
    }
}
