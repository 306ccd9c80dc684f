import ClusterModel
import ClusterState
import DockerSchema
import Orchestration
import Primitives

extension Advice {
    /// Services whose living tasks have hit a limit, or turn visitors away.
    static func findings(in tables: ClusterTables) -> [Advice] {
        var found: [Advice] = []
        tables.services.forEachUnordered { service in
            let living = tables.tasks(of: service.id, desiring: .running).filter {
                !$0.status.findings.isEmpty && !$0.status.state.isTerminal
            }
            if living.isEmpty || service.isCommand { return }
            let name = service.spec.name
            func add(_ finding: TaskFindings, _ kind: Kind, _ summary: String, _ remedy: Docker.Remedy) {
                guard let task = living.filter({ $0.status.findings.contains(finding) }).min(by: { $0.id < $1.id })
                else { return }
                found.append(
                    Advice(
                        kind: kind, subject: name, summary: summary,
                        details: task.texts(of: finding.union(.lostVisitors)),
                        remedies: [remedy], stack: service.spec.stack))
            }
            func raise(_ limit: Remedy) -> Docker.Remedy { Docker.Remedy("If its limit is too low", limit, name) }
            add(.memoryKill, .memoryKill, "A task of \(name) has run out of memory", raise(.limitMemory))
            add(.refusedFork, .refusedFork, "A task of \(name) has run out of processes", raise(.limitProcesses))
            add(
                [.refusedHost, .lostVisitors], .refusedHost,
                "\(name) rejects requests that its previous version served",
                service.logRemedy)
            add(.redirectLoop, .redirectLoop, "The first answer of \(name) was a redirect to itself", service.logRemedy)
        }
        return found
    }

    /// Routes that turn nearly all requests away. An API may have good reasons for that.
    static func refusedHosts(in tables: ClusterTables) -> [Advice] {
        let faults = tables.entryNodes.filter { $0.status.state != .down }.flatMap {
            $0.description?.frontDoor.refusingRoutes ?? []
        }
        return Dictionary(grouping: faults, by: \.service).compactMap { name, own -> Advice? in
            guard let service = tables.service(named: name),
                let route = service.spec.httpRoutes.first(where: { route in own.contains { $0.route == route.number } }
                ),
                case let tasks = tables.tasks(of: service.id, desiring: .running),
                !tasks.contains(where: \.refusesFormerHost),
                route.usesTLS || !tasks.contains(where: { $0.status.findings.contains(.speaksTLS) })
            else { return nil }
            return Advice(
                kind: .refusedHost, subject: name,
                summary:
                    "Nearly all requests for \(route.hosts[0])\(route.path) get the status 400 or 421 from \(name)",
                details: [FirstAnswer.hostRemedy], remedies: [service.logRemedy], stack: service.spec.stack)
        }
    }
}

extension ClusterTask {
    fileprivate var refusesFormerHost: Bool {
        status.findings.contains([.refusedHost, .lostVisitors]) && !status.state.isTerminal
    }

    func texts(of kinds: TaskFindings) -> [String] {
        status.findings.intersection(kinds).texts(memoryBytes: spec.limits.memoryBytes, pids: spec.limits.pids)
    }
}
