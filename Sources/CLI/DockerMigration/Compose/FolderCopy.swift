import DockerSchema
import FoundationEssentials
import Glibc
import LinuxSystem
import SwarmClient

/// Copies a volume's folder into another one on this machine. That takes a third of the time of an archive which passes
/// through two daemons, and keeps holes and extended attributes.
struct FolderCopy {
    private let source: String
    private let target: String

    /// - Returns: nil unless this process is root, and sees both folders with the owners that containers see.
    init?(_ volume: String, at engine: EngineClient, to name: String, at other: EngineClient) async throws {
        for daemon in [engine, other] where OwnerShift(try await daemon.get(["info"])) == .rootless {
            return nil
        }
        source = try await engine.get(["volumes", volume], as: Docker.Volume.self).Mountpoint
        target = try await other.get(["volumes", name], as: Docker.Volume.self).Mountpoint
        guard geteuid() == 0, FileManager.default.fileExists(atPath: source),
            (try? FileManager.default.contentsOfDirectory(atPath: target)) == []
        else { return nil }
    }

    /// - Parameter report: gets the bytes so far.
    /// - Returns: the size of the copy.
    func run(report: @escaping @Sendable (Int64) -> Void) async throws -> Int64 {
        let progress = Task {
            while (try? await Task.sleep(for: MigrationLimits.progressInterval)) != nil { report(try await size()) }
        }
        defer { progress.cancel() }
        // The copy must not outlive a killed swarmctl, because the next command empties its target. New folders
        // would inherit the target's setgid bit.
        let script = #"exec 2>&1; chmod g-s "$2" && exec setpriv --pdeathsig KILL cp -a --reflink=auto -- "$1/." "$2""#
        let result = try await OwnThread.run("copy") { try Tool.capture(["sh", "-c", script, "sh", source, target]) }
        guard result.status == 0 else {
            throw CommandFailure("cannot copy \(source) to \(target): \(result.output.prefix { $0 != "\n" })")
        }
        return try await size()
    }

    private func size() async throws -> Int64 {
        let output = try await OwnThread.run("size") { try Tool.capture(["du", "-sb", "--", target]).output }
        return Int64(output.prefix(while: \.isNumber)) ?? 0
    }
}
