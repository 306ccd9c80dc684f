import ClusterModel
import DockerSchema
import Glibc
import LinuxSystem
public import NodeExchange
import Primitives
import TreeSync
import VolumeStore

extension BoundSource {
    func open(at path: String) throws -> SharedDescriptor {
        if isConfined { return try BackupFolder.open(path, isConfined: true) }
        return SharedDescriptor(try File.open(path, File.pathOnly))
    }

    func walk(at path: String, _ visit: (TreeVisit) throws -> Bool) throws {
        let root = try open(at: path)
        try TreeVisit.walk(root, named: path) { try !$0.isSpecial && !omitted.contains(name + $0.path) && visit($0) }
    }
}

extension TreeVisit {
    private static let entryBytes: UInt64 = 32
    /// Deeper files are opened only if they are named like a kit, because a volume may have millions.
    private static let kitDepth = 3
    private static let kitBytes: ClosedRange<UInt64> = 256...(1 << 20)

    /// The entry's size in a ``BoundTree``.
    var storedBytes: UInt64 { bytes + UInt64(path.utf8.count) + Self.entryBytes }

    /// Workers can read a backup, and a kit in it would give them the key of the state.
    func isKit() throws -> Bool {
        guard isFile, Self.kitBytes.contains(bytes), depth <= Self.kitDepth || path.hasSuffix(".kit") else {
            return false
        }
        let start = try prefix(Int(Self.kitBytes.lowerBound))
        return KitFile.beginnings.contains { start.starts(with: $0.utf8) }
    }
}

/// The methods block.
extension BoundTree {
    /// The room for files that have grown since they were measured.
    public static let largestBytes = Int(KitScope.sealedBytes) * 2

    init(reading source: BoundSource) throws {
        self.init()
        var (found, room) = ([Entry](), Self.largestBytes)
        try source.walk(at: source.name) { visit in
            if try visit.isKit() { return false }
            guard visit.storedBytes < room else { throw Errno.fileTooLarge }
            var entry = Entry()
            (entry.mode, entry.user, entry.group) = visit.ownership
            (entry.path, entry.content) = (visit.path, try visit.content(maximumBytes: room))
            room -= max(Int(visit.storedBytes), entry.content.count)
            found.append(entry)
            return true
        }
        entries = found
    }

    /// Creates the entries that this machine lacks. A worker may have chosen them, so none leads out of the source, and
    /// none runs with its owner's rights.
    ///
    /// - Parameter replaces: a file with other content gives way, and is kept under another name.
    /// - Returns: a sentence about each file with other content.
    public func install(replaces: Bool) throws -> [String] {
        let (parent, top) = ((source.name + "/..").plainPath, String(source.name.pathNames.last ?? ""))
        if source.isConfined { try ConfinedBind.prepare(parent, creates: true) } else { try File.createFolders(parent) }
        let base = AnchoredFolder(try BackupFolder.open(parent, isConfined: source.isConfined).descriptor.duplicate())
        var notes: [String] = []
        for entry in entries {
            let names = (top + entry.path).pathNames
            guard let last = names.last, !entry.path.contains("\0"),
                entry.path.isEmpty
                    ? entry.mode & S_IFMT != S_IFLNK : entry.path == entry.path.plainPath && entry.path != "/"
            else { throw Failure(.dataLoss, "it has the invalid entry \(entry.path.debugDescription)") }
            let folder = SharedDescriptor(try base.openPathWithoutLinks(names.dropLast().joined(separator: "/")))
            if let note = try entry.install(as: String(last), in: folder, replaces: replaces && !source.isConfined) {
                notes.append("This machine's former \(source.name)\(entry.path) \(note)")
            }
        }
        return notes
    }
}

extension BoundTree.Entry {
    fileprivate func install(as name: String, in folder: SharedDescriptor, replaces: Bool) throws -> String? {
        defer { withExtendedLifetime(folder) {} }
        let (path, type) = ("\(folder.descriptor.path)/\(name)", mode & S_IFMT)
        var (present, aside) = (stat(), String?.none)
        // A container that has started without its file has left an empty folder.
        if type == S_IFREG { _ = rmdir(path) }
        if lstat(path, &present) == 0 {
            guard type == S_IFREG, present.st_mode & S_IFMT == S_IFREG else { return nil }
            if present.st_size == content.count, try File.read(path, maximumBytes: content.count + 1) == content {
                return nil
            }
            guard replaces else { return "stays, and differs from the saved one" }
            aside = FolderRestore.asideSuffix
        }
        switch type {
        case S_IFLNK: try checked(symlink(String(decoding: content, as: UTF8.self), path))
        case S_IFDIR:
            try checked(mkdir(path, 0o700))
            try own(try File.open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW), keeping: 0o3777)
        default:
            let staging = "\(folder.descriptor.path)/.swarm.restoring"
            try File.remove(staging)
            let file = try File.open(staging, O_WRONLY | O_CREAT | O_EXCL, mode: 0o600)
            try file.write(all: content)
            try own(file, keeping: 0o777)
            try file.synchronize()
            if let aside { try checked(rename(path, path + aside)) }
            try checked(rename(staging, path))
        }
        return aside.map { "is now \(name)\($0)" }
    }

    private func own(_ file: borrowing OwnedDescriptor, keeping bits: UInt32) throws {
        try file.changeOwner(user: user, group: group)
        try checked(fchmod(file.number, mode & bits))
    }
}
