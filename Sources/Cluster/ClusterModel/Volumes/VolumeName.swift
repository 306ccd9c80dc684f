public import Primitives

public enum VolumeName {
    /// Docker's label for anonymous volumes.
    public static let anonymousLabel = "com.docker.volume.anonymous"
    /// Names the preview that has created a volume, which its node removes once no service names it. A volume that
    /// existed before never gets this label.
    public static let previewLabel = "com.docker.stack.preview"
    /// Follows the stack's name in that of a volume that stands for a relative folder of a compose file.
    public static let folderInfix = "_folder."

    /// Validates a name, which is used as a directory name.
    public static func check(_ name: String) throws(Failure) {
        guard let first = name.utf8.first, first.isLetterOrDigit, name.utf8.count <= ModelLimits.volumeNameBytes,
            name.utf8.allSatisfy({ $0.isLetterOrDigit || "_.-".utf8.contains($0) })
        else {
            throw Failure(
                .invalidArgument,
                "\"\(name)\" is not a volume name: letters, digits, _, . and -, beginning with a letter or digit")
        }
    }
}
