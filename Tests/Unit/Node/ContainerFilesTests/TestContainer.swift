import Foundation
import Glibc
import LinuxSystem
import NIOCore
import Primitives
import Synchronization

@testable import ContainerFiles
@testable import ImageStore

let isRoot = geteuid() == 0

/// Directories of a container with two layers, removed when the test ends.
final class TestContainer: Sendable {
    let folder: String
    var tree: ContainerTree {
        ContainerTree(
            name: "web", layers: [folder + "/layer2", folder + "/layer1"], upper: folder + "/upper",
            work: folder + "/work")
    }

    /// - Parameter script: creates the layers; runs in their parent directory.
    init(_ script: String) throws {
        var template = Array("/tmp/container-files-XXXXXX".utf8CString)
        guard let made = mkdtemp(&template) else { throw Errno.current }
        folder = String(cString: made)
        for name in ["layer1", "layer2", "upper"] { try File.createFolders("\(folder)/\(name)") }
        try shell("cd '\(folder)' && \(script)")
    }

    deinit { try? File.removeTree(folder) }

    /// Runs a script in the container's root folder, as a program of the container would see it.
    func inside(_ script: String) throws {
        try File.createFolders(tree.work)
        try shell(
            """
            cd '\(folder)' && mkdir -p root && exec unshare --mount sh -e -c '
            mount -t overlay overlay -o lowerdir=layer2:layer1,upperdir=upper,workdir=work root
            cd root
            \(script)'
            """)
    }
}

extension TestContainer {
    /// Writes a file for upload and returns its directory.
    func write(_ text: String, to name: String) throws -> String {
        let sent = folder + "/sent"
        try File.createFolders(sent)
        try File.open("\(sent)/\(name)", O_WRONLY | O_CREAT | O_TRUNC).write(all: Array(text.utf8))
        return sent
    }
}

/// Runs a script and returns its output. Throws if the script fails.
@discardableResult
func shell(_ script: String, input: [UInt8] = []) throws -> String {
    String(decoding: try shellBytes(script, input: input), as: UTF8.self)
}

func shellBytes(_ script: String, input: [UInt8] = []) throws -> [UInt8] {
    let folder = FileManager.default.temporaryDirectory
    let (from, to) = (
        folder.appendingPathComponent(UUID().uuidString), folder.appendingPathComponent(UUID().uuidString)
    )
    defer { for file in [from, to] { try? FileManager.default.removeItem(at: file) } }
    try Data(input).write(to: from)
    try Data().write(to: to)
    let status = try run(["/bin/sh", "-e", "-c", script], from: from.path, to: to.path)
    let output = [UInt8](try Data(contentsOf: to))
    guard status == 0 else { throw ScriptFailure(script: script, output: String(decoding: output, as: UTF8.self)) }
    return output
}

/// Avoids Foundation's `Process`, which notices an exit only after all programs started at the same moment have exited.
private func run(_ command: [String], from input: String, to output: String) throws -> Int32 {
    let source = try File.open(input, O_RDONLY)
    let sink = try File.open(output, O_WRONLY)
    return try ChildProcess.wait(ChildProcess.spawn(command: command, descriptors: [source.number, sink.number, 2]))
        .exitCode
}

struct ScriptFailure: Error {
    var script: String
    var output: String
}

/// Returns an archive of these files, created by tar(1).
func archive(of names: String, in folder: String, _ options: String = "") throws -> [UInt8] {
    try shellBytes("cd '\(folder)' && tar -c \(options) -f - \(names)")
}

/// Unpacks an archive as an image layer.
func unpackLayer(_ path: String, into folder: String) throws {
    try LayerUnpacker.unpack(
        OpenFile(path, O_RDONLY), into: OpenFile(folder, O_RDONLY | O_DIRECTORY), mode: .layer)
}

/// An upload in small pieces.
func upload(_ bytes: [UInt8]) -> AsyncThrowingStream<ByteBuffer, any Error> {
    AsyncThrowingStream { continuation in
        for start in stride(from: 0, to: bytes.count, by: 1000) {
            continuation.yield(ByteBuffer(bytes: bytes[start..<min(start + 1000, bytes.count)]))
        }
        continuation.finish()
    }
}

func whole(_ archive: ArchivePieces) async throws -> [UInt8] {
    var bytes: [UInt8] = []
    for try await piece in archive { bytes += piece.readableBytesView }
    return bytes
}

/// A thread whose root is a container's file tree, like the container's first process.
final class RunningThread: Sendable {
    private let isReady: LinuxSystem.Semaphore
    private let mayEnd: LinuxSystem.Semaphore
    private let entered = Mutex<Result<ProcessIdentity, any Error>?>(nil)

    /// - Parameter script: mounts the tree at `root` in the directory; the mounts are private to this thread.
    init(in folder: String, _ script: String) throws {
        isReady = try LinuxSystem.Semaphore()
        mayEnd = try LinuxSystem.Semaphore()
        try SystemThread.start(name: "container") { [self] in
            let result = Result { try RunningThread.enter(folder, script) }
            entered.withLock { $0 = result }
            isReady.signal()
            try? mayEnd.wait()
        }
        try isReady.wait()
    }

    var identity: ProcessIdentity {
        get throws {
            guard let entered = entered.withLock({ $0 }) else { throw Errno.noSuchProcess }
            return try entered.get()
        }
    }

    func end() { mayEnd.signal() }

    private static func enter(_ folder: String, _ script: String) throws -> ProcessIdentity {
        var link = [CChar](repeating: 0, count: 64)
        guard readlink("/proc/thread-self", &link, link.count - 1) > 0 else { throw Errno.current }
        let name = String(decoding: link.prefix { $0 != 0 }.map { UInt8(bitPattern: $0) }, as: UTF8.self)
        let identity = try ProcessIdentity(ofProcess: Int32(name.split(separator: "/").last ?? "") ?? 0)
        try Namespaces.mount.unshare()
        try MountTree.makePrivate()
        // Child processes of this thread inherit its mount namespace.
        try shell("cd '\(folder)' && \(script)")
        try MountTree.pivot(into: File.open("\(folder)/root", File.pathOnly | O_DIRECTORY))
        return identity
    }
}
