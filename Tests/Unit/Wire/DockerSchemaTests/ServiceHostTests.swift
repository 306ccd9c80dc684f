import ClusterModel
import DockerSchema
import Primitives
import SettingParsers
import TestSupport
import Testing

/// Host settings of a service's containers.
@Suite struct ServiceHostTests {
    private func read(_ host: HostSettings) throws -> HostSettings {
        var spec = try Samples.fullSpec()
        spec.task.container.hostname = ""
        spec.task.container.host = host
        spec.task.limits.nanoCPUs = 0
        let body = try RequestBody(decoding: DockerJSON.encode(Docker.ServiceSpec(spec)), as: Docker.ServiceSpec.self)
        #expect(try body.warnings().isEmpty)
        return try ServiceSpec(body.value, resolving: Samples.references).task.container.host
    }

    private func container(_ json: String) throws -> ContainerSpec {
        try Samples.read(#"{"TaskTemplate":{"ContainerSpec":{"Image":"a",\#(json)}}}"#).spec.task.container
    }

    @Test func everyFieldSurvivesTheWayThroughJSON() throws {
        var host = Samples.fullHost()
        // These settings conflict with a hostname and with a CPU limit, so the sample omits them.
        (host.sharesHostname, host.cpuQuota, host.cpuPeriod) = (true, -1, 50_000)
        host.appArmorProfile = "own"
        #expect(FieldCoverage.differences(host, HostSettings()) == FieldCoverage.fields(of: host))
        #expect(try read(host) == host)
        #expect(try read(HostSettings()) == HostSettings())
        for calls in [HostSettings.SystemCalls.usual, .all] {
            host.systemCalls = calls
            #expect(try read(host) == host)
        }
    }

    /// Services and plain containers share one conversion, so a `HostConfig` from `docker run` means the same.
    @Test func aPlainContainersHostConfigIsReadLikeAServices() throws {
        var host = Samples.fullHost()
        (host.sharesHostname, host.cpuQuota, host.cpuPeriod) = (true, -1, 50_000)
        var create = Docker.ContainerCreate(config: Docker.ContainerConfig(), HostConfig: Docker.HostConfig(host))
        create.config.Image = "a"
        create.HostConfig?.SecurityOpt = ["seccomp={\"defaultAction\":\"SCMP_ACT_ERRNO\"}", "no-new-privileges"]
        let spec = try TaskSpec(create, mounts: []).container
        #expect(spec.host == host && spec.noNewPrivileges)
        // Sharing another container's namespaces is not a host setting.
        create.HostConfig?.PidMode = "container:db"
        #expect(try TaskSpec(create, mounts: []).container.host.sharesProcesses == false)
    }

    @Test(arguments: [
        ("/batch//a/", "/batch/a"), ("batch", "batch"), ("a/b.slice", "a/b.slice"),
        ("batch.slice", "/batch.slice/swarm"),
        ("work-batch-a.slice", "/work.slice/work-batch.slice/work-batch-a.slice/swarm"), ("", nil), ("/", nil),
        ("a/..", nil),
        ("-.slice", nil), ("a--b.slice", nil), ("a b", nil), ("a\nb", nil),
    ])
    func aCgroupIsNamedAsInDocker(text: String, path: String?) { #expect(CgroupParent(text)?.path == path) }

    @Test(arguments: [
        (#""HostConfig":{"Binds":["/a:/b"]}"#, "HostConfig.Binds is only for plain containers"),
        (#""HostConfig":{"SecurityOpt":["a"]}"#, "HostConfig.SecurityOpt is only for plain containers"),
        (#""HostConfig":{"CgroupParent":"a/../b"}"#, "HostConfig: CgroupParent: \"a/../b\" is not a cgroup"),
        (
            #""HostConfig":{"CpuRealtimePeriod":5,"CpuRealtimeRuntime":6}"#,
            "HostConfig: cpu real-time runtime cannot be higher than cpu real-time period"
        ),
        (#""HostConfig":{"CgroupnsMode":"host"}"#, "HostConfig: CgroupnsMode \"host\" is not supported"),
        (#""HostConfig":{"DeviceRequests":[{"Count":-1}]}"#, "HostConfig: could not select device driver"),
        (#""HostConfig":{"PidMode":"container:db"}"#, "HostConfig: PidMode: \"container:db\" is not supported"),
        (#""HostConfig":{"Devices":[{"PathOnHost":"a"}]}"#, "HostConfig: Devices: \"a:a\" is not a pair of absolute"),
        (#""HostConfig":{"DeviceCgroupRules":["c 1 r"]}"#, "HostConfig: invalid device cgroup rule format: 'c 1 r'"),
        (#""HostConfig":{"CpusetCpus":"3-1"}"#, "HostConfig: Invalid value 3-1 for cpuset"),
        (#""HostConfig":{"BlkioWeight":5}"#, "HostConfig: Range of blkio weight is from 10 to 1000"),
        (#""Hostname":"a","HostConfig":{"UTSMode":"host"}"#, ": conflicting options: hostname and the UTS mode"),
        (#""Privileges":{"Seccomp":{"Mode":"x"}}"#, "Privileges.Seccomp.Mode: \"x\" is not one of"),
        (#""Privileges":{"Seccomp":{"Mode":"custom","Profile":"e30="}}"#, "Seccomp.Profile is not a seccomp profile"),
        (#""Privileges":{"Seccomp":{"Profile":"e30="}}"#, "Seccomp.Profile can only be used with the mode custom"),
        (#""Privileges":{"AppArmor":{"Mode":"x"}}"#, "Privileges.AppArmor.Mode: \"x\" is not one of"),
        (#""PostStart":[{}]"#, "PostStart[0].Command is missing"),
        (
            #""Mounts":[{"Type":"volume","Target":"/a","VolumeOptions":{"Subpath":"a/../.."}}]"#,
            "Mounts[0].VolumeOptions.Subpath: \"a/../..\" is not a relative path within the volume"
        ),
        (
            #""Mounts":[{"Type":"bind","Source":"/a","Target":"/a","ImageOptions":{"Subpath":"a"}}]"#,
            "Mounts[0].ImageOptions.Subpath has no effect on a mount of type bind"
        ),
        (#""Mounts":[{"Type":"image","Target":"/a"}]"#, "Mounts[0].Source: no image is named"),
    ])
    func invalidOrUnsupportedHostSettingsAreRejectedByName(json: String, message: String) {
        let failure = #expect(throws: Failure.self) { try container(json) }
        #expect(failure?.code == .invalidArgument)
        #expect(failure?.message.hasPrefix("TaskTemplate.ContainerSpec") == true)
        #expect(failure?.message.contains(message) == true, "\(failure?.message ?? "")")
    }

    @Test func anAppArmorProfileIsNamedOrDisabled() throws {
        func profile(_ options: String) throws -> String {
            try container(#""Privileges":{"AppArmor":{\#(options)}}"#).host.appArmorProfile
        }
        #expect(try profile(#""Profile":"own""#) == "own")
        #expect(try profile(#""Mode":"disabled","Profile":"own""#) == "unconfined")
        #expect(throws: (any Error).self) { try profile(#""Profile":"own//&other""#) }
    }

    /// Users copy such default values from `docker inspect`.
    @Test func defaultValuedHostSettingsAreAccepted() throws {
        let json = """
            "HostConfig":{"Binds":null,"NetworkMode":"","ConsoleSize":[],"CgroupParent":"","Privileged":false,"Devices":[],
            "UsernsMode":"host","CgroupnsMode":"private","IpcMode":"shareable","ShmSize":0},
            "Privileges":{"AppArmor":{"Mode":"default"},"SELinuxContext":{"Disable":true},"Seccomp":{"Mode":"default"}}
            """
        #expect(try container(json) == ContainerSpec(image: "a"))
    }
}
