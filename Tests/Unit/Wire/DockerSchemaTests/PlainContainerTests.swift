import ClusterModel
import DockerSchema
import Primitives
import SettingParsers
import Testing

/// Conversion of `docker run` requests to a container's settings.
@Suite struct PlainContainerTests {
    private func read(_ json: String) throws -> Docker.ContainerCreate {
        try DockerJSON.decode(Docker.ContainerCreate.self, from: json.utf8)
    }

    @Test func aTmpfsHasTheOptionsThatAreAskedFor() throws {
        let container = try read(
            #"{"HostConfig":{"Tmpfs":{"/run/":"rw,exec,size=64m,mode=700,uid=5,gid=6","/tmp":""}}}"#)
        let texts = try container.tmpfsTexts()
        let run = try #require(texts["/run"])
        #expect(run.allowsExecution && !run.allowsDevices && !run.allowsSetUserID && !run.isReadOnly)
        #expect(run.sizeBytes == 64 << 20 && run.mode == 0o700 && run.user == 5 && run.group == 6)
        #expect(try texts["/tmp"] == Docker.TmpfsText("noexec,nosuid,nodev,rw", at: "/tmp"))
        let mounts = try container.mounts()
        #expect(mounts.map(\.Target) == ["/run", "/tmp"])
        #expect(mounts.first?.TmpfsOptions == Docker.TmpfsOptions(SizeBytes: 64 << 20, Mode: 0o700))
        let rare = try Docker.TmpfsText("size=50%,nr_inodes=1k,mpol=bind:0,noatime,nodiratime,async", at: "/run")
        #expect(rare.others == ["size": "50%", "nr_inodes": "1k", "mpol": "bind:0"])
        #expect(rare.accessTimes == .never && !rare.hasFolderAccessTimes && rare.sizeBytes == nil)
        for option in ["size=x", "mode=9", "uid=-1", "nr_inodes=many", "huge=always", "exec=1"] {
            let failure = #expect(throws: Failure.self) { try Docker.TmpfsText(option, at: "/run") }
            #expect(failure?.code == .invalidArgument && failure?.message.contains("\"\(option)\"") == true)
        }
    }

    /// A backup container with the database's image reads the database's volume, not a new, empty one.
    @Test func inheritedMountsYieldToExplicitMountsButNotToAnonymousVolumes() throws {
        func volume(_ name: String, _ target: String) -> Docker.Mount {
            Docker.Mount(mountType: "volume", Source: name, Target: target)
        }
        let container = try read(
            #"{"Volumes":{"/data/":{},"/logs":{}},"HostConfig":{"Binds":["own:/conf"],"Tmpfs":{"/tmp":""}}}"#)
        let inherited = [volume("db", "/data"), volume("settings", "/conf"), volume("files", "/tmp")]
        let mounts = try container.mounts(inherited: inherited)
        #expect(mounts.map(\.Target) == ["/data", "/conf", "/tmp", "/logs"])
        #expect(mounts.map(\.Source) == ["db", "own", nil, nil])
    }

    @Test func recursiveBindOptionsAreConvertedAndConflictsRejected() throws {
        func mount(_ isReadOnly: Bool, _ options: String) throws -> ClusterModel.Mount? {
            let text =
                #"{"Type":"bind","Source":"/a","Target":"/b","ReadOnly":\#(isReadOnly),"BindOptions":{\#(options)}}"#
            let container = try read(#"{"Image":"a","HostConfig":{"Mounts":[\#(text)]}}"#)
            return try TaskSpec(container, mounts: try container.mounts()).container.mounts.first
        }
        #expect(try mount(false, "")?.recursion == .enabled)
        #expect(try mount(false, #""NonRecursive":true"#)?.recursion == .disabled)
        #expect(try mount(true, #""ReadOnlyNonRecursive":true"#)?.recursion == .writable)
        let forced = #""ReadOnlyForceRecursive":true"#
        #expect(try mount(true, forced)?.recursion == .readonly)
        #expect(try mount(true, forced + #","Propagation":"rprivate""#)?.recursion == .readonly)
        for (isReadOnly, options) in [
            (false, forced), (false, #""ReadOnlyNonRecursive":true"#), (true, forced + #","Propagation":"rshared""#),
            (true, forced + #","NonRecursive":true"#),
        ] {
            let failure = #expect(throws: Failure.self) { try mount(isReadOnly, options) }
            #expect(failure?.message.contains("mount options conflict: ") == true)
        }
    }

    @Test func cgroupsAreNotWritable() throws {
        #expect(try Docker.SecurityOptions(["writable-cgroups=false"]) == Docker.SecurityOptions([]))
        #expect(throws: Failure.self) { try Docker.SecurityOptions(["writable-cgroups=true"]) }
    }

    /// In each case, a setting would have no effect or an unwanted one.
    @Test(arguments: [
        (#""WorkingDir":"data""#, "the working directory 'data' is invalid, it needs to be an absolute path"),
        (#""HostConfig":{"MaskedPaths":["etc"]}"#, "MaskedPaths: \"etc\" is not an absolute path"),
        (#""Env":["=x"]"#, "invalid environment variable: =x"),
        (
            #""Healthcheck":{"Test":["CMD","true"],"Interval":999}"#,
            "Interval in Healthcheck cannot be less than 1ms"
        ),
        (
            #""HostConfig":{"OomScoreAdj":1001}"#,
            "Invalid value 1001, range for oom score adj is [-1000, 1000]"
        ),
        (
            #""Hostname":"a","HostConfig":{"UTSMode":"host"}"#, "conflicting options: hostname and the UTS mode"
        ),
        (
            #""HostConfig":{"NetworkMode":"host","Links":["db:db"]}"#,
            "conflicting options: host type networking can't be used with links"
        ),
        (
            #""HostConfig":{"NetworkMode":"container:a","Dns":["9.9.9.9"]}"#,
            "conflicting options: dns and the network mode"
        ),
        (
            #""HostConfig":{"NetworkMode":"container:a","ExtraHosts":["db:10.0.0.1"]}"#,
            "conflicting options: custom host-to-IP mapping and the network mode"
        ),
        (
            #""HostConfig":{"NetworkMode":"container:a","PublishAllPorts":true}"#,
            "conflicting options: port publishing and the container type network mode"
        ),
        (
            #""ExposedPorts":{"80/tcp":{}},"HostConfig":{"NetworkMode":"container:a"}"#,
            "conflicting options: port exposing and the container type network mode"
        ),
        (#""HostConfig":{"Dns":["1.1.1.1\nsearch x"]}"#, #"DNS server "1.1.1.1\nsearch x" is not an IP address"#),
        (#""HostConfig":{"Dns":["fe80::1%eth0"]}"#, #"DNS server "fe80::1%eth0" is not an IP address"#),
        (#""HostConfig":{"DnsSearch":["a..b"]}"#, #"DNS search domain "a..b" is not a valid domain"#),
        (
            #""HostConfig":{"DnsOptions":["ndots:1\nnameserver 1.1.1.1"]}"#,
            #"DNS option "ndots:1\nnameserver 1.1.1.1" is not one of resolv.conf, as ndots:2 or use-vc"#
        ),
        (#""HostConfig":{"MaskedPaths":["etc"]}"#, "MaskedPaths: \"etc\" is not an absolute path"),
        (#""HostConfig":{"NetworkMode":"container:"}"#, "invalid network mode: use container:NAME or container:ID"),
    ])
    func invalidOrConflictingSettingsAreRejected(fields: String, message: String) throws {
        let container = try read("{\(fields)}")
        let failure = #expect(throws: Failure.self) { try container.check() }
        #expect(failure?.message == message)
        #expect(failure?.code == .invalidArgument)
    }

    @Test func everyFormOfAnAddressOrDomainIsTaken() throws {
        let host = """
            {"Dns":["9.9.9.9","::1","2001:db8::1","1:2:3:4:5:6:7:8","::ffff:1.2.3.4"],"DnsSearch":[".","a.org","b.org.","_x.y-z"],
            "DnsOptions":["ndots:2","timeout:1 use-vc"],"ExtraHosts":["db:10.0.0.1"]}
            """
        try read(#"{"HostConfig":\#(host)}"#).check()
        for address in ["", "1::2::3", "1:2:3", ":::", "12345::", "1:2:3:4:5:6:7:8:9", "::g", "1.2.3.4.5"] {
            let container = try read(#"{"HostConfig":{"Dns":["\#(address)"]}}"#)
            #expect(throws: Failure.self) { try container.check() }
        }
    }

    /// The ways in which Docker's clients write "all addresses".
    @Test func hostIPsMapToBindingsAndTheIPv6WildcardFallsBackToIPv4() throws {
        func container(_ address: String) throws -> Docker.ContainerCreate {
            try read(
                #"{"HostConfig":{"PortBindings":{"80/tcp":[{"HostIp":"\#(address)","HostPort":"8080"}]}}}"#)
        }
        for (address, binding) in [
            ("", HostBinding.everywhere), ("0.0.0.0", .allIPv4), ("::", .allIPv6),
            ("::1", .ipv6(IPv6Address(value: 1))), ("127.0.0.1", .ipv4(IPv4Address(127, 0, 0, 1))),
        ] {
            let ports = try container(address).publishedPorts()
            #expect(ports.map(\.choice) == [8080...8080] && ports.map(\.binding) == [binding])
            #expect(ports.map(\.withoutIPv6.binding) == [binding == .allIPv6 ? .allIPv4 : binding])
        }
        let failure = #expect(throws: Failure.self) { try container("fe80::1%eth0").publishedPorts() }
        #expect(failure?.message.contains("\"fe80::1%eth0\" is not an IP address") == true)
    }

    /// `docker run --log-opt max-size=10m` names no driver.
    @Test func logOptionsWithoutADriverAreThoseOfTheUsualOne() throws {
        let options = try read(#"{"HostConfig":{"LogConfig":{"Type":"","Config":{"max-size":"10m"}}}}"#)
        #expect(LogDriver(options) == LogDriver(name: LogDriver.standard, options: ["max-size": "10m"]))
        #expect(LogDriver(try read(#"{"HostConfig":{"LogConfig":{"Type":"","Config":{}}}}"#)) == nil)
    }

    @Test func aRequestWithClientDefaultsIsAccepted() throws {
        let json = """
            {"Image":"a","Hostname":"","Env":null,"WorkingDir":"","Healthcheck":{"Test":["NONE"]},"HostConfig":{
            "NetworkMode":"default","Dns":[],"Links":null,"UTSMode":"","OomScoreAdj":0,"CpuPeriod":0,"CpuQuota":0,"MemorySwappiness":-1}}
            """
        let container = try read(json)
        try container.check()
        _ = try TaskSpec(container, mounts: try container.mounts())
    }

    @Test(arguments: [(10, 10_000_000_000), (10_000_000_000, Int64.max), (Int.max, Int64.max)])
    func aHugeStopTimeoutDoesNotOverflow(seconds: Int, nanoseconds: Int64) throws {
        let container = try read(#"{"Image":"a","StopTimeout":\#(seconds)}"#)
        let spec = try TaskSpec(container, mounts: [])
        #expect(spec.container.stopGracePeriod == .nanoseconds(nanoseconds))
    }

    @Test(arguments: [
        ("CpuPeriod", 999, "CPU cfs period"), ("CpuPeriod", 1_000_001, "CPU cfs period"),
        ("CpuQuota", 999, "CPU cfs quota"), ("CpuQuota", 1 << 44, "CPU cfs quota"), ("CpuShares", -1, "CpuShares"),
        ("PidsLimit", 4_194_305, "PidsLimit"),
    ])
    func aLimitThatTheKernelRefusesIsRefusedAtOnce(field: String, value: Int, text: String) throws {
        let container = try read(#"{"Image":"a","HostConfig":{"\#(field)":\#(value)}}"#)
        let failure = #expect(throws: Failure.self) { _ = try TaskSpec(container, mounts: []) }
        #expect(failure?.message.hasPrefix(text) == true)
    }
}
