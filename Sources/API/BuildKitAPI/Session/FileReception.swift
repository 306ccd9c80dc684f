import Archives
import Dockerfile
import FoundationEssentials
import NIOCore
import Primitives

/// Converts a directory, as BuildKit clients send it, to tar entries.
///
/// The client lists the files and sends the contents of the requested ones, several at a time. Small files are
/// prefetched, so that the connection's latency is paid once and not per file.
struct FileReception {
    /// The result of processing a packet.
    struct Answer {
        var requests: [UInt32] = []
        var archive = ByteBuffer()
        /// Files that were listed as non-empty but arrived empty, which is how clients send unreadable or deleted
        /// files. They are omitted from the archive.
        var unread: [String] = []
        /// Whether the archive is complete. The client then waits for an `end` packet.
        var isComplete = false
    }

    /// Go's `os.FileMode`.
    enum Mode {
        static let folder: UInt32 = 1 << 31
        static let link: UInt32 = 1 << 27
        static let pipe: UInt32 = 1 << 25
        static let setUser: UInt32 = 1 << 23
        static let setGroup: UInt32 = 1 << 22
        static let sticky: UInt32 = 1 << 20
        /// The type bits of everything but regular files.
        static let kinds: UInt32 = folder | link | pipe | 1 << 26 | 1 << 24 | 1 << 21 | 1 << 19

        private static let special = [(setUser, UInt32(0o4000)), (setGroup, 0o2000), (sticky, 0o1000)]

        /// Converts to Linux permission bits.
        static func permissions(_ mode: UInt32) -> UInt32 {
            special.reduce(mode & 0o777) { mode & $1.0 == 0 ? $0 : $0 | $1.1 }
        }

        static func of(_ permissions: UInt32) -> UInt32 {
            special.reduce(permissions & 0o777) { permissions & $1.1 == 0 ? $0 : $0 | $1.0 }
        }
    }

    private struct Member {
        var id: UInt32
        var status: BuildKitFileStatus

        var isFile: Bool { status.mode & Mode.kinds == 0 && status.link.isEmpty }
        var isSmall: Bool { status.size <= BuildKitLimits.smallFileBytes }
    }

    /// The received content of a requested file.
    private struct Content {
        var pieces: [Data] = []
        var bytes: Int64 = 0
        var isComplete = false
    }

    /// Prepended to each path in the archive. Empty, or ends with a slash.
    private let prefix: String
    let reading: String
    /// Matching files are neither requested nor written.
    private let ignored: IgnoreRules
    private var members = CircularBuffer<Member>()
    /// The number of leading `members` that `ask` has already processed.
    private var asked = 0
    private var contents: [UInt32: Content] = [:]
    private var aheadBytes: Int64 = 0
    private var count: UInt32 = 0
    private var isListed = false
    /// The bytes still missing from a large file whose header is written.
    private var missing: Int64?
    private var unread: Set<String> = []

    /// - Parameters:
    ///   - name: the directory's name, for error messages.
    ///   - rules: ignore rules that were not sent to the client.
    init(_ name: String, prefix: String = "", ignoring rules: IgnoreRules = IgnoreRules()) {
        reading = name
        self.prefix = prefix
        ignored = rules
    }

    mutating func take(_ packet: BuildKitPacket) throws(Failure) -> Answer {
        var answer = Answer()
        switch packet.kind {
        case .status where packet.hasStatus: try add(packet.status)
        case .status: isListed = true
        case .data: try add(packet.data, of: packet.id, to: &answer)
        case .error:
            throw Failure(.invalidArgument, "cannot read \(reading): \(String(decoding: packet.data, as: UTF8.self))")
        case .request, .end, .UNRECOGNIZED:
            throw Failure(.invalidArgument, "the client has sent something else than files of \(reading)")
        }
        try write(to: &answer)
        ask(&answer)
        answer.isComplete = isListed && members.isEmpty
        return answer
    }

    private mutating func add(_ status: BuildKitFileStatus) throws(Failure) {
        guard !isListed, count < BuildKitLimits.files else {
            throw Failure(.invalidArgument, "\(reading) has more than \(BuildKitLimits.files) files")
        }
        let parts = status.path.split(separator: "/", omittingEmptySubsequences: false)
        guard status.size >= 0, !status.path.utf8.contains(0), !status.link.utf8.contains(0),
            parts.allSatisfy({ !["", ".", ".."].contains($0) })
        else { throw Failure(.invalidArgument, "\"\(status.path)\" is no path in \(reading)") }
        if !isIgnored(status) {
            var member = Member(id: count, status: status)
            // A hard link to an ignored file becomes a regular file.
            if status.mode & Mode.kinds == 0, ignored.excludes(status.link) { member.status.link = "" }
            members.append(member)
        }
        count += 1
    }

    private func isIgnored(_ status: BuildKitFileStatus) -> Bool {
        let isFolder = status.mode & Mode.folder != 0
        return ignored.excludes(status.path) && !(isFolder && ignored.mayKeep(below: status.path))
    }

