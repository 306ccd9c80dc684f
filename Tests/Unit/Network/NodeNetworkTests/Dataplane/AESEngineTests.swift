import Primitives
import Testing

@testable import NodeNetwork
@testable import OverlayProtocol

private func bytes(_ hex: String) -> [UInt8] {
    let digits = hex.compactMap(\.hexDigitValue)
    return stride(from: 0, to: digits.count, by: 2).map { UInt8(digits[$0] << 4 | digits[$0 + 1]) }
}

/// A ciphertext with its authentication tag.
private struct Sealed: Equatable {
    var text: [UInt8]
    var tag: [UInt8]
}

/// The engines that this CPU supports.
private let engines = [AESEngine.boringSSL, .sodium].compactMap { $0 }

extension AESEngine {
    fileprivate func withKey<R>(_ key: [UInt8], _ body: (UnsafeMutableRawPointer) throws -> R) throws -> R {
        let state = try #require(prepare(key))
        defer { erase(state) }
        return try body(state)
    }

    fileprivate func sealed(_ plain: [UInt8], key: [UInt8], nonce: [UInt8], header: [UInt8]) throws -> Sealed {
        try withKey(key) { state in
            // A guard byte: it gives an empty array an address, and must not be overwritten.
            var result = Sealed(text: plain + [0xa5], tag: [UInt8](repeating: 0, count: 16))
            #expect(seal(state, nonce, &result.text, plain.count, &result.tag, header, header.count))
            #expect(result.text.removeLast() == 0xa5)
            return result
        }
    }

    /// Returns the buffer after decryption, and whether the tag was accepted.
    fileprivate func opened(
        _ sealed: Sealed, key: [UInt8], nonce: [UInt8], header: [UInt8]
    ) throws -> (text: [UInt8], isAccepted: Bool) {
        try withKey(key) { state in
            var text = sealed.text + [0xa5]
            let isAccepted = open(state, nonce, &text, sealed.text.count, sealed.tag, header, header.count)
            #expect(text.removeLast() == 0xa5)
            return (text, isAccepted)
        }
    }
}

@Suite(.enabled(if: !engines.isEmpty, "this CPU has no AES instructions"))
struct AESEngineTests {
    /// From NIST's gcmEncryptExtIV256.rsp (CAVS 14.0): the first vector of several sections with 96-bit nonces and
    /// 128-bit tags. Fields: key, nonce, plaintext, additional data, ciphertext, tag.
    private static let vectors: [[String]] = [
        [
            "b52c505a37d78eda5dd34f20c22540ea1b58963cf8e5bf8ffa85f9f2492505b4", "516c33929df5a3284ff463d7", "", "", "",
            "bdc1ac884d332457a1d2664f168c76f0",
        ],
        [
            "78dc4e0aaf52d935c3c01eea57428f00ca1fd475f5da86a49c8dd73d68c8e223", "d79cf22d504cc793c3fb6c8a", "",
            "b96baa8c1c75a671bfb2d08d06be5f36", "", "3e5d486aa2e30b22e040b85723a06e76",
        ],
        [
            "31bdadd96698c204aa9ce1448ea94ae1fb4a9a0b3c9d773b51bb1822666b8f22", "0d18e06c7c725ac9e362e1ce",
            "2db5168e932556f8089a0622981d017d", "", "fa4362189661d163fcd6a56d8bf0405a",
            "d636ac1bbedd5cc3ee727dc2ab4a9489",
        ],
        [
            "148579a3cbca86d5520d66c0ec71ca5f7e41ba78e56dc6eebd566fed547fe691", "b08a5ea1927499c6ecbfd4e0",
            "9d0b15fdf1bd595f91f8b3abc0f7dec927dfd4799935a1795d9ce00c9b879434420fe42c275a7cd7b39d638fb81ca52b49dc41",
            "e4f963f015ffbb99ee3349bbaf7e8e8e6c2a71c230a48f9d59860a29091d2747e01a5ca572347e247d25f56ba7ae8e05cde2be3c"
                + "97931292c02370208ecd097ef692687fecf2f419d3200162a6480a57dad408a0dfeb492e2c5d",
            "2097e372950a5e9383c675e89eea1c314f999159f5611344b298cda45e62843716f215f82ee663919c64002a5c198d7878fd3f",
            "adbecdb0d5c2224d804d2886ff9a5760",
        ],
    ]

