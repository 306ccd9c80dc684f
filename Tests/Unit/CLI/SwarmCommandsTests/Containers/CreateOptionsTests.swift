import ArgumentParser
import Compose
import DockerSchema
import Foundation
import Testing

@testable import CommandSupport
@testable import ContainerCommands
@testable import StackClient
@testable import SwarmClient

/// Conversion of command line options to the engine's request.
@Suite struct CreateOptionsTests {
    private static let surroundings = Surroundings(
        environment: ["HOME": "/root"], folder: "/srv/shop",
        contents: { path in
            switch path {
            case "list.env": "A=1\n  B= x \n# c\nNOPE\nHOME\n"
            case "labels": "team=a\nold\n"
            case "profile.json": "{ \"defaultAction\": \"SCMP_ACT_ALLOW\", \"text\": \"a \\\" b\" }\n"
            default: throw CommandFailure("cannot read \(path)")
            }
        }, devices: { folder in folder == "/dev/snd/" ? ["pcm1", "pcm2", "timer"] : [] })

    private func definition(_ arguments: String...) throws -> Docker.ContainerCreate {
        let (options, words) = try OptionSpelling(of: CreateCommand.self).arranged(arguments + ["web:1"])
        let command = try CreateCommand.parse(options + words)
        return try command.options.definition(image: command.words[0], arguments: [], Self.surroundings)
    }

    private func host(_ arguments: String...) throws -> Docker.HostConfig {
        let (options, words) = try OptionSpelling(of: CreateCommand.self).arranged(arguments + ["web:1"])
        let command = try CreateCommand.parse(options + words)
        return try #require(command.options.definition(image: "web:1", arguments: [], Self.surroundings).HostConfig)
    }

    /// Windows editors and shells write such files.
    @Test func filesMayBeUTF16() throws {
        let file = FileManager.default.temporaryDirectory.appendingPathComponent(UUID().uuidString)
        defer { try? FileManager.default.removeItem(at: file) }
        try Data([0xff, 0xfe] + "A=é\r\n".utf16.flatMap { [UInt8($0 & 0xff), UInt8($0 >> 8)] }).write(to: file)
        #expect(try EnvironmentFile.read(file.path) == ["A=é"])
    }

    @Test func streamEnvironmentEntrypointAndLabelOptionsAreConverted() throws {
        let config = try definition("-i", "--env-file", "list.env", "-e", "C=", "-e", "HOME", "-e", "GONE").config
        #expect(config.Env == ["A=1", "B= x ", "HOME=/root", "C=", "HOME=/root", "GONE"])
        #expect(config.AttachStdin == true && config.AttachStdout == true && config.AttachStderr == true)
        #expect(config.OpenStdin == true && config.StdinOnce == true && config.Tty == false)
        let quiet = try definition("-a", "STDERR", "--entrypoint=", "--label-file", "labels", "-l", "team=b").config
        #expect(quiet.AttachStdin == false && quiet.AttachStdout == false && quiet.AttachStderr == true)
        #expect(quiet.Entrypoint?.list == [""])
        #expect(quiet.Labels == ["team": "b", "old": ""])
    }

