import ClusterModel
import Foundation
import LinuxSystem
import Primitives
import Testing

@testable import Restic

/// TEST_RESTIC names another version of the program.
private let program = ProcessInfo.processInfo.environment["TEST_RESTIC"] ?? Restic.installedProgram

@Suite(.serialized, .enabled(if: program != nil, "needs restic: apt install restic"))
final class ResticTests {
    /// On a disk, because a tmpfs does not notice writes through mappings.
    private let folder = "/var/tmp/restic-test-" + UUID().uuidString

    init() throws {
        try File.createFolders("\(folder)/volume/_data")
        try File.replace("\(folder)/volume/_data/file", with: Array("rows".utf8))
    }

    deinit { try? File.removeTree(folder) }

    private func restic(_ location: String? = nil, password: String = "right-one") throws -> Restic {
        try Restic(
            BackupRepository(location: location ?? "\(folder)/repository", password: password), stateFolder: folder,
            runFolder: folder, program: program)
    }

    private func pass(_ tags: SnapshotTags, host: String = "n1") -> Restic.Pass {
        Restic.Pass(folder: "\(folder)/volume", host: host, tags: tags)
    }

    private func failure(_ body: () async throws -> Void) async -> Failure? {
        do { try await body() } catch { return error as? Failure }
        return nil
    }

    @Test func aBackupIsRestoredWithItsTagsAndTime() async throws {
        let restic = try restic()
        #expect(await failure { try await restic.open() }?.code == .notFound)
        try await restic.create()
        let stranger = try self.restic(password: "wrong-one")
        #expect(await failure { try await stranger.open() }?.code == .unauthenticated)
        var pass = pass(SnapshotTags(volume: "data", isLive: true, labels: ["a,b": "c d=\"e\""]))
        pass.tags.identity = VolumeIdentity(lineage: LineageID(value: 7)).after(HandoverID(value: 8))
        (pass.tags.node, pass.tags.bytes, pass.tags.sequence) = (NodeID(value: 9), 4, 2)
        (pass.tags.moment, pass.tags.companions) = ("m", ["log"])
        pass.copiedAt = Timestamp(rfc3339: "2026-01-02T03:04:05Z")
        pass.tags.isTentative = true
        let tentative: String = try await restic.backUp(pass)
        #expect(try await restic.snapshots().isEmpty)
        let confirmed: String? = try await restic.confirm(tentative, of: "data")
        (pass.tags.isLive, pass.tags.isTentative) = (false, false)
        let snapshot = try #require(try await restic.snapshots(of: "data").last)
        #expect(snapshot.id == confirmed)
        #expect(snapshot.tags == pass.tags && snapshot.host == "n1" && snapshot.time == pass.copiedAt)
        #expect(try await restic.bytes(of: snapshot.id) == 4)
        try await restic.restore(snapshot.id, into: "\(folder)/restored")
        #expect(try File.readText("\(folder)/restored/_data/file") == "rows")
        #expect(await failure { _ = try await restic.bytes(of: "0123abcd") }?.code == .notFound)
        #expect(try await restic.confirm("0123abcd", of: "data") == nil)
    }

