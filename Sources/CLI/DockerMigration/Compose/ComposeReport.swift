import ClusterModel
import CommandSupport
import Compose
import DockerSchema
import FoundationEssentials
import StackClient
import SwarmClient

/// The output of `migrate compose`.
extension ComposePlan {
    private var volumeBytes: Int64 { record.copies.compactMap(\.bytes).reduce(0, +) }

    /// A loaded image is stored both packed and unpacked.
    var copiedBytes: Int64 { volumeBytes + (compose.isOwnDaemon ? 0 : 2 * images.map(\.original.Size).reduce(0, +)) }

    /// Names the variables that a deployment from another shell would lack.
    var shellVariables: [String] {
        let own = Set(ProcessInfo.processInfo.environment.keys).subtracting(["HOME", "PATH", "PWD", "USER"])
        return stacks.compactMap { stack in
            let names = own.intersection(stack.namedVariables).sorted()
            return names.isEmpty
                ? nil
                : "the files of \(stack.name) take \(names.joined(separator: ", ")) from this shell. For later deployments, use .env or `swarmctl stack env set`"
        }
    }

    static func downtime(copying bytes: Int64) -> String {
        let seconds = MigrationLimits.estimatedRestartSeconds + bytes / MigrationLimits.estimatedBytesPerSecond
        return "about \(Humanize.seconds(.seconds(seconds))), to restart and to copy \(Humanize.size(bytes))"
    }

    var downtime: String {
        let unknown = record.copies.filter { $0.bytes == nil }.map(\.name).joined(separator: ", ")
        return Self.downtime(copying: volumeBytes)
            + (unknown.isEmpty ? "" : ", and more for \(unknown), whose size is unknown")
    }

    /// - Parameters:
    ///   - obstacles: all of them, also the plan's own.
    ///   - jobs: see ``ComposeJobs/warnings(about:)``.
    func report(_ obstacles: [String], jobs: [String] = []) -> String {
        let names = record.stacks.joined(separator: " ")
        let projects = compose.projects.map { source in
            let keys = stacks.first { $0.name == source.name }?.services.map(\.key) ?? []
            return "\(source.name) in \(source.folder)" + (keys.isEmpty ? "" : ": " + keys.joined(separator: ", "))
        }
        let binds = Set(stacks.flatMap(\.services).flatMap(\.spec.task.container.mounts).compactMap(\.dataPath))
        let left: [String] = ownFiles.filter { $0.value.bytes > OwnFiles.noticeBytes }
            .map { "\($0.value.summary) of container \($0.key)" }.sorted()
        let sections: [(title: String, lines: [String])] = [
            (projects.count == 1 ? "Project" : "Projects, which move together", projects),
            ("Copied while the containers run", compose.isOwnDaemon ? [] : images.map { "image \($0.name)" }),
            (
                "Copied while they are stopped",
                record.copies.map { "volume \($0.name)" + ($0.bytes.map { " (\(Humanize.size($0)))" } ?? "") }
            ),
            ("Used in place", binds.sorted()),
            ("Not copied", ["files that containers have written outside of volumes and binds"] + left),
            ("Downtime", stacks.isEmpty ? [] : [downtime]),
            ("Differences", notes + jobs), ("Obstacles", obstacles),
            ("To take it over", obstacles.isEmpty ? ["swarmctl migrate compose --take-over \(names)"] : []),
        ]
        return MigrationReport.paragraphs(sections).joined(separator: "\n")
    }
}

extension ComposeRecord {
    /// Says how to go on after a take-over.
    func ending(_ services: [Docker.Service], dockerFolder: String, jobs: [String]) -> String {
        var lines =
            ["", "To deploy the next change with the images that run now:"] + projects.map { "  " + $0.deployCommand }
        lines += [
            "Add --build for changed code. `swarmctl stack update STACK` takes the newest images of the tags.", "",
            "Do not use `docker compose` with these files again: `up` and `run` would start a second copy on the same folders.",
            "Scripts with `docker exec`, such as backups, need `swarmctl exec` now.",
        ]
        lines += jobs.map { "WARNING: " + $0 }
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

/// Finds the units and cron jobs that use Compose or its containers.
enum ComposeJobs {
    private static let folders = [
        "/etc/systemd/system", "/etc/cron.d", "/etc/cron.hourly", "/etc/cron.daily", "/etc/cron.weekly",
        "/var/spool/cron/crontabs",
    ]

    static func warnings(about compose: ComposeRecord) -> [String] {
        let paths = folders.flatMap { folder in
            ((try? FileManager.default.contentsOfDirectory(atPath: folder)) ?? []).sorted().map { "\(folder)/\($0)" }
        }
        return (paths + ["/etc/crontab", "/etc/rc.local"]).filter { path in
            let bytes = (try? InputFile.bytes(path, limit: MigrationLimits.jobFileBytes)) ?? []
            return usesContainers(String(decoding: bytes, as: UTF8.self), named: compose.containers.map(\.name))
        }.map { "\($0) runs `docker compose`, or names a container. Change or disable it if it is for this project" }
    }

    static func usesContainers(_ text: String, named names: [String]) -> Bool {
        let signs = Set(names + ["compose"])
        return text.split(separator: "\n").contains { (line: Substring) -> Bool in
            let words: [String] = line.split { $0.isWhitespace || "=/'\";".contains($0) }.map(String.init)
            guard words.first?.hasPrefix("#") == false else { return false }
            return words.contains("docker-compose") || !signs.isDisjoint(with: words.drop { $0 != "docker" })
        }
    }
}