    // MARK: Contents

    private mutating func add(_ data: Data, of id: UInt32, to answer: inout Answer) throws(Failure) {
        guard var content = contents[id], !content.isComplete, let first = members.first else {
            throw Failure(.invalidArgument, "the client has sent a file of \(reading) that it was not asked for")
        }
        content.isComplete = data.isEmpty
        if first.id == id, !first.isSmall {
            if data.isEmpty, missing == nil {
                contents[id] = content
                return
            }
            // The file may have grown since it was listed. Truncate it to the listed size.
            let wanted = data.prefix(Int(clamping: missing ?? first.status.size))
            if missing == nil { answer.archive.writeBytes(header(of: first.status, size: first.status.size)) }
            missing = (missing ?? first.status.size) - Int64(wanted.count)
            answer.archive.writeBytes(wanted)
        } else {
            content.bytes += Int64(data.count)
            guard content.bytes <= 2 * BuildKitLimits.smallFileBytes else {
                throw Failure(.unavailable, "a file of \(reading) grows while it is sent: build again")
            }
            if !data.isEmpty { content.pieces.append(data) }
        }
        contents[id] = content
    }

    /// Writes the next entries, as far as their content has arrived.
    private mutating func write(to answer: inout Answer) throws(Failure) {
        while let member = members.first {
            if member.isFile {
                guard let content = contents[member.id], content.isComplete else { return }
                if member.isSmall {
                    aheadBytes -= member.status.size
                    if content.bytes == 0, member.status.size > 0 {
                        leaveOut(member, &answer)
                    } else {
                        answer.archive.writeBytes(header(of: member.status, size: content.bytes))
                        for piece in content.pieces { answer.archive.writeBytes(piece) }
                        answer.archive.writeRepeatingByte(0, count: TarEntry.padding(content.bytes))
                    }
                } else if missing == nil {
                    leaveOut(member, &answer)
                } else {
                    guard missing == 0 else {
                        throw Failure(
                            .unavailable,
                            "\(member.status.path) in \(reading) has changed while it was sent: build again")
                    }
                    missing = nil
                    answer.archive.writeRepeatingByte(0, count: TarEntry.padding(member.status.size))
                }
                contents[member.id] = nil
            } else if unread.contains(member.status.link), member.status.mode & Mode.kinds == 0 {
                leaveOut(member, &answer)
            } else if let header = header(of: member.status) {
                answer.archive.writeBytes(header)
            }
            members.removeFirst()
            asked = max(0, asked - 1)
        }
    }

    private mutating func leaveOut(_ member: Member, _ answer: inout Answer) {
        unread.insert(member.status.path)
        answer.unread.append(member.status.path)
    }

    /// Requests the next files: small ones in batches, a large one only when it is next in the archive.
    private mutating func ask(_ answer: inout Answer) {
        let waiting = members.count - asked
        guard
            asked == 0
                || contents.count <= BuildKitLimits.aheadFiles / 2 && aheadBytes <= BuildKitLimits.aheadBytes / 2,
            isListed || waiting >= BuildKitLimits.aheadFiles / 2
        else { return }
        while asked < members.count {
            let member = members[members.index(members.startIndex, offsetBy: asked)]
            if member.isFile {
                if member.isSmall {
                    guard contents.count < BuildKitLimits.aheadFiles, aheadBytes < BuildKitLimits.aheadBytes else {
                        return
                    }
                    aheadBytes += member.status.size
                } else {
                    guard asked == 0 else { return }
                }
                contents[member.id] = Content()
                answer.requests.append(member.id)
            }
            asked += 1
        }
    }

    // MARK: The archive

    private func header(of status: BuildKitFileStatus, size: Int64) -> [UInt8] { header(status, .file, size: size) }

    /// The header of an entry without content; nil for sockets, which tar cannot store, and for devices.
    private func header(of status: BuildKitFileStatus) -> [UInt8]? {
        switch status.mode & Mode.kinds {
        case Mode.folder: header(status, .folder)
        case Mode.link: header(status, .link(to: status.link))
        case Mode.pipe: header(status, .pipe)
        case 0: header(status, .hardLink(to: prefix + status.link))
        default: nil
        }
    }

    private func header(_ status: BuildKitFileStatus, _ kind: TarEntry.Kind, size: Int64 = 0) -> [UInt8] {
        var entry = TarEntry(
            path: prefix + status.path, kind: kind, mode: Mode.permissions(status.mode), user: status.user,
            group: status.group, sizeBytes: size, modified: status.modifiedNanoseconds / 1_000_000_000)
        // Drop the `system.` attributes: access control lists name users of the client's machine, and would replace the
        // file's mode. The code that unpacks the archive decides which other attributes go into an image.
        if kind == .file {
            entry.attributes = status.attributes.filter { !$0.key.hasPrefix("system.") }.mapValues { Array($0) }
        }
        return entry.header
    }
}
