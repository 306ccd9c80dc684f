/// The location of a container's cgroup, as given by `--cgroup-parent`.
public struct CgroupParent: Hashable, Sendable {
    /// Relative to the node's cgroup root if it starts with a slash, otherwise to the cgroup of the daemon's
    /// containers.
    public let path: String

    /// Parses `/batch`, `batch`, or a systemd slice name such as `work-batch.slice`; nil if invalid.
    public init?(_ text: String) {
        let names = text.split(separator: "/")
        let isPath = names.allSatisfy { name in
            name != "." && name != ".." && name.utf8.allSatisfy { $0 > 0x20 && $0 != 0x7f }
        }
        guard isPath, !names.isEmpty else { return nil }
        guard names.count == 1, text.hasSuffix(".slice") else {
            path = (text.hasPrefix("/") ? "/" : "") + names.joined(separator: "/")
            return
        }
        // `work-batch.slice` is in `work.slice` (systemd.slice(5)).
        let parts = names[0].dropLast(6).split(separator: "-", omittingEmptySubsequences: false)
        guard parts.allSatisfy({ !$0.isEmpty }) else { return nil }
        let slices = parts.indices.map { "/" + parts[...$0].joined(separator: "-") + ".slice" }
        path = slices.joined() + "/" + CgroupParent.ownGroup
    }

    /// The cgroup that holds all containers in a slice. systemd disables the controllers that none of a slice's units
    /// needs, which drops the limits of the cgroups inside. The kernel rejects that while a child cgroup enables these
    /// controllers for its own children (cgroup-v2.rst, "Top-down Constraint").
    private static let ownGroup = "swarm"
}
