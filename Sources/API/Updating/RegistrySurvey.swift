public import ClusterModel
public import Primitives

/// A request to a registry. Services with the same image and accounts share it.
public struct RegistryQuestion: Hashable, Sendable {
    public enum Subject: Hashable, Sendable {
        case digest, tags, platforms
    }

    public var subject: Subject
    /// With its registry. For tags it is the repository, and for platforms it has a digest.
    public var image: String
    /// To be tried in order; empty for anonymous access.
    public var accounts: [RegistryAuth]

    var registry: String { RegistryLogin.registry(ofImage: image) }
}

public enum RegistryAnswer: Hashable, Sendable {
    case digest(String)
    case tags([String]), tooManyTags
    case platforms([Platform])
    /// The registry lacks the image, or refuses the accounts.
    case refused(String)
    /// The registry is down or slow, or limits requests.
    case unavailable(String, retryAfter: Duration?)

    var fault: String? {
        switch self {
        case .refused(let text), .unavailable(let text, _): text
        case .digest, .tags, .tooManyTags, .platforms: nil
        }
    }

    /// The time until the question is worth repeating; nil unless the registry is unavailable.
    func delay(atLeast minimum: Duration) -> Duration? {
        guard case .unavailable(_, let asked) = self else { return nil }
        return min(max(minimum, asked ?? .zero), ImageUpdateLimits.longestRetryAfter)
    }
}

/// Orders the requests of one check, so that an unavailable registry costs one timeout, and a `Retry-After` is honoured.
public struct RegistrySurvey: Sendable {
    /// The end of each registry's `Retry-After`. The shell keeps them for later surveys.
    public typealias Pauses = [String: Timestamp]

    public private(set) var answers: [RegistryQuestion: RegistryAnswer] = [:]
    public private(set) var pauses: Pauses
    private var open: [RegistryQuestion]
    private var responsive: Set<String> = []
    private var outages: [String: RegistryAnswer] = [:]
    private let deadline: Timestamp

    /// - Parameter deadline: no round begins after it.
    public init(_ questions: [RegistryQuestion], pauses: Pauses, deadline: Timestamp) {
        var known: Set<RegistryQuestion> = []
        let distinct = questions.filter { known.insert($0).inserted }
        open = distinct.filter { $0.subject != .tags } + distinct.filter { $0.subject == .tags }
        (self.pauses, self.deadline) = (pauses, deadline)
    }

    /// The questions to ask at the same time, each for ``record(_:to:now:)``. Empty once all have an answer.
    public mutating func nextRound(now: Timestamp) -> [RegistryQuestion] {
        var (round, left, counts) = ([RegistryQuestion](), [RegistryQuestion](), [String: Int]())
        for question in open {
            let registry = question.registry
            let limit = responsive.contains(registry) ? ImageUpdateLimits.requestsPerRegistry : 1
            if let answer = obstacle(at: registry, now: now) {
                answers[question] = answer
            } else if counts[registry, default: 0] < limit {
                counts[registry, default: 0] += 1
                round.append(question)
            } else {
                left.append(question)
            }
        }
        open = left
        return round
    }

    private func obstacle(at registry: String, now: Timestamp) -> RegistryAnswer? {
        if let end = pauses[registry], now < end, end - now <= ImageUpdateLimits.longestRetryAfter {
            let text = "registry \(registry) wants no requests for \((end - now).inWords.lowercased())"
            return .unavailable(text, retryAfter: end - now)
        }
        if let outage = outages[registry] { return outage }
        if now < deadline { return nil }
        return .unavailable("registry \(registry) is too slow for all requests of one check", retryAfter: nil)
    }

    public mutating func record(_ answer: RegistryAnswer, to question: RegistryQuestion, now: Timestamp) {
        let registry = question.registry
        answers[question] = answer
        guard case .unavailable(_, let asked) = answer else {
            responsive.insert(registry)
            return
        }
        // The answer names its image, which the users of other stacks must not learn.
        outages[registry] = .unavailable("registry \(registry) is down or slow, or limits requests", retryAfter: asked)
        if asked != nil, let delay = answer.delay(atLeast: .zero) { pauses[registry] = now + delay }
    }
}
