import ContainerAPI
import DockerSchema
import EngineCore
import EnginePorts
import HummingbirdCore
import ImageAPI
import LinuxSystem
import Primitives

extension NodeAPI {
    /// `GET /system/df`, for all object types or those that `type` names.
    func diskUsage(_ exchange: Exchange) async throws -> Response {
        let kinds = exchange.query.all("type")
        let known = ["build-cache", "container", "image", "volume"]
        if let kind = kinds.first(where: { !known.contains($0) }) {
            throw Failure(.invalidArgument, "type: \"\(kind)\" is not one of \(known.joined(separator: ", "))")
        }
        func wants(_ kind: String) -> Bool { kinds.isEmpty || kinds.contains(kind) }
        let all: [ContainerDetails] = wants("container") || wants("image") ? try await containers.containers() : []
        var usage = Docker.DiskUsage()
        if wants("container") { usage.Containers = await containerUsage(of: all, for: exchange.target) }
        if wants("image") {
            let stored = try await images.list()
            let layers = LayerUse(stored)
            let users: [String: Int64] = Dictionary(all.map { ($0.imageID, 1) }, uniquingKeysWith: +)
            usage.Images = stored.map { image in
                var summary = Docker.ImageSummary(image, for: exchange.target)
                summary.Containers = users[image.id] ?? 0
                summary.SharedSize = layers.sharedBytes(of: image)
                return summary
            }
            usage.LayersSize = layers.totalBytes
            if exchange.query.flag("prunable") {
                let kept = try await withCutoff(Self.needsTimeout) { [self] in try await images.survivorsOfPrune() }
                usage.PrunableImagesSize =
                    layers.totalBytes - LayerUse(stored.filter { kept.contains($0.id) }).totalBytes
            }
        }
        if wants("volume") { usage.Volumes = try await volumeUsage() }
        if let listed = usage.Volumes, exchange.query.flag("prunable") {
            let free = try await prunableVolumes()
            let sizes: [Int64] = listed.filter { free.contains($0.Name) }.map { max(0, $0.UsageData?.Size ?? 0) }
            usage.PrunableVolumesSize = sizes.reduce(0, +)
        }
        if wants("build-cache") {
            usage.BuildCache = try await builds.cacheRecords().map { Docker.BuildCacheRecord($0) }
        }
        if exchange.target.isOlder(thanMinor: 52) { return try Reply.json(usage) }
        return try Reply.json(usage, defaults: try usage.summaries(withItems: exchange.query.flag("verbose")))
    }

    /// Timeout for the managers to say what they need. A full disk, for which people ask, may have cost them their leader.
    /// A cancelled question answers with what this node knows by itself.
    static let needsTimeout = Duration.seconds(3)

    private func containerUsage(of all: [ContainerDetails], for client: RequestTarget) async -> [Docker
        .ContainerSummary]
    {
        var summaries: [Docker.ContainerSummary] = []
        for container in all {
            var summary = Docker.ContainerSummary(container, now: cluster.now(), for: client)
            // A removed or damaged container must not fail the whole report.
            let sizes = try? await files.sizes(of: container)
            (summary.SizeRw, summary.SizeRootFs) = (sizes?.writtenBytes ?? 0, sizes?.totalBytes ?? 0)
            summary.SizeLog = sizes?.logBytes ?? 0
            summaries.append(summary)
        }
        return summaries
    }
}
