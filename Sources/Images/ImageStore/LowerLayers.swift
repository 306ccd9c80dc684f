import CArchive
import Glibc
import Primitives

/// The owner, mode and extended attributes of a directory.
struct FolderAttributes: Hashable {
    var owner: uid_t = 0
    var group: gid_t = 0
    /// Permissions.
    var mode: mode_t = 0o755
    /// The names are null-terminated.
    var xattrs: [[CChar]: [UInt8]] = [:]

    /// The attributes of a directory that has no entry in any layer.
    static let usual = FolderAttributes()

    private init() {}

    init(of folder: OpenFile) throws(FileError) {
        var status = stat()
        guard fstat(folder.descriptor, &status) == 0 else { throw FileError("stat", "a folder of a layer") }
        (owner, group, mode) = (status.st_uid, status.st_gid, status.st_mode & 0o7777)
        // Skip attributes of the host and of overlayfs, which are not part of the layer.
        for name in try FolderAttributes.names(of: folder) where !text(name).hasPrefix("trusted.") {
            if text(name) == "security.selinux" || text(name).hasPrefix("user.overlay.") { continue }
            var value = [UInt8](repeating: 0, count: ImageStoreLimits.maximumXattrBytes)
            let count = fgetxattr(folder.descriptor, name, &value, value.count)
            if count >= 0 { xattrs[name] = Array(value.prefix(count)) }
        }
    }

    private static func names(of folder: OpenFile) throws(FileError) -> [[CChar]] {
        let room = flistxattr(folder.descriptor, nil, 0)
        guard room > 0 else { return [] }
        var names = [CChar](repeating: 0, count: room)
        let count = flistxattr(folder.descriptor, &names, room)
        guard count >= 0 else { throw FileError("list the attributes of", "a folder of a layer") }
        return names.prefix(count).split(separator: 0).map { Array($0) + [0] }
    }

    /// Applies the attributes to a directory, the owner first: changing it can clear the setuid and setgid bits.
    func set(on folder: OpenFile) throws(FileError) {
        guard fchown(folder.descriptor, owner, group) == 0 else { throw FileError("chown", "a folder of a layer") }
        guard fchmod(folder.descriptor, mode) == 0 else { throw FileError("chmod", "a folder of a layer") }
        for (name, value) in xattrs {
            let status = value.withUnsafeBytes { fsetxattr(folder.descriptor, name, $0.baseAddress, $0.count, 0) }
            guard status == 0 || errno == EOPNOTSUPP || errno == EPERM else {
                throw FileError("set \(text(name)) on", "a folder of a layer")
            }
        }
    }
}

/// The merged view of unpacked layers as overlayfs would show it, computed without mounting.
struct LowerLayers {
    enum Found {
        case folder(FolderAttributes)
        case link(target: [UInt8])
        case other
    }

    /// The layers' root directories, topmost first.
    private let roots: [OpenFile]

    init(_ paths: [String]) throws(FileError) {
        roots = try paths.map { path throws(FileError) in try OpenFile(path, O_RDONLY | O_DIRECTORY) }
    }

    /// The entry at a path whose parents are not symlinks; nil if there is none.
    func find(_ path: some Collection<[UInt8]>) throws -> Found? {
        var merged = roots
        guard let last = Array(path).last else { return try merged.first.map { .folder(try FolderAttributes(of: $0)) } }
        for component in path.dropLast() {
            guard case .folders(let next)? = try look(for: component, in: merged) else { return nil }
            merged = next
        }
        switch try look(for: last, in: merged) {
        case .folders(let folders): return try folders.first.map { .folder(try FolderAttributes(of: $0)) }
        case .link(let target): return .link(target: target)
        case .other: return .other
        case nil: return nil
        }
    }

    private enum Seen {
        case folders([OpenFile])
        case link([UInt8])
        case other
    }

    private func look(for component: [UInt8], in folders: [OpenFile]) throws -> Seen? {
        let name = nullTerminated(component)
        var merged: [OpenFile] = []
        for folder in folders {
            guard let status = TreeWriter.status(folder, name) else { continue }
            guard status.st_mode & S_IFMT == S_IFDIR else {
                // Stop at a whiteout, or at an entry that a directory in a higher layer hides.
                if !merged.isEmpty || TreeWriter.isWhiteout(folder, name) { break }
                return TreeWriter.linkTarget(folder, name).map { .link($0) } ?? .other
            }
            let inner = try OpenFile(in: folder, name, O_RDONLY | O_DIRECTORY)
            merged.append(inner)
            if TreeWriter.isOpaque(inner) { break }
        }
        return merged.isEmpty ? nil : .folders(merged)
    }

    /// Resolves a symlink target to a path without symlinks. Missing components are taken literally.
    func resolve(_ target: [UInt8], from folder: [[UInt8]]) throws -> [[UInt8]] {
        func parts(_ path: [UInt8]) -> [[UInt8]] {
            path.split(separator: UInt8(ascii: "/")).map(Array.init).filter { $0 != Array(".".utf8) }
        }
        var place = target.first == UInt8(ascii: "/") ? [] : folder
        var rest = Array(parts(target).reversed())
        var hops = 0
        while let part = rest.popLast() {
            if part == Array("..".utf8) {
                _ = place.popLast()
                continue
            }
            guard case .link(let next)? = try find(place + [part]) else {
                place.append(part)
                continue
            }
            hops += 1
            guard hops <= ImageStoreLimits.maximumPathLinkHops else {
                throw Failure(.invalidArgument, "\(TreeWriter.name(target)): too many symbolic links in the image")
            }
            if next.first == UInt8(ascii: "/") { place = [] }
            rest += parts(next).reversed()
        }
        return place
    }
}
