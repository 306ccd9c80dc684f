import Foundation
import Testing

enum ScriptFile {
    /// A child process writes the file. Otherwise processes that other tests start meanwhile could inherit the open
    /// descriptor, and the file could not be executed.
    static func write(_ text: String, to path: String) throws {
        let writer = Process()
        writer.executableURL = URL(fileURLWithPath: "/bin/sh")
        writer.arguments = ["-c", #"printf '%s\n' "$1" >"$0" && chmod 755 "$0""#, path, text]
        try writer.run()
        writer.waitUntilExit()
        try #require(writer.terminationStatus == 0)
    }
}
