import Primitives
import Testing

@testable import Updating

@Suite struct VersionTagTests {
    /// Compares as the daemon does. `TAG=DAYS` has an image of that age, and other tags have no build time.
    private func compare(_ running: String, _ list: String) -> (newer: String, doubt: String?, measured: Int) {
        let entries = list.split(separator: " ").map { $0.split(separator: "=").map { String($0) } }
        let question = RegistryQuestion(subject: .tags, image: "reg.test/app:\(running)", accounts: [])
        var built: [String: Timestamp?] = [:]
        while let next = question.unmeasured(among: entries.map { $0[0] }, built: built) {
            let days = entries.first { $0[0] == next.tag && $0.count == 2 }.flatMap { Int($0[1]) }
            built[next.tag] = .some(days.map { Timestamp.zero + .seconds((20_000 - $0) * 86_400) })
        }
        let found = VersionTag(running)?.compare(with: entries.map { $0[0] }, built: built)
        return (found?.newer.joined(separator: " ") ?? "", found?.doubt, built.count)
    }

    @Test(arguments: [
        ("16.3-alpine", "16.10-alpine 17.0-alpine"), ("16.3", "17.1"), ("16", "17"), ("v1.9.0", "v1.10.0"),
        ("3", "17"), ("4.6.0", "4.6.1"), ("24.04", "24.10 25.04"), ("app-2", "app-3"), ("20230101", "20240329"),
        ("17.0-alpine", ""), ("latest", ""), ("arm32v7-latest", ""), ("1.2-arm32v7", ""),
    ])
    func `A newer tag has the shape of the running one`(running: String, newer: String) {
        let all =
            "16 17 17rc1 18beta1 16.2-alpine 16.4-alpine 16.10-alpine 17.0-alpine 17.1 v1.10.0 20240329 4.6.1 20.04.1 "
            + "app-3 arm64v8-latest 1.3-arm64v8 latest " + (running == "24.04" ? "24.10 25.04" : "")
        #expect(compare(running, all).newer == newer)
    }

    @Test(arguments: [
        ("16", "17", true), ("16-alpine", "18-alpine", true), ("16.3", "16.4", false), ("v1.9.0", "v2.0.0", true),
        ("0.9.1", "0.9.2", false), ("0.9.1", "0.10.0", true), ("0.9", "1.0", true), ("2025.12.3", "2026.1.0", false),
        ("20251231", "20260101", false), ("2019-latest", "2022-latest", true), ("24.04", "26.04", true),
    ])
    func `The major version depends on the scheme`(running: String, newer: String, isMajor: Bool) throws {
        let (own, other) = (try #require(VersionTag(running)), try #require(VersionTag(newer)))
        #expect(own.hasOtherMajor(than: other) == isMajor)
    }

    @Test(arguments: [
        ("5.1.2", "5.1.2=30 14.3.8=1600 14.3.9=1500", ""), ("3.1.0", "3.1.0=30 3.1.1=2 8.1.2135=3", "3.1.1"),
        ("5.1.2", "5.1.2=30 6.0.0=1 14.3.9=1500", "6.0.0"), ("7.0.0", "7.0.0=30 8.1.2135=1500", ""),
        ("1.4.2", "1.4.2=30 1.5.0=1 1.99.0=900", "1.5.0"), ("4.3.0", "4.3.0=2000 4.4.0=900 14.3.9=1500", "4.4.0"),
        ("5.7.1", "5.7.1=900 8.0.0=1", "8.0.0"), ("0.9.1", "0.9.1=9 0.9.2=5 0.10.0=1", "0.9.2 0.10.0"),
        // Maintained versions are rebuilt in any order.
        ("16", "16=1 17=9 18=9", "18"), ("17", "17=1 21=9", "21"), ("7.2", "7.2=1 7.4=9 8.0=20", "7.4 8.0"),
    ])
    func `A higher tag with an old image is no successor`(running: String, all: String, newer: String) {
        let found = compare(running, all)
        #expect(found.newer == newer && found.doubt == nil)
    }

    @Test func `Ordinary successors cost no pull, and many strays only a few`() {
        #expect(compare("1.4.2", "1.4.2=9 1.4.3=8 1.5.0=7 1.6.0=6 1.6.1=5").measured == 0)
        let found = compare("1.0", "1.0=1 " + (10...40).map { "\($0).0=900" }.joined(separator: " "))
        #expect(found.measured == ImageUpdateLimits.measuredTags && found.newer == "" && found.doubt != nil)
    }

    @Test(arguments: [
        ("4.0.15-ls255", "4.0.15-ls255 4.0.15-ls256", true),
        ("1.41.3-a0bfb8370", "1.41.3-a0bfb8370 1.42.1-f737b", true),
        ("5.1.2-r1", "5.1.0-r1 5.1.2-r1 5.1.4-r0", true), ("2024-01-05", "2024-01-05 2024-03-01", true),
        ("5.1.2", "5.1.2 14.3.9", true), ("16.3-alpine3.20", "16.4-alpine3.20 16.4-alpine3.21", false),
        ("16.3-alpine", "16.3-alpine 16.4", false),
    ])
    func `A comparison says when it is incomplete`(running: String, all: String, hasDoubt: Bool) {
        #expect((compare(running, all).doubt != nil) == hasDoubt)
    }

    @Test func `No two tags follow each other`() {
        var random = SeededRandom(seed: 3)
        let letters = Array("0019..-_va")
        let tags = (0..<400).map { _ in
            String(
                (0..<Int.random(in: 1...5, using: &random)).map { _ in letters[Int.random(in: 0..<10, using: &random)] }
            )
        }
        var count = 0
        for tag in tags.prefix(100) {
            for newer in VersionTag(tag)?.compare(with: tags, built: [:]).newer ?? [] {
                count += 1
                #expect(newer != tag && compare(newer, tag).newer == "", "\(tag), \(newer)")
            }
        }
        #expect(count > 10)
    }
}
