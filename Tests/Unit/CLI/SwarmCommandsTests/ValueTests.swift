import ArgumentParser
import ByteStreams
import DockerSchema
import Primitives
import Testing

@testable import CommandSupport
@testable import ContainerCommands
@testable import Operations
@testable import SwarmClient
@testable import SwarmCommands

@Suite struct ValueTests {
    @Test func durationsUseGoSyntax() throws {
        #expect(try FlagValue.duration("1h30m") == 5_400_000_000_000)
        #expect(try FlagValue.duration("1.5s") == 1_500_000_000)
        #expect(try FlagValue.duration("300ms") == 300_000_000)
        #expect(try FlagValue.duration("0") == 0)
        for wrong in ["", "5", "s", "1x"] { #expect(throws: CommandFailure.self) { try FlagValue.duration(wrong) } }
    }

    @Test func sizesArePowersOf1024() throws {
        #expect(try FlagValue.bytes("64M") == 64 << 20)
        #expect(try FlagValue.bytes("1.5g") == 3 << 29)
        #expect(try FlagValue.bytes("512") == 512)
        #expect(try FlagValue.bytes("2KiB") == 2048)
        #expect(throws: CommandFailure.self) { try FlagValue.bytes("64X") }
    }

    @Test func capabilityNamesMatchInAnySpelling() throws {
        var container = Docker.ContainerSpec()
        container.CapabilityAdd = ["CAP_NET_ADMIN", "ALL"]
        container.CapabilityDrop = ["CAP_SYS_TIME"]
        var spec = Docker.ServiceSpec()
        spec.TaskTemplate = Docker.TaskSpec()
        spec.TaskTemplate?.ContainerSpec = container
        let update = try ListChanges.parse(["--cap-drop", "net_admin", "--cap-add", "sys_time"])
        try update.apply(to: &spec, networks: [:], environment: [:])
        #expect(spec.TaskTemplate?.ContainerSpec?.CapabilityAdd == ["ALL", "sys_time"])
        #expect(spec.TaskTemplate?.ContainerSpec?.CapabilityDrop == ["net_admin"])
    }

    @Test func portsAreReadInBothNotations() throws {
        let short = try PortFlag.parse("8080:80/udp")
        #expect(short.map(\.PublishedPort) == [8080] && short.map(\.portProtocol) == ["udp"])
        let long = try PortFlag.parse("published=8080,target=80,mode=host")
        #expect(long.first?.PublishMode == "host" && long.first?.TargetPort == 80)
        #expect(try PortFlag.parse("80").first?.PublishedPort == nil)
        #expect(try PortFlag.parse("8000-8002:80-82").map(\.TargetPort) == [80, 81, 82])
        let bound = try PortFlag.parse("127.0.0.1:8080:80")
        #expect(bound.first?.HostIP == "127.0.0.1" && bound.first?.PublishMode == "host")
        #expect(try PortFlag.parse("[::1]:8080:80").map(\.HostIP) == ["::1"])
        for wrong in ["", "x", "1-2:3", "1:2:3:4", "70000:80", "target=80,colour=red", "published=80"] {
            #expect(throws: CommandFailure.self) { try PortFlag.parse(wrong) }
        }
    }

    @Test func anImagesNameIsSplitAtItsTag() {
        #expect(ImageText.split("reg:5000/web").tag == "<none>")
        #expect(ImageText.split("reg:5000/web:2").repository == "reg:5000/web")
        #expect(ImageText.split("reg:5000/web:2").tag == "2")
        let digests = ["web-old@sha256:1", "web@sha256:2"]
        #expect(ImageList.digest(in: "web", among: digests) == "sha256:2")
        #expect(ImageList.digest(in: "local", among: digests) == nil)
        #expect(ServiceCreate.name(from: "reg:5000/team/web:1@sha256:ab") == "web")
    }

    @Test func timesReadLikeDockers() {
        #expect(Humanize.duration(.seconds(5)) == "5 seconds")
        #expect(Humanize.duration(.seconds(90)) == "About a minute")
        #expect(Humanize.duration(.seconds(600)) == "10 minutes")
        #expect(Humanize.duration(.seconds(3600 * 30)) == "30 hours")
        #expect(Humanize.duration(.seconds(86_400 * 20)) == "2 weeks")
        #expect(Humanize.size(999) == "999B")
        #expect(Humanize.size(12_345_678) == "12.3MB")
        #expect(Humanize.memory(4 << 30) == "4GiB")
        #expect(Humanize.seconds(.milliseconds(3240)) == "3.2 s")
    }

    @Test func aTableIsCutToTheTerminal() {
        let table = TextTable(rows: [["ID", "ERROR"], ["abc", String(repeating: "x", count: 50)]])
        #expect(table.lines(width: 30).allSatisfy { $0.count <= 30 })
        #expect(table.lines(width: 30).last?.hasSuffix("…") == true)
        #expect(table.lines(width: nil).last?.count == 56)
    }

    @Test func portsThatFollowOneAnotherAreARange() {
        func port(_ published: UInt16?, _ target: UInt16, _ kind: String = "tcp") -> Docker.PortConfig {
            Docker.PortConfig(TargetPort: target, PublishedPort: published, portProtocol: kind, PublishMode: "ingress")
        }
        let many = (0..<200).map { number in port(20_000 + number, 80 + number) }
        #expect(PortText.texts(many) == ["*:20000-20199->80-279/tcp"])
        #expect(PortText.texts(many.reversed()) == ["*:20000-20199->80-279/tcp"])
        var onHost = port(57, 56)
        onHost.PublishMode = "host"
        let mixed = [
            port(53, 53), port(53, 53, "udp"), port(54, 54), port(54, 54, "udp"), port(56, 55), onHost, port(58, 56),
            port(nil, 57), port(65_535, 1),
        ]
        #expect(
            PortText.texts(mixed) == [
                "*:53-54->53-54/tcp", "*:53-54->53-54/udp", "*:56->55/tcp", "*:57->56/tcp", "*:58->56/tcp",
                "*:?->57/tcp", "*:65535->1/tcp",
            ])
    }

