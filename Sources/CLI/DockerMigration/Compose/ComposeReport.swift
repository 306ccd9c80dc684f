import ClusterModel
import Compose
import DockerSchema
import FoundationEssentials
import StackClient
import SwarmClient
import SwarmCommands

/// The output of `migrate compose`.
extension ComposePlan {
    private var volumeBytes: Int64 { record.copies.compactMap(\.bytes).reduce(0, +) }

    /// A loaded image is stored both packed and unpacked.
    var neededBytes: Int64 {
        volumeBytes + (compose.isOwnDaemon ? 0 : 2 * images.map(\.original.Size).reduce(0, +))
            + MigrationLimits.spareBytes
    }

    var downtime: String {
        let seconds = MigrationLimits.estimatedRestartSeconds + volumeBytes / MigrationLimits.estimatedBytesPerSecond
        let unknown = record.copies.filter { $0.bytes == nil }.map(\.name).joined(separator: ", ")
        return "about \(Humanize.seconds(.seconds(seconds))), to restart and to copy \(Humanize.size(volumeBytes))"
            + (unknown.isEmpty ? "" : ", and more for \(unknown), whose size is unknown")
    }

    /// - Parameter obstacles: all of them, also the plan's own.
    func report(_ obstacles: [String]) -> String {
        let names = record.stacks.joined(separator: " ")
        let projects = compose.projects.map { source in
            let keys = stacks.first { $0.name == source.name }?.services.map(\.key) ?? []
            return "\(source.name) in \(source.folder)" + (keys.isEmpty ? "" : ": " + keys.joined(separator: ", "))
        }
        let binds = Set(stacks.flatMap(\.services).flatMap(\.spec.task.container.mounts).compactMap(\.dataPath))
        let sections: [(title: String, lines: [String])] = [
            (projects.count == 1 ? "Project" : "Projects, which move together", projects),
            ("Copied while the containers run", compose.isOwnDaemon ? [] : images.map { "image \($0.name)" }),
            (
                "Copied while they are stopped",
                record.copies.map { "volume \($0.name)" + ($0.bytes.map { " (\(Humanize.size($0)))" } ?? "") }
            ),
            ("Used in place", binds.sorted()), ("Downtime", stacks.isEmpty ? [] : [downtime]),
            ("Differences", notes), ("Obstacles", obstacles),
            ("To take it over", obstacles.isEmpty ? ["swarmctl migrate compose --take-over \(names)"] : []),
        ]
        return MigrationReport.paragraphs(sections).joined(separator: "\n")
    }
}

extension ComposeRecord {
    /// Says how to go on after a take-over.
    ///
    /// - Parameters:
    ///   - services: those of the stacks.
    ///   - starters: the files that run `docker compose up` on this machine.
    func ending(_ services: [Docker.Service], dockerFolder: String, starters: [String]) -> String {
        var lines =
            ["", "To deploy the next change with the images that run now:"] + projects.map { "  " + $0.deployCommand }
        lines.append(
            "Add --build for changed code. Without --resolve-image, services get the newest images of their tags.")
        lines.append(
            "\nDo not run `docker compose up` for these files again: it would start a second copy on the same folders.")
        lines += starters.map { "WARNING: \($0) runs `docker compose up`. Disable it if it is for these files." }
        guard !isOwnDaemon else { return lines.joined(separator: "\n") }
        lines.append("Docker keeps its stopped containers and its volumes. Without Docker, `--back` no longer works.")
        for service in services {
            let paths = service.Spec.containerMounts.filter { $0.mountType == "bind" }.compactMap(\.Source)
            for path in paths where (path + "/").hasPrefix(dockerFolder + "/") {
                lines.append("Service \(service.name) mounts \(path), which is deleted with Docker.")
            }
        }
        return lines.joined(separator: "\n")
    }
}

/// Finds the units and cron jobs that start Compose's projects.
enum ComposeStarters {
    private static let folders = [
        "/etc/systemd/system", "/etc/cron.d", "/etc/cron.hourly", "/etc/cron.daily", "/etc/cron.weekly",
        "/var/spool/cron/crontabs",
    ]

    static func find() -> [String] {
        let paths = folders.flatMap { folder in
            ((try? FileManager.default.contentsOfDirectory(atPath: folder)) ?? []).sorted().map { "\(folder)/\($0)" }
        }
        return (paths + ["/etc/crontab", "/etc/rc.local"]).filter { path in
            let bytes = (try? InputFile.bytes(path, limit: MigrationLimits.starterBytes)) ?? []
            return startsProject(String(decoding: bytes, as: UTF8.self))
        }
    }

    static func startsProject(_ text: String) -> Bool {
        text.split(separator: "\n").contains { line in
            let words = line.split { $0.isWhitespace || "'\";".contains($0) }
            guard words.first?.hasPrefix("#") == false else { return false }
            let rest = words.drop { $0 != "compose" && !$0.hasSuffix("docker-compose") }
            return rest.contains { ["up", "start", "restart"].contains($0) }
        }
    }
}
