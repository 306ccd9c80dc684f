import CLinux
import Glibc
import LinuxSystem
public import Primitives

/// Opening the TAP interfaces that a `Dataplane` serves.
public enum TAPDevice {
    public static var isAvailable: Bool { (try? File.open("/dev/net/tun", O_RDWR).close()) != nil }

    /// Opens or creates an interface in the calling thread's network namespace, with the flags the data path needs.
    ///
    /// The caller owns the descriptor.
    ///
    /// - Parameters:
    ///   - persistent: the interface outlives its descriptors.
    ///   - hasQueues: whether a new interface is multi-queue, with a queue per data path thread. An existing one keeps
    ///     its mode.
    public static func open(
        name: String, persistent: Bool = false, hasQueues: Bool = false
    ) throws(Failure) -> Int32 {
        let descriptor = overlay_tap_open(name, hasQueues ? 1 : 0)
        // The device's file is missing, its driver is missing, or a container's host forbids it.
        if [ENOENT, ENODEV, ENXIO, EPERM, EACCES].contains(-descriptor) {
            let cause = Dataplane.failure("opening TAP interface \(name) through /dev/net/tun", descriptor).message
            throw Failure(
                .unavailable,
                "\(cause): run `modprobe tun` on this node, or if it is a container, let its host pass that device in "
                    + "(on Proxmox: pct set ID --dev0 /dev/net/tun)")
        }
        guard descriptor >= 0 else { throw Dataplane.failure("opening TAP interface \(name)", descriptor) }
        let status = overlay_tap_persist(descriptor, persistent ? 1 : 0)
        guard status >= 0 else {
            overlay_close(descriptor)
            throw Dataplane.failure("making TAP interface \(name) persistent", status)
        }
        return descriptor
    }
}
