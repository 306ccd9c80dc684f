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

    /// Answers with this trouble for the repositories with these numbers at `a.test`, and returns those without a digest.
    private func unchecked(_ broken: Set<Int>, status: UInt?) -> (numbers: [Int], requests: Int) {
        let all = (1...12).map { RegistryQuestion(subject: .digest, image: "a.test/\($0):1", accounts: []) }
        var (survey, requests) = (RegistrySurvey(all, pauses: [:], deadline: now + .seconds(30)), 0)
        while case let round = survey.nextRound(now: now), !round.isEmpty {
            requests += round.count
            for question in round {
                let isBroken = broken.contains { all[$0 - 1] == question }
                let answer: RegistryAnswer =
                    isBroken ? .unavailable("broken", retryAfter: nil, status: status) : .digest("sha256:1")
                survey.record(answer, to: question, now: now)
            }
        }
        return ((1...12).filter { survey.answers[all[$0 - 1]]?.fault != nil }, requests)
    }

    @Test(arguments: [[1], [1, 2], [3, 4, 5], [2, 7, 12]])
    func `A repository that fails spoils no other`(broken: [Int]) {
        #expect(unchecked(Set(broken), status: 500).numbers == broken)
    }

    @Test func `A repository that hangs spoils no other once the registry has answered`() {
        #expect(unchecked([2], status: nil).numbers == [2])
    }

    @Test func `A registry that fails everywhere, or limits requests, is spared`() {
        #expect(unchecked(Set(1...12), status: 503).requests == ImageUpdateLimits.failingRepositories)
        #expect(unchecked(Set(2...12), status: 503).requests == 1 + ImageUpdateLimits.requestsPerRegistry)
        #expect(unchecked([1], status: 429).requests == 1)
        #expect(unchecked([2], status: 429).requests == 1 + ImageUpdateLimits.requestsPerRegistry)
    }

    @Test func `Build times get a limited number of pulls in each period`() {
        var pulls = PullAllowance()
        func taken(_ registry: String, _ time: Timestamp) -> Int {
            (0..<100).count { _ in pulls.take(at: registry, now: time) }
        }
        let (limit, end) = (ImageUpdateLimits.measuringPulls, now + ImageUpdateLimits.measuringPeriod)
        let counts = [taken("a", now), taken("b", now), taken("a", end - .seconds(1)), taken("a", end)]
        #expect(counts == [limit, limit, 0, limit])
        _ = pulls.take(at: "c", now: end)
        pulls.exhaust(at: "c")
        #expect(taken("c", end) == 0)
    }
}
