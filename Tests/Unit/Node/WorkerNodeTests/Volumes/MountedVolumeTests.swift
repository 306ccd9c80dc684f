import ClusterModel
import Foundation
import LinuxSystem
import NodeExchange
import Primitives
import Testing

@testable import VolumeStore
@testable import WorkerNode

/// Mounts of the driver `local`, in the lane.
@Suite(Lane.isPossible, .enabled(if: Lane.folder != nil), .serialized) struct MountedVolumeTests {
    private static let memory = VolumeDefinition(options: ["type": "tmpfs", "device": "tmpfs", "size": "1m"])

    @Test func itIsMountedFromTheFirstUseToTheLast() async throws {
        let fixture = try Fixture(in: Lane.folder)
        var volumes = try fixture.start()
        let wish = VolumeRequest(name: "memory", target: "/m", definition: Self.memory)
        for user in [VolumeUser.task("a"), .container("b")] { _ = try await volumes.claim([wish], for: user) }
        #expect(try fixture.mounts("memory") == 0)
        _ = try await volumes.mount(for: "id-of-a")
        try fixture.write("here", to: fixture.data("memory") + "/file")
        // A restarted daemon finds the mount and does not mount it again.
        volumes = try fixture.start()
        await volumes.settle(.task, ["id-of-a": true])
        _ = try await volumes.mount(for: "id-of-b")
        #expect(try fixture.mounts("memory") == 1)
        await volumes.unmount(for: "id-of-a")
        #expect(try File.readText(fixture.data("memory") + "/file") == "here")
        // The last user exited while no daemon was running.
        volumes = try fixture.start()
        await volumes.settle(.container, ["id-of-b": false])
        #expect(try fixture.mounts("memory") == 0)
        #expect(try File.names(in: fixture.data("memory")) == [])
    }

    @Test func removingAVolumeNeverTouchesWhatItMounts() async throws {
        let fixture = try Fixture(in: Lane.folder)
        let volumes = try fixture.start()
        try fixture.write("precious", to: "\(fixture.folder)/device/file")
        let bind = VolumeDefinition(options: ["type": "none", "o": "bind,ro", "device": "\(fixture.folder)/device"])
        _ = try await volumes.claim(
            [VolumeRequest(name: "bound", target: "/b", definition: bind)], for: .container("c"))
        let folder = try #require(try await volumes.mount(for: "id-of-c")["/b"])
        #expect(try File.readText(folder + "/file") == "precious")
        #expect(throws: (any Error).self) { try fixture.write("no", to: folder + "/other") }
        // An operator has mounted it a second time by hand.
        try MountTree.add("\(fixture.folder)/device", at: folder, fileSystem: nil, .bind, data: "")
        try await volumes.release("id-of-c")
        try await volumes.remove("bound")
        #expect(try File.readText("\(fixture.folder)/device/file") == "precious")
        #expect(try File.names(in: "\(fixture.folder)/volumes").filter { !$0.hasPrefix(".") } == [])
    }

    @Test func anOlderDiskThatIsMountedDuringAQueryIsNotPutBack() async throws {
        let fixture = try Fixture(in: Lane.folder)
        let volumes = try fixture.start()
        _ = try await volumes.create("data", VolumeDefinition())
        let (data, disk) = (fixture.data("data"), fixture.folder + "/disk")
        try File.createFolders(disk)
        for folder in [data, disk] { try fixture.write("row", to: folder + "/rows") }
        let count = try await volumes.countRound(of: ["data"], known: [0], isNews: true)[0]
        let identity = try #require(volumes.data(of: "data")?.identity)
        volumes.identities.follow([RefreshMark(volume: "data", identity: identity, refreshes: count)])
        let mounts = Task {
            try await OwnThread.run("mounts") {
                while !File.exists(disk + "/end"), mount(disk, data, nil, UInt(MS_BIND), nil) == 0 {
                    usleep(200)
                    umount2(data, Int32(MNT_DETACH))
                    usleep(200)
                }
            }
        }
        var (changes, last) = (0, identity)
        let deadline = Clock.now + .seconds(60)
        while changes < 500, [identity, identity.reverted].contains(last), Clock.now < deadline {
            let next = try #require(volumes.data(of: "data")?.identity)
            if exchange(&last, with: next) != next { changes += 1 }
        }
        try fixture.write("", to: disk + "/end")
        try await mounts.value
        #expect(changes > 1 && volumes.data(of: "data")?.identity == identity)
    }

    @Test func aFailedMountReportsTheKernelsError() async throws {
        let fixture = try Fixture(in: Lane.folder)
        let volumes = try fixture.start()
        let options = ["type": "none", "o": "bind", "device": "/no/such"]
        _ = try await volumes.claim(
            [VolumeRequest(name: "lost", target: "/l", definition: VolumeDefinition(options: options))], for: .task("t")
        )
        let failure = await refusal { _ = try await volumes.mount(for: "id-of-t") }
        #expect(
            failure?.message
                == "cannot mount the volume lost: mount -o bind /no/such: no such file or directory: make it on this node first"
        )
        // The next task may use a different definition, because no data would be lost.
        _ = try await volumes.claim(
            [VolumeRequest(name: "lost", target: "/l", definition: Self.memory)], for: .task("t2"))
        #expect(try await volumes.mount(for: "id-of-t2") == ["/l": fixture.data("lost")])
        await volumes.unmount(for: "id-of-t2")
    }

    @Test(
        .enabled(
            if: File.exists("/sbin/mkfs.ext4") && File.exists("/dev/loop-control"), "needs mkfs.ext4 and loop devices"))
    func anImageIsMountedByALoopDevice() async throws {
        let fixture = try Fixture(in: Lane.folder)
        let volumes = try fixture.start()
        let image = "\(fixture.folder)/device/disk.img"
        let maker = Process()
        maker.executableURL = URL(fileURLWithPath: "/sbin/mkfs.ext4")
        maker.arguments = ["-q", image, "4m"]
        try maker.run()
        maker.waitUntilExit()
        let disk = VolumeDefinition(options: ["type": "ext4", "o": "loop", "device": image])
        _ = try await volumes.claim([VolumeRequest(name: "disk", target: "/d", definition: disk)], for: .task("t"))
        for text in ["", "kept"] {
            let folder = try #require(try await volumes.mount(for: "id-of-t")["/d"])
            #expect(try text.isEmpty || File.readText(folder + "/file") == text)
            try fixture.write("kept", to: folder + "/file")
            await volumes.unmount(for: "id-of-t")
            #expect(try fixture.mounts("disk") == 0)
        }
    }
}
