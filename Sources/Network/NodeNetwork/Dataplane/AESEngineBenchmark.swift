import LinuxSystem
import OverlayProtocol
import Primitives

/// Benchmarks the AES-256-GCM implementations to find the fastest one on this CPU.
enum AESEngineBenchmark {
    struct Figure {
        var engine: AESEngine
        var time: Duration
    }

    /// The fastest engine; nil if the CPU has no AES instructions. Measured once, which takes a millisecond or two.
    static let fastest: AESEngine? = fastest(of: figures(of: [.boringSSL, .sodium].compactMap { $0 }))

    /// On a tie, the first one wins.
    static func fastest(of figures: [Figure]) -> AESEngine? { figures.min { $0.time < $1.time }?.engine }

    /// The best time of each engine, measured in alternation so that background load affects all alike. An engine with
    /// wrong results is left out: each selects its code by CPU model, and may be untested on this one.
    static func figures(of engines: [AESEngine]) -> [Figure] {
        let rounds = (0..<DataplaneLimits.trialRounds).map { _ in engines.map(time(of:)) }
        return engines.indices.compactMap { index in
            let times = rounds.compactMap { $0[index] }
            guard times.count == rounds.count, let least = times.min() else { return nil }
            return Figure(engine: engines[index], time: least)
        }
    }

    /// The expected tag for the input below, computed with an independent implementation.
    private static let rightTag: [UInt8] = [
        0x48, 0xd4, 0xb4, 0x8a, 0x7d, 0xc6, 0x61, 0x73, 0xf2, 0xf2, 0x46, 0xb2, 0xd8, 0xba, 0x0c, 0xbc,
    ]

    /// Times sealing and opening full-size packets. Returns nil if the result is wrong.
    private static func time(of engine: AESEngine) -> Duration? {
        let key = Array(UInt8(0)..<32)
        let plain = (0..<DataplaneLimits.trialPacketBytes).map { UInt8(truncatingIfNeeded: $0) }
        guard let state = engine.prepare(key) else { return nil }
        defer { engine.erase(state) }
        var text = plain
        var tag = [UInt8](repeating: 0, count: OverlayLimits.tagBytes)
        let start = Clock.now
        for _ in 0..<DataplaneLimits.trialPackets {
            // The key itself serves as nonce and header: its first 12 and 16 bytes.
            guard engine.seal(state, key, &text, plain.count, &tag, key, 16), tag == rightTag,
                engine.open(state, key, &text, plain.count, tag, key, 16)
            else { return nil }
        }
        let time = Clock.now - start
        return text == plain ? time : nil
    }
}
