import LinuxSystem
package import Primitives

/// The binds of confined tasks. The managers allow a source by its text, and a task that can write to an allowed folder
/// could put a link there that leads anywhere. So nodes follow no link in such a source.
public enum ConfinedBind {
    /// Creates a missing source if `creates`, and explains why one cannot be bound. The supervisor resolves the source
    /// again in the same way, and mounts what it has opened.
    package static func prepare(_ source: String, creates: Bool) throws(Failure) {
        let names = source.split(separator: "/").map(String.init).filter { $0 != "." }
        if names.contains("..") {
            throw Failure(.invalidArgument, "cannot mount \(source) in a confined task: write its path without ..")
        }
        do throws(Errno) {
            let root = try AnchoredFolder(path: "/")
            do throws(Errno) {
                _ = try root.openPathWithoutLinks(source)
            } catch {
                guard error == .noSuchFile, creates else { throw error }
                try createFolders(names[...], in: root)
            }
        } catch {
            // The supervisor reports a missing source, as for other tasks.
            if error == .noSuchFile, !creates { return }
            let reason =
                error == .tooManyLinks
                ? "a part of its path is a symbolic link, which confined tasks do not follow: bind the real path"
                : error.description
            throw Failure(.failedPrecondition, "cannot mount \(source): \(reason)")
        }
    }

    /// Checks a volume that binds a folder, before anything is written to it. Another user may have mounted it, so this
    /// compares what is mounted with what the source is without links.
    static func check(_ source: String, isMountedAt folder: String) throws(Failure) {
        try prepare(source, creates: false)
        let wanted = try? FileIdentity(try AnchoredFolder(path: "/").openPathWithoutLinks(source))
        if let wanted, wanted == (try? FileIdentity(try File.open(folder, File.pathOnly))) { return }
        throw Failure(
            .failedPrecondition,
            "cannot mount \(source): its volume has mounted another folder of that name: stop the volume's other users")
    }

    private static func createFolders(_ names: ArraySlice<String>, in folder: borrowing AnchoredFolder) throws(Errno) {
        guard let name = names.first else { return }
        guard let child = try folder.createPlainFolder(name) else { throw .tooManyLinks }
        try createFolders(names.dropFirst(), in: AnchoredFolder(child))
    }
}
