import CommandSupport
import DockerSchema
import FoundationEssentials
import Operations
import Primitives
import SwarmClient

/// Disk usage per object, in the tables of Docker's client.
struct DiskUsageDetails {
    private let usage: Docker.DiskUsage
    private let now = Int64(Date().timeIntervalSince1970)

    init(_ usage: Docker.DiskUsage) { self.usage = usage }

    func print() throws {
        let unshared = (usage.BuildCache ?? []).filter { !$0.Shared }.reduce(0) { $0 + $1.Size }
        let parts = [
            ("Images space usage:", images), ("Containers space usage:", containers),
            ("Local Volumes space usage:", volumes), ("Build cache usage: \(Humanize.size(unshared))", cache),
        ]
        for (index, (title, listing)) in parts.enumerated() {
            Console.line((index == 0 ? "" : "\n") + title + "\n")
            try listing.print(try OutputOptions.with())
        }
    }

    private var images: Listing {
        let rows = (usage.Images ?? []).map { image in
            let (repository, tag) = ImageText.split(image.RepoTags.first ?? "<none>:<none>")
            let shared = max(0, image.SharedSize)
            return [
                "Repository": repository, "Tag": tag, "ID": image.Id.replacing("sha256:", with: "").shortID(false),
                "CreatedSince": Humanize.duration(.seconds(now - image.Created)) + " ago",
                "Size": Humanize.size(image.Size), "SharedSize": Humanize.size(shared),
                "UniqueSize": Humanize.size(image.Size - shared), "Containers": "\(max(0, image.Containers))",
            ]
        }
        return Listing(
            columns: [
                ("REPOSITORY", "Repository"), ("TAG", "Tag"), ("IMAGE ID", "ID"), ("CREATED", "CreatedSince"),
                ("SIZE", "Size"), ("SHARED SIZE", "SharedSize"), ("UNIQUE SIZE", "UniqueSize"),
                ("CONTAINERS", "Containers"),
            ], rows: rows)
    }

    private var containers: Listing {
        let rows = (usage.Containers ?? []).map { container in
            var container = container
            // The image's layers are counted under the image.
            container.SizeRootFs = nil
            return container.fields(now: now, isWhole: false).merging(
                ["LogSize": Humanize.size(container.SizeLog ?? 0)]) { $1 }
        }
        return Listing(
            columns: [
                ("CONTAINER ID", "ID"), ("IMAGE", "Image"), ("COMMAND", "Command"), ("LOCAL VOLUMES", "LocalVolumes"),
                ("SIZE", "Size"), ("LOG SIZE", "LogSize"), ("CREATED", "RunningFor"),
                ("STATUS", "Status"), ("NAMES", "Names"),
            ], rows: rows)
    }

    private var volumes: Listing {
        let rows = (usage.Volumes ?? []).map { volume in
            let size = volume.UsageData.flatMap { $0.Size < 0 ? nil : Humanize.size($0.Size) }
            return ["Name": volume.Name, "Links": "\(volume.UsageData?.RefCount ?? 0)", "Size": size ?? "N/A"]
        }
        return Listing(columns: [("VOLUME NAME", "Name"), ("LINKS", "Links"), ("SIZE", "Size")], rows: rows)
    }

    private var cache: Listing {
        let now = Timestamp(nanoseconds: now * 1_000_000_000)
        let rows = (usage.BuildCache ?? []).map { record in
            [
                "ID": record.ID.shortID(false), "CacheType": record.kind, "Size": Humanize.size(record.Size),
                "CreatedSince": Humanize.ago(record.CreatedAt, now: now),
                "LastUsedSince": Humanize.ago(record.LastUsedAt, now: now), "UsageCount": "\(record.UsageCount)",
                "Shared": "\(record.Shared)",
            ]
        }
        return Listing(
            columns: [
                ("CACHE ID", "ID"), ("CACHE TYPE", "CacheType"), ("SIZE", "Size"), ("CREATED", "CreatedSince"),
                ("LAST USED", "LastUsedSince"), ("USAGE", "UsageCount"), ("SHARED", "Shared"),
            ], rows: rows)
    }
}
