import Access
import ClusterModel
import ClusterState
import DockerSchema
import EngineCore
import EnginePorts
import HummingbirdCore
import NodeExchange
import Placing
import Primitives
import Problems

/// The data that slots run on, and users' choices of other data.
extension ClusterAPI {
    func slotVolumeList(_ query: Query) async throws -> Response {
        let tables = try await managerTables()
        let named = try Filters(query, allowed: ["service"])["service"].map { try Lookup.service($0, in: tables) }
        let services = (named.isEmpty ? tables.services.sorted : named).filter { caller.rights.mayView($0.spec.stack) }
        let mounts = services.flatMap { SlotMount.all(of: $0, in: tables) }
        let asked = query.flag("size") ? Set(mounts.flatMap { $0.candidates(in: tables).map(\.node.id) }) : []
        let survey = await survey(asked.sorted().compactMap { tables.nodes[$0] }, measures: true)
        return try Reply.json(mounts.map { Docker.SlotVolume($0, survey, tables, now: cluster.now()) })
    }

    /// Stores a choice. With `dry-run`, only describes it.
    func volumeUse(_ query: Query) async throws -> Response {
        guard query.flag("empty") == (query["volume"] == nil) else {
            throw Failure(.invalidArgument, "give either the parameter volume or empty")
        }
        let id = HandoverID(value: cluster.freshID())
        var answer: Docker.VolumeChosen?
        try await write { tables in
            let (mount, source) = try UseRequest(query: query, tables: tables).subjects()
            let use = VolumeUse(mount, isForced: query.flag("force"), in: tables, now: cluster.now())
            let outcome = try use.choose(source, id: id)
            let node = outcome.node
            if !outcome.changes.isEmpty {
                try await survey([node], measures: false).checkContainers(
                    using: [outcome.volume, source?.volume.name ?? outcome.volume], on: node.id,
                    "cannot change while containers have it", tables)
            }
            var chosen = Docker.VolumeChosen(
                Mount: Docker.SlotVolume(mount, VolumeSurvey(), tables, now: cluster.now()), Volume: outcome.volume,
                NodeID: node.id.description, Node: tables.shownName(of: node.id))
            chosen.Changed = !outcome.changes.isEmpty
            (chosen.Notes, chosen.OpenTargets) = (outcome.notes, outcome.openTargets)
            answer = chosen
            return query.flag("dry-run") ? [] : outcome.changes
        }
        return try Reply.json(answer)
    }
}

/// Finds the mount and the data that a request means. It never guesses among several.
private struct UseRequest {
    let query: Query
    let tables: ClusterTables

    func subjects() throws -> (SlotMount, VolumeCandidate?) {
        let source = try query["volume"].map(candidate)
        var mounts = try mountsOfSlot(for: source)
        let (slot, targets) = (mounts[0].slotName, mounts.map(\.target).joined(separator: ", "))
        if let wanted = query["mount"] {
            mounts = mounts.filter { $0.target == SlotMount.path(wanted) }
        } else if Set(mounts.map { $0.binding?.volume ?? $0.target }).count == 1 {
            mounts = [mounts[0]]
        } else if let source {
            mounts = mounts.filter { mount in
                mount.candidates(in: tables).contains { $0.node.id == source.node.id && $0.volume == source.volume }
            }
        } else {
            mounts = mounts.filter { $0.place(in: tables) == nil }
        }
        guard mounts.count == 1 else {
            throw Failure(.invalidArgument, "\(slot) has volumes at \(targets): name one of these with --mount")
        }
        return (mounts[0], source)
    }

    private func mountsOfSlot(for source: VolumeCandidate?) throws -> [SlotMount] {
        let service = try Lookup.service(try query.required("service"), in: tables)
        let name = service.spec.name
        let active = Set(tables.tasks(of: service.id).filter { $0.desiredState <= .running }.map(\.slot))
        var all = SlotMount.all(of: service, in: tables)
        if let source {
            all += active.subtracting(all.map(\.slot)).compactMap {
                SlotMount.inheriting(source, by: service, slot: $0)
            }
        }
        if all.isEmpty, tables.keepsTogether(service) {
            throw Failure(
                .failedPrecondition,
                "the replicas of \(name) share their volumes: run \(Remedy.scale(name, 1)) first, choose the "
                    + "data, and then scale up again")
        }
        guard !all.isEmpty else {
            throw Failure(
                .failedPrecondition,
                "the tasks of \(name) wait for no volume: that takes a local volume, and one replica or x-sticky: true")
        }
        let known = Set(all.map(\.slot))
        var slots = known.intersection(active)
        if slots.isEmpty { slots = known }
        if let text = query["slot"] { slots = known.filter { String($0) == text } }
        guard slots.count == 1 else {
            let names = known.sorted().map { "\(name).\($0)" }.joined(separator: ", ")
            throw Failure(.invalidArgument, "name one of the slots of \(name): \(names)")
        }
        return all.filter { slots.contains($0.slot) }
    }

