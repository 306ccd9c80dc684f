import DockerSchema
import LinuxSystem
import Primitives
package import SwarmClient

/// The files that end with a stack's running tasks, as their nodes measure them.
package struct StopLosses {
    private static let timeout: Duration = .seconds(10)
    private static let nodesAtOnce: Int = 16

    package static let rule: String = "Files outside of volumes and bound folders end with their tasks."

    /// By the task's name, such as `shop_web.1`; nil if its node has not answered.
    private var files: [String: OwnFiles?] = [:]

    package init(ofStack stack: String, _ engine: EngineClient) async throws {
        let snapshot: StackSnapshot = try await StackSnapshot(at: stack, engine)
        var tasks: [String: [(name: String, id: String)]] = [:]
        for service in snapshot.services {
            for task in snapshot.tasks(of: service).all where task.Status.State == "running" {
                let place: String = task.Slot.flatMap { $0 > 0 ? String($0) : nil } ?? task.NodeID ?? ""
                tasks[task.NodeID ?? "", default: []].append(("\(service.Spec.Name ?? service.ID).\(place)", task.ID))
            }
        }
        for answers in await tasks.values.concurrentMap(limit: Self.nodesAtOnce, { await Self.ask($0, engine) }) {
            files.merge(answers) { first, _ in first }
        }
    }

    /// Asks one node, until it fails to answer in time.
    private static func ask(_ tasks: [(name: String, id: String)], _ engine: EngineClient) async -> [String: OwnFiles?]
    {
        var answers: [String: OwnFiles?] = [:]
        var isSilent: Bool = false
        for task in tasks {
            answers.updateValue(nil, forKey: task.name)
            guard !isSilent else { continue }
            do {
                answers[task.name] = try await withCutoff(timeout) { try await engine.ownFiles(of: task.id) }
            } catch let failure as CommandFailure where failure.isMissing {
                // The task has ended meanwhile.
                answers[task.name] = OwnFiles()
            } catch {
                isSilent = (error as? CommandFailure)?.httpStatus != 403
            }
        }
        return answers
    }

    /// Whether a task has so many files that the user should decide.
    package var areLarge: Bool { files.values.contains { $0?.bytes ?? 0 > OwnFiles.lossBytes } }

    /// One sentence for each task that loses files, and one for all that were not measured.
    package var sentences: [String] {
        var lines: [String] = []
        for case (let name, let own?) in files.sorted(by: { $0.key < $1.key }) where own.bytes > OwnFiles.noticeBytes {
            lines.append("Task \(name) loses \(own.summary).")
        }
        let unknown: [String] = files.filter { $0.value == nil }.keys.sorted()
        if !unknown.isEmpty { lines.append("The files of \(unknown.joined(separator: ", ")) could not be measured.") }
        return lines
    }
}
