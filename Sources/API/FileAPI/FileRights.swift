import Access
import ClusterModel
import ClusterState
import DockerSchema
import EnginePorts
import Placing
import Primitives

/// Decides which files a caller may open.
///
/// A deployer gets what a shell in one of its services would: the mounts of the specs that it may enter. An
/// administrator gets every volume, and each folder that a service binds.
struct FileRights {
    /// Why a deployer is refused.
    struct Refusal: Error {
        var stack: String?
        var reason: String
    }

    private static let readOnly: String = "its services mount it read-only"

    private let caller: Caller
    private let tables: ClusterTables
    private let survey: StoreUses

    init(of caller: Caller, in tables: ClusterTables) {
        self.caller = caller
        self.tables = tables
        survey = StoreUses(tables)
    }

    private func uses(of name: String) -> [StoreUse] {
        survey.uses(by: tables.services.sorted.filter { caller.rights.mayDeploy($0.spec.stack) }, of: name)
    }

    private func mayEnter(_ use: StoreUse) -> Bool {
        caller.isAdministrator
            || use.service.stack.map { Confinement(of: $0, in: tables).mayEnter(use.service) } == true
    }

    // MARK: Requests

    /// - Parameter paths: all must be below the subpath of one mount.
    /// - Returns: also the stack for the audit log.
    func grant(
        _ name: String, on node: NodeID, _ paths: [[String]], writes: Bool
    ) throws(Refusal) -> (grant: FileGrant, stack: String?) {
        let all: [StoreUse] = uses(of: name)
        var grant = FileGrant(name: name)
        if caller.isAdministrator {
            guard !grant.isBind || !all.isEmpty else { throw Refusal(reason: "no service binds this folder") }
            grant.isConfined = all.contains { $0.service.task.isConfined }
            return (grant, all.first?.service.stack)
        }
        let use: StoreUse = try use(among: all.filter { $0.node == node }, paths, writes: writes)
        grant.root = use.root
        grant.isConfined = use.service.task.isConfined
        grant.isRecursive = use.mount.recursion != .disabled
        return (grant, use.service.stack)
    }

    /// The mount with the shortest subpath among those that allow the request.
    private func use(among uses: [StoreUse], _ paths: [[String]], writes: Bool) throws(Refusal) -> StoreUse {
        guard let first = uses.first else { throw Refusal(reason: "no service of your stacks has it there") }
        let stack: String? = first.service.stack
        let entered: [StoreUse] = uses.filter(mayEnter)
        guard !entered.isEmpty else { throw Refusal(stack: stack, reason: Self.refusal(toEnter: first)) }
        let reaching: [StoreUse] = entered.filter { use in paths.allSatisfy { $0.startsExactly(with: use.root) } }
        guard !reaching.isEmpty else {
            let roots: String = Set(entered.map(\.root.pathText)).sorted().joined(separator: " and ")
            throw Refusal(stack: stack, reason: "its services mount only \(roots)")
        }
        let allowed: [StoreUse] = reaching.filter { !writes || !$0.mount.readOnly }
        guard let use = allowed.min(by: { $0.root.count < $1.root.count }) else {
            throw Refusal(stack: stack, reason: Self.readOnly)
        }
        return use
    }

    private static func refusal(toEnter use: StoreUse) -> String {
        let name: String = use.service.name
        return "\(name) has rights that its stack's deployers could not give it: \(Remedy.restartService(name)) names "
            + "the exceptions that it lacks"
    }

    /// Why nobody can use the files on this node now; nil if they can.
    func obstacle(to name: String, on id: NodeID?, writes: Bool) -> String? {
        guard let node = id.flatMap({ tables.nodes[$0] }) else { return "no node is known to have \(name)" }
        guard node.status.state == .ready else {
            return "\(name) is on \(node.hostname), which is \(node.status.state)"
        }
        if let version = EngineVersion(node.description?.engineVersion ?? ""), version <= .lastRelease {
            return "\(name) is on \(node.hostname), which runs swarmd \(version): upgrade that node"
        }
        let isMoving: Bool = tables.transfers.contains { $0.phase.isMoving && $0.volumes.contains(name) }
        return writes && isMoving ? "\(name) is moving to another node: write to it after the move" : nil
    }

    // MARK: Backups

    /// Whether the caller may open any backup of the name.
    func checkBackups(of name: String) throws(Refusal) {
        if caller.isAdministrator { return }
        _ = try use(among: uses(of: name), [], writes: false)
    }

    func visible(_ backups: [StoredBackup], of name: String) -> [StoredBackup] {
        let named: [StoredBackup] = backups.filter { $0.volume == name }
        if caller.isAdministrator { return named }
        let entered: [StoreUse] = uses(of: name).filter(mayEnter)
        return named.filter { backup in entered.contains { isBackup(backup, of: $0) } }
    }

