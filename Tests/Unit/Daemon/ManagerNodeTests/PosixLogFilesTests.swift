import Consensus
import DurableLog
import Foundation
import Glibc
import LinuxSystem
import Primitives
import Testing

@testable import ManagerNode

@Suite struct PosixLogFilesTests {
    /// An open descriptor keeps a removed file's space allocated.
    @Test func writingSnapshotsLeaksNoFileDescriptors() async throws {
        let folder = FileManager.default.temporaryDirectory.appendingPathComponent("raft-\(UUID().uuidString)").path
        defer { try? FileManager.default.removeItem(atPath: folder) }
        let key = try #require(LogKey([UInt8](repeating: 7, count: LogKey.byteCount)))
        var (storage, _, _) = try SegmentedStorage.open(
            try PosixLogFiles(folder: folder), founders: [1], sealing: LogSealing(key: key, salt: 1))
        for index in 1...5 as ClosedRange<LogIndex> {
            let metadata = SnapshotMetadata(index: index, term: 1, membership: Membership(voters: [1]))
            let write = storage.snapshotWriter(metadata)
            _ = try write([[UInt8](repeating: UInt8(index), count: 100), [7]])
            try storage.adoptSnapshot(metadata)
        }
        var reader = try #require(try storage.snapshotReader())
        #expect(try reader.readAll() == [UInt8](repeating: 5, count: 100) + [7])
        func open(_ part: String) throws -> [String] {
            try FileManager.default.contentsOfDirectory(atPath: "/proc/self/fd").compactMap {
                try? FileManager.default.destinationOfSymbolicLink(atPath: "/proc/self/fd/\($0)")
            }.filter { $0.hasPrefix(folder) && $0.contains(part) }
        }
        // A background thread closes removed files.
        try await eventually { try open("snapshot").isEmpty }
        storage.close()
        #expect(try open("") == [])
        #expect(
            try FileManager.default.contentsOfDirectory(atPath: folder).filter { $0.contains("snapshot") }.count == 1)
    }

    /// The next segment's space is written in advance. If a segment is needed sooner, its space is only reserved.
    @Test func nextSegmentIsPreallocated() async throws {
        let folder = FileManager.default.temporaryDirectory.appendingPathComponent("raft-\(UUID().uuidString)").path
        defer { try? FileManager.default.removeItem(atPath: folder) }
        func inode(_ name: String) throws -> Int? {
            let attributes = try FileManager.default.attributesOfItem(atPath: "\(folder)/\(name)")
            return attributes[.systemFileNumber] as? Int
        }
        var files = try PosixLogFiles(folder: folder)
        let bytes = 3 * ManagerLimits.spareWriteBytes + 5
        try files.create("first", bytes: bytes)
        try await eventually { files.hasSpare }
        let spare = try inode("spare.tmp")
        try files.create("second", bytes: bytes)
        #expect(try inode("second") == spare)
        #expect(try files.read("second") == [UInt8](repeating: 0, count: bytes))
        try files.write("second", [1, 2], at: 0)
        try files.sync("second")
        #expect(try files.read("second").prefix(3) == [1, 2, 0])
        try await eventually { files.hasSpare }
        // A spare file of a different size is not used.
        try files.create("third", bytes: 10)
        #expect(try files.read("third") == [UInt8](repeating: 0, count: 10))
        files.close()
    }

    /// Sending a snapshot to a follower may take until after the next snapshot is written.
    @Test func snapshotIsReadToItsEndWhenANewerOneTakesItsPlace() throws {
        let folder = FileManager.default.temporaryDirectory.appendingPathComponent("raft-\(UUID().uuidString)").path
        defer { try? FileManager.default.removeItem(atPath: folder) }
        let key = try #require(LogKey([UInt8](repeating: 7, count: LogKey.byteCount)))
        var (storage, _, _) = try SegmentedStorage.open(
            try PosixLogFiles(folder: folder), founders: [1], sealing: LogSealing(key: key, salt: 1))
        func save(_ index: LogIndex, _ bytes: [UInt8]) throws {
            let metadata = SnapshotMetadata(index: index, term: 1, membership: Membership(voters: [1]))
            try storage.saveSnapshot(metadata, [bytes])
        }
        let bytes = [UInt8](repeating: 3, count: 3 * LogLimits.snapshotChunkBytes)
        try save(1, bytes)
        var reader = try #require(try storage.snapshotReader())
        var read = try #require(try reader.next())
        try save(2, [7])
        while let chunk = try reader.next() { read += chunk }
        #expect(read == bytes)
        storage.close()
    }

    /// A new snapshot needs the space of the previous one, whose blocks a background thread is freeing.
    @Test(.enabled(if: geteuid() == 0, "mounts a small file system: needs root"))
    func createOnAFullDiskWaitsForPendingRemovals() async throws {
        try await onDisk(megabytes: 100) { files in
            try files.create("0", bytes: 90 * megabyte)
            for name in 1...20 {
                try files.remove("\(name - 1)")
                try files.create("\(name)", bytes: 90 * megabyte)
            }
            // With no removal pending, a full disk fails immediately.
            #expect(throws: Failure.self) { try files.create("more", bytes: 90 * megabyte) }
            #expect(try files.list() == ["20"])
        }
    }

    /// The manager cannot run without the next segment, but can run without the snapshot.
    @Test(.enabled(if: geteuid() == 0, "mounts a small file system: needs root"))
    func snapshotThatFillsTheDiskLeavesTheNextSegmentItsRoom() async throws {
        try await onDisk(megabytes: 30) { files in
            try files.create("segment", bytes: 10 * megabyte)
            let deadline = Clock.now + .seconds(60)
            while !files.hasSpare, Clock.now < deadline { usleep(1_000) }
            #expect(files.hasSpare)
            var snapshot = files.another()
            try snapshot.create("snapshot", bytes: 0)
            let failure = #expect(throws: Failure.self) {
                try snapshot.write("snapshot", [UInt8](repeating: 1, count: 15 * megabyte), at: 0)
            }
            #expect(failure?.code == .resourceExhausted)
            try files.create("next segment", bytes: 10 * megabyte)
            #expect(try files.read("next segment").count == 10 * megabyte)
            snapshot.close()
        }
    }

    @Test(.enabled(if: geteuid() == 0, "mounts a small file system: needs root"))
    func theReserveServesOneSegmentButNoSnapshotAndReturnsWithTheRoom() async throws {
        try await onDisk(megabytes: 30) { files in
            let reserve = LogReserve(folder: files.path(of: ""))
            #expect(reserve.replenish())
            var snapshot = files.another()
            try snapshot.create("snapshot", bytes: 0)
            try snapshot.write("snapshot", [UInt8](repeating: 1, count: 12 * megabyte), at: 0)
            #expect(LogReserve.shortage(at: files.path(of: "")) == nil, "a third of the disk is free")
            #expect(throws: Failure.self) {
                try snapshot.write("snapshot", [UInt8](repeating: 1, count: 25 * megabyte), at: 0)
            }
            #expect(LogReserve.shortage(at: files.path(of: "")) == .space)
            try files.create("first", bytes: LogLimits.segmentBytes)
            try files.write("first", [UInt8](repeating: 1, count: LogLimits.segmentBytes), at: 0)
            #expect(!reserve.replenish())
            let failure = #expect(throws: Failure.self) { try files.create("second", bytes: LogLimits.segmentBytes) }
            #expect(failure?.isDiskFull == true)
            try snapshot.truncate("snapshot", to: 0)
            snapshot.close()
            #expect(reserve.replenish())
        }
    }

    @Test(.enabled(if: geteuid() == 0, "mounts a small file system: needs root"))
    func aReserveWithASegmentsHeaderIsReplacedBeforeItIsUsed() async throws {
        try await onDisk(megabytes: 30) { files in
            let reserve = LogReserve(folder: files.path(of: ""))
            #expect(reserve.replenish())
            try files.write(LogReserve.name, [1], at: 0)
            let segment = files.path(of: "segment")
            #expect(!reserve.take(LogLimits.segmentBytes, as: segment))
            #expect(reserve.replenish())
            #expect(reserve.take(LogLimits.segmentBytes, as: segment))
            #expect(try files.read("segment").first == 0)
        }
    }

    private let megabyte = 1 << 20

    /// Runs `body` in a file system of the given size.
    private func onDisk(
        megabytes: Int, _ body: @escaping @Sendable (inout PosixLogFiles) throws -> Void
    ) async throws {
        let folder = FileManager.default.temporaryDirectory.appendingPathComponent("raft-\(UUID().uuidString)").path
        try FileManager.default.createDirectory(atPath: folder, withIntermediateDirectories: false)
        defer { try? FileManager.default.removeItem(atPath: folder) }
        try await inOwnMounts {
            let mounted = Glibc.mount("tmpfs", folder, "tmpfs", 0, "size=\(megabytes)m")
            try #require(mounted == 0, "mount: \(String(cString: strerror(errno)))")
            var files = try PosixLogFiles(folder: folder)
            defer { files.close() }
            try body(&files)
        }
    }

    /// Runs `body` on a thread with its own mount namespace, whose mounts disappear with the thread.
    private func inOwnMounts(_ body: @escaping @Sendable () throws -> Void) async throws {
        try await withCheckedThrowingContinuation { (continuation: CheckedContinuation<Void, any Error>) in
            do {
                try SystemThread.start(name: "own-mounts") {
                    continuation.resume(
                        with: Result {
                            try Namespaces.mount.unshare()
                            try MountTree.makePrivate()
                            try body()
                        })
                }
            } catch { continuation.resume(throwing: error) }
        }
    }
}
