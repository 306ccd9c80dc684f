import Access
import ClusterModel
import ClusterState
import DockerSchema
package import EngineCore
import EnginePorts
package import HTTPTypes
package import HummingbirdCore
import NodeExchange
import Placing
import Primitives
import Problems
import Recovering

/// The volumes of all nodes, and their moves. An extension of Docker's API.
package enum ClusterVolumeRoute: SubjectRoute {
    case list, drain, stops, move, cancel, slots, use, folders, release

    package init?(_ method: HTTPRequest.Method, _ path: [String]) {
        switch (method, Array(path.dropFirst())) {
        case (.get, ["volumes"]): self = .list
        case (.get, ["volumes", "drain"]): self = .drain
        case (.get, ["volumes", "stops"]): self = .stops
        case (.post, ["volumes", "move"]): self = .move
        case (.post, ["volumes", "cancel"]): self = .cancel
        case (.get, ["volumes", "slots"]): self = .slots
        case (.get, ["volumes", "folders"]): self = .folders
        case (.delete, ["volumes", "folders"]): self = .release
        case (.post, ["volumes", "use"]): self = .use
        default: return nil
        }
    }

    package func answer(_ exchange: Exchange, by api: ClusterAPI) async throws -> Response {
        switch self {
        case .list: try await api.clusterVolumeList(exchange.query)
        case .drain: try await api.drainMoves(exchange.query)
        case .stops: try await api.drainStops(exchange.query)
        case .move: try await api.volumeMove(exchange.query)
        case .slots: try await api.slotVolumeList(exchange.query)
        case .folders: try await api.stackFolders(exchange.query)
        case .release: try await api.releaseFolders(exchange.query)
        case .use: try await api.volumeUse(exchange.query)
        case .cancel: try await api.cancelMove(exchange.query)
        }
    }
}

extension ClusterAPI {
    fileprivate func clusterVolumeList(_ query: Query) async throws -> Response {
        let tables = try await managerTables()
        let filters = try Filters(query, allowed: ["name", "node", "problems", "transfer"])
        let detail = query["detail"] ?? "size"
        guard ["stored", "users", "size"].contains(detail) else {
            throw Failure(.invalidArgument, "detail: \"\(detail)\" is not one of stored, users, size")
        }
        let (isNamed, hasProblems) = (filters.pattern("name"), try filters.boolean("problems"))
        let nodes = try filters["node"].map { try Lookup.node($0, in: tables).id }
        if !filters["transfer"].isEmpty { try require(.outline, of: nil, "the list of transfers") }
        let wanted = tables.transfers.filter { filters["transfer"].contains($0.id.description) }
        let all = VolumeEntry.all(
            in: tables, now: cluster.now(), isForProblems: hasProblems == true, withOldCopies: query.flag("old-copies"))
        let entries = all.filter { entry in
            isShown(entry.volume, forStack: query["stack"], in: tables) && isNamed(entry.volume.name)
                && (nodes.isEmpty || nodes.contains(entry.node.id))
                && (hasProblems == nil || hasProblems == !entry.problems.isEmpty)
                && (filters["transfer"].isEmpty || wanted.contains { $0.id == entry.transfer?.id })
        }
        let asked = Set(entries.map(\.node.id)).sorted().compactMap { tables.nodes[$0] }
        let survey = detail == "stored" ? VolumeSurvey() : await survey(asked, measures: detail == "size")
        // A transfer that is asked for by its id is listed even if a newer one has its volumes.
        var ids = Set(entries.compactMap(\.transfer?.id) + wanted.map(\.id))
        // So is a move whose source still keeps the former data.
        for move in tables.transfers where move.phase == .switched && filters["transfer"].isEmpty {
            if entries.contains(where: { $0.node.id == move.target && move.volumes.contains($0.volume.name) }) {
                ids.insert(move.id)
            }
        }
        return try Reply.json(
            Docker.ClusterVolumeList(
                Volumes: entries.map { entry in
                    let volume = Docker.ClusterVolume(entry, survey, tables)
                    return caller.rights.mayDeploy(entry.volume.stack) ? volume : volume.outline(of: entry)
                },
                Transfers: tables.transfers.filter { ids.contains($0.id) }.map {
                    var transfer = Docker.VolumeTransfer($0, survey, tables)
                    if !caller.isAdministrator { transfer.Fault = tables.fault(of: $0)?.withoutCommands }
                    return transfer
                }, Warnings: survey.warnings.sorted()))
    }

