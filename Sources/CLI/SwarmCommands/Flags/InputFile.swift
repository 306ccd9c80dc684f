import Compose
import LinuxSystem

/// Reads a file named on the command line. It may be a pipe, as in `-c <(envsubst <stack.yml)`.
enum InputFile {
    static func bytes(_ path: String) throws(UnreadableFile) -> [UInt8] {
        do throws(Errno) {
            return try File.read(path, maximumBytes: CommandLimits.inputFileBytes)
        } catch {
            switch error {
            case .noSuchFile: throw .isMissing
            case .isDirectory: throw .isFolder
            default: throw .other("\(error)")
            }
        }
    }
}
