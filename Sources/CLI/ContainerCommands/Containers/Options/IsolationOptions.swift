import ArgumentParser
import CommandSupport
import DockerSchema
import SwarmClient

/// The options that isolate a container from its host.
struct IsolationOptions: ParsableArguments {
    @Flag(help: "Give the container extended privileges: it can do everything that root can") var privileged = false
    @Option(help: "Add a Linux capability, such as NET_ADMIN; repeatable") var capAdd: [String] = []
    @Option(help: "Drop a Linux capability, or ALL; repeatable") var capDrop: [String] = []
    @Option(
        help: "Security option: seccomp=FILE, seccomp=unconfined, apparmor=PROFILE or no-new-privileges; repeatable")
    var securityOpt: [String] = []
    @Option(help: "Add a host device: HOST-PATH[:CONTAINER-PATH][:rwm], or a CDI name; repeatable") var device:
        [String] = []
    @Option(help: "Allow access to devices: 'TYPE MAJOR:MINOR ACCESS', such as 'c 1:3 rwm'; repeatable")
    var deviceCgroupRule: [String] = []
    @Option(help: "GPUs to share: all, a number, or device=ID; repeatable") var gpus: [String] = []
    @Option(help: "Kernel parameter: KEY=VALUE; repeatable") var sysctl: [String] = []
    @Option(
        help: "IPC namespace: private, shareable, host, none or container:NAME",
        completion: .list(["private", "shareable", "host", "none"])) var ipc: String?
    @Option(help: "PID namespace: host or container:NAME (default: its own)") var pid: String?
    @Option(help: "UTS namespace: host (default: its own)") var uts: String?
    @Option(help: "User namespace: auto for one of its own, preferred, required, or host") var userns: String?
    @Option(help: "Cgroup namespace: only private is supported") var cgroupns: String?
    @Option(help: "Parent cgroup of the container, such as /batch or batch.slice") var cgroupParent: String?
    @Option(help: "Only nvidia, which gives the GPUs that NVIDIA_VISIBLE_DEVICES names") var runtime: String?
    /// This hidden option is passed on, so that the daemon rejects unsupported values with a specific error.
    @Option(help: .hidden) var isolation: String?

    func apply(to host: inout Docker.HostConfig, _ surroundings: Surroundings) throws {
        host.Privileged = privileged ? true : nil
        host.CapAdd = capAdd.nonEmptyList.map { Docker.Words($0.map(IsolationOptions.capability)) }
        host.CapDrop = capDrop.nonEmptyList.map { Docker.Words($0.map(IsolationOptions.capability)) }
        let security = try SecurityFlags(securityOpt, surroundings)
        host.SecurityOpt = security.options.nonEmptyList
        if security.showsSystemPaths {
            host.MaskedPaths = []
            host.ReadonlyPaths = []
        }
        let paths: [String] = device.filter { !DeviceFlag.isQualifiedName($0) }
        host.Devices = try paths.flatMap { try DeviceFlag.parse($0, surroundings) }.nonEmptyList
        host.DeviceCgroupRules = deviceCgroupRule.nonEmptyList
        host.DeviceRequests = try GPUFlag.requests(gpus, devices: device).nonEmptyList
        host.Sysctls = sysctl.isEmpty ? nil : try FlagValue.pairs(sysctl)
        host.IpcMode = ipc
        host.PidMode = try namespace("pid", pid, ["host"], ofContainers: true)
        host.UTSMode = try namespace("uts", uts, ["host"])
        host.UsernsMode = try namespace("userns", userns, ["host", "auto", "preferred", "required"])
        host.CgroupnsMode = try namespace("cgroupns", cgroupns, ["host", "private"])
        host.CgroupParent = cgroupParent
        host.Runtime = runtime
        host.Isolation = isolation
    }

    /// `net_admin` is `CAP_NET_ADMIN`.
    private static func capability(_ text: String) -> String {
        let name = text.uppercased()
        return name == "ALL" || name.hasPrefix("CAP_") ? name : "CAP_" + name
    }

    private func namespace(
        _ option: String, _ value: String?, _ known: [String], ofContainers: Bool = false
    ) throws -> String? {
        guard let value, !value.isEmpty else { return nil }
        guard known.contains(value) || ofContainers && value.hasPrefix("container:") else {
            let choices = known + (ofContainers ? ["container:NAME"] : [])
            throw CommandFailure("--\(option) \"\(value)\": use \(choices.joined(separator: " or "))")
        }
        return value
    }
}
