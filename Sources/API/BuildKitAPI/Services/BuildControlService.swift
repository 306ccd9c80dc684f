import DockerSchema
import Dockerfile
import EnginePorts
import GRPCCore
import LinuxSystem
import Primitives
import SwiftProtobuf

/// Builds and the build cache (`moby.buildkit.v1.Control`).
struct BuildControlService: RegistrableRPCService {
    let server: BuildKitServer

    private static let name = "moby.buildkit.v1.Control"

    func registerMethods<Transport: ServerTransport>(with router: inout RPCRouter<Transport>) {
        router.answer(BuildControlService.name, "Solve") { [server] request, _ in try await server.solve(request) }
        router.stream(BuildControlService.name, "Status") { [server] request, writer in
            try await server.tell(of: request, to: writer)
        }
        router.exchange(BuildControlService.name, "Session") { [server] pieces, notes, writer in
            try await server.carry(notes.session ?? "", pieces, to: writer)
        }
        router.answer(BuildControlService.name, "ListWorkers") { [server] (_: BuildKitNothing, _) in
            let worker = await server.worker()
            return BuildKitWorkersResponse.with { $0.records = [worker] }
        }
        router.answer(BuildControlService.name, "Info") { (_: BuildKitNothing, _) in
            BuildKitInfoResponse.with { $0.version = .own }
        }
        router.answer(BuildControlService.name, "DiskUsage") { [server] (request: BuildKitUsageRequest, _) in
            let isWanted = try UsageFilter.taking(request.filters)
            let records = try await server.builds.cacheRecords().filter(isWanted)
            return BuildKitUsageResponse.with { $0.records = records.map(BuildKitUsageRecord.init) }
        }
        router.stream(BuildControlService.name, "Prune") { [server] (request: BuildKitPruneRequest, writer) in
            for record in try await server.prune(request) { try await writer.write(record) }
        }
    }
}

extension BuildKitServer {
    /// This node's worker record, with the address that clients substitute for `host-gateway`.
    func worker() async -> BuildKitWorker {
        var worker = BuildKitWorker.own
        let bridge = try? await networks.networks().first { $0.Name == "bridge" }
        if let address = bridge?.IPAM.Config?.first?.Gateway {
            worker.labels["org.mobyproject.buildkit.worker.moby.host-gateway-ip"] = address
        }
        return worker
    }

    func prune(_ request: BuildKitPruneRequest) async throws -> [BuildKitUsageRecord] {
        let records = try await builds.cacheRecords()
        let isWanted = try UsageFilter.taking(request.filters)
        let until = request.keepNanoseconds > 0 ? Clock.wallTime - .nanoseconds(request.keepNanoseconds) : nil
        let room = BuildCacheRetention(
            reserved: request.keepBytes, maximum: request.maximumBytes, free: request.minimumFreeBytes)
        let (ids, _) = try await builds.pruneCache(includesShared: request.all, until: until, room: room, isWanted)
        let gone = Set(ids)
        return records.filter { gone.contains($0.id) }.map(BuildKitUsageRecord.init)
    }
}

extension BuildKitUsageRecord {
    init(_ record: BuildCacheRecord) {
        self.init()
        id = record.id
        isInUse = record.isInUse
        size = record.sizeBytes
        created = .init(record.created)
        lastUsed = .init(record.lastUsed)
        uses = Int64(record.uses)
        description_p = record.text
        kind = record.kind.rawValue
        isShared = record.isShared
    }
}
