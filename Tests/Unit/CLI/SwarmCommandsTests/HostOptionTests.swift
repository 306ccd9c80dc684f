import ArgumentParser
import DockerSchema
import Testing

@testable import StackClient
@testable import SwarmClient
@testable import SwarmCommands

/// Service options that have the same names as those of `run`.
@Suite struct HostOptionTests {
    private func created(_ arguments: String...) throws -> Docker.TaskSpec {
        let spec = try ServiceCreate.parse(arguments + ["--name", "web", "web:1"]).spec(environment: [:])
        return try #require(spec.TaskTemplate)
    }

    private func updated(_ task: Docker.TaskSpec, _ arguments: String...) throws -> Docker.TaskSpec {
        var spec = Docker.ServiceSpec(Name: "web")
        spec.TaskTemplate = task
        spec = try ServiceUpdate.parse(arguments + ["web"]).changed(spec, networks: [:], environment: [:])
        return try #require(spec.TaskTemplate)
    }

    @Test func serviceCreateAcceptsHostOptions() throws {
        let task = try created(
            "--privileged", "--pid", "host", "--ipc", "none", "--uts", "host", "--shm-size", "1g", "--device",
            "/dev/dri:r", "--device-cgroup-rule", "c 13:* rwm", "--cpu-shares", "512", "--cpuset-cpus", "0-1",
            "--oom-kill-disable", "--blkio-weight", "20", "--device-read-bps", "/dev/sda:1mb", "--memory-swappiness",
            "7", "--security-opt", "seccomp=unconfined", "--security-opt", "no-new-privileges", "--security-opt",
            "systempaths=unconfined")
        let host = try #require(task.ContainerSpec?.HostConfig)
        #expect(host.Privileged == true && host.PidMode == "host" && host.IpcMode == "none" && host.UTSMode == "host")
        #expect(host.ShmSize == 1 << 30 && host.CpuShares == 512 && host.CpusetCpus == "0-1")
        #expect(
            host.OomKillDisable == true && host.BlkioWeight == 20 && host.BlkioDeviceReadBps?.first?.Rate == 1 << 20)
        #expect(host.Devices?.map(\.PathInContainer) == ["/dev/dri"] && host.Devices?.first?.CgroupPermissions == "r")
        #expect(host.DeviceCgroupRules == ["c 13:* rwm"])
        #expect(host.MaskedPaths == [] && host.ReadonlyPaths == [])
        #expect(task.Resources?.MemorySwappiness == 7)
        let privileges = task.ContainerSpec?.Privileges
        #expect(privileges?.Seccomp?.Mode == "unconfined" && privileges?.NoNewPrivileges == true)
        #expect(try created().ContainerSpec?.HostConfig == nil)
        let requests = try created("--device", "a.b/c=d").ContainerSpec?.HostConfig?.DeviceRequests
        #expect(requests?.first?.DeviceIDs == ["a.b/c=d"])
        for wrong in [["--device", "/dev/snd/*"], ["--gpus", "many"], ["--security-opt", "label=type:a"]] {
            #expect(throws: CommandFailure.self) {
                try ServiceCreate.parse(wrong + ["web:1"]).spec(environment: [:])
            }
        }
    }

    @Test func anUpdateChangesOnlyTheGivenHostOptions() throws {
        let old = try created(
            "--privileged", "--device", "/dev/a", "--device", "/dev/b", "--security-opt", "seccomp=unconfined")
        let changed = try updated(
            old, "--no-privileged", "--device-rm", "/dev/a", "--device", "/dev/c", "--no-new-privileges",
            "--cpu-shares",
            "5")
        let host = try #require(changed.ContainerSpec?.HostConfig)
        #expect(host.Privileged == false && host.CpuShares == 5)
        #expect(host.Devices?.map(\.PathOnHost) == ["/dev/b", "/dev/c"])
        // Setting one security option keeps the others.
        #expect(changed.ContainerSpec?.Privileges?.Seccomp?.Mode == "unconfined")
        #expect(try updated(changed, "--security-opt", "seccomp=builtin").ContainerSpec?.Privileges?.Seccomp == nil)
        #expect(try updated(changed, "--replicas", "2") == changed)
    }
}
