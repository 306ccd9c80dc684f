import Glibc

/// Removes this process's empty cgroups when it exits. Running containers are not affected, because the kernel refuses
/// to remove a group with processes or children.
public enum EmptyCgroups {
    /// A null-terminated array of C strings, because a signal handler may touch nothing else (signal-safety(7)).
    nonisolated(unsafe) private static var folders: UnsafeMutablePointer<UnsafeMutablePointer<CChar>?>?

    /// Removes the groups on SIGTERM or SIGINT. Call once.
    ///
    /// - Parameter groups: children before their parents.
    public static func removeAtEnd(_ groups: [Cgroup]) {
        let texts = groups.flatMap(\.folders)
        let list = UnsafeMutablePointer<UnsafeMutablePointer<CChar>?>.allocate(capacity: texts.count + 1)
        for (index, text) in texts.enumerated() { (list + index).initialize(to: strdup(text)) }
        (list + texts.count).initialize(to: nil)
        folders = list
        for number in [SIGTERM, SIGINT] {
            let former = signal(number) { number in
                EmptyCgroups.remove()
                // Re-raise: the signal is delivered with its default action once this handler returns.
                signal(number, SIG_DFL)
                raise(number)
            }
            // Keep an ignored signal ignored: a shell's background job must not react to Ctrl-C.
            if unsafeBitCast(former, to: Int.self) == unsafeBitCast(SIG_IGN, to: Int.self) { signal(number, SIG_IGN) }
        }
    }

    /// Removes the groups that are empty now.
    public static func remove() {
        guard var next = folders else { return }
        while let folder = next.pointee {
            rmdir(folder)
            next += 1
        }
    }
}
