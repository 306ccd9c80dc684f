public import ClusterModel
public import DockerSchema
import Glibc
import LinuxSystem
public import Primitives

/// A volume of this node.
public struct Volume: Hashable, Sendable {
    public enum Scope: String, Hashable, Sendable {
        /// The volume exists only on this node.
        case local
        /// A plugin provides it on every node.
        case global
    }

    public var name: String
    public var definition: VolumeDefinition
    /// Nil if the volume predates the recording of creation times.
    public var created: Timestamp?
    /// The host path of its data; empty if its plugin provides one only while it is mounted.
    public var mountpoint = ""
    public var scope: Scope = .local
    /// The status that its plugin reports.
    public var status: [String: JSONValue]?
}

extension Volume {
    /// The slot whose tasks inherit this anonymous volume.
    package var slot: VolumeSlot? { VolumeSlot(labels: definition.labels) }

    /// The labels except for those that make it anonymous, a slot's, or an aside volume.
    var userLabels: [String: String] {
        let ofAside = [VolumeFolders.asideLabel, VolumeFolders.expiryLabel]
        let own = Array((slot?.labels ?? [:]).keys) + [VolumeName.anonymousLabel] + ofAside
        return definition.labels.filter { !own.contains($0.key) }
    }
}

extension VolumeName {
    /// 64 hexadecimal digits.
    static func random() -> String {
        Hexadecimal.text(of: (0..<32).map { _ in UInt8.random(in: .min ... .max) })
    }
}

/// A volume event, in Docker's terms.
public struct VolumeEvent: Hashable, Sendable {
    /// `create`, `mount`, `unmount`, `destroy`.
    public var action: String
    public var volume: String
    public var attributes: [String: String]
}
