import Access
import ClusterModel
import ClusterState
import DockerSchema
import Placing
import Primitives

extension ProblemSurvey {
    func ofVolumes() -> [Problem] {
        VolumeEntry.all(in: tables, now: now, isForProblems: true, withFolders: true).flatMap { entry -> [Problem] in
            if entry.problems.isEmpty { return [] }
            let users = tables.services(naming: entry.volume, on: entry.node)
            return entry.problems.map { problem($0, of: entry, users: users) }
        }
    }

    func dataLoss(of service: Service) -> Problem? {
        let (losses, name) = (tables.recentLosses(of: service, at: now).data, service.spec.name)
        guard let first = losses.first else { return nil }
        var problem = Problem(
            .dataLost, .warning, of: service, "Service \(name) has gone on without some of its data", since: first.time)
        // The history and the receivers learn of a further loss by the change of the summary.
        if let time = service.dataLosses.last(where: { $0.time == losses.last?.time })?.dataTime {
            problem.summary = "Service \(name) has gone on with a standby copy of \(time.rfc3339.prefix(19))Z"
        }
        problem.details = losses.map { .open($0.text) }
        problem.remedies = [
            service.dataLosses.allSatisfy(\.isFolder)
                ? Docker.Remedy("See the nodes that it has run on", .listTasks, name)
                : Docker.Remedy("See the data that is left", .listClusterVolumes)
        ]
        return problem
    }

    private func problem(_ found: VolumeProblem, of entry: VolumeEntry, users: [Service]) -> Problem {
        let (node, volume) = (entry.node, entry.volume)
        let name = "\(tables.shownName(of: node.id))/\(volume.name)"
        var problem = Problem(
            .volume(found.kind), found.kind.severity, of: .volume(node.id, volume.name), name: name,
            "\(volume.name.hasPrefix("/") ? "Folder" : "Volume") \(name) \(found.kind.predicate)", since: nil)
        let unquoted = QuotingText(found.text, quotedBytes: found.quotedBytes).withoutCommands.withoutVersions
        let outline = users.reduce(unquoted) { $1.decryptedSettings.outline(ofError: $0) }
        problem.details = [.init(text: found.text, outline: outline)]
        (problem.stack, problem.services) = (volume.stack.isEmpty ? nil : volume.stack, users.map(\.spec.name).sorted())
        problem.remedies = [Docker.Remedy("See the volumes and their copies", .listClusterVolumes)]
        var lost: Node?
        switch found.kind {
        case .standbyUnplaced: lost = downNode(node.id) ?? users.compactMap { downNode(fitting: $0) }.first
        case .standbyIncomplete, .standbyLacksImage, .moveWaiting, .standbyStale, .standbyFailing:
            guard let transfer = entry.transfer else { break }
            let isOld = found.kind == .standbyStale || found.kind == .standbyFailing
            problem.since = (isOld ? tables.dataTime(of: transfer) : nil) ?? transfer.since
            lost = downNode(node.id) ?? downNode(transfer.target)
            guard let job = tables.job(delaying: transfer) else { break }
            problem.severity = .warning
            problem.summary = "Volume \(name) moves when \(job.serviceName) has ended"
            if tables.services[job.serviceID]?.isCommand == true {
                problem.remedies = [Docker.Remedy("To stop that command", .removeService, job.serviceName)]
            }
        case .standbyFreezes:
            guard volume.freezeCost?.readsWholeFiles == true else { break }
            problem.remedies = [
                Docker.Remedy(
                    "Move it to a node with XFS or Btrfs", .moveVolume, "\(argument(for: node))/\(volume.name)", "NODE")
            ]
        case .backupOverdue, .backupFailing:
            problem.since = volume.backup?.dueAt.flatMap { $0 <= now ? $0 : nil }
            problem.remedies = [
                node.kitBackup(of: volume.name) != nil
                    ? Docker.Remedy("Back up everything now", .backUpKit)
                    : Docker.Remedy("Back it up now", .backUpVolume, "\(argument(for: node))/\(volume.name)")
            ]
            lost = downNode(node.id)
            if found.kind == .backupOverdue {
                problem.cause = .init(kind: .volume(.backupFailing), subject: problem.id.subject)
            }
        case .keepFailing, .repositoryDamaged, .checkFailing:
            problem.remedies = [Docker.Remedy("See the repositories", .listRepositories)]
        case .olderData, .backupIncomplete: break
        }
        if let lost { problem.cause = .loss(of: lost.id) }
        return problem
    }
}

extension VolumeProblem.Kind {
    fileprivate var severity: Problem.Severity {
        [.standbyIncomplete, .standbyFreezes, .keepFailing, .checkFailing].contains(self) ? .warning : .failure
    }

    fileprivate var predicate: String {
        switch self {
        case .standbyUnplaced, .standbyIncomplete, .standbyLacksImage: "would not survive the loss of its node"
        case .standbyStale, .standbyFailing: "has no current standby copy"
        case .standbyFreezes: "has a standby copy that stalls its task"
        case .olderData: "has gone back in time"
        case .moveWaiting: "cannot finish its move"
        case .backupOverdue: "has no current backup"
        case .backupFailing: "cannot be backed up"
        case .backupIncomplete: "has backups that miss its data"
        case .keepFailing: "keeps too many backups"
        case .repositoryDamaged: "has its backups in a damaged repository"
        case .checkFailing: "has unchecked backups"
        }
    }
}
