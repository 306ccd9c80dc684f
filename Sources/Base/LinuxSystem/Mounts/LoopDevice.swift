import Glibc

/// A file as a block device (loop(4)). The device is released once neither this value nor a mount uses it.
public struct LoopDevice: ~Copyable {
    private let path: String
    private let device: OwnedDescriptor

    /// The ioctl numbers of linux/loop.h.
    private enum Request {
        static let getFree: UInt = 0x4C82
        static let configure: UInt = 0x4C0A
    }

    /// struct loop_config: the descriptor, the block size, struct loop_info64 with the flags, and reserved space.
    private enum Layout {
        static let bytes = 304
        static let flags = 8 + 52
    }

    private static let readOnlyFlag: UInt32 = 1
    private static let freesItself: UInt32 = 4
    /// How often to try, because another program may claim the free device first.
    private static let attempts = 16

    /// - Throws: `busy` if other programs claimed the free device on every attempt.
    public init(file: String, isReadOnly: Bool) throws(Errno) {
        let access = isReadOnly ? O_RDONLY : O_RDWR
        let content = try File.open(file, access)
        let control = try File.open("/dev/loop-control", O_RDWR)
        var configuration = [UInt8](repeating: 0, count: LoopDevice.Layout.bytes)
        let flags = LoopDevice.freesItself | (isReadOnly ? LoopDevice.readOnlyFlag : 0)
        withUnsafeBytes(of: UInt32(content.number)) { configuration.replaceSubrange(0..<4, with: $0) }
        withUnsafeBytes(of: flags) {
            configuration.replaceSubrange(LoopDevice.Layout.flags..<(LoopDevice.Layout.flags + 4), with: $0)
        }
        for _ in 0..<LoopDevice.attempts {
            let number = try checked(ioctl(control.number, LoopDevice.Request.getFree, 0))
            let path = "/dev/loop\(number)"
            let device = try File.open(path, access)
            let result = configuration.withUnsafeMutableBytes { bytes in
                bytes.baseAddress.map { ioctl(device.number, LoopDevice.Request.configure, $0) } ?? -1
            }
            if result == 0 {
                self.path = path
                self.device = device
                return
            }
            let error = Errno.current
            if error != .busy { throw error }
        }
        throw .busy
    }

    /// Mounts the device, which then stays allocated until it is unmounted.
    public borrowing func mount(
        at target: String, fileSystem: String, _ flags: MountFlags, data: String
    ) throws(Errno) {
        try MountTree.add(path, at: target, fileSystem: fileSystem, flags, data: data)
    }
}
