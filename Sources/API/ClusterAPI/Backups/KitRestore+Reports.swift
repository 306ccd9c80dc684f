public import ClusterModel
public import ClusterState
public import DockerSchema
import Orchestration
import Placing
import Primitives
import Recovering

extension Docker.KitRestore {
    public func omits(_ item: LostData) -> Bool { (Without ?? []).contains { $0 == item.name || $0 == item.title } }
}

extension Docker.KitPlan {
    /// - Parameters:
    ///   - tables: the state from which the cluster begins.
    ///   - local: the data that its only node gets.
    public init(_ tables: ClusterTables, local: [LostData], images: Int, warnings: [String], kit: String?) {
        self.init()
        SavedAt = tables.cluster?.recovery?.savedAt.rfc3339 ?? ""
        Stacks = Set(tables.services.sorted.compactMap(\.spec.stack)).sorted()
        (Services, Secrets, Users) = (tables.services.count, tables.secrets.count, tables.users.count)
        (Certificates, Images, Warnings, Steps) = (tables.certificates.count, images, warnings, tables.steps(kit: kit))
        Data = (local + tables.lostData).sorted { ($0.name, $0.hostname) < ($1.name, $1.hostname) }.map { data in
            var item = Item()
            (item.Name, item.From, item.Backup) = (data.name, data.hostname, data.snapshot)
            (item.Time, item.Size) = (data.savedAt.rfc3339, data.bytes)
            item.To = local.contains(data) ? tables.nodes.sorted.first?.hostname : nil
            return item
        }
    }
}

extension Docker.KitProgress {
    init(_ tables: ClusterTables, kit: String?) throws(Failure) {
        guard tables.cluster?.recovery != nil else { throw Failure(.notFound, "this cluster does not come from a kit") }
        self.init()
        (Services, Steps) = (tables.services.count, tables.steps(kit: kit))
        Restoring = tables.nextRecovery(on: tables.availableNodes)?.group.map(\.title) ?? []
        Faults = tables.lostData.filter { !$0.fault.isEmpty }.map { "\($0.title) is not restored: \($0.fault)" }
        for service in tables.services.sorted {
            guard let reason = tables.glance(at: service) else { continue }
            let (name, obstacle) = (service.spec.name, tables.recoveryObstacle(of: service))
            if obstacle != nil, tables.isStuckAfterRecovery(service) { Faults.append("\(name) cannot start") }
            if let obstacle { Waiting[name] = obstacle } else { Starting[name] = reason }
        }
    }
}

extension ClusterTables {
    /// The steps that a recovery leaves to the user, whose kit is at this path.
    fileprivate func steps(kit: String?) -> [Docker.Remedy] {
        guard let cluster, let recovery = cluster.recovery,
            let first = nodes.sorted.min(by: { $0.meta.createdAt < $1.meta.createdAt })
        else { return [] }
        var steps: [Docker.Remedy] = []
        func add(_ purpose: String, _ commands: [[String]] = []) {
            var step = Docker.Remedy(purpose)
            step.Command = commands.map(\.shellLine).joined(separator: "\n")
            steps.append(step)
        }
        let sites = routedServices.map(\.spec) + [cluster.frontDoor.dashboardSite].compactMap { $0 }
        let hosts = Set(sites.flatMap(\.httpClaims).map(\.host.description)).sorted()
        if !hosts.isEmpty, !recovery.isDrill {
            let entries = entryNodes.map { "\($0.hostname) (\($0.status.address))" }.joined(separator: ", ")
            add("Point the DNS records of \(hosts.joined(separator: ", ")) at the public address of \(entries)")
        } else if !recovery.isDrill, services.sorted.contains(where: { !$0.ports.isEmpty }) {
            add("Point DNS records and clients at the public address of \(first.hostname) (\(first.status.address))")
        }
        let absent = recovery.machines.filter { machine in !nodes.sorted.contains { $0.hostname == machine.hostname } }
        if !absent.isEmpty, nodes.count < recovery.machines.count || !lostData.isEmpty {
            let names = absent.map { "\($0.hostname) (\($0.spec.role))" }.joined(separator: ", ")
            add(
                "Join machines in place of \(names). With the same host name, each gets its labels, and the data that waits for it",
                Set(absent.map { "\($0.spec.role)" }).sorted().map { Remedy.showToken.words([$0]) })
        }
        let commands = commands(toRunAllOn: first)
        if !commands.isEmpty {
            add("To run the services that fit no node on \(first.hostname), with their data", commands)
        }
        let again = Remedy.restoreFromKit.words([kit ?? "FILE"]) + (recovery.isDrill ? ["--drill"] : [])
        if lostData.contains(where: \.isReserved) {
            add("To restore the data of --keep-for on the present nodes", [again])
        }
        let stuck = lostData.filter { $0.isNamesakeBack || !$0.fault.isEmpty || commands.isEmpty && !$0.isReserved }
        if !stuck.isEmpty {
            add(
                "To go on without the data that the present nodes cannot take, which stays in its repository",
                [again + stuck.flatMap { ["--without", $0.title] }])
        }
        if cluster.unlockKey != nil {
            add("Note the key that this manager needs after a restart", [Remedy.showUnlockKey.words()])
        }
        if recovery.isDrill { add("End the drill when you have checked the data", [Remedy.forceLeave.words()]) }
        return steps
    }
}