    @Test func eachEngineReproducesTheNISTVectors() throws {
        for engine in engines {
            for vector in AESEngineTests.vectors.map({ $0.map(bytes) }) {
                let (key, nonce, plain, header) = (vector[0], vector[1], vector[2], vector[3])
                let expected = Sealed(text: vector[4], tag: vector[5])
                #expect(try engine.sealed(plain, key: key, nonce: nonce, header: header) == expected, "\(engine.name)")
                let opened = try engine.opened(expected, key: key, nonce: nonce, header: header)
                #expect(opened.isAccepted && opened.text == plain, "\(engine.name)")
            }
        }
    }

    /// Includes the lengths at which the libraries switch code paths.
    @Test func enginesProduceTheSameCiphertextAndDecryptEachOthers() throws {
        var random = SeededRandom(seed: 21)
        func some(_ count: Int) -> [UInt8] { (0..<count).map { _ in UInt8(truncatingIfNeeded: random.next()) } }
        let drawn = (0..<60).map { _ in Int(random.next(upperBound: UInt64(9_000))) }
        for length in Array(0...100) + Array(280...300) + drawn + [1_400, 1_442, 65_000] {
            let (plain, key, nonce, header) = (some(length), some(32), some(12), some([0, 13, 16, 40][length % 4]))
            let results = try engines.map { try $0.sealed(plain, key: key, nonce: nonce, header: header) }
            let first = try #require(results.first)
            #expect(results.allSatisfy { $0 == first }, "length \(length)")
            for engine in engines {
                let opened = try engine.opened(first, key: key, nonce: nonce, header: header)
                #expect(opened.isAccepted && opened.text == plain, "\(engine.name), length \(length)")
            }
        }
    }

    @Test func tamperedInputIsRejectedAndTheOutputIsZeroed() throws {
        var random = SeededRandom(seed: 22)
        let plain = (0..<1_400).map { _ in UInt8(truncatingIfNeeded: random.next()) }
        let (key, nonce, header) = (Array(UInt8(0)..<32), Array(UInt8(0)..<12), Array(UInt8(0)..<16))
        for engine in engines {
            let good = try engine.sealed(plain, key: key, nonce: nonce, header: header)
            for round in 0..<64 {
                var (bad, badHeader, badNonce) = (good, header, nonce)
                let bit = UInt8(1) << UInt8(round % 8)
                switch round % 4 {
                case 0: bad.tag[round % 16] ^= bit
                case 1: bad.text[Int(random.next(upperBound: UInt64(1_400)))] ^= bit
                case 2: badHeader[round % 16] ^= bit
                default: badNonce[round % 12] ^= bit
                }
                let opened = try engine.opened(bad, key: key, nonce: badNonce, header: badHeader)
                #expect(!opened.isAccepted, "\(engine.name), round \(round)")
                #expect(opened.text.allSatisfy { $0 == 0 }, "\(engine.name), round \(round)")
            }
        }
    }

    @Test(.enabled(if: AESEngine.sodium != nil, "libsodium has no AES for this CPU"))
    func theBenchmarkPicksTheFastestEngineAndExcludesAFaultyOne() throws {
        let sodium = try #require(AESEngine.sodium)
        func figure(_ name: StaticString, _ time: Duration) -> AESEngineBenchmark.Figure {
            let engine = AESEngine(
                name: name, prepare: sodium.prepare, erase: sodium.erase, seal: sodium.seal, open: sodium.open)
            return AESEngineBenchmark.Figure(engine: engine, time: time)
        }
        func choice(_ figures: [AESEngineBenchmark.Figure]) -> String? {
            AESEngineBenchmark.fastest(of: figures).map { "\($0.name)" }
        }
        let figures = [figure("a", .microseconds(7)), figure("b", .microseconds(5)), figure("c", .microseconds(5))]
        #expect(choice(figures) == "b")
        #expect(choice([]) == nil)

        let lazy = AESEngine(
            name: "changes nothing", prepare: sodium.prepare, erase: sodium.erase,
            seal: { _, _, _, _, _, _, _ in true }, open: { _, _, _, _, _, _, _ in true })
        let tried = AESEngineBenchmark.figures(of: [lazy, sodium])
        #expect(tried.map { "\($0.engine.name)" } == ["libsodium"])
    }
}
