import ClusterModel
import ClusterState
import DockerSchema
import EngineCore
import EnginePorts
import HTTPTypes
import HummingbirdCore
import LinuxSystem
import NodeExchange
import Placing
import Primitives
import Problems
import Recovering

/// The volumes and binds under a recovery kit.
extension BackupRequests {
    /// The request on a state that knows the volumes which were first written since their nodes' last heartbeats.
    func refreshed() async throws -> BackupRequests {
        let results = await api.ask(tables.nodes.sorted, within: EngineLimits.volumeSurveyTimeout) {
            port, node, timeout in
            try await port.estimates(of: [], on: node, timeout: timeout)
        }
        let deadline = ContinuousClock.now + BackupRequestLimits.reportTimeout
        while true {
            let present = try await api.managerTables()
            var isKnown = true
            for case (let node, .success(let written)) in results {
                let stored = present.nodes[node.id]?.description?.volumes ?? []
                if written.contains(where: { stored.named($0.name)?.data?.isWritten != true }) { isKnown = false }
            }
            if isKnown || ContinuousClock.now > deadline {
                return BackupRequests(api: api, port: port, tables: present, query: query)
            }
            try await Clock.sleep(for: BackupRequestLimits.reportInterval)
        }
    }

    /// The nodes' present binds. Without a kit, and for the preview of `kit create`, the scope is that of a new one.
    private func surveyed() async -> (scope: KitScope, faults: [String]) {
        var (scope, faults) = (tables.kitScope, [String]())
        do { (scope, faults) = try await port.surveyBinds() } catch {
            faults = ["new binds may be missing here: \(error)"]
        }
        if tables.cluster?.kit == nil || query.flag("size") { scope.isAutomatic = true }
        return (scope, faults)
    }

    func choose(isIncluded: Bool) async throws -> Response {
        let name = try query.required("name")
        let scope = await surveyed().scope
        try await api.write { try $0.changes(choosing: name, isIncluded: isIncluded, scope) }
        return Reply.empty(.noContent)
    }

    /// The hints of a deployment, by path.
    func unsavedData(of stack: String) async -> [String: String] {
        var hints: [String: String] = [:]
        for (_, data, gap) in tables.undecidedData(await surveyed().scope)
        where data.services.contains(where: { $0.spec.stack == stack }) {
            let command = (gap.takesYes ? Remedy.includeInKit : .excludeFromKit).line(data.name)
            hints[data.name] =
                "\(data.name) is in no backup of the recovery kit, and \(gap.rawValue). Give its bind "
                + "\(gap.takesYes ? "`x-backup: true` or " : "")`x-backup: false`, or run `\(command)`"
        }
        return hints
    }

    /// The volumes and binds of all nodes. With `size`, the nodes measure those that a kit would back up.
    func coverage() async -> Docker.Coverage {
        let (scope, faults) = await surveyed()
        let places = await coveredPlaces(scope)
        var answer = Docker.Coverage()
        answer.Items = places.map { Docker.Coverage.Item($0.data, on: $0.node, tables) }
        answer.Warnings = faults + places.map(\.data).undecidedWarning + tables.bindWarnings(places.map(\.data), scope)
        guard query.flag("size") else { return answer }
        let asked = Dictionary(grouping: places.filter { $0.data.cover == .kit }, by: \.node.id)
        let nodes = asked.keys.sorted().compactMap { tables.nodes[$0] }
        let results = await api.ask(nodes, within: BackupRequestLimits.estimateTimeout) { port, node, timeout in
            try await port.estimates(of: asked[node.id, default: []].map(\.data.name), on: node, timeout: timeout)
        }
        for (node, result) in results {
            do {
                let estimates = try result.get()
                for index in places.indices where places[index].node.id == node.id {
                    let estimate = estimates.first { $0.name == places[index].data.name }
                    answer.Items[index].Size = estimate?.bytes
                    answer.Items[index].PauseMilliseconds = estimate?.pauseMilliseconds
                }
            } catch { answer.Warnings.append("node \(node.hostname) has not measured its data: \(error)") }
        }
        return answer
    }

