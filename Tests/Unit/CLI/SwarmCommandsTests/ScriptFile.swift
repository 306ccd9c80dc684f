import Glibc
import LinuxSystem
import Testing

enum ScriptFile {
    /// A child process writes the file. Otherwise processes that other tests start meanwhile could inherit the open
    /// descriptor, and the file could not be executed.
    static func write(_ text: String, to path: String) throws {
        let script = #"printf '%s\n' "$1" >"$0" && chmod 755 "$0""#
        let writer = try ChildProcess.spawn(
            try File.open("/bin/sh", O_RDONLY), arguments: ["sh", "-c", script, path, text],
            environment: ["PATH=/usr/bin:/bin"], descriptors: [0, 1, 2])
        let end = try ChildProcess.wait(writer)
        try #require(end == .exited(code: 0))
    }
}
