import ClusterModel
import Primitives
import Testing

@testable import Updating

@Suite struct RegistrySurveyTests {
    private let now = Timestamp(nanoseconds: 1_000_000_000_000)
    private let questions = ["a.test", "b.test"].flatMap { registry in
        (1...6).map { RegistryQuestion(subject: .digest, image: "\(registry)/app\($0):1", accounts: []) }
    }

    /// - Returns: the size of each round.
    private func finish(_ survey: inout RegistrySurvey, at time: Timestamp, first: RegistryAnswer) -> [Int] {
        var sizes: [Int] = []
        while case let round = survey.nextRound(now: time), !round.isEmpty {
            sizes.append(round.count)
            for question in round {
                survey.record(question.registry == "a.test" ? first : .digest("sha256:1"), to: question, now: time)
            }
        }
        return sizes
    }

    @Test func `A registry without an answer is asked once, and delays no other`() {
        var survey = RegistrySurvey(questions + questions, pauses: [:], deadline: now + .seconds(30))
        #expect(finish(&survey, at: now, first: .unavailable("a.test/app1 is silent", retryAfter: nil)) == [2, 4, 1])
        #expect(questions.map { survey.answers[$0]?.fault != nil } == questions.map { $0.registry == "a.test" })
        #expect(survey.answers[questions[1]]?.fault?.contains("app1") == false && survey.pauses.isEmpty)
    }

    @Test func `Retry-After holds for later checks`() {
        var survey = RegistrySurvey(questions, pauses: [:], deadline: now + .seconds(30))
        _ = finish(&survey, at: now, first: .unavailable("limited", retryAfter: .seconds(600)))
        for (seconds, count) in [(599, 6), (600, 12)] {
            var later = RegistrySurvey(questions, pauses: survey.pauses, deadline: now + .seconds(999))
            #expect(finish(&later, at: now + .seconds(seconds), first: .refused("gone")).reduce(0, +) == count)
        }
    }

    @Test func `No round begins after the deadline`() {
        var survey = RegistrySurvey(questions, pauses: [:], deadline: now)
        #expect(survey.nextRound(now: now).isEmpty && survey.answers.count == questions.count)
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
        let found = VersionTag(running)?.successors(among: all.split(separator: " ").map { String($0) }) ?? []
        #expect(found.joined(separator: " ") == newer)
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
            for newer in VersionTag(tag)?.successors(among: tags) ?? [] {
                count += 1
                #expect(newer != tag && VersionTag(newer)?.successors(among: [tag]) == [], "\(tag), \(newer)")
            }
        }
        #expect(count > 10)
    }
}
