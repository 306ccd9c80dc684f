import ArgumentParser
import CommandSupport
import DockerSchema

/// The mount and storage options of a container.
struct StorageOptions: ParsableArguments {
    @Option(name: .shortAndLong, help: "Mount a folder or volume: [FOLDER|VOLUME:]CONTAINER-PATH[:ro]; repeatable")
    var volume: [String] = []
    @Option(help: "Mount: type=volume|bind|tmpfs,source=SOURCE,target=PATH[,readonly]; repeatable") var mount:
        [String] = []
    @Option(help: "Mount a folder in memory: PATH[:OPTIONS], such as /tmp:size=64m; repeatable") var tmpfs: [String] =
        []
    @Option(help: "Mount all volumes of another container: CONTAINER[:ro]; repeatable") var volumesFrom: [String] = []
    @Option(help: "Driver for volumes that --volume creates") var volumeDriver: String?
    /// Passed on so that the daemon rejects it with a specific error.
    @Option(help: .hidden) var storageOpt: [String] = []
    @Flag(help: "Mount the container's root filesystem as read only") var readOnly = false

    func apply(to create: inout Docker.ContainerCreate, _ surroundings: Surroundings) throws {
        var binds: [String] = []
        var anonymous: [String: Docker.Empty] = [:]
        for text in volume {
            switch try VolumeFlag.parse(text, surroundings) {
            case .bind(let bind): if !binds.contains(bind) { binds.append(bind) }
            case .anonymous(let target): anonymous[target] = Docker.Empty()
            }
        }
        create.config.Volumes = anonymous.isEmpty ? nil : anonymous
        var host = create.HostConfig ?? Docker.HostConfig()
        host.Binds = binds.nonEmptyList
        host.Mounts = try mount.map { text in
            var mount = try MountFlag.parse(text)
            if mount.mountType == "bind" { mount.Source = mount.Source.map(surroundings.absolute) }
            return mount
        }.nonEmptyList
        host.Tmpfs =
            tmpfs.isEmpty
            ? nil : Dictionary(tmpfs.map(TmpfsFlag.parse).map { ($0.target, $0.options) }) { $1 }
        host.VolumesFrom = volumesFrom.nonEmptyList
        host.VolumeDriver = volumeDriver
        host.StorageOpt = storageOpt.isEmpty ? nil : try FlagValue.pairs(storageOpt)
        host.ReadonlyRootfs = readOnly ? true : nil
        create.HostConfig = host
    }
}
