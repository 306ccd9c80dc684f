import Glibc
import LaunchProtocol
import LinuxSystem
import Primitives
import Testing

@testable import DeviceInterface

/// The parts that look at the machine's files.
@Suite struct DeviceFoldersTests {
    /// Each device as its numbers, mode and owner.
    private func found(_ file: String, _ name: String) throws -> (devices: [[UInt32]], rules: [String]) {
        let (devices, rules) = try Samples.catalog([file]).edits(for: [name]).devicesOnThisNode()
        return (devices.map { [$0.major, $0.minor, $0.mode, $0.user, $0.group] }, rules.map(\.description))
    }

    @Test func whatAFileLeavesOutComesFromTheNodeAndTheContainersUser() throws {
        let owner = LaunchDevice.programOwner
        let card = try found(Samples.nvidia, "nvidia.com/gpu=0")
        #expect(card.devices == [[195, 0, 0o666, owner, owner]])
        #expect(card.rules == ["c 195:0 rwm"])
        let part = try found(Samples.nvidia, "nvidia.com/gpu=1:0")
        #expect(part.devices == [[1, 5, 0o666, owner, 44]])
        #expect(part.rules == ["c 234:* rw"])
    }

    @Test func theNodesNumbersReplaceThoseOfAnEarlierBoot() throws {
        let file = Samples.file("deviceNodes: [{path: /dev/uvm, hostPath: /dev/zero, type: c, major: 508}]")
        #expect(try found(file, "example.com/card=a").rules == ["c 1:5 rwm"])
    }

    @Test(arguments: ["mounts: [{hostPath: /no/file, containerPath: /a}]", "deviceNodes: [{path: /no/file}]"])
    func aFileOfAnotherDriverNamesWhatIsMissing(edits: String) {
        let failure = #expect(throws: Failure.self) { try found(Samples.file(edits), "example.com/card=a") }
        #expect(failure?.message.hasPrefix("the CDI file of example.com/card=a names /no/file, which") == true)
    }

    @Test func onlyJSONAndYAMLFilesAreReadAndTheStampFollowsThem() throws {
        var template = Array("/tmp/swarm-cdi-XXXXXX".utf8CString)
        let folder = try template.withUnsafeMutableBufferPointer { buffer in
            String(cString: try #require(buffer.baseAddress.flatMap { mkdtemp($0) }))
        }
        defer { try? File.removeTree(folder) }
        let folders = DeviceFolders([folder + "/missing", folder])
        let empty = folders.stamp
        try File.replace(folder + "/a.tmp", with: Array("[".utf8), isDurable: false)
        #expect(folders.stamp == empty)
        try File.replace(folder + "/a.yaml", with: Array(Samples.nvidia.utf8), isDurable: false)
        let first = folders.stamp
        try File.replace(folder + "/a.yaml", with: Array(Samples.file("").utf8), isDurable: false)
        #expect(first != empty && first != folders.stamp)
        try File.replace(folder + "/b.json", with: [UInt8](repeating: 32, count: (1 << 20) + 1), isDurable: false)
        #expect(mkfifo(folder + "/c.json", 0o600) == 0)
        #expect(folders.read().names == ["example.com/card=a", "example.com/card=b"])
        #expect(folders.read().faults.map(\.reason) == ["it has more than 1048576 bytes", "it is empty"])
    }
}