    @Test func portsArePublishedAsDockerReadsThem() throws {
        let create = try definition(
            "-p", "80", "-p", "8080:80/udp", "-p", "127.0.0.1::81", "-p", "[::1]:82:82", "-p90-91:90-91", "-p",
            "7000-7005:7", "-p", "target=5,published=6,host_ip=10.0.0.1", "--expose", "9-10/udp")
        let bindings = (create.HostConfig?.PortBindings ?? [:]).mapValues { list in
            (list ?? []).map { "\($0.HostIp ?? "")|\($0.HostPort ?? "")" }
        }
        #expect(
            bindings == [
                "80/tcp": ["|"], "80/udp": ["|8080"], "81/tcp": ["127.0.0.1|"], "82/tcp": ["::1|82"], "90/tcp": ["|90"],
                "91/tcp": ["|91"], "7/tcp": ["|7000-7005"], "5/tcp": ["10.0.0.1|6"],
            ])
        let exposed = Set((create.config.ExposedPorts ?? [:]).keys)
        #expect(exposed == Set(bindings.keys).union(["9/udp", "10/udp"]))
    }

    @Test func bindVolumeAndTmpfsOptionsAreConverted() throws {
        let create = try definition(
            "-v", "./x:/x", "-v", "data:/d", "-v", "/anonymous", "-v", "/a:/b:ro,z", "--tmpfs", "/t:size=1m", "--tmpfs",
            "/u", "--mount", "type=bind,src=.,dst=/m,readonly,bind-recursive=writable", "--volumes-from", "db:ro",
            "--read-only")
        #expect(create.config.Volumes.map { Set($0.keys) } == ["/anonymous"])
        let host = try #require(create.HostConfig)
        #expect(host.Binds == ["/srv/shop/x:/x", "data:/d", "/a:/b:ro,z"])
        #expect(host.Tmpfs == ["/t": "size=1m", "/u": ""])
        #expect(host.Mounts?.first?.Source == "/srv/shop" && host.Mounts?.first?.ReadOnly == true)
        #expect(host.Mounts?.first?.BindOptions?.ReadOnlyNonRecursive == true)
        #expect(host.VolumesFrom == ["db:ro"] && host.ReadonlyRootfs == true)
    }

    @Test func addressAndLinkOptionsApplyToTheFirstNetwork() throws {
        let create = try definition(
            "--network", "back,alias=a,driver-opt=x=y", "--network", "front", "--ip", "10.0.0.9", "--mac-address",
            "02:42:ac:11:00:02", "--link", "db:sql")
        #expect(create.HostConfig?.NetworkMode == "back")
        let endpoints = try #require(create.NetworkingConfig?.EndpointsConfig)
        let back = try #require(endpoints["back"] ?? nil)
        #expect(back.Aliases == ["a"] && back.DriverOpts == ["x": "y"] && back.Links == ["db:sql"])
        #expect(back.IPAMConfig?.IPv4Address == "10.0.0.9" && back.MacAddress == "02:42:ac:11:00:02")
        #expect(endpoints["front"] == .some(Docker.EndpointSettings()))
        #expect(try definition("--network", "host").NetworkingConfig == nil)
        #expect(try definition("--ip", "10.0.0.9").NetworkingConfig?.EndpointsConfig?.keys.first == "default")
        let hosts = try host("--add-host", "a:10.0.0.1", "--add-host", "b=[::1]", "--add-host", "c:host-gateway")
        #expect(hosts.ExtraHosts == ["a:10.0.0.1", "b:::1", "c:host-gateway"])
    }

    @Test func resourceLimitOptionsAreParsed() throws {
        let host = try host(
            "--cpus", "1.5", "-m64m", "--memory-swap", "-1", "--pids-limit", "-1", "-c=512", "--shm-size", "1g",
            "--device-read-bps", "/dev/sda:1mb", "--blkio-weight-device", "/dev/sda:200", "--ulimit", "nofile=10:20")
        #expect(host.NanoCpus == 1_500_000_000 && host.Memory == 64 << 20 && host.MemorySwap == -1)
        #expect(host.PidsLimit == -1 && host.CpuShares == 512 && host.ShmSize == 1 << 30)
        #expect(host.BlkioDeviceReadBps?.first?.Rate == 1 << 20 && host.BlkioWeightDevice?.first?.Weight == 200)
        #expect(host.Ulimits == [Docker.Ulimit(Name: "nofile", Soft: 10, Hard: 20)])
    }

    @Test func deviceGlobsAndSeccompProfilesAreResolvedByTheClient() throws {
        let host = try host(
            "--device", "/dev/snd/pcm*:r", "--device", "/dev/zero:/dev/z:rw", "--device", "vendor.com/gpu=all",
            "--gpus",
            "\"device=0,1\",capabilities=compute", "--security-opt", "seccomp=profile.json", "--security-opt",
            "no-new-privileges", "--security-opt", "systempaths=unconfined", "--cap-add", "net_admin", "--cap-drop",
            "all")
        #expect(host.Devices?.map(\.PathOnHost) == ["/dev/snd/pcm1", "/dev/snd/pcm2", "/dev/zero"])
        #expect(host.Devices?.map(\.CgroupPermissions) == ["r", "r", "rw"])
        #expect(host.Devices?.last?.PathInContainer == "/dev/z")
        #expect(host.DeviceRequests?.map(\.DeviceIDs) == [["0", "1"], ["vendor.com/gpu=all"]])
        #expect(host.DeviceRequests?.first?.Capabilities == [["compute", "gpu"]])
        let profile = #"seccomp={"defaultAction":"SCMP_ACT_ALLOW","text":"a \" b"}"#
        #expect(host.SecurityOpt == [profile, "no-new-privileges"])
        #expect(host.MaskedPaths == [] && host.ReadonlyPaths == [])
        #expect(host.CapAdd?.list == ["CAP_NET_ADMIN"] && host.CapDrop?.list == ["ALL"])
    }

    @Test(arguments: [
        ["-p", "x"], ["-p", "1:2:3:4"], ["-p", "1-2:3-5"], ["-p", "80/icmp"], ["--expose", "5:5"], ["-v", "a:b"],
        ["-v", "/a:/b:/c:/d"], ["--device", "null"], ["--device", "/dev/null:/x:q"], ["--device", "/dev/none*"],
        ["--restart", "sometimes"], ["--restart", "always:3"], ["--rm", "--restart", "always"], ["--add-host", "a"],
        ["--ip", "x"], ["--mac-address", "q"], ["--network", "host", "--network", "back"], ["--network-alias", "a"],
        ["--network", "name=a,alias=b", "--network-alias", "c"], ["--memory", "5x"], ["--memory-swappiness", "101"],
        ["--pid", "x"], ["--security-opt", "x"], ["--security-opt", "seccomp=none.json"],
        ["--log-driver", "none", "--log-opt", "a=b"],
        ["--env", "=a"], ["--link", "a:b:c"], ["--dns", "x"], ["--attach", "x"], ["--device-read-iops", "/dev/a:-1"],
    ])
    func invalidOptionValuesAreRejected(_ arguments: [String]) throws {
        let (options, words) = try OptionSpelling(of: CreateCommand.self).arranged(arguments + ["web:1"])
        let command = try CreateCommand.parse(options + words)
        #expect(throws: CommandFailure.self) {
            try command.options.definition(image: "web:1", arguments: [], Self.surroundings)
        }
    }
}