    /// Omits the folders of removed services that have been deleted since.
    private func coveredPlaces(_ scope: KitScope) async -> [(node: Node, data: CoveredData)] {
        var places = tables.nodes.sorted.sorted { $0.hostname < $1.hostname }.flatMap { node in
            tables.coverage(on: node, scope).map { (node: node, data: $0) }
        }
        let orphans = Dictionary(grouping: places.filter { $0.data.isOrphan && $0.data.isFolder }, by: \.node.id)
        let nodes = orphans.keys.sorted().compactMap { tables.nodes[$0] }
        let results = await api.ask(nodes, within: EngineLimits.volumeSurveyTimeout) { port, node, timeout in
            try await port.states(of: orphans[node.id, default: []].map(\.data.name), on: node, timeout: timeout)
        }
        for case (let node, .success(let states)) in results {
            let missing = states.filter { $0.content == .missing }.map(\.path)
            places.removeAll { $0.node.id == node.id && missing.contains($0.data.name) }
        }
        return places
    }

    func backUpCovered() throws -> Response {
        let (node, name) = (try Lookup.node(try query.required("node"), in: tables), try query.required("name"))
        guard let order = tables.coverage(on: node).first(where: { $0.name == name }).flatMap(tables.kitOrder) else {
            throw Failure(.failedPrecondition, "no recovery kit backs it up: see \(Remedy.checkKit)")
        }
        guard node.status.state == .ready else { throw Failure(.unavailable, "its node is \(node.absence)") }
        return stream(of: order.repository) { try await port.backUp(order, on: node, progress: $0) }
    }

    /// Takes the ages from the repositories, because a node does not know that its backups have been deleted.
    func checkCoverage(with file: KitFile?) async -> Docker.Coverage {
        let (state, manifest) = await checkState(with: file)
        var answer = state
        let (stored, faults) = await backups(in: tables.cluster?.repositories ?? [])
        let byName = Dictionary(grouping: stored, by: \.volume)
        answer.Problems += faults
        let (scope, unlisted) = await surveyed()
        let places = await coveredPlaces(scope)
        answer.Warnings += unlisted + tables.bindWarnings(places.map(\.data), scope)
        answer.Problems += tables.undecidedData(scope).map { node, data, gap in
            let yes: String = gap.takesYes ? "\(Remedy.includeInKit(data.name)) or " : ""
            return "\(data.name) on \(node.hostname) is in no backup, and \(gap.rawValue). "
                + "Run \(yes)\(Remedy.excludeFromKit(data.name))"
        }
        for (node, data) in places {
            var (item, name) = (Docker.Coverage.Item(data, on: node, tables), data.name)
            if case .inside(let outer) = data.cover { name = outer }
            let last = tables.lastBackup(on: node, among: byName[name] ?? [])
            item.SavedAt = last?.time.rfc3339
            if data.cover == .kit, tables.cluster?.kit == nil || item.Note != nil { item.SavedBy = nil }
            if item.SavedBy != nil, last == nil, faults.isEmpty {
                let command = data.cover == .kit ? Remedy.backUpKit() : Remedy.backUpVolume("\(node.hostname)/\(name)")
                answer.Problems.append("\(name) on \(node.hostname) has no backup: run \(command)")
            }
            if data.cover == .sealed, let manifest {
                // A recovery puts the files of all machines on its first one.
                let isSaved = manifest.boundFiles.contains {
                    $0 == node.hostname + name || manifest.savedAt < node.meta.createdAt && $0.hasSuffix(name)
                }
                (item.SavedBy, item.SavedAt) = ("kit", isSaved ? manifest.savedAt.rfc3339 : nil)
                if !isSaved {
                    answer.Problems.append(
                        "\(name) on \(node.hostname) is not in the saved state: run \(Remedy.backUpKit)")
                }
            }
            answer.Items.append(item)
        }
        for entry in VolumeEntry.all(in: tables, now: api.cluster.now(), isForProblems: true, withFolders: true) {
            let risks: [VolumeProblem.Kind] = [.backupOverdue, .backupFailing, .backupIncomplete]
            answer.Problems += entry.problems.filter { risks.contains($0.kind) }.map {
                "\(entry.volume.name) on \(entry.node.hostname): \($0.text)"
            }
        }
        answer.Problems += tables.cluster?.repositories.compactMap(\.problem?.text) ?? []
        var local = Set(tables.nodes.sorted.flatMap { $0.description?.backups?.localRepositories ?? [] })
        if let repository = tables.cluster?.stateRepository, (try? await port.sharesDisk(repository)) == true {
            local.insert(repository.name)
        }
        answer.Warnings += local.sorted().map { "\($0) is on the same disk as the data, and would be lost with it" }
        return answer
    }

