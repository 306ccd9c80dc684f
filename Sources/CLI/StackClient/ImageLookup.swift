import ClusterModel
package import Deploying
import DockerSchema
import LinuxSystem
package import SwarmClient

/// Resolves image tags to digests through the managers. They know the cluster's own images and accounts, and query
/// registries for the other images.
package struct ImageLookup {
    package struct Question {
        package var image: String
        var headers: [(String, String)]
        /// The service whose registry account is used if the request has none.
        var service: String?

        package init(image: String, headers: [(String, String)], service: String? = nil) {
            (self.image, self.headers, self.service) = (image, headers, service)
        }
    }

    package enum Answer {
        case found(PinnedImage)
        /// The registry asks for an account, or for another one.
        case denied(String)
        /// The registry says that it does not have the image.
        case missing(String)
        /// The lookup failed for another reason.
        case refused(String)
        /// The registry does not respond.
        case silent(String)

        /// Whether the registry has said that the caller gets no such image.
        var isUnavailable: Bool {
            switch self {
            case .denied, .missing: true
            case .found, .refused, .silent: false
            }
        }
    }

    var engine: EngineClient

    package init(engine: EngineClient) { self.engine = engine }

    /// Resolves the images concurrently. Each registry is probed with one image first, so that an unreachable one times
    /// out only once.
    ///
    /// - Parameter questions: one per image.
    /// - Returns: the answers by the images' names.
    package func answers(to questions: [Question]) async -> [String: Answer] {
        // Images pushed to the cluster are available even if the registries are not.
        let hostless = questions.filter { HostlessImageName($0.image) != nil }
        var answers = await ask(hostless, isOfCluster: true).filter {
            if case .found = $0.value { true } else { false }
        }
        let left = Dictionary(grouping: questions.filter { answers[$0.image] == nil }) {
            RegistryLogin.registry(ofImage: $0.image)
        }
        answers.merge(await ask(left.values.compactMap(\.first))) { $1 }
        var others: [Question] = []
        for questions in left.values {
            if case .silent(let reason)? = questions.first.flatMap({ answers[$0.image] }) {
                for question in questions { answers[question.image] = .silent(reason) }
            } else {
                others += questions.dropFirst()
            }
        }
        answers.merge(await ask(others)) { $1 }
        return answers
    }

    private func ask(_ questions: [Question], isOfCluster: Bool = false) async -> [String: Answer] {
        let answers = await questions.concurrentMap(limit: CommandLimits.imagesAtOnce) {
            await answer(to: $0, isOfCluster: isOfCluster)
        }
        return Dictionary(zip(questions.map(\.image), answers)) { $1 }
    }

    /// Whether an image that a lookup has found was built or loaded here, or needs an account. Its tag then moves when
    /// the user means it to, and not when a stranger publishes a release.
    func isMovedByUser(_ image: String) async -> Bool {
        let question = Question(image: image, headers: [])
        if HostlessImageName(image) != nil, case .found = await answer(to: question, isOfCluster: true) { return true }
        return await answer(to: question, isAnonymous: true).isUnavailable
    }

    /// - Parameter isAnonymous: whether the managers use none of their accounts.
    func answer(to question: Question, isOfCluster: Bool = false, isAnonymous: Bool = false) async -> Answer {
        var query = isOfCluster ? [("registry", "cluster")] : []
        if isAnonymous { query.append(("anonymous", "true")) }
        if let service = question.service { query.append(("service", service)) }
        do {
            let response = try await engine.answer(
                "GET", ["distribution", question.image, "json"], query, headers: question.headers,
                within: CommandLimits.imageAnswerSeconds)
            let found = try await engine.decoded(response, as: Docker.Distribution.self)
            return .found(
                PinnedImage(
                    name: "\(question.image)@\(found.Descriptor.digest)",
                    // Skip entries with the OS `unknown`, such as attestations, as the managers do.
                    platforms: found.Platforms.filter { $0.os != "unknown" }.map {
                        Platform(architecture: $0.architecture, os: $0.os)
                    }))
        } catch let failure as CommandFailure where failure.status == .timedOut || failure.httpStatus == 503 {
            return .silent(failure.message)
        } catch let failure as CommandFailure where failure.httpStatus == 401 || failure.httpStatus == 403 {
            return .denied("\(failure)")
        } catch let failure as CommandFailure where failure.isMissing {
            return .missing("\(failure)")
        } catch {
            return .refused("\(error)")
        }
    }

    /// Returns one warning for all unresolved images; nil if there are none.
    package static func warning(of answers: [String: Answer]) -> String? {
        var images: [String: [String]] = [:]
        for (image, answer) in answers {
            switch answer {
            case .found: break
            case .denied(let reason), .missing(let reason), .refused(let reason), .silent(let reason):
                images[reason, default: []].append(image)
            }
        }
        if images.isEmpty { return nil }
        let unresolved: [String] = images.values.flatMap { $0 }.sorted()
        if unresolved.allSatisfy({ if case .missing? = answers[$0] { true } else { false } }) {
            return "the registry has no \(unresolved.joined(separator: ", ")). Only a node's own copy can run."
        }
        let lines = images.map { reason, names in
            // Most reasons name the image.
            if names.count == 1, names.allSatisfy({ reason.contains($0) }) { return reason }
            return "\(names.sorted().joined(separator: ", ")): \(reason)"
        }
        return
            "cannot check in the registry which images these tags mean. Nodes pull a tag that is new for its service; "
            + "an unchanged tag replaces no task. `--resolve-image never` skips this check."
            + lines.sorted().map { "\n  " + $0 }.joined()
    }
}
