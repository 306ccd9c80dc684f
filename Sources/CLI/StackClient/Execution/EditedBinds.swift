import ClusterModel
import Compose
import Deploying
import DockerSchema
import LinuxSystem
import Primitives
import SwarmClient

/// The bound files that have been edited since their tasks started. A deployment replaces those tasks.
///
/// The nodes decide what is an edit: they keep the hashes, and see which files the containers write.
struct EditedBinds {
    private struct Question: Sendable {
        let service: String
        let task: String
        /// The sources of the service's binds, by target.
        let sources: [String: String]
    }

    private struct Answers: Sendable {
        var paths: [String: Set<String>] = [:]
        /// The names of the services about which a node has not answered.
        var unknown: Set<String> = []
    }

    private static let timeout: Duration = .seconds(5)
    private static let nodesAtOnce: Int = 16
    /// The user may not look into the container, it has ended, or its daemon keeps no hashes.
    private static let finalStatuses: Set<Int?> = [403, 404, 409, 501]

    /// The files' paths on the nodes, by the name of their service.
    private var paths: [String: Set<String>] = [:]

    init() {}

    /// Asks the nodes about the running tasks of the plan's services.
    init(of plan: StackPlan, _ snapshot: StackSnapshot, _ engine: EngineClient) async {
        var questions: [String: [Question]] = [:]
        for service in snapshot.services {
            guard let spec = plan.service(named: service.Spec.Name ?? "")?.spec, !spec.mode.isJob else { continue }
            var sources: [String: String] = [:]
            for mount in spec.task.container.mounts { sources[mount.target.plainPath] = mount.boundPath }
            let (tasks, current) = snapshot.tasks(of: service)
            for task in tasks where !sources.isEmpty && current.contains(task.ID) {
                guard task.Status.State == "running", task.DesiredState == "running" else { continue }
                let question = Question(service: spec.name, task: task.ID, sources: sources)
                questions[task.NodeID ?? "", default: []].append(question)
            }
        }
        let answers = await questions.values.concurrentMap(limit: Self.nodesAtOnce) { await Self.ask($0, engine) }
        for answer in answers { paths.merge(answer.paths) { $0.union($1) } }
        for name in Set(answers.flatMap(\.unknown)).subtracting(paths.keys).sorted() {
            engine.output.warning("a node of service \(name) does not answer, so its bound files are not compared")
        }
    }

    /// Asks one node, until it fails to answer.
    private static func ask(_ questions: [Question], _ engine: EngineClient) async -> Answers {
        var answers = Answers()
        for (index, question) in questions.enumerated() {
            let changes: [Docker.ChangedBind]
            do {
                // Unlike `get`, `answer` does not wait for a daemon that restarts.
                changes = try await withCutoff(timeout) {
                    try await engine.decoded(
                        engine.answer("GET", ["containers", question.task, "binds"]), as: [Docker.ChangedBind].self)
                }
            } catch let failure as CommandFailure
                where !failure.isBlockedByProxy && finalStatuses.contains(failure.httpStatus)
            {
                continue
            } catch {
                answers.unknown = Set(questions[index...].map(\.service))
                break
            }
            for change in changes where change.Edited == true {
                guard let path = question.sources[change.Destination.plainPath] else { continue }
                answers.paths[question.service, default: []].insert(path)
            }
        }
        return answers
    }

    /// Why the service's tasks are replaced, such as `/srv/shop/Caddyfile has changed`; nil if no file is edited.
    func reason(for service: String) -> String? {
        guard let files = paths[service]?.sorted() else { return nil }
        return files.joined(separator: ", ") + (files.count == 1 ? " has changed" : " have changed")
    }

    /// The service as the planner has to see it. Its spec does not describe tasks with outdated files, so it is
    /// updated in any case, and the update continues a count that replaces the tasks.
    func applied(to service: PresentService) -> PresentService {
        guard paths[service.spec.name] != nil else { return service }
        var outdated = service
        outdated.isWhole = false
        outdated.spec.task.forceUpdate += 1
        return outdated
    }
}
