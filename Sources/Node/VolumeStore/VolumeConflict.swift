import ClusterModel
import Primitives
import SettingParsers

/// Decides how to handle a request for a volume that already exists.
enum VolumeConflict {
    enum Verdict: Hashable {
        /// The volume matches the request, or the request has no driver or options.
        case keep
        /// Replace its options; its data is stored elsewhere.
        case redefine
    }

    /// - Parameters:
    ///   - isFree: whether its options may change now.
    ///   - isEmpty: whether it is an empty plain directory.
    /// - Throws: ``Failure`` `conflict` with instructions for the user.
    static func judge(
        _ volume: Volume, _ wanted: VolumeDefinition, isFree: Bool, isEmpty: Bool
    ) throws(Failure) -> Verdict {
        let known = volume.definition
        if wanted.isFolder || (wanted.driver == known.driver && wanted.options == known.options) { return .keep }
        if known.isFolder { throw folder(volume, wanted, isEmpty: isEmpty) }
        if wanted.driver == known.driver {
            if isFree, wanted.driver.isEmpty { return .redefine }
            throw Failure(
                .conflict,
                "the volume \(volume.name) exists with other options (\(text(known.options)), not \(text(wanted.options))): "
                    + "\(Remedy.removeVolume(volume.name)) forgets them on this node"
                    + (known.driver.isEmpty ? "; what it mounts keeps its data" : ", and removes its data"))
        }
        throw Failure(
            .conflict,
            "the volume name \(volume.name) must be unique: the driver \(known.driverName) already has it, and \(wanted.driverName) "
                + "is asked for; take another name, or first remove the volume, which can delete its data: \(Remedy.removeVolume.line(volume.name))"
        )
    }

    private static func folder(_ volume: Volume, _ wanted: VolumeDefinition, isEmpty: Bool) -> Failure {
        let name = volume.name
        let what = wanted.driver.isEmpty ? "a mount (\(text(wanted.options)))" : "one of the driver \(wanted.driver)"
        let removal = Remedy.removeVolume.line(name)
        guard !isEmpty else {
            return Failure(
                .conflict,
                "the volume \(name) exists as an empty folder of this node and is to be \(what): remove it: \(removal)")
        }
        var steps = "copy it where it is to be, then run `\(removal)` on this node and try again"
        if let mount = try? LocalVolumeMount(wanted.options), wanted.driver.isEmpty {
            let command = MountArguments(mount).description
            steps =
                "on this node, run `\(command) /mnt && cp -a \(volume.mountpoint)/. /mnt/ && umount /mnt && \(removal)`, and try again"
        }
        return Failure(
            .conflict,
            "the volume \(name) is a folder of this node with data in it (\(volume.mountpoint)) and is to be \(what). To take the "
                + "data along, first stop the containers that use it. Then: \(steps)")
    }

    /// Formats options with passwords masked.
    private static func text(_ options: [String: String]) -> String {
        options.isEmpty
            ? "none"
            : options.sorted { $0.key < $1.key }.map { key, value in
                // Two commas are an escaped one in a password of CIFS.
                let shown = value.replacing(",,", with: "\0").split(separator: ",").map {
                    $0.hasPrefix("pass") ? "\($0.prefix { $0 != "=" })=***" : String($0).replacing("\0", with: ",,")
                }
                return "\(key)=\(shown.joined(separator: ","))"
            }.joined(separator: " ")
    }
}
