/// The paths at which the runtime mounts something in every container. Empty files or directories that it created there
/// as mount points count neither as changes nor as part of an image.
enum RuntimeMountPoints {
    static let kernelFolders = ["/dev", "/proc", "/sys"]
    private static let all: Set<[UInt8]> = Set(
        (kernelFolders + ["/etc/hostname", "/etc/hosts", "/etc/resolv.conf"]).map { Array($0.utf8) })

    static func contains(_ path: [UInt8]) -> Bool { all.contains(path) }
}