    @Test func keepRulesSpareManualBackupsAndThoseOfOtherHostsAndVolumes() async throws {
        let restic = try restic()
        try await restic.create()
        let created = Timestamp(nanoseconds: 1_790_000_000_123_456_789)
        let scheduled = SnapshotTags(volume: "data", isScheduled: true, created: created)
        var ids: [String] = []
        for pass in [
            pass(scheduled), pass(scheduled, host: "n2"), pass(SnapshotTags(volume: "data", created: created)),
            pass(SnapshotTags(volume: "other", isScheduled: true, created: created)),
            pass(SnapshotTags(volume: "data", isScheduled: true, created: .zero)), pass(scheduled),
        ] { ids.append(String(try await restic.backUp(pass).prefix(8))) }
        let policy = try BackupPolicy(labels: ["swarm.backup": "/x", "swarm.backup.keep": "1"])
        try await restic.keep(try #require(policy).keep, of: "data", host: "n1", created: created)
        #expect(try await restic.snapshots().map { String($0.id.prefix(8)) } == Array(ids.dropFirst()))
    }

    @Test func damageIsFoundAndAFailedRestoreNamesTheFile() async throws {
        let restic = try restic()
        try await restic.create()
        try File.replace("\(folder)/volume/_data/file", with: (0..<100_000).map { _ in UInt8.random(in: 0...255) })
        let id = try await restic.backUp(pass(SnapshotTags(volume: "data")))
        #expect(try await restic.check(round: nil) == nil)
        for name in try FileManager.default.subpathsOfDirectory(atPath: "\(folder)/repository/data") {
            let path = "\(folder)/repository/data/\(name)"
            guard var bytes = try? File.read(path, maximumBytes: 1 << 20), bytes.count > 50_000 else { continue }
            bytes[50_000] ^= 1
            try File.replace(path, with: bytes)
        }
        #expect(try await restic.check(round: 7) != nil)
        #expect(try await restic.readBack(id) != nil)
        let failure = try #require(await failure { try await restic.restore(id, into: "\(folder)/restored") })
        #expect(failure.code == .dataLoss && failure.message.contains("the file file: "), "\(failure)")
    }

    @Test func errorsInJSONAreReadable() async throws {
        let line = #"{"message_type":"error","error":{"message":"ciphertext verification failed"},"item":"/_data/f"}"#
        let restic = try restic(script: "echo '\(line)' >&2; exit 1")
        let failure = await failure { try await restic.open() }
        #expect(failure?.message.contains("(the file f: ciphertext verification failed)") == true)
    }

    @Test(arguments: [true, false]) func aPackThatAPruneRemovesUnderACheckIsNoDamage(isPruned: Bool) async throws {
        let once = isPruned ? "mkdir \(folder)/ran || exit 0; " : ""
        let restic = try restic(script: once + "echo 'pack 9ac31ea8: does not exist' >&2; exit 1")
        #expect(try await restic.check(round: nil) == (isPruned ? nil : "pack 9ac31ea8: does not exist"))
    }

    @Test(
        arguments: [
            (150, 300, true), (50, 300, false), (250, 300, false), (100, 499, false), (900, 1, false),
            (50, 2000, false),
        ] as [(Int32, Int, Bool)])
    func aLocksProcessFitsOnlyItsOwnMachine(pid: Int32, age: Int, fits: Bool) {
        let order = ProcessOrder(lastID: 300, ages: [1: .seconds(1000), 100: .seconds(500), 200: .seconds(100)])
        #expect(order.admits(pid, startedAgo: .seconds(age)) == fits)
    }

    @Test(arguments: [60, 3600]) func aLockThatOnlyAClockCallsExpiredIsDoubtful(age: Int) async throws {
        let lock = #"{"time":"\#((Clock.wallTime - .seconds(age)).rfc3339)","hostname":"other"}"#
        let restic = try restic(script: "case $1 in list) echo abcd1234;; cat) echo '\(lock)';; esac")
        #expect(try await restic.hasDoubtfulLock() == (age == 3600))
    }

    @Test func aBackupLeavesAnotherMachinesLockThatLooksExpired() async throws {
        let lock = #"{"time":"\#((Clock.wallTime - .seconds(3600)).rfc3339)","hostname":"other"}"#
        var restic = try restic(
            script: """
                case $1 in
                list) echo abcd1234;;
                cat) echo '\(lock)';;
                unlock) touch \(folder)/unlocked;;
                backup) echo 'repository is already locked' >&2; exit 1;;
                esac
                """)
        restic.timeouts.lockRetry = .zero
        #expect(await failure { try await restic.run(["backup"]) }?.message.contains("a clock may be wrong") == true)
        #expect(!File.exists("\(folder)/unlocked"))
    }

    /// No process has the highest id.
    @Test(arguments: [(true, 60, false), (true, 3600, true), (false, 60, true)])
    func unlockSignalsNoProgramThatHasALocksProcessID(isReused: Bool, age: Int, unlocks: Bool) async throws {
        let time = (Clock.wallTime - .seconds(age)).rfc3339
        var restic = try restic(
            script: """
                case $1 in
                list) echo abcd1234;;
                cat) printf '{"time":"\(time)","hostname":"%s","pid":\(isReused ? getpid() : .max)}\\n' "$(uname -n)";;
                unlock) touch \(folder)/unlocked;;
                backup) echo 'repository is already locked' >&2; exit 1;;
                esac
                """)
        restic.timeouts.lockRetry = .zero
        #expect(await failure { try await restic.run(["backup"]) }?.code == .conflict)
        #expect(File.exists("\(folder)/unlocked") == unlocks)
    }

    @Test(.enabled(if: geteuid() == 0, "needs root")) func eachNodesResticHasAHostNameOfItsOwn() async throws {
        _ = try restic(script: #"echo "{\"snapshot_id\":\"$(uname -n)\"}""#)
        var names: Set<String> = []
        for node in [nil, NodeID(value: 1), NodeID(value: .max), NodeID(value: 1)] {
            let restic = try Restic(
                BackupRepository(location: "/b", password: "p"), node: node, stateFolder: folder, runFolder: folder,
                program: "\(folder)/program")
            names.insert(try await restic.backUp(pass(SnapshotTags(volume: "data"))))
        }
        #expect(names.count == 3)
    }

    /// A shell script in the place of restic.
    private func restic(script: String) throws -> Restic {
        try File.replace("\(folder)/program", with: Array("#!/bin/sh\n\(script)\n".utf8), mode: 0o700)
        return try Restic(
            BackupRepository(location: "\(folder)/repository", password: "p"), stateFolder: folder, runFolder: folder,
            program: "\(folder)/program")
    }

    @Test(arguments: [("0.12.1", true), ("0.14.0", false), ("1.0.0", false)])
    func theFailureOfAnOldVersionSaysWhereToGetANewOne(version: String, isOld: Bool) async throws {
        let restic = try restic(
            script: "[ $1 = version ] && exec echo restic \(version) compiled with go1.18; echo 'Fatal: no' >&2; exit 1"
        )
        let failure = await failure { try await restic.open() }
        #expect(failure?.message.contains("/usr/local/bin/restic") == isOld)
    }

    @Test func aFailedListingIsNotAnEmptyOne() async throws {
        let restic = try restic(script: "echo 'could not load snapshots: open x: permission denied' >&2; echo '[]'")
        #expect(await failure { _ = try await restic.snapshots() }?.code == .permissionDenied)
    }

    @Test(.enabled(if: (try? ResticProcess.mountWithoutLinks(of: "/var/tmp")) != nil, "needs root and Linux 5.14"))
    func aBackupFollowsNoLinkOutOfTheVolume() async throws {
        try File.replace("\(folder)/outside", with: Array("secret".utf8))
        try #require(symlink(folder, "\(folder)/volume/_data/link") == 0)
        let restic = try restic(script: #"echo "{\"snapshot_id\":\"$(cat _data/file _data/link/outside)\"}""#)
        #expect(try await restic.backUp(pass(SnapshotTags(volume: "data"))) == "rows")
    }

    @Test func aWriteThroughAMappingAfterALiveBackupIsInTheNext() async throws {
        let restic = try restic()
        try await restic.create()
        let file = SharedDescriptor(try File.open("\(folder)/volume/_data/file", O_RDWR))
        let page = try #require(mmap(nil, 4, PROT_READ | PROT_WRITE, MAP_SHARED, file.descriptor.number, 0))
        try #require(page != MAP_FAILED)
        defer { munmap(page, 4) }
        var pass = pass(SnapshotTags(volume: "data", isLive: true))
        for letter in "bc".utf8 {
            page.storeBytes(of: letter, as: UInt8.self)
            pass.parent = try await restic.backUp(pass)
        }
        try await restic.restore(try #require(pass.parent), into: "\(folder)/restored")
        #expect(try File.readText("\(folder)/restored/_data/file") == "cows")
    }

    @Test func aBackupThatAnotherOnesLockKeepsFromRemovalIsNotListed() async throws {
        var restic = try restic()
        restic.timeouts.lockRetry = .zero
        try await restic.create()
        let id = try await restic.backUp(pass(SnapshotTags(volume: "data")))
        let pipe = try LinuxSystem.Pipe()
        let input = SharedDescriptor(try pipe.reading.duplicate())
        let other = Task { [restic] in try await restic.store(input, as: "endless", tag: "other", host: "n2") }
        defer { other.cancel() }
        let deadline = Clock.now + .seconds(30)
        while try !File.names(in: "\(folder)/repository/locks").contains(where: { !$0.contains("tmp") }) {
            try #require(Clock.now < deadline)
            try await Task.sleep(for: .milliseconds(50))
        }
        try await restic.forget(id)
        #expect(try File.names(in: "\(folder)/repository/snapshots").count == 2)
        #expect(try await restic.snapshots().isEmpty)
        other.cancel()
        _ = consume pipe
        _ = await other.result
    }

    @Test(arguments: [true, false])
    func aServerThatAnswers503OrNothingFailsInTimeWithoutShowingPasswords(isSilent: Bool) async throws {
        let server = try FailingServer(isSilent: isSilent)
        defer { server.stop() }
        var restic = try restic("rest:http://user:url-secret@127.0.0.1:\(server.port)/")
        restic.timeouts.open = .seconds(3)
        let began = Clock.now
        let failure = try #require(await failure { try await restic.open() })
        #expect(failure.code == .deadlineExceeded || !isSilent && failure.code == .unavailable, "\(failure)")
        #expect(!failure.description.contains("url-secret"))
        #expect(Clock.now - began < .seconds(20))
    }

    @Test func cancellationEndsTheProgram() async throws {
        let server = try FailingServer(isSilent: true)
        defer { server.stop() }
        let restic = try restic("rest:http://127.0.0.1:\(server.port)/")
        let task = Task { try await restic.open() }
        try await Task.sleep(for: .seconds(1))
        let began = Clock.now
        task.cancel()
        await #expect(throws: CancellationError.self) { try await task.value }
        #expect(Clock.now - began < .seconds(15))
    }
}

/// An HTTP server on loopback that answers every request with 503, or never.
private final class FailingServer: Sendable {
    let port: UInt16
    private let listener: SharedDescriptor

    init(isSilent: Bool) throws {
        let listener = SharedDescriptor(OwnedDescriptor(adopting: socket(AF_INET, Int32(SOCK_STREAM.rawValue), 0)))
        var address = sockaddr_in()
        (address.sin_family, address.sin_addr.s_addr) = (sa_family_t(AF_INET), UInt32(0x7f00_0001).bigEndian)
        var size = socklen_t(MemoryLayout<sockaddr_in>.size)
        let number = listener.descriptor.number
        let isListening = withUnsafeMutablePointer(to: &address) {
            $0.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                bind(number, $0, size) == 0 && listen(number, 16) == 0 && getsockname(number, $0, &size) == 0
            }
        }
        try #require(isListening)
        (self.listener, port) = (listener, UInt16(bigEndian: address.sin_port))
        if isSilent { return }
        try SystemThread.start(name: "503") {
            let answer = "HTTP/1.1 503 Service Unavailable\r\nContent-Length: 0\r\nConnection: close\r\n\r\n"
            while case let client = accept(listener.descriptor.number, nil, nil), client >= 0 {
                let connection = OwnedDescriptor(adopting: client)
                _ = try? connection.read(upTo: 4096)
                _ = send(connection.number, answer, answer.utf8.count, Int32(MSG_NOSIGNAL))
            }
        }
    }

    func stop() { shutdown(listener.descriptor.number, Int32(SHUT_RDWR)) }
}