    /// Opens the newest saved state with the file, or else with the cluster's own copy of the kit.
    private func checkState(with file: KitFile?) async -> (Docker.Coverage, KitManifest?) {
        var answer = Docker.Coverage()
        guard let cluster = tables.cluster else { return (answer, nil) }
        var manifest: KitManifest?
        if let kit = cluster.kit, let repository = cluster.kitRepository {
            let own = KitFile(kit, repository: repository, cluster: cluster.id)
            let isCurrent = file.map {
                $0.ID == own.ID && $0.repository.name == repository.name
                    && $0.stateRepository.name == own.stateRepository.name
            }
            if isCurrent == false {
                answer.Problems.append(
                    "the file is not the cluster's present kit, and does not open its new backups: run \(Remedy.createKit)"
                )
            }
            do {
                manifest = try await port.verify(isCurrent == true ? file ?? own : own)
                if isCurrent == true { answer.VerifiedAt = manifest?.savedAt.rfc3339 }
            } catch { answer.Problems.append("the saved state cannot be opened: \(error)") }
            if cluster.isDrill {
                answer.Warnings.append("this cluster is a drill, which backs up nothing")
            } else if !kit.status.fault.isEmpty {
                answer.Problems.append("the state cannot be saved: \(kit.status.fault)")
            } else if kit.status.isOverdue(at: api.cluster.now()) {
                answer.Problems.append("the backup of the state is overdue: run \(Remedy.backUpKit)")
            }
        } else {
            answer.Problems.append("the cluster has no recovery kit: run \(Remedy.createKitTo("REPOSITORY"))")
            do {
                if let file { answer.VerifiedAt = try await port.verify(file).savedAt.rfc3339 }
            } catch { answer.Problems.append("the file opens no saved state: \(error)") }
        }
        var state = Docker.Coverage.Item(Kind: "state", Name: "cluster")
        state.SavedAt = manifest?.savedAt.rfc3339
        answer.Items = [state]
        answer.Problems += manifest?.fileFaults ?? []
        for image in tables.images(in: manifest) {
            var item = Docker.Coverage.Item(Kind: image.isOfFiles ? "files" : "image", Name: image.name)
            (item.Services, item.SavedAt) = (image.services, image.isSaved ? state.SavedAt : nil)
            answer.Items.append(item)
        }
        for (index, item) in answer.Items.enumerated() where cluster.kit != nil {
            answer.Items[index].SavedBy = "kit"
            if manifest != nil, item.SavedAt == nil {
                answer.Problems.append("\(item.Name) is not in the saved state: run \(Remedy.backUpKit)")
            }
        }
        return (answer, manifest)
    }
}

extension Docker.Coverage.Item {
    fileprivate init(_ data: CoveredData, on node: ClusterModel.Node, _ tables: ClusterTables) {
        self.init(Kind: data.isFolder ? "folder" : "volume", Name: data.name)
        (self.Node, self.NodeID) = (node.hostname, node.id.description)
        (Services, IsCovered) = (data.users, true)
        switch data.cover {
        case .kit:
            (SavedBy, Note) = (
                "kit", data.isOrphan && node.kitBackup(of: data.name) == nil ? "no service uses it" : nil
            )
        case .own:
            (SavedBy, SavedAt) = ("x-backup", node.description?.volumes?.named(data.name)?.backup?.savedAt?.rfc3339)
        case .inside(let outer): Note = "always backed up with \(outer)"
        case .sealed: (Kind, Note) = ("config", "saved with the state")
        case .skipped(let reason):
            let restore = tables.cluster?.stackRestores.last { restore in
                restore.phase == .done && restore.items.contains { $0.aside == data.name && $0.data.node == node.id }
            }
            let undo = restore.map { "kept for `stack restore \($0.stack) --undo \($0.number)`" }
            (Note, IsCovered) = (undo ?? reason.rawValue, false)
        case .open(let gap): (Kind, Note, IsCovered) = (data.isFolder ? "bind" : "volume", gap.rawValue, false)
        }
    }
}
