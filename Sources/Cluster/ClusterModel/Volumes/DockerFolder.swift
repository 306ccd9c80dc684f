import Primitives

/// The folders of Docker's own state, which monitors and log collectors bind. A node that lacks one mounts an empty,
/// read-only folder in its place.
public enum DockerFolder {
    private static let paths = ["", "containers", "image", "overlay2"].map { "/var/lib/docker/\($0)".pathNames }

    public static func isOne(_ path: String) -> Bool { paths.contains(path.pathNames) }
}
