import Glibc
import LinuxSystem

/// The files of the access log, named like those of a container's log: `PATH`, and the older `PATH.1` and so on.
package struct AccessLogFile: Sendable {
    package let path: String
    var maximumBytes: Int

    package init(path: String, maximumBytes: Int = AccessLogLimits.fileBytes) {
        self.path = path
        self.maximumBytes = maximumBytes
    }

    /// Writes all of these whole lines, or none. Blocks. It opens the file each time, so users may delete it.
    func append(_ lines: [UInt8]) throws(Errno) {
        if let slash = path.lastIndex(of: "/") { try File.createFolders(String(path[..<slash]), mode: 0o700) }
        if try write(lines) { return }
        for number in (1..<AccessLogLimits.files).reversed() {
            let newer = number == 1 ? path : "\(path).\(number - 1)"
            if File.exists(newer) { try checked(rename(newer, "\(path).\(number)")) }
        }
        _ = try write(lines)
    }

    /// - Returns: false if the file is full, or ends within a line, as it may after a power failure.
    private func write(_ lines: [UInt8]) throws(Errno) -> Bool {
        let file = try File.open(path, O_RDWR | O_CREAT | O_APPEND, mode: 0o600)
        let size = try checked(lseek(file.number, 0, SEEK_END))
        if size > 0 {
            let last = try file.read(upTo: 1, at: size - 1)
            if size + lines.count > maximumBytes || last != [UInt8(ascii: "\n")] { return false }
        }
        do throws(Errno) { try file.write(all: lines) } catch {
            _ = ftruncate(file.number, size)
            throw error
        }
        return true
    }
}
