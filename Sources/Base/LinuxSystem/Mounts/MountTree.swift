import CLinux
import Glibc

/// The mounts of the calling process's namespace.
public enum MountTree {
    /// Makes the whole tree private, so that mounts here do not propagate to other namespaces.
    public static func makePrivate() throws(Errno) {
        try checked(mount(nil, "/", nil, UInt(MS_REC | MS_PRIVATE), nil))
    }

    /// Mounts an overlay; `lower` lists the layers, the uppermost first, and an empty list is an error.
    ///
    /// Directories are named by descriptor number. So hundreds of layers fit into the option string, which is limited
    /// to a page, nothing needs escaping, and the container sees no host path in its /proc/mounts.
    ///
    /// - Parameter isTransient: mount as `volatile`. Programs then do not wait for syncs, and unmounting does not flush
    ///   the whole underlying file system, which may have gigabytes of unrelated dirty data.
    public static func mountOverlay(
        lower: [String], upper: String, work: String, at target: String, isTransient: Bool = false
    ) throws(Errno) {
        // Remove the marker of an earlier volatile mount, which would make this mount fail. That is safe: only a power
        // failure could have lost data, and after one the directory is never mounted again.
        try File.removeTree(work + "/work/incompat")
        var held: [Int32] = []
        defer { for number in held { close(number) } }
        func number(_ path: String) throws(Errno) -> String {
            held.append(try File.open(path, File.pathOnly | O_DIRECTORY).release())
            return "\(held[held.count - 1])"
        }
        guard !lower.isEmpty else { throw .invalidArgument }
        var lowers: [String] = []
        for path in lower { lowers.append(try number(path)) }
        let options =
            "lowerdir=" + lowers.joined(separator: ":") + ",upperdir=" + (try number(upper)) + ",workdir="
            + (try number(work)) + wholeFiles + (isTransient ? ",volatile" : "") + oneDevice(held)
        try mountOverlay(at: target, options, flags: 0)
    }

    /// - Parameter options: names directories by this process's descriptor numbers.
    private static func mountOverlay(at target: String, _ options: String, flags: UInt) throws(Errno) {
        let options = OuterNamespace.current == nil ? options : options + ",userxattr"
        guard options.utf8.count < optionBytesMax else { throw .nameTooLong }
        let place = try File.open(target, File.pathOnly | O_DIRECTORY)
        try CurrentProcess.withOwnFolder("/proc/self/fd") { () throws(Errno) in
            try checked(options.withCString { mount("overlay", place.path, "overlay", flags, $0) })
        }
    }

    /// One page, including the terminating NUL (mount(2)).
    private static let optionBytesMax = 4096

    /// Overrides the kernel's build defaults. Changed files and directories are copied up whole, so the upper directory
    /// can be read without the layers and is not tied to those that it was first mounted with.
    /// `userxattr` implies the first two options, and some kernels refuse them together with it.
    private static var wholeFiles: String {
        (OuterNamespace.current == nil ? ",redirect_dir=off,metacopy=off" : "") + ",index=off"
    }

    /// Makes files in EROFS layers report the same device as all others; otherwise `find -xdev` and `tar
    /// --one-file-system` would skip them. If all layers are directories, the kernel does this by itself.
    private static func oneDevice(_ layers: [Int32]) -> String {
        layers.contains { clinux_file_system_type($0) == erofs } ? ",xino=on" : ""
    }

    /// EROFS_SUPER_MAGIC_V1
    private static let erofs: Int64 = 0xE0F5_E1E2

    /// Mounts a read-only overlay; `lower` lists the layers, the uppermost first.
    ///
    /// Without an upper directory the kernel needs two lower ones (overlayfs.rst), so the target, an empty directory,
    /// is appended.
    public static func mountOverlay(
        lower: [String], at target: String, allowsExecution: Bool = false
    ) throws(Errno) {
        var held: [Int32] = []
        defer { for number in held { close(number) } }
        guard !lower.isEmpty else { throw .invalidArgument }
        for path in lower + [target] { held.append(try File.open(path, File.pathOnly | O_DIRECTORY).release()) }
        let options = "lowerdir=" + held.map { "\($0)" }.joined(separator: ":") + oneDevice(held)
        let flags = UInt(MS_RDONLY | MS_NODEV | MS_NOSUID | (allowsExecution ? 0 : MS_NOEXEC))
        try mountOverlay(at: target, options, flags: flags)
    }

    /// Makes a directory, which must be a mount point, the root of this process and its namespace, and drops the old
    /// root.
    public static func pivot(into root: borrowing OwnedDescriptor) throws(Errno) {
        try checked(fchdir(root.number))
        // With "." as both arguments, the old root ends up mounted over the new one, and is unmounted from there
        // (pivot_root(2)).
        try checked(clinux_pivot_root(".", "."))
        try checked(umount2(".", Int32(MNT_DETACH)))
        try checked(chdir("/"))
    }

    /// Whether the mount that contains a descriptor's file, or its file system, is read-only.
    public static func isReadOnly(_ place: borrowing OwnedDescriptor) throws(Errno) -> Bool {
        var status = statvfs()
        try checked(fstatvfs(place.number, &status))
        return status.f_flag & readOnlyFlag != 0
    }

    /// ST_RDONLY, which Glibc's module does not show.
    private static let readOnlyFlag: UInt = 1

    /// Sets attributes of the mount at a descriptor.
    public static func set(
        _ attributes: DetachedMount.Attributes, on place: borrowing OwnedDescriptor, isRecursive: Bool = false
    ) throws(Errno) {
        try checked(clinux_mount_setattr(place.number, isRecursive ? 0x8000 : 0, attributes.rawValue, 0, 0))
    }
}