    /// - Parameter stack: its deployers also see the external volumes that it may mount, so that a deployment can tell
    ///   whether they exist.
    private func isShown(_ volume: NodeVolume, forStack stack: String?, in tables: ClusterTables) -> Bool {
        if caller.rights.mayView(volume.stack) { return true }
        guard let stack, caller.rights.mayDeploy(stack) else { return false }
        let policy: StackPolicy = tables.policy(ofStack: stack)
        return policy.allows(.unconfined) || volume.stack.isEmpty && volume.name.hasPrefix(stack + "_")
            || policy.values(.volume).contains { Rights.pattern($0, matches: volume.name) }
    }

    fileprivate func drainMoves(_ query: Query) async throws -> Response {
        let tables = try await managerTables()
        let node = try Lookup.node(try query.required("node"), in: tables)
        let running = tables.tasks(on: node.id).filter { $0.desiredState == .running }
        let tasks = (running + tables.sleepers(on: node)).filter(tables.takesVolumesAlong)
        return try Reply.json(
            tasks.map {
                Docker.DrainMove(ServiceID: $0.serviceID.description, Volumes: tables.volumeNames(of: $0, on: node))
            })
    }

    /// Starts a move. With `dry-run`, only describes it, with the size of its volumes.
    fileprivate func volumeMove(_ query: Query) async throws -> Response {
        let (volume, target) = (try query.required("volume"), try query.required("to"))
        guard let rate = UInt64(query["bwlimit"] ?? "0") else {
            throw Failure(.invalidArgument, "bwlimit: not a number of bytes per second")
        }
        let (id, isTrial) = (TransferID(value: cluster.freshID()), query.flag("dry-run"))
        func start(in tables: ClusterTables) throws -> (cluster: Cluster, transfer: VolumeTransfer) {
            let volume = try VolumeReference(volume, in: tables)
            return try VolumeMoves.start(
                volume.name, from: try volume.source().id, to: try Lookup.node(target, in: tables).id,
                bytesPerSecond: rate, isForced: query.flag("force"), id: id, in: tables, now: cluster.now())
        }
        var tables = try await managerTables()
        // A script may move a task's volumes one by one, of which the first takes the others along.
        let found = try VolumeReference(volume, in: tables)
        if case let home = try found.source(), home.status.state == .ready,
            home.id == (try Lookup.node(target, in: tables).id),
            tables.holders(ofVolume: found.name).contains(where: { $0.id == home.id })
        {
            let done = VolumeTransfer(
                id: id, volumes: [found.name], source: home.id, target: home.id, phase: .finished, since: cluster.now())
            return try Reply.json(Docker.VolumeTransfer(done, await self.survey([], measures: false), tables))
        }
        var move = try start(in: tables).transfer
        let survey = await self.survey([tables.nodes[move.source]].compactMap { $0 }, measures: isTrial)
        // A repeated request only follows the move.
        if !tables.transfers.contains(move) {
            try survey.checkContainers(
                using: move.volumes, on: move.source, "cannot move, because containers stay on their node", tables)
        }
        if !isTrial {
            try await write { present in
                let result = try start(in: present)
                (move, tables) = (result.transfer, present)
                return [.update(.cluster(result.cluster), bySpec: false)]
            }
        }
        return try Reply.json(Docker.VolumeTransfer(move, survey, tables))
    }

    fileprivate func cancelMove(_ query: Query) async throws -> Response {
        let volume = try query.required("volume")
        try await write { tables in
            // A name that several nodes have needs no node if only one of them is moving it.
            let moving = tables.transfers.filter { $0.phase.isMoving && $0.volumes.contains(volume) }
            let text = moving.count == 1 ? "\(moving[0].source)/\(volume)" : volume
            let found = try VolumeReference(text, in: tables)
            let changed = try VolumeMoves.cancel(found.name, on: try found.source().id, in: tables, now: cluster.now())
            return [.update(.cluster(changed), bySpec: false)]
        }
        return Reply.empty(.noContent)
    }
}

extension VolumeSurvey {
    /// Refuses a request that would wait for plain containers. A node that has not answered reports them later.
    func checkContainers(using names: [String], on node: NodeID, _ problem: String, _ tables: ClusterTables)
        throws(Failure)
    {
        // A task's name ends in its id. The managers may have forgotten a task that is still stopping.
        func isTask(_ user: String) -> Bool { user.split(separator: ".").last.flatMap { TaskID(String($0)) } != nil }
        for name in names {
            let containers = readings[node]?[name]?.users.filter { !isTask($0) } ?? []
            if containers.isEmpty { continue }
            throw Failure(
                .conflict,
                "the volume \(name) \(problem): first remove "
                    + "\(containers.joined(separator: ", ")) with \(Remedy.removeContainer) on \(tables.shownName(of: node))"
            )
        }
    }
}
