import ClusterModel
import EngineCore
import EnginePorts
import ImageStore
import LinuxSystem
import Primitives
import Synchronization
import Updating

/// The shell of ``RegistrySurvey``. All checks of this node share its pauses and its allowance of pulls.
final class ImageChecker: ImageCheckPort {
    private let images: ImageAdapter
    private let pauses = Mutex<RegistrySurvey.Pauses>([:])
    private let pulls = Mutex(PullAllowance())

    init(images: ImageAdapter) { self.images = images }

    func answers(to questions: [RegistryQuestion], within time: Duration) async -> [RegistryQuestion: RegistryAnswer] {
        var survey = RegistrySurvey(questions, pauses: pauses.withLock { $0 }, deadline: Clock.wallTime + time)
        while case let round = survey.nextRound(now: Clock.wallTime), !round.isEmpty {
            await withTaskGroup(of: (RegistryQuestion, RegistryAnswer).self) { group in
                for question in round {
                    group.addTask {
                        let answer = await self.answer(to: question)
                        return (question, answer)
                    }
                }
                for await (question, answer) in group { survey.record(answer, to: question, now: Clock.wallTime) }
            }
            let (now, found) = (Clock.wallTime, survey.pauses)
            pauses.withLock { $0 = $0.merging(found) { max($0, $1) }.filter { now < $0.value } }
        }
        return survey.answers
    }

    /// The next account is tried only if the registry refuses access.
    private func answer(to question: RegistryQuestion) async -> RegistryAnswer {
        var accounts = question.accounts[...]
        while true {
            do { return try await ask(question, as: accounts.popFirst()) } catch let refusal as RegistryRefusal {
                let (code, text) = (refusal.failure.code, refusal.failure.description)
                if code == .resourceExhausted, question.subject == .tags { return .tooManyTags }
                if code == .unavailable {
                    return .unavailable(text, retryAfter: refusal.retryAfter, status: refusal.status)
                }
                if accounts.isEmpty || code != .unauthenticated && code != .permissionDenied { return .refused(text) }
            } catch { return .refused("\(error)") }
        }
    }

    private func ask(_ question: RegistryQuestion, as account: RegistryAuth?) async throws -> RegistryAnswer {
        let (store, name) = (try images.store(), try ImageReference(parsing: question.image))
        let credentials = account.flatMap { APICredentials(username: $0.username, password: $0.password).forStore }
        switch question.subject {
        case .digest: return .digest(try await store.checkDigest(of: name, as: credentials))
        case .tags:
            let tags = try await store.checkTags(of: name, as: credentials)
            var built: [String: Timestamp?] = [:]
            while let (tag, image) = question.unmeasured(among: tags, built: built) {
                // The list of tags is an answer even without build times.
                built[tag] = .some(nil)
                do {
                    let time = try await store.checkBuildTime(of: ImageReference(parsing: image), as: credentials) {
                        self.pulls.withLock { $0.take(at: question.registry, now: Clock.wallTime) }
                    }
                    built[tag] = .some(time)
                } catch let refusal as RegistryRefusal where refusal.failure.code == .unavailable {
                    if refusal.status == 429 { pulls.withLock { $0.exhaust(at: question.registry) } }
                    break
                } catch { continue }
            }
            return .tags(tags, built: built)
        case .platforms:
            // An index lists its attestations with the OS "unknown".
            let found = try await store.checkPlatforms(of: name, as: credentials).filter { $0.os != "unknown" }
            return .platforms(found.map { Platform(architecture: $0.architecture, os: $0.os) })
        }
    }
}
