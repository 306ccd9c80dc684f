package import ArgumentParser
package import CommandSupport
import DockerSchema
package import SwarmClient

package struct DiskUsageCommand: EngineCommand {
    package static let configuration = CommandConfiguration(
        commandName: "df",
        abstract: "Show disk usage of images, containers, logs, volumes and build cache on this node",
        discussion: "EXAMPLE: swarmctl system df")

    @OptionGroup package var connection: ConnectionOptions
    @Option(help: "Output format: table, json or TEMPLATE, with .Type, .TotalCount, .Active, .Size and .Reclaimable")
    var format: String?
    @Flag(name: .shortAndLong, help: "Show each image, container, volume and build step") var verbose = false

    package init() {}

    package func validate() throws {
        if verbose, format != nil { throw ValidationError("--verbose and --format cannot be used together") }
    }

    package func run(_ engine: EngineClient) async throws {
        let usage = try await engine.get(["system", "df"], [("prunable", "1")], as: Docker.DiskUsage.self)
        if verbose { return try DiskUsageDetails(usage).print() }
        try Listing(
            columns: [
                ("TYPE", "Type"), ("TOTAL", "TotalCount"), ("ACTIVE", "Active"), ("SIZE", "Size"),
                ("RECLAIMABLE", "Reclaimable"),
            ], rows: DiskUsageCommand.rows(usage)
        ).print(try OutputOptions.with(format: format))
    }

    static func rows(_ usage: Docker.DiskUsage) -> [[String: String]] {
        let images = usage.Images ?? []
        let usedImages = images.filter { $0.Containers > 0 }
        // Shared layers remain as long as one image uses them.
        let needed = usedImages.reduce(0) { $0 + $1.Size - max(0, $1.SharedSize) }
        let containers = usage.Containers ?? []
        let active = containers.filter { ["running", "paused", "restarting"].contains($0.State) }
        func size(_ list: [Docker.ContainerSummary]) -> Int64 { list.reduce(0) { $0 + ($1.SizeRw ?? 0) } }
        func logSize(_ list: [Docker.ContainerSummary]) -> Int64 { list.reduce(0) { $0 + ($1.SizeLog ?? 0) } }
        let logs = containers.filter { $0.SizeLog ?? 0 > 0 }
        let activeLogs = active.filter { $0.SizeLog ?? 0 > 0 }
        let volumes = (usage.Volumes ?? []).compactMap(\.UsageData)
        let usedVolumes = volumes.filter { $0.RefCount > 0 }
        func size(_ list: [Docker.VolumeUsage]) -> Int64 { list.reduce(0) { $0 + max(0, $1.Size) } }
        // Cache records shared with images are counted under the images.
        let cache = (usage.BuildCache ?? []).filter { !$0.Shared }
        let usedCache = cache.filter(\.InUse)
        func size(_ list: [Docker.BuildCacheRecord]) -> Int64 { list.reduce(0) { $0 + $1.Size } }
        let total = usage.LayersSize ?? 0
        // Only the daemon knows what the cluster still needs.
        let freeImages: Int64 = usage.PrunableImagesSize ?? (usedImages.isEmpty ? total : max(0, total - needed))
        let unusedVolumes: Int64 = size(volumes) - size(usedVolumes)
        return [
            row("Images", images.count, usedImages.count, total, freeImages),
            row("Containers", containers.count, active.count, size(containers), size(containers) - size(active)),
            row(
                "Local Volumes", volumes.count, usedVolumes.count, size(volumes),
                usage.PrunableVolumesSize ?? unusedVolumes),
            row("Build Cache", cache.count, usedCache.count, size(cache), size(cache) - size(usedCache)),
            row("Logs", logs.count, activeLogs.count, logSize(logs), logSize(logs) - logSize(activeLogs)),
        ]
    }

    private static func row(_ kind: String, _ count: Int, _ active: Int, _ bytes: Int64, _ free: Int64) -> [String:
        String]
    {
        let part = bytes > 0 ? " (\(free * 100 / bytes)%)" : ""
        return [
            "Type": kind, "TotalCount": "\(count)", "Active": "\(active)", "Size": Humanize.size(bytes),
            "Reclaimable": Humanize.size(free) + part,
        ]
    }
}
