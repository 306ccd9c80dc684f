import CArchive
import Glibc
import LinuxSystem
import Primitives

/// Compares a container's upper directory with its image. Only entries in the upper directory can differ, so only those
/// are visited.
struct TreeChanges {
    private(set) var found: [ContainerFileChange] = []

    init(upper: TreeView, image: TreeView) throws(FileProblem) {
        do throws(Errno) {
            let changed = SharedDescriptor(try upper.root.open("/", O_RDONLY | O_DIRECTORY))
            let before = SharedDescriptor(try image.root.open("/", O_RDONLY | O_DIRECTORY))
            _ = try compare(changed, before, [], depth: 0)
        } catch { throw FileProblem(path: [UInt8(ascii: "/")], error: error) }
    }

    /// The result of comparing one directory.
    private struct Contents {
        /// Whether entries were added or deleted.
        var hasOtherNames = false
        /// Whether it contains mount points created by the runtime.
        var hasPlaces = false
    }

    /// - Parameter image: the image's directory at the same path; nil if there is none.
    private mutating func compare(
        _ upper: SharedDescriptor, _ image: SharedDescriptor?, _ path: [UInt8], depth: Int
    ) throws(Errno) -> Contents {
        guard depth < ContainerFileLimits.depthFolders else { throw .nameTooLong }
        var names = try upper.descriptor.names()
        var gone: Set<[UInt8]> = []
        // An opaque directory hides all of the image's entries.
        if let image, try FileAttributes.isOpaque(upper.descriptor) {
            gone = Set(try image.descriptor.names()).subtracting(names)
            names = (names + gone).sorted { $0.lexicographicallyPrecedes($1) }
        }
        var contents = Contents()
        for name in names {
            let inner = path + [UInt8(ascii: "/")] + name
            if gone.contains(name) {
                add(.deleted, inner)
                contents.hasOtherNames = true
                continue
            }
            let terminated = nullTerminated(name)
            guard let status = try upper.descriptor.status(of: terminated) else { continue }
            let before = try image?.descriptor.status(of: terminated)
            if status.st_mode & S_IFMT == S_IFCHR, status.st_rdev == 0 {
                guard before != nil else { continue }
                add(.deleted, inner)
                contents.hasOtherNames = true
            } else if status.st_mode & S_IFMT == S_IFDIR {
                try compareFolder(terminated, (upper, image), (status, before), inner, &contents, depth)
            } else if before == nil, status.st_size == 0, RuntimeMountPoints.contains(inner) {
                contents.hasPlaces = true
            } else {
                add(before == nil ? .added : .modified, inner, bytes: Self.writtenBytes(status, over: before))
                if before == nil { contents.hasOtherNames = true }
            }
        }
        return contents
    }

    private mutating func compareFolder(
        _ name: [CChar], _ parents: (upper: SharedDescriptor, image: SharedDescriptor?),
        _ status: (now: stat, before: stat?), _ path: [UInt8], _ parent: inout Contents, _ depth: Int
    ) throws(Errno) {
        let flags = O_RDONLY | O_DIRECTORY
        let folder = SharedDescriptor(try parents.upper.descriptor.open(name, flags))
        let wasFolder = status.before.map { $0.st_mode & S_IFMT == S_IFDIR } ?? false
        if status.before == nil, RuntimeMountPoints.contains(path), try folder.descriptor.names().isEmpty {
            parent.hasPlaces = true
            return
        }
        var before: SharedDescriptor?
        if wasFolder, let image = parents.image {
            before = SharedDescriptor(try image.descriptor.open(name, flags))
        }
        let place = found.count
        let contents = try compare(folder, before, path, depth: depth + 1)
        let text = String(decoding: path, as: UTF8.self)
        guard let earlier = status.before else {
            found.insert(ContainerFileChange(.added, text), at: place)
            parent.hasOtherNames = true
            return
        }
        // A write anywhere below a directory copies it up; that alone is not a change.
        if !wasFolder || contents.hasOtherNames
            || TreeChanges.differ(earlier, status.now, withTime: !contents.hasPlaces)
        {
            found.insert(ContainerFileChange(.modified, text), at: place)
        }
    }

    private mutating func add(_ kind: ContainerFileChange.Kind, _ path: [UInt8], bytes: Int64 = 0) {
        found.append(ContainerFileChange(kind, String(decoding: path, as: UTF8.self), writtenBytes: bytes))
    }

    /// `chown` and `chmod` copy an image's file up, but leave its size and time.
    private static func writtenBytes(_ status: stat, over before: stat?) -> Int64 {
        if let before, before.st_size == status.st_size, Duration(before.st_mtim) == Duration(status.st_mtim) {
            return 0
        }
        return status.st_mode & S_IFMT == S_IFREG ? Int64(status.st_size) : 0
    }

    private static func differ(_ a: stat, _ b: stat, withTime: Bool) -> Bool {
        a.st_mode != b.st_mode || a.st_uid != b.st_uid || a.st_gid != b.st_gid
            || withTime && (a.st_mtim.tv_sec != b.st_mtim.tv_sec || a.st_mtim.tv_nsec != b.st_mtim.tv_nsec)
    }
}
