import ClusterModel
package import Deploying
package import DockerSchema
import Primitives
package import SwarmClient

/// The client's shell of the ``MistakeWatch``: prints each mistake with its log and remedy, as part of the progress. A quiet
/// command prints it to standard error.
package struct MistakeNotices {
    private var watch = MistakeWatch()
    private let start = ContinuousClock.now

    package init() {}

    /// - Parameter services: those that have not converged.
    package mutating func show(
        _ services: [ServiceFacts], tasks: [Docker.Task], _ printer: ProgressPrinter, _ engine: EngineClient
    ) async {
        for notice in watch.notices(about: services, at: .now - start, date: LocalTime.now) {
            guard let task = tasks.first(where: { $0.ID == notice.task }) else { continue }
            let serving = notice.isFormerVersionServing ? "The previous version is still serving. " : ""
            let lines = await engine.lastWords(of: task)
            printer.end()
            for line in [notice.problem] + lines + [serving + "Still waiting, in case it recovers."] {
                if printer.isQuiet { engine.output.error(line) } else { engine.output.line(line) }
            }
        }
    }
}
