/// Parts of messages by which ``LegacyText`` recognizes a cause, so they cannot change.
public enum CauseText {
    /// In the message of an update's status.
    public static let canaryTakenBack = "canary taken back"

    /// The start of a task's error.
    public static let noCommand = "no command: "
    public static let postStart = "post_start: "
    /// In a task's error, around the name of an image that does not tell its HTTP port.
    public static let unclearPort = (before: "the image ", after: " exposes ")
    /// In a task's error. These are Docker's words, which `container-init` writes without this module.
    public static let programNotFound = "executable file not found in $PATH"
    /// The words after which nodes quote a hook, a probe, a health check or a backup's command, and its output.
    public static let beforeQuotes = [
        "post_start", "not ready", "unhealthy container", "command before the backup",
    ]

    /// In the message of a node's status.
    public static let certificateExpired = "certificate expired"
    public static let sharedIdentity = "this node's identity"

    /// The fault of a transfer.
    public static let sourceRemoved = "its source was removed, and may still run the tasks"

    /// The start of a warning about a service.
    public static let noVirtualIP = "for now, the service has no virtual IP"
    /// After the name of an image that the other managers have not copied.
    public static let onOneManager = " is on this manager only: "
}
