public import ClusterModel
public import ClusterState
import LoopCore
public import NodeExchange
public import Primitives

/// Finds the services that a drain would stop, because all their tasks are on the drained nodes and none can leave.
public struct DrainForecast {
    private struct Departure {
        let service: Service
        /// Without a node, like its successor.
        var task: ClusterTask
        let home: Node
        /// The remaining nodes that have room for the task.
        var open: [NodeID]
        var movesVolumes: Bool = false
        var rules: [FolderRule] = []
        /// Set if the task stops whatever the nodes answer.
        var reason: String?
    }

    private let tables: ClusterTables
    private var departures: [Departure] = []

    public init(of drained: Set<NodeID>, _ tables: ClusterTables, now: Timestamp) {
        self.tables = tables
        let leaving = drained.sorted().flatMap { tables.tasks(on: $0) }.filter {
            $0.isActive && $0.slot > 0 && !$0.isOfJob && !$0.status.state.isTerminal
        }
        let others = tables.nodes.sorted.filter { $0.isAvailable && !drained.contains($0.id) }.map(\.id)
        let round = SchedulingRound(tables, LoadTable(of: Set(others), tables), for: leaving, now: now)
        let records = tables.storedVolumes { $0.folder != nil }
        for (id, tasks) in Dictionary(grouping: leaving, by: \.serviceID).sorted(by: { $0.key < $1.key }) {
            guard let service = tables.services[id], let task = tasks.min(by: { $0.slot < $1.slot }),
                let home = task.nodeID.flatMap({ tables.nodes[$0] }),
                tables.activeTasks(of: id).allSatisfy({ $0.nodeID.map(drained.contains) ?? true })
            else { continue }
            var departure = Departure(service: service, task: task, home: home, open: [])
            departure.task.nodeID = nil
            departure.movesVolumes = tables.takesVolumesAlong(task)
            let demand = Demand(tables.withoutOpenPorts(tables.withCurrentPlacement(task)))
            // Services that must run together move together.
            departure.open = others.filter { node in
                round.obstacles(to: demand, of: id, on: node)?.keys.allSatisfy { $0 == .affinity } ?? true
            }
            if departure.open.isEmpty {
                let refusal = others.isEmpty ? nil : round.explanation(of: demand, of: id)?.description
                departure.reason = refusal ?? "no other node takes tasks"
            } else if tables.sticksOnlyToFolders(task, on: home) {
                if !tables.followsCopies(task) { departure.reason = staying(task, on: home) }
            } else if tables.hasVolumes(task), !departure.movesVolumes {
                departure.reason = staying(task, on: home)
            }
            if departure.reason == nil {
                let fitting = (departure.open + [home.id]).sorted()
                let place = tables.commonPlace(of: service)
                departure.rules = PathNeed.all(of: task.spec.container, in: service.spec).map {
                    FolderRule(
                        $0, of: departure.task, service.spec, fitting: fitting, records: records, place: place,
                        replicasNode: nil, tables, now: now)
                }
            }
            departures.append(departure)
        }
    }

    private func staying(_ task: ClusterTask, on home: Node) -> String {
        let volumes = tables.volumeNames(of: task, on: home)
        let subject = volumes.isEmpty ? "it stays" : "its volumes (\(volumes.joined(separator: ", "))) stay"
        let time =
            task.spec.container.mounts.contains { !$0.readOnly && $0.hostPath != nil } ? "after the drain, " : ""
        return "\(subject) on \(home.hostname); \(time)\(tables.wayOn(for: task, from: home))"
    }

    /// The paths to ask each node about.
    public var questions: [NodeID: Set<String>] {
        var questions: [NodeID: Set<String>] = [:]
        for (node, path) in departures.flatMap(\.rules).flatMap(\.questions) {
            questions[node, default: []].insert(path)
        }
        return questions
    }

    /// - Parameter answers: by node and path.
    public func stops(given answers: [NodeID: [String: PathState]]) -> [(service: ServiceID, reason: String)] {
        departures.compactMap { departure in
            (departure.reason ?? reasonOfPaths(departure, answers)).map { (departure.service.id, $0) }
        }
    }

    /// Copies are not compared here, because that reads whole folders.
    private func reasonOfPaths(_ departure: Departure, _ answers: PathSurvey.Answers) -> String? {
        var rules = departure.rules
        for index in rules.indices { rules[index].take(answers) }
        let plan = PathPlan(rules, among: departure.open)
        if plan.allowed.values.contains(where: { !$0.contains(.lack) }) { return nil }
        if let verdicts = plan.allowed.min(by: { $0.key < $1.key })?.value {
            let paths = zip(rules, verdicts).filter { $0.1 == .lack }.map { $0.0.path(on: departure.home.id) }
            let text = "no other node has \(paths.pathList); copy that to another node"
            guard departure.movesVolumes else { return text }
            return "\(text), and then \(tables.moveCommand(for: departure.task, from: departure.home)) takes it there"
        }
        let paths = plan.waits.map(\.path)
        let subject = Set(paths).count == 1 ? "folder \(paths.pathList) stays" : "folders \(paths.pathList) stay"
        let name = departure.home.hostname
        if departure.movesVolumes {
            return staying(departure.task, on: departure.home)
        }
        return
            "its \(subject) on \(name); after the drain, it goes on where `rsync -a --delete` has made an "
            + "equal copy, or without the files after \(Remedy.releaseFolder(departure.service.spec.name, name))"
            + plan.noteOnMissingPaths(on: departure.open)
    }
}