    /// - Returns: the stack for the audit log.
    func check(_ path: [String], in backup: StoredBackup) throws(Refusal) -> String? {
        let all: [StoreUse] = uses(of: backup.volume)
        if caller.isAdministrator { return all.first?.service.stack }
        return try use(among: all.filter { isBackup(backup, of: $0) }, [path], writes: false).service.stack
    }

    /// A name is not enough: another node's folder, or a former volume of another stack, may have had it too.
    private func isBackup(_ backup: StoredBackup, of use: StoreUse) -> Bool {
        guard use.mount.boundPath == nil else {
            guard let node = use.node.flatMap({ tables.nodes[$0] }) else { return false }
            return backup.node.map { $0 == node.id } ?? (backup.host == node.hostname)
        }
        if backup.labels[ClusterTask.stackLabel] == use.service.stack { return true }
        return backup.identity.map { $0.lineage == survey.lineage(ofVolume: use.name, on: use.node) } ?? false
    }

    // MARK: Lists

    /// Leaves out the binds that are named like files.
    func stores(ofStack stack: String) -> [Docker.FileStore] {
        let all: [StoreUse] = survey.uses(by: tables.services(ofStack: stack)).filter { !$0.mount.expectsFile }
        let byName: [String: [StoreUse]] = Dictionary(grouping: all, by: \.name)
        return byName.keys.sorted().flatMap { name in
            let uses: [StoreUse] = byName[name] ?? []
            return stores(name, on: uses.map(\.node), uses)
        }
    }

    /// - Parameter node: an administrator may name one that is not known to have the files.
    func stores(named name: String, on node: NodeID?) -> [Docker.FileStore] {
        let all: [StoreUse] = uses(of: name)
        var nodes: [NodeID?] = all.map(\.node)
        if caller.isAdministrator { nodes += survey.nodes(withVolume: name) + (node.map { [$0] } ?? []) }
        return stores(name, on: nodes.filter { node == nil || $0 == node }, all)
    }

    private func stores(_ name: String, on nodes: [NodeID?], _ uses: [StoreUse]) -> [Docker.FileStore] {
        let known: Set<NodeID> = Set(nodes.compactMap { $0 })
        let places: [NodeID?] = known.isEmpty ? Array(nodes.prefix(1)) : known.sorted()
        return places.flatMap { node in stores(name, on: node, uses.filter { $0.node == node }) }
            .sorted { ($0.Node, $0.NodeID, $0.Root) < ($1.Node, $1.NodeID, $1.Root) }
    }

    /// One row for each subpath that gives the caller more than a shorter one does.
    private func stores(_ name: String, on node: NodeID?, _ uses: [StoreUse]) -> [Docker.FileStore] {
        var store = Docker.FileStore(Name: name)
        store.NodeID = node?.description ?? ""
        store.Node = node.flatMap { tables.nodes[$0]?.hostname } ?? ""
        store.Mounts = Set(uses.map { "\($0.service.name):\($0.mount.target)" }).sorted()
        store.Databases = Set(uses.filter(\.hasRunningDatabase).map(\.service.name)).sorted()
        store.ReadRefusal = obstacle(to: name, on: node, writes: false)
        store.WriteRefusal = obstacle(to: name, on: node, writes: true)
        if caller.isAdministrator { return [store] }
        let entered: [StoreUse] = uses.filter(mayEnter)
        guard !entered.isEmpty else {
            store.ReadRefusal = uses.first.map(Self.refusal(toEnter:))
            store.WriteRefusal = store.ReadRefusal
            return [store]
        }
        var rows: [StoreUse] = []
        let widestFirst: [StoreUse] = entered.sorted {
            ($0.root.count, $0.mount.readOnly ? 1 : 0) < ($1.root.count, $1.mount.readOnly ? 1 : 0)
        }
        for use in widestFirst
        where !rows.contains(where: { use.root.starts(with: $0.root) && (use.mount.readOnly || !$0.mount.readOnly) }) {
            rows.append(use)
        }
        return rows.filter { !$0.mountsSingleFile }.map { use in
            var row: Docker.FileStore = store
            row.Root = use.root.pathText
            if use.mount.readOnly, row.WriteRefusal == nil { row.WriteRefusal = Self.readOnly }
            return row
        }
    }
}

extension [String] {
    /// By bytes: Swift takes two spellings of an accent for equal, and a file system does not.
    func startsExactly(with names: [String]) -> Bool { starts(with: names) { $0.utf8.elementsEqual($1.utf8) } }
}
