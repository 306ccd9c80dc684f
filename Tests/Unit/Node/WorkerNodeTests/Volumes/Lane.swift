import Foundation
import Testing

/// The environment for tests that mount. The test program runs itself again in new mount and pid namespaces, which end
/// with it.
enum Lane {
    private static let variable = "SWARM_VOLUMES_LANE"

    /// An empty tmpfs for the tests; nil outside the lane.
    static var folder: String? { ProcessInfo.processInfo.environment[variable] }

    static var isPossible: ConditionTrait { .enabled(if: getuid() == 0, "mounts need root") }

    /// - Returns: the exit code.
    static func run(filter: String) throws -> Int32 {
        let folder = FileManager.default.temporaryDirectory
            .appendingPathComponent("volumes-\(UUID().uuidString.prefix(8))")
        try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(at: folder) }
        let script = #"mount --make-rprivate / && mount -t tmpfs tmpfs "$1" && shift && "$@""#
        let process = Process()
        process.executableURL = URL(fileURLWithPath: "/usr/bin/unshare")
        process.arguments =
            ["--mount", "--pid", "--fork", "--kill-child", "--mount-proc", "sh", "-c", script, "sh", folder.path]
            + ownCommand + ["--filter", filter]
        process.environment = ProcessInfo.processInfo.environment.merging([variable: folder.path]) { $1 }
        try process.run()
        process.waitUntilExit()
        return process.terminationStatus
    }

    /// This program's command line, without the outer run's filters and its report, which would be overwritten.
    private static var ownCommand: [String] {
        var words = CommandLine.arguments
        for option in ["--filter", "--xunit-output"] {
            while let index = words.firstIndex(of: option), index + 1 < words.count {
                words.removeSubrange(index...index + 1)
            }
        }
        words[0] = (try? FileManager.default.destinationOfSymbolicLink(atPath: "/proc/self/exe")) ?? words[0]
        return words
    }
}

@Suite struct VolumeLaneTests {
    @Test(Lane.isPossible, .enabled(if: Lane.folder == nil))
    func volumesInALaneOfTheirOwn() throws {
        #expect(
            try Lane.run(filter: "WorkerNodeTests.MountedVolumeTests|WorkerNodeTests.PluginTests") == 0,
            "see its output above")
    }
}
