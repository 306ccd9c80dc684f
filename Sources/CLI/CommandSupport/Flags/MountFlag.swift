import ClusterModel
package import DockerSchema
import SwarmClient

/// `--mount type=volume|bind|tmpfs|image,source=…,target=…,readonly,…`.
package enum MountFlag {
    package static func parse(_ text: String) throws -> Docker.Mount {
        var mount = Docker.Mount(mountType: "volume")
        for (key, value) in try FlagValue.fields(text) {
            switch key {
            case "type": mount.mountType = value
            case "source", "src": mount.Source = value
            case "target", "dst", "destination": mount.Target = value
            case "readonly", "ro": mount.ReadOnly = FlagValue.boolean(value)
            case "consistency": mount.Consistency = value
            case "bind-propagation": mount.BindOptions = bind(mount) { $0.Propagation = value }
            case "bind-recursive":
                let names = BindRecursion.allCases.map { String(describing: $0) }
                guard let recursion = BindRecursion.allCases.first(where: { String(describing: $0) == value }) else {
                    throw CommandFailure(
                        "mount \"\(text)\": bind-recursive is one of \(names.joined(separator: ", ")), not \"\(value)\""
                    )
                }
                mount.BindOptions = bind(mount) {
                    $0.set(recursion)
                    // The API requires an explicit propagation here.
                    if recursion == .readonly, $0.Propagation == nil { $0.Propagation = "rprivate" }
                }
            case "bind-create-src":
                mount.BindOptions = bind(mount) { $0.CreateMountpoint = FlagValue.boolean(value) }
            case "volume-nocopy": mount.VolumeOptions = volume(mount) { $0.NoCopy = FlagValue.boolean(value) }
            case "volume-subpath": mount.VolumeOptions = volume(mount) { $0.Subpath = value }
            case "image-subpath": mount.ImageOptions = Docker.ImageOptions(Subpath: value)
            case "volume-driver":
                mount.VolumeOptions = volume(mount) { options in
                    options.DriverConfig = Docker.Driver(Name: value, Options: options.DriverConfig?.Options)
                }
            case "volume-label":
                let label = try FlagValue.pair(value)
                mount.VolumeOptions = volume(mount) {
                    $0.Labels = ($0.Labels ?? [:]).merging([label.key: label.value]) { $1 }
                }
            case "volume-opt":
                let option = try FlagValue.pair(value)
                mount.VolumeOptions = volume(mount) { options in
                    let known = options.DriverConfig?.Options ?? [:]
                    options.DriverConfig = Docker.Driver(
                        Name: options.DriverConfig?.Name, Options: known.merging([option.key: option.value]) { $1 })
                }
            case "tmpfs-size":
                mount.TmpfsOptions = Docker.TmpfsOptions(
                    SizeBytes: try FlagValue.bytes(value), Mode: mount.TmpfsOptions?.Mode)
            case "tmpfs-mode":
                guard let mode = UInt32(value, radix: 8) else {
                    throw CommandFailure("mount \"\(text)\": tmpfs-mode \"\(value)\" is not octal")
                }
                mount.TmpfsOptions = Docker.TmpfsOptions(SizeBytes: mount.TmpfsOptions?.SizeBytes, Mode: mode)
            default: throw CommandFailure("mount \"\(text)\": \"\(key)\" is not known")
            }
        }
        guard mount.Target?.isEmpty == false else { throw CommandFailure("mount \"\(text)\": target is missing") }
        return mount
    }

    private static func volume(
        _ mount: Docker.Mount, _ change: (inout Docker.VolumeOptions) -> Void
    ) -> Docker.VolumeOptions {
        var options = mount.VolumeOptions ?? Docker.VolumeOptions()
        change(&options)
        return options
    }

    private static func bind(_ mount: Docker.Mount, _ change: (inout Docker.BindOptions) -> Void) -> Docker.BindOptions
    {
        var options = mount.BindOptions ?? Docker.BindOptions()
        change(&options)
        return options
    }
}
