/// The limits of this module and of the exported metrics.
public enum TelemetryLimits {
    /// Maximum size of a label value; longer ones are truncated.
    static let labelBytes = 512
    /// Maximum number of a container's own labels that are exported. Docker's labels take priority.
    public static let containerLabels = 32
    /// Maximum number of running containers with their own series.
    public static let containers = 1_000
    /// Maximum number of services, and of nodes, with their own series.
    public static let services = 1_000
    public static let nodes = 1_000
    /// Maximum number of volumes with series for their backups and standby copies.
    public static let volumes = 2_000
    /// Maximum number of hosts with a series for their certificate.
    public static let hosts = 2_000
    /// Maximum number of problems with their own series.
    public static let problems = 2_000
}