    /// Scripts parse the individual ports.
    @Test func portsOfTasksAreJoinedInTablesOnly() throws {
        let json = """
            {"ID":"t","Version":{"Index":1},"CreatedAt":"","UpdatedAt":"","Spec":{},"DesiredState":"running",
            "Status":{"State":"running","PortStatus":{"Ports":[{"PublishedPort":90,"TargetPort":80},
            {"PublishedPort":91,"TargetPort":81}]}}}
            """
        let task = try DockerJSON.decode(Docker.Task.self, from: json.utf8)
        func ports(_ format: String?) throws -> String? {
            TaskListing.rows(of: [task], nodes: [:], now: .zero, try OutputOptions.with(format: format).style)
                .first?["Ports"]
        }
        #expect(try ports(nil) == "*:90-91->80-81/tcp")
        #expect(try ports("{{.Ports}}") == "*:90->80/tcp,*:91->81/tcp")
    }

    @Test func listChangesKeepOrderAndReplaceInPlace() throws {
        let key = { (text: String) in String(text.prefix { $0 != "=" }) }
        let list = try ListChange.keyed(["A=1", "B=2", "C=3"], adding: ["B=9", "D=4"], removing: ["A"], key: key)
        #expect(list == ["B=9", "C=3", "D=4"])
        let untouched = try ListChange.keyed(nil, adding: [String](), removing: [], key: key)
        #expect(untouched == nil)
    }

    @Test func logFramesAreJoinedAcrossPieces() {
        var frames = LogDemultiplexer(isRaw: false)
        let bytes: [UInt8] = [1, 0, 0, 0, 0, 0, 0, 2, 65, 10, 2, 0, 0, 0, 0, 0, 0, 1, 66]
        var found: [LogDemultiplexer.Frame] = []
        for byte in bytes { found += frames.add([byte]) }
        #expect(found == [.init(stream: 1, bytes: [65, 10]), .init(stream: 2, bytes: [66])])
    }
}
