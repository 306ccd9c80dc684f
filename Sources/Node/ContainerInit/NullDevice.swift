import Glibc
import LinuxSystem

/// An open /dev/null of the container, verified to be the null device, because the container can replace the path.
///
/// Otherwise a program's standard input, and the mounts that mask files, could lead to the target of a planted symlink
/// (CVE-2025-31133).
final class NullDevice {
    let descriptor: OwnedDescriptor

    /// Throws `ENODEV` unless the descriptor is character device 1:3 (Documentation/admin-guide/devices.txt).
    init(checking descriptor: consuming OwnedDescriptor) throws(Errno) {
        guard try DeviceNode(descriptor).isNull else { throw .noDevice }
        self.descriptor = descriptor
    }

    /// Opens /dev/null in a container that is being set up.
    convenience init(in root: borrowing AnchoredFolder) throws(Errno) {
        try self.init(checking: try root.open("/dev/null", NullDevice.flags))
    }

    /// Opens /dev/null in a container that the caller has entered, whose root user may have replaced it. The caller is
    /// in the container's cgroup, so it can open only devices that the container may use.
    static func ofCurrentRoot() throws(Errno) -> NullDevice {
        try NullDevice(checking: try File.open("/dev/null", flags))
    }

    /// O_NONBLOCK, so that a FIFO in its place cannot block the caller.
    private static let flags = O_RDWR | O_NOFOLLOW | O_NONBLOCK | O_NOCTTY

    /// Duplicates the device onto these descriptors. A null device never blocks, with or without O_NONBLOCK.
    func become(_ streams: [Int32]) throws(Errno) {
        for number in streams { try descriptor.duplicate(onto: number) }
    }
}

extension DeviceNode {
    fileprivate var isNull: Bool { kind == .character && major == 1 && minor == 3 }
}