    private func candidate(_ text: String) throws -> VolumeCandidate {
        let slash = text.firstIndex(of: "/")
        let name = slash.map { String(text[$0...].dropFirst()) } ?? text
        let nodes = try slash.map { [try Lookup.node(String(text[..<$0]), in: tables)] } ?? tables.nodes.sorted
        var all = nodes.compactMap { node in
            (node.description?.volumes?.named(name) ?? node.oldCopies.named(name)).flatMap {
                VolumeCandidate($0, on: node, tables)
            }
        }
        // A move's source keeps its outdated volume until the tasks have run on the target.
        let holders = tables.holders(ofVolume: name).map(\.id)
        if all.contains(where: { holders.contains($0.node.id) && $0.node.status.state == .ready }) {
            all.removeAll { $0.volume.copy == nil && !holders.contains($0.node.id) }
        }
        // The name of a volume that is within reach does not also mean its own standby copy.
        let found = all.filter { candidate in
            let source = tables.transfers.first { $0.id == candidate.volume.copy?.transfer }?.source
            return !all.contains { $0.node.id == source && $0.node.status.state == .ready }
        }
        guard found.count <= 1 else {
            let names = found.map { "\(tables.shownName(of: $0.node.id))/\(name)" }.sorted().joined(separator: ", ")
            throw Failure(.invalidArgument, "several nodes have a volume \(name): write one of \(names)")
        }
        guard let only = found.first else {
            throw Failure(
                .notFound, "there is no volume or complete copy \(text): see \(Remedy.listClusterVolumes)")
        }
        return only
    }
}

extension Docker.SlotVolume {
    fileprivate init(_ mount: SlotMount, _ survey: VolumeSurvey, _ tables: ClusterTables, now: Timestamp) {
        self.init(
            ServiceID: mount.service.id.description, Service: mount.service.spec.name, Slot: mount.slot,
            Target: mount.target, Volume: mount.binding?.volume ?? tables.nodes.sorted.first.map(mount.name) ?? "")
        let (use, present) = (VolumeUse(mount, in: tables, now: now), mount.present(in: tables))
        NodeID = (present?.node.id ?? mount.binding?.node)?.description
        Anonymous = mount.pattern == nil
        Written = present?.volume.data?.isWritten ?? (mount.binding != nil)
        Renamed = mount.isRenamed(in: tables)
        Missing = mount.place(in: tables) == nil || mount.awaitsAbsentNode(in: tables)
        Protected = mount.binding.map { tables.outlivesHome($0, of: mount.service.spec) }
        NeedsForce = use.possibleWriter != nil
        MayRunOn = tables.tasks(of: mount.service.id)
            .filter { $0.slot == mount.slot && $0.desiredState <= .running && $0.status.state == .running }
            .compactMap(\.nodeID).first { tables.nodes[$0]?.status.state == .down }.map(tables.shownName)
        Candidates = mount.candidates(in: tables).map { found in
            var candidate = Docker.SlotCandidate(found, mount.binding, tables)
            candidate.Size = survey.readings[found.node.id]?[found.volume.name]?.bytes.map { Int64(clamping: $0) }
            return candidate
        }
    }
}

extension SlotMount {
    /// Whether a slot that has not run yet waits for a node that is away. Other nodes may have older data of that name.
    fileprivate func awaitsAbsentNode(in tables: ClusterTables) -> Bool {
        guard binding == nil else { return false }
        let awaited = tables.tasks(of: service.id).filter {
            $0.slot == slot && $0.desiredState <= .running && $0.status.cause == .volumeNodeUnavailable
        }.compactMap(\.status.causeSubject)
        return !awaited.isEmpty
            && candidates(in: tables).contains { $0.node.status.state != .ready && awaited.contains($0.node.hostname) }
    }
}

extension Docker.SlotCandidate {
    fileprivate init(_ found: VolumeCandidate, _ binding: VolumeBinding?, _ tables: ClusterTables) {
        self.init(
            Name: found.volume.name, NodeID: found.node.id.description, Node: tables.shownName(of: found.node.id),
            Kind: found.kind == .copy ? .copy : found.kind == .aside ? .aside : .volume)
        Time = found.time == .zero ? nil : found.time.rfc3339
        NodeReady = found.node.status.state == .ready
        ExpiresAt = found.volume.data?.expiresAt?.rfc3339
        guard let binding, let data = found.volume.data else { return }
        self.Relation =
            switch data.identity.relation(to: binding.identity) {
            case .same: .same
            case .ancestor: .earlier
            case .descendant: .later
            case .branch: .branch
            case .unrelated: data.identity == binding.identity.reverted ? .earlier : .unrelated
            }
    }
}
