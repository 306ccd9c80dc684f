import Glibc
import LinuxSystem
import Primitives
import Synchronization

/// Stands in for the time zone files that compose files bind by habit. Debian 13 has no /etc/timezone, and a machine
/// in UTC needs no /etc/localtime.
enum ZoneFiles {
    private static let maximumBytes = 1 << 20
    private static let writing = Mutex(())

    /// Returns a file in `folder`; nil for other paths, if the machine has the file, or if none can be written.
    static func substitute(for path: String, in folder: String) -> String? {
        let names = path.pathNames
        // Docker leaves a folder in place of a missing source.
        guard names == ["etc", "timezone"] || names == ["etc", "localtime"],
            !File.exists(path) || File.isDirectory(path)
        else { return nil }
        let file = "\(folder)/\(names[1])"
        do {
            let content =
                names[1] == "timezone"
                ? Array("\(zoneName)\n".utf8) : try File.read("/usr/share/zoneinfo/UTC", maximumBytes: maximumBytes)
            try writing.withLock { _ in
                if (try? File.read(file, maximumBytes: maximumBytes)) == content { return }
                try File.replace(file, with: content, isDurable: false)
                chmod(file, 0o644)
            }
            return file
        } catch { return nil }
    }

    /// Empty if /etc/localtime is a copy, which has no name. Programs then read that file.
    private static var zoneName: String {
        guard !File.isDirectory("/etc/localtime"), let real = realpath("/etc/localtime", nil) else { return "Etc/UTC" }
        defer { free(real) }
        return String(cString: real).pathNames.drop { $0 != "zoneinfo" }.dropFirst().joined(separator: "/")
    }
}
