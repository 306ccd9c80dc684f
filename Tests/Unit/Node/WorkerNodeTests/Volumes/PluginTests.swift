import ClusterModel
import DockerSchema
import LinuxSystem
import Primitives
import Testing

@testable import VolumeStore
@testable import WorkerNode

/// A plugin is an external program: it may be unreachable, hang, or send invalid responses.
@Suite(Lane.isPossible, .enabled(if: Lane.folder != nil), .serialized) struct PluginTests {
    private static let definition = VolumeDefinition(driver: "nas", options: ["size": "1"])
    private static let wish = VolumeRequest(name: "data", target: "/data", definition: definition)

    @Test func aPluginCreatesMountsAndRemovesVolumes() async throws {
        let fixture = try Fixture(in: Lane.folder)
        // The plugin takes a moment to start listening.
        try fixture.startPlugin()
        try await eventually("the plugin listens") { File.exists("\(fixture.folder)/plugins/nas.sock") }
        let volumes = try fixture.start()
        _ = try await volumes.claim([Self.wish], for: .task("a"))
        #expect(try await volumes.mount(for: "id-of-a") == ["/data": "\(fixture.folder)/disks/data"])
        let found = try await volumes.find("data")
        #expect(found.scope == .global && found.status == ["disk": .integer(7)] && found.definition == Self.definition)
        #expect(volumes.drivers == ["local", "nas"])
        await volumes.unmount(for: "id-of-a")
        await volumes.unmount(for: "id-of-a")
        let pairs = try fixture.pairs()
        #expect(pairs.count == 2 && pairs[0].replacing("Mount", with: "Unmount") == pairs[1], "\(pairs)")
        try await volumes.remove("data")
        #expect(File.exists("\(fixture.folder)/removed-data"))
        #expect(try await volumes.list().volumes == [])
    }

    /// Each mount gets exactly one unmount, even if the daemon or the plugin was down in between.
    @Test func eachMountIsUndoneOnce() async throws {
        let fixture = try Fixture(in: Lane.folder)
        try fixture.startPlugin()
        try await eventually("the plugin listens") { File.exists("\(fixture.folder)/plugins/nas.sock") }
        var volumes = try fixture.start()
        _ = try await volumes.claim([Self.wish], for: .task("a"))
        _ = try await volumes.mount(for: "id-of-a")
        fixture.stopPlugin()
        // The limit ends the wait for the stopped plugin, but the restarted one must also answer within it.
        volumes = try fixture.start(longestCall: .seconds(10))
        await volumes.settle(.task, [:])
        #expect(volumes.users(of: "data") == [])
        try fixture.startPlugin()
        try await eventually("the plugin has heard of it") { try fixture.pairs().count == 2 }
        try await eventually("nothing is owed") { volumes.claims.all == [] }
        let pairs = try fixture.pairs()
        #expect(pairs[0].replacing("Mount", with: "Unmount") == pairs[1], "\(pairs)")
    }

    @Test(arguments: [
        ("refuse", "the disk is on fire"), ("nonsense", "invalid plugin response"), ("lie", "which is not there"),
        ("close", "closed the connection"), ("hang", "no answer within"),
    ])
    func aFaultyMountResponseIsReported(fault: String, reason: String) async throws {
        let fixture = try Fixture(in: Lane.folder)
        try fixture.startPlugin()
        try await eventually("the plugin listens") { File.exists("\(fixture.folder)/plugins/nas.sock") }
        let volumes = try fixture.start(longestCall: .seconds(fault == "hang" ? 10 : 60))
        _ = try await volumes.claim([Self.wish], for: .task("a"))
        try fixture.setFault("VolumeDriver.Mount \(fault)")
        let failure = await refusal { _ = try await volumes.mount(for: "id-of-a") }
        #expect(failure?.message.contains(reason) == true, "\(failure?.message ?? "")")
        // If the plugin may have mounted the volume despite the error, it gets an unmount call.
        #expect(try fixture.pairs().count == (fault == "refuse" ? 1 : 2))
    }

    @Test func aRefusedHandshakeIsNoAnswerAboutVolumes() async throws {
        let fixture = try Fixture(in: Lane.folder)
        try fixture.startPlugin()
        try await eventually("the plugin listens") { File.exists("\(fixture.folder)/plugins/nas.sock") }
        _ = try await fixture.start().create("data", Self.definition)
        try fixture.setFault("Plugin.Activate refuse")
        let volumes = try fixture.start()
        let failure = await refusal { _ = try await volumes.claim([Self.wish], for: .task("a")) }
        #expect(failure?.message.contains("Plugin.Activate: the disk is on fire") == true)
        let list = try await volumes.list()
        #expect(list.volumes.map(\.definition) == [Self.definition])
        #expect(list.warnings.count == 1)
    }

    @Test func anUnreachablePluginDoesNotHideOtherVolumes() async throws {
        let fixture = try Fixture(in: Lane.folder)
        try fixture.write("tcp://127.0.0.1:1\n", to: "\(fixture.folder)/files/away.spec")
        let volumes = try fixture.start(longestCall: .milliseconds(300))
        _ = try await volumes.create("folder", VolumeDefinition())
        let list = try await volumes.list()
        #expect(list.volumes.map(\.name) == ["folder"])
        #expect(list.warnings.count == 1 && list.warnings[0].contains("volume plugin away at tcp://127.0.0.1:1"))
        let failure = await refusal { _ = try await volumes.create("x", VolumeDefinition(driver: "none")) }
        #expect(failure?.code == .notFound && failure?.message.contains("no volume plugin \"none\"") == true)
    }
}
