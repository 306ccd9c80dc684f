import AsyncHTTPClient
import ClusterModel
import DockerSchema
import FoundationEssentials
import Glibc
import LinuxSystem
import NIOHTTP1
import Primitives
package import SwarmClient

extension EngineClient {
    /// Measures what a container of swarmd or Docker has written outside of its mounts.
    ///
    /// - Parameter name: a container, or a task on any node.
    package func ownFiles(of name: String) async throws -> OwnFiles {
        let container: Docker.Container = try await get(["containers", name, "json"], [("size", "1")])
        var files: OwnFiles = OwnFiles()
        guard container.SizeRw ?? .max > OwnFiles.noticeBytes else { return files }
        let changes: [Docker.FileChange] = try await get(["containers", name, "changes"], [("size", "1")]) ?? []
        let targets: [String] = container.Mounts.map(\.Destination.plainPath) + container.visibleMountPoints
        let root: String? = container.visibleRoot
        let created: Timestamp = Timestamp(rfc3339: container.Created) ?? .zero
        for change in changes where OwnFiles.counts(change.Path, besides: targets) {
            if let bytes = change.Size {
                files.add(change.Path, bytes: bytes)
                continue
            }
            guard change.Kind != ContainerFileChange.Kind.deleted.rawValue,
                let file = try await regularFile(change.Path, in: name, root: root)
            else { continue }
            // An entrypoint's `chown` copies the image's files, but leaves their content and time.
            if change.Kind == ContainerFileChange.Kind.added.rawValue || file.modified >= created {
                files.add(change.Path, bytes: file.bytes)
            }
        }
        return files
    }

    /// - Parameter root: spares a request, which takes Docker several milliseconds for each file.
    /// - Returns: nil if the path is gone, or of another type.
    private func regularFile(_ path: String, in container: String, root: String?) async throws -> (
        bytes: Int64, modified: Timestamp
    )? {
        var local: stat = stat()
        if let root, lstat(root + path, &local) == 0 {
            return local.st_mode & S_IFMT == S_IFREG ? (Int64(local.st_size), .zero + Duration(local.st_mtim)) : nil
        }
        do {
            guard let status = try await status(of: path, in: container), status.isRegularFile else { return nil }
            return (status.size, Timestamp(rfc3339: status.mtime) ?? .zero)
        } catch let failure as CommandFailure where failure.httpStatus == 404 { return nil }
    }

    /// - Returns: nil if the answer lacks it.
    func status(of path: String, in container: String) async throws -> Docker.PathStatus? {
        try await answer("HEAD", ["containers", container, "archive"], [("path", path)])
            .headers.first(name: "X-Docker-Container-Path-Stat").flatMap(DockerJSON.bytes(base64:))
            .flatMap { try? DockerJSON.decode(Docker.PathStatus.self, answer: $0) }
    }
}

extension Docker.PathStatus {
    /// Go's `fs.ModeType`.
    private static let typeBits: UInt32 = 0x8F28_0000

    fileprivate var isRegularFile: Bool { mode & Self.typeBits == 0 }
}

extension Docker.Container {
    /// The folder of its first process in /proc; nil unless that process runs on this machine.
    package var visibleProcess: String? {
        mountTable == nil ? nil : "/proc/\(State.Pid)"
    }

    private var mountTable: String? {
        let table: String? = try? String(contentsOfFile: "/proc/\(State.Pid)/mountinfo", encoding: .utf8)
        // The sources of its generated files, such as /etc/hosts, have the container's ID in their path.
        return table?.contains("/\(Id)/") == true ? table : nil
    }

    /// Includes those that the runtime adds, such as Docker's init and a GPU's libraries.
    fileprivate var visibleMountPoints: [String] {
        let lines: [Substring] = mountTable?.split(separator: "\n") ?? []
        return lines.compactMap { (line: Substring) -> String? in
            let fields: [Substring] = line.split(separator: " ")
            return fields.count > 4 && fields[4] != "/" ? String(fields[4]) : nil
        }
    }

    fileprivate var visibleRoot: String? { visibleProcess.map { $0 + "/root" } }
}
