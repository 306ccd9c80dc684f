import CFanotify
import Glibc
import LinuxSystem
import Primitives

/// Reports writes to files together with the mount through which each went (fanotify(7)), which inotify cannot.
final class WriteWatch: Sendable {
    struct Write: Hashable, Sendable {
        /// See ``OpenFile/key()``.
        let file: String
        /// The file's folder, as the writer's mount namespace names it.
        let folder: String
        let mountID: Int
    }

    /// Each event that is read takes a descriptor.
    private static let eventsPerRead: Int = 64
    /// The kernel's limit of queued events. It ends a batch although a writer goes on.
    private static let batchEventsMax: Int = 16_384

    /// Closing also shows a new empty file, and writes through a memory mapping.
    private static let mountEvents: UInt64 = UInt64(FAN_MODIFY | FAN_CLOSE_WRITE)

    private let group: OwnedDescriptor

    init() throws(Errno) {
        let flags = UInt32(FAN_CLASS_NOTIF | FAN_CLOEXEC | FAN_NONBLOCK)
        let number = try checked(fanotify_init(flags, UInt32(O_RDONLY | O_NONBLOCK | O_CLOEXEC)))
        group = OwnedDescriptor(adopting: number)
    }

    /// Watches a file, which a program may keep open for ever, and its folder, where a replacement is written.
    func add(_ path: String) throws(Errno) {
        try mark(FAN_MARK_ADD, FAN_MODIFY, path)
        try mark(FAN_MARK_ADD, FAN_CLOSE_WRITE | FAN_EVENT_ON_CHILD, OpenFile.folder(of: path))
    }

    /// Ends the watch of a file, and of its folder unless one of the `others` is there. A deleted one has no mark.
    func remove(_ path: String, keeping others: Set<String>) {
        if others.contains(path) { return }
        try? mark(FAN_MARK_REMOVE, FAN_MODIFY, path)
        let folder = OpenFile.folder(of: path)
        if others.contains(where: { OpenFile.folder(of: $0) == folder }) { return }
        try? mark(FAN_MARK_REMOVE, FAN_CLOSE_WRITE | FAN_EVENT_ON_CHILD, folder)
    }

    /// Watches all files of the mount through which the file was opened, until ``takeWrittenMounts()`` returns it.
    func add(mountOf file: consuming OwnedDescriptor) throws(Errno) {
        try checked(fanotify_mark(group.number, UInt32(FAN_MARK_ADD | FAN_MARK_MOUNT), Self.mountEvents, -1, file.path))
    }

    private func mark(_ action: Int32, _ events: Int32, _ path: String) throws(Errno) {
        try checked(fanotify_mark(group.number, UInt32(action | FAN_MARK_DONT_FOLLOW), UInt64(events), -1, path))
    }

    /// Blocks until a write is queued, or for at most `milliseconds`.
    func awaitWrite(milliseconds: Int32) -> Bool {
        var request = pollfd(fd: group.number, events: Int16(POLLIN), revents: 0)
        return poll(&request, 1, milliseconds) > 0
    }

    /// Empties the queue.
    func takeWrites() -> [Write] {
        var writes: [Write] = []
        takeEvents { descriptor in
            let file = OpenFile(OwnedDescriptor(adopting: descriptor))
            guard let key = try? file.key(), let path = file.path, let mountID = file.mountID else { return }
            writes.append(Write(file: key, folder: OpenFile.folder(of: path), mountID: mountID))
        }
        return writes
    }

    /// Empties the queue, and ends the watch of the mounts that it names.
    func takeWrittenMounts() -> Set<Int> {
        var mounts: Set<Int> = []
        takeEvents { descriptor in
            _ = fanotify_mark(group.number, UInt32(FAN_MARK_REMOVE | FAN_MARK_MOUNT), Self.mountEvents, descriptor, nil)
            if let id = OpenFile(OwnedDescriptor(adopting: descriptor)).mountID { mounts.insert(id) }
        }
        return mounts
    }

    /// - Parameter take: closes the descriptor of the written file.
    private func takeEvents(_ take: (Int32) -> Void) {
        var events = [fanotify_event_metadata](repeating: fanotify_event_metadata(), count: Self.eventsPerRead)
        for _ in 0..<Self.batchEventsMax / Self.eventsPerRead {
            let bytes = events.withUnsafeMutableBytes { Glibc.read(group.number, $0.baseAddress, $0.count) }
            // The kernel drops an event whose file it cannot open, and reports that as an error.
            if bytes < 0, errno == EAGAIN { break }
            for event in events.prefix(max(bytes, 0) / MemoryLayout<fanotify_event_metadata>.size) where event.fd >= 0 {
                take(event.fd)
            }
        }
    }
}
