import ClusterModel
import ClusterState
import ClusterWire
import DockerSchema
import GRPCCore
import LinuxSystem
import Logging
import ManagerNode
import NodeExchange
import Placing
import Primitives
import Recovering
import Restic
import WorkerNode

/// Asks the nodes about their binds and plain containers, and for the files that a state holds. The shell of
/// ``BindSurveying``.
struct KitBinds: Sendable {
    private static let surveyTimeout = Duration.seconds(5)
    private static let filesTimeout = Duration.seconds(120)
    private static let attempts = 5

    let daemon: Daemon

    /// Stores the answers while there is a kit. A node that does not answer keeps its last survey.
    func survey(measuresFiles: Bool) async throws -> (scope: KitScope, faults: [String]) {
        guard let manager = daemon.runtime?.manager else {
            throw Failure(.unavailable, "this node is no longer a manager")
        }
        for attempt in 1...Self.attempts {
            let tables = attempt == 1 && !measuresFiles ? manager.tables : try await manager.freshTables()
            let hasKit: Bool = tables.cluster?.kit != nil
            let asked: KitScope = hasKit ? tables.kitScope : tables.newKitScope
            let (surveys, faults) = await surveys(tables, asked, measuresFiles: measuresFiles)
            let scope = try tables.kitScope(asked, with: surveys, now: Clock.wallTime)
            guard hasKit, var cluster = manager.tables.cluster, cluster.kit != nil, cluster.kitScope != scope else {
                return (scope, faults)
            }
            // The answers are outdated after a user's choice, or another survey.
            guard cluster.kitScope == tables.kitScope else { continue }
            cluster.kitScope = scope
            do {
                _ = try await manager.propose(
                    Transaction([.update(.cluster(cluster), bySpec: false)], time: Clock.wallTime))
                return (scope, faults)
            } catch let failure as Failure where failure.code == .conflict {}
        }
        throw Failure(.conflict, "the cluster kept changing while the nodes listed their binds: try again")
    }

    private func surveys(_ tables: ClusterTables, _ scope: KitScope, measuresFiles: Bool) async -> (
        [BindSurvey], faults: [String]
    ) {
        let ready = tables.nodes.sorted.filter { $0.status.state == .ready }
        let results = await ready.concurrentMap { node -> Result<BindSurvey, Failure> in
            do { return .success(try await survey(node, tables, scope, measuresFiles: measuresFiles)) } catch {
                return .failure(Failure(.unavailable, "node \(node.hostname) has not listed its binds: \(error)"))
            }
        }
        var (surveys, faults) = ([BindSurvey](), [String]())
        for result in results {
            switch result {
            case .success(let survey): surveys.append(survey)
            case .failure(let failure): faults.append(failure.message)
            }
        }
        return (surveys, faults.sorted())
    }

    private func survey(_ node: Node, _ tables: ClusterTables, _ scope: KitScope, measuresFiles: Bool) async throws
        -> BindSurvey
    {
        if let state = tables.stateWithFiles(for: node, now: Clock.wallTime), let store = try store(tables) {
            let own = try await store.boundTrees(state).filter { $0.hostname == node.hostname }
            for tree in own.toInstall(besides: []) {
                // The task that lacks the files names them. An error here would hold up the other files and the survey.
                do { try await write(tree, on: node) } catch let failure as Failure
                    where failure.code == .failedPrecondition
                { daemon.log.error("node \(node.hostname): \(failure)") }
            }
        }
        var surveying = BindSurveying(node, in: tables, scope: scope, measuresFiles: measuresFiles)
        while let question = surveying.nextQuestion() {
            let answer = try await calling(node, Self.surveyTimeout) {
                try await $0.ask(NodeCalls.surveyBinds, question, options: $1)
            }
            try surveying.take(answer)
        }
        return surveying.survey
    }

    private func write(_ tree: BoundTree, on node: Node) async throws {
        try await calling(node, Self.filesTimeout) { client, options in
            try await client.exchange(NodeCalls.writeBind, options: options) {
                try await tree.send(to: $0)
            } reading: {
                for try await _ in $0 {}
            }
        }
    }

    func trees(inState id: String, _ tables: ClusterTables) async throws -> [BoundTree] {
        guard let store = try store(tables) else { throw Failure(.notFound, "the cluster has no recovery kit") }
        return try await store.boundTrees(id)
    }

    /// Puts the saved file of a stack's restore next to the present one. Only a manager can open the state.
    func download(_ item: StackRestore.Item, of host: String, to node: Node, isConfined: Bool, _ tables: ClusterTables)
        async throws
    {
        let saved = try await trees(inState: item.data.snapshot, tables)
        guard var tree = saved.first(where: { $0.title == host + item.data.name && $0.file != nil }) else {
            throw Failure(.notFound, "the saved state lacks this file")
        }
        (tree.source.name, tree.source.isConfined) = (item.source, isConfined)
        try await write(tree, on: node)
    }

    /// - Parameter earlier: the last state, which provides the files that their nodes do not give now.
    func gather(_ tables: ClusterTables, earlier: StateSnapshot?) async throws -> (trees: [BoundTree], faults: [String])
    {
        var (trees, faults, missed) = ([BoundTree](), [String](), Set<String>())
        for (node, source) in tables.sealedSources {
            do {
                var tree = try await calling(node, Self.filesTimeout) { client, options in
                    try await client.ask(NodeCalls.readBind, source, options: options) {
                        try await BoundTree(receiving: $0, maximumBytes: BoundTree.largestBytes)
                    }
                }
                (tree.hostname, tree.source) = (node.hostname, source)
                trees.append(tree)
                if let fault = tree.writeAheadLogFault,
                    tables.coverage(on: node).contains(where: { $0.name == source.name && $0.isWrittenFile })
                {
                    faults.append(fault)
                }
            } catch {
                try Task.checkCancellation()
                faults.append("\(source.name) on \(node.hostname) was not read for the last state: \(error)")
                missed.insert(node.hostname + source.name)
            }
        }
        guard !missed.isEmpty, let earlier, let store = try store(tables) else { return (trees, faults) }
        do { trees += try await store.boundTrees(earlier.id).filter { missed.contains($0.title) } } catch {
            faults.append("the state before it has not given them either: \(error)")
        }
        return (trees, faults)
    }

    private func store(_ tables: ClusterTables) throws -> KitStore? {
        guard let cluster = tables.cluster, let kit = cluster.kit, let repository = cluster.kitRepository else {
            return nil
        }
        return try KitStore(KitFile(kit, repository: repository, cluster: cluster.id), daemon)
    }

    private func calling<Answer>(
        _ node: Node, _ timeout: Duration, _ body: (NodeConnections.Client, CallOptions) async throws -> Answer
    ) async throws -> Answer {
        guard let runtime = daemon.runtime, let contact = node.contact, node.status.state == .ready else {
            throw Failure(.unavailable, "the node is out of reach")
        }
        var options = CallOptions.defaults
        (options.waitForReady, options.timeout) = (false, timeout)
        do { return try await body(try runtime.connections.client(to: contact), options) } catch let error as RPCError {
            throw error.failure
        }
    }
}
