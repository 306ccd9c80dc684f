import Archives
import Primitives

/// An archive's files in the order that BuildKit clients expect: directories before their contents, siblings sorted
/// bytewise. The first of several hard links carries the file. Hard links to a symlink are each listed as a symlink.
struct FolderListing {
    let statuses: [BuildKitFileStatus]
    /// The number under which the client requests each file's content, by archive path.
    private let numbers: [String: UInt32]

    init(_ entries: [TarEntry]) {
        var files: [String: (path: String, entry: TarEntry)] = [:]
        for entry in entries {
            let path = FolderListing.path(entry.path)
            if !path.isEmpty { files[path] = (path, entry) }
        }
        let sorted = files.values.sorted { a, b in
            a.path.split(separator: "/").lexicographicallyPrecedes(b.path.split(separator: "/")) {
                $0.utf8.lexicographicallyPrecedes($1.utf8)
            }
        }
        var statuses: [BuildKitFileStatus] = []
        var numbers: [String: UInt32] = [:]
        var first: [String: String] = [:]
        for (path, entry) in sorted {
            var status = BuildKitFileStatus()
            status.path = path
            status.mode = FileReception.Mode.of(entry.mode)
            status.modifiedNanoseconds = entry.modified * 1_000_000_000
            var origin = path
            if case .hardLink(let target) = entry.kind { origin = FolderListing.path(target) }
            let file = files[origin]?.entry
            switch file?.kind {
            case .folder: status.mode |= FileReception.Mode.folder
            case .link(let target):
                status.mode |= FileReception.Mode.link
                status.link = target
            case .file:
                if let earlier = first[origin] {
                    status.link = earlier
                } else {
                    first[origin] = path
                    numbers[origin] = UInt32(statuses.count)
                    status.size = file?.sizeBytes ?? 0
                }
            // Skip special files such as devices, which matter only when the image runs, and hard links without a
            // target.
            case .other, .hardLink, nil: continue
            }
            statuses.append(status)
        }
        self.statuses = statuses
        self.numbers = numbers
    }

    /// The number under which the client requests the entry's content; nil unless it is a regular file.
    func number(of entry: TarEntry) -> UInt32? {
        guard case .file = entry.kind else { return nil }
        return numbers[FolderListing.path(entry.path)]
    }

    private static func path(_ text: String) -> String {
        text.split(separator: "/").filter { $0 != "." }.joined(separator: "/")
    }
}
