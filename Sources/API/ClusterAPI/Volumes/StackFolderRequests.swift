import Access
import ClusterModel
import ClusterState
import DockerSchema
import EngineCore
import EnginePorts
import HTTPTypes
import HummingbirdCore
import NodeExchange
import Placing
import Primitives

extension ClusterAPI {
    private static let pathsPerRequest = 256

    func releaseFolders(_ query: Query) async throws -> Response {
        let (name, node) = (try query.required("service"), try query.required("node"))
        try await write { tables in
            let service = try Lookup.service(name, in: tables)
            if tables.hasDrainedWriter(of: service, on: node) {
                throw Failure(
                    .failedPrecondition,
                    "a replica of \(service.spec.name) still runs on node \(node), and may write to its folders: wait until "
                        + "it has stopped, and copy them then")
            }
            var random = SeededRandom(seed: UInt64(truncatingIfNeeded: cluster.freshID()))
            let changes = tables.releaseFolders(of: service, on: node, random: &random)
            guard changes.isEmpty else { return changes }
            throw Failure(
                .failedPrecondition,
                "no task of \(service.spec.name) waits for a folder on node \(node). If a deployment that moves it "
                    + "was rolled back, deploy again with --new-volumes")
        }
        return Reply.empty(.noContent)
    }

    /// Lists the services that a drain of the nodes would stop.
    func drainStops(_ query: Query) async throws -> Response {
        let tables = try await managerTables()
        let drained = try query.required("nodes").split(separator: ",").map {
            try Lookup.node(String($0), in: tables).id
        }
        let forecast = DrainForecast(of: Set(drained), tables, now: cluster.now())
        let questions = forecast.questions
        let nodes = tables.nodes.sorted.filter { questions[$0.id] != nil }
        let results = await ask(nodes, within: EngineLimits.volumeSurveyTimeout) { port, node, timeout in
            try await port.states(of: questions[node.id]?.sorted() ?? [], on: node, timeout: timeout)
        }
        var answers: [NodeID: [String: PathState]] = [:]
        for case (let node, .success(let states)) in results {
            answers[node.id] = Dictionary(states.map { ($0.path, $0) }) { $1 }
        }
        let stops = forecast.stops(given: answers)
        return try Reply.json(stops.map { Docker.DrainStop(ServiceID: $0.service.description, Reason: $0.reason) })
    }

    /// Tells a deployment where a stack has kept data, and which nodes have the given paths.
    func stackFolders(_ query: Query) async throws -> Response {
        let stack = try query.required("stack")
        try require(.whole, of: stack, "the list of a stack's folders")
        let tables = try await managerTables()
        let paths = try DockerJSON.decode([String].self, from: (query["paths"] ?? "[]").utf8)
        guard paths.count <= Self.pathsPerRequest, paths.allSatisfy({ $0.hasPrefix("/") && !$0.contains("\0") }) else {
            throw Failure(.invalidArgument, "paths: give at most \(Self.pathsPerRequest) absolute paths")
        }
        let stored = tables.storedVolumes { record in
            if let folder = record.folder { return folder.stack == stack && folder.use != .refused }
            return record.name.hasPrefix(stack + VolumeName.folderInfix)
                || tables.nodes[record.binding.node]?.description?.volumes?.named(record.name)?.stack == stack
        }
        let left = stored.filter { $0.folder != nil && tables.service(named: $0.service) == nil }
        // Deployers learn nothing about paths that they could not bind.
        let asked = paths.filter { caller.isAdministrator || Confinement(of: stack, in: tables).mayBind($0) }
        let nodes = tables.nodes.sorted.filter { node in
            !asked.isEmpty && node.status.wasSeen || left.contains { $0.binding.node == node.id }
        }
        let answers = await ask(nodes, within: EngineLimits.volumeSurveyTimeout) { port, node, timeout in
            let own = left.filter { $0.binding.node == node.id }.map(\.name)
            return try await port.states(of: asked + own, on: node, timeout: timeout)
        }
        func isDeleted(_ record: StoredVolume) -> Bool {
            guard left.contains(record),
                case .success(let states) = answers.first(where: { $0.0.id == record.binding.node })?.1,
                let state = states.first(where: { $0.path == record.name })
            else { return false }
            return state.content == .missing && !state.isUnmounted && !record.hasLostDisk(by: state)
        }
        let records = stored.filter { !isDeleted($0) }.map { record in
            var shown = Docker.StackFolders.Record(
                Service: record.service, Target: record.binding.target, Node: record.hostname)
            if record.folder == nil { shown.Volume = record.name } else { shown.Path = record.name }
            shown.Created = record.folder?.isCreated == true
            return shown
        }
        let presences = paths.map { path in
            var presence = Docker.StackFolders.Presence(Path: path)
            for (node, answer) in answers.sorted(by: { $0.0.hostname < $1.0.hostname }) where asked.contains(path) {
                guard case .success(let states) = answer, let state = states.first(where: { $0.path == path }),
                    state.content != .unknown
                else {
                    presence.Unanswered.append(node.hostname)
                    continue
                }
                if state.content != .missing || state.isUnmounted { presence.Nodes.append(node.hostname) }
                if state.content == .empty, !state.isUnmounted { presence.Empty.append(node.hostname) }
                if state.usesWriteAheadLog { presence.WriteAheadLog = (presence.WriteAheadLog ?? []) + [node.hostname] }
            }
            return presence
        }
        var answer = Docker.StackFolders(Records: records, Paths: presences)
        if query.flag("unsaved"), tables.cluster?.kit != nil, let backups {
            answer.Unsaved = await BackupRequests(api: self, port: backups, tables: tables, query: query).unsavedData(
                of: stack)
        }
        return try Reply.json(answer)
    }
}
