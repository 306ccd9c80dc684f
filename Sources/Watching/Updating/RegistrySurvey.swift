public import ClusterModel
public import Primitives

/// A request to a registry. Services with the same image and accounts share it.
public struct RegistryQuestion: Hashable, Sendable {
    public enum Subject: Hashable, Sendable {
        case digest, tags, platforms
    }

    public var subject: Subject
    /// With its registry. For platforms it has a digest.
    public var image: String
    /// To be tried in order; empty for anonymous access.
    public var accounts: [RegistryAuth]

    public var registry: String { RegistryLogin.registry(ofImage: image) }

    /// The next image whose build time the answer about these tags needs; nil once the answer is complete.
    public func unmeasured(among tags: [String], built: [String: Timestamp?]) -> (tag: String, image: String)? {
        let (repository, own) = WatchedImage.split(image)
        guard built.count < ImageUpdateLimits.measuredTags else { return nil }
        return VersionTag(own)?.compare(with: tags, built: built).unmeasured.map { ($0, "\(repository):\($0)") }
    }
}

/// Limits the pulls that checks spend on build times, because they count against a user's quota.
public struct PullAllowance: Sendable {
    private var periods: [String: (end: Timestamp, left: Int)] = [:]

    public init() {}

    public mutating func take(at registry: String, now: Timestamp) -> Bool {
        periods = periods.filter { now < $0.value.end }
        let (end, left) =
            periods[registry] ?? (now + ImageUpdateLimits.measuringPeriod, ImageUpdateLimits.measuringPulls)
        periods[registry] = (end, max(0, left - 1))
        return left > 0
    }

    public mutating func exhaust(at registry: String) { periods[registry]?.left = 0 }
}

public enum RegistryAnswer: Hashable, Sendable {
    case digest(String)
    /// With the build times that ``RegistryQuestion/unmeasured(among:built:)`` has asked for.
    case tags([String], built: [String: Timestamp?] = [:])
    case tooManyTags
    case platforms([Platform])
    /// The registry lacks the image, or refuses the accounts.
    case refused(String)
    /// The registry is down or slow, or limits requests. The status is that of its HTTP response, if it sent one.
    case unavailable(String, retryAfter: Duration?, status: UInt? = nil)

    var fault: String? {
        switch self {
        case .refused(let text), .unavailable(let text, _, _): text
        case .digest, .tags, .tooManyTags, .platforms: nil
        }
    }

    /// The time until the question is worth repeating; nil unless the registry is unavailable.
    func delay(atLeast minimum: Duration) -> Duration? {
        guard case .unavailable(_, let asked, _) = self else { return nil }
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
    /// By registry: the repositories that have failed since the last round in which it answered.
    private var failing: [String: Set<String>] = [:]
    private var answeredInRound: Set<String> = []
    private var outages: Set<String> = []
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
        for registry in answeredInRound { failing[registry] = nil }
        answeredInRound = []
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
        if outages.contains(registry) || failing[registry, default: []].count >= ImageUpdateLimits.failingRepositories {
            // The failed answer names its image, which the users of other stacks must not learn.
            return .unavailable("registry \(registry) is down or slow, or limits requests", retryAfter: nil)
        }
        if now < deadline { return nil }
        return .unavailable("registry \(registry) is too slow for all requests of one check", retryAfter: nil)
    }

    public mutating func record(_ answer: RegistryAnswer, to question: RegistryQuestion, now: Timestamp) {
        let registry = question.registry
        answers[question] = answer
        guard case .unavailable(_, let asked, let status) = answer else {
            responsive.insert(registry)
            answeredInRound.insert(registry)
            return
        }
        failing[registry, default: []].insert(WatchedImage.split(question.image).repository)
        if status == 429 || status == nil && !responsive.contains(registry) { outages.insert(registry) }
        if asked != nil, let delay = answer.delay(atLeast: .zero) { pauses[registry] = now + delay }
    }
}
