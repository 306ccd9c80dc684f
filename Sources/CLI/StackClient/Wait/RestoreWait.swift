import ClusterModel
package import Deploying
package import DockerSchema
package import SwarmClient

/// The client's shell of the ``RestoreWatch``, for a stack or the whole cluster.
package struct RestoreWait {
    private let engine: EngineClient
    private let stack: String?
    private let timeout: Duration?
    package let neighbours: Set<String>
    private let start = ContinuousClock.now
    private var watch: RestoreWatch?
    private var mistakes = MistakeNotices(blamesSettings: false)
    private let showsMistakes: Bool
    private var culprits: [Culprit] = []

    /// - Parameters:
    ///   - stack: nil for all services.
    ///   - showsMistakes: whether crashes are printed to standard error while the wait goes on.
    package init(_ engine: EngineClient, stack: String?, timeout: Duration?, neighbours: [String]?, showsMistakes: Bool)
    {
        (self.engine, self.stack, self.timeout, self.neighbours) = (engine, stack, timeout, Set(neighbours ?? []))
        self.showsMistakes = showsMistakes
    }

    /// Looks at the services once.
    ///
    /// - Parameter skipped: the names of the services that cannot start yet.
    package mutating func poll(without skipped: [String] = []) async throws -> RestoreWatch {
        let engine = engine
        let look = try await StackSnapshot(at: stack, engine)
        let specs = self.watch == nil ? look.services.map { ServiceSpec(salvaging: $0.Spec) } : []
        var watch = self.watch ?? RestoreWatch(specs, timeout: timeout, neighbours: neighbours)
        let services = look.facts(look.requested).filter { !skipped.contains($0.name) }
        watch.judge(services, at: .now - start, date: LocalTime.now)
        self.watch = watch
        culprits = watch.open.filter { !neighbours.contains($0.name) }.compactMap { open in
            guard var service = look.services.first(where: { $0.ID == open.facts.id }) else { return nil }
            service.UpdateStatus = nil
            let judged = Set(open.facts.tasks.filter(\.isCurrent).map(\.id))
            return Culprit(of: service, tasks: look.tasks(of: service).all, current: judged, since: 0)
        }
        if showsMistakes, watch.verdict == .waiting {
            await mistakes.show(watch.open.map(\.facts), tasks: look.tasks, .init(isQuiet: true), engine)
        }
        return watch
    }

    /// The failure for the last verdict.
    ///
    /// - Parameter done: what has succeeded, as the beginning of the message.
    package func failure(_ done: String, images: [String: Docker.Remedy]?) async -> CommandFailure {
        let reasons = (watch?.open ?? []).map { "\($0.name): \(BackupText.printable($0.reason))" }
        let text = (["\(done), but not all services run:"] + reasons).joined(separator: "\n  ")
        let status: CommandFailure.Status = if case .timedOut? = watch?.verdict { .timedOut } else { .notReached }
        return await explained(CommandFailure(text, status: status), images: images)
    }

    /// Appends the last lines of the services that are not up, and those of their images that differ from the backup's.
    package func explained(_ failure: CommandFailure, images: [String: Docker.Remedy]?) async -> CommandFailure {
        var failure = await mistakes.explained(failure, by: culprits, engine)
        for step in (watch?.open ?? []).compactMap({ images?[$0.name] }) {
            failure.message += "\n\(BackupText.printable(step.Purpose)):\n  \(BackupText.printable(step.Command))"
        }
        return failure
    }
}
