import LinuxSystem
import Primitives
import Testing

@testable import NodeDaemon

@Suite struct StateFolderTests {
    private let parent: TemporaryFolder
    private let path: String

    init() throws {
        parent = try TemporaryFolder()
        path = parent.path + "/state"
    }

    private func has(_ name: String) -> Bool { parent.exists("state/\(name)") }

    /// A log with one segment.
    private func makeLog(_ name: String) throws {
        try parent.make("state/\(name)")
        try parent.write(name, to: "state/\(name)/segment")
    }

    @Test func theStateDirectoryIsLockedByOneDaemonAtATime() throws {
        var first: StateFolder? = try StateFolder(path)
        let refusal = #expect(throws: Failure.self) { try StateFolder(path) }
        #expect(refusal?.code == .alreadyExists)
        #expect(try first?.read("identity/node.conf") == nil)
        first = nil
        _ = try StateFolder(path)
    }

    @Test func aFileInPlaceOfTheDirectoryIsReported() throws {
        try parent.write("", to: "state")
        let refusal = #expect(throws: Failure.self) { try StateFolder(path) }
        #expect(refusal?.code == .failedPrecondition)
        #expect(refusal?.message.contains("\(path): it is not a folder") == true)
    }

    @Test func aWriteReplacesTheFileAndLeavesNoTemporaryFile() throws {
        let folder = try StateFolder(path)
        try folder.write("first", to: "identity/keys")
        try folder.write("second", to: "identity/keys")
        #expect(try folder.read("identity/keys") == "second")
        #expect(try File.names(in: path + "/identity") == ["keys"])
        let refusal = #expect(throws: Failure.self) { try folder.write("", to: "missing/keys") }
        #expect(refusal?.message.contains("\(path)/missing/keys") == true)
    }

    @Test func removingTheLogKeepsTheSetAsideLogUnlessAllAreRemoved() throws {
        let folder = try StateFolder(path)
        try makeLog("raft")
        try folder.setLogAside()
        #expect(!has("raft") && has("raft.aside/segment"))
        try makeLog("raft")
        try folder.removeLogs(all: false)
        #expect(!has("raft") && has("raft.aside/segment"))
        try folder.removeLogs(all: true)
        #expect(!has("raft.aside"))
    }

    /// An earlier removal was interrupted between its two steps.
    @Test func leftoversOfAnInterruptedLogRemovalAreRemovedWithTheNext() throws {
        let folder = try StateFolder(path)
        try makeLog("raft")
        try makeLog("raft.gone")
        try folder.removeLogs(all: false)
        #expect(!has("raft") && !has("raft.gone"))
    }

    @Test func theLastOfTwoLogsThatAreSetAsideIsKept() throws {
        let folder = try StateFolder(path)
        try makeLog("raft.aside")
        try parent.write("", to: "state/raft.aside/older")
        try makeLog("raft")
        try folder.setLogAside()
        #expect(has("raft.aside/segment") && !has("raft.aside/older"))
    }

    /// An operator has moved the identity away: the logs may be the last copy of a cluster's state.
    @Test func logsWithoutTheirKeyAreMovedAsideForANewMember() throws {
        let folder = try StateFolder(path)
        try makeLog("raft")
        try makeLog("raft.aside")
        try makeLog("raft.former.1")
        #expect(try folder.makeRoomForLog() == ["\(path)/raft.former.2", "\(path)/raft.former.3"])
        #expect(has("raft.former.1/segment") && has("raft.former.2/segment") && has("raft.former.3/segment"))
        #expect(!has("raft") && !has("raft.aside"))
    }

    @Test func aLogLeftWithItsKeyIsRemovedForANewMember() throws {
        let folder = try StateFolder(path)
        try folder.write("", to: StateFolder.keyFile)
        try makeLog("raft")
        #expect(try folder.makeRoomForLog() == [])
        #expect(!has("raft") && !has("raft.former.1"))
    }
}
