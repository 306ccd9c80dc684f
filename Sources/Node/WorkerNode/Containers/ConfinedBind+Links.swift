public import ClusterModel
public import VolumeStore

extension ConfinedBind {
    private static let zoneFiles: [[Substring]] = [["etc", "localtime"], ["etc", "timezone"]]
    private static let zoneFolder: [Substring] = ["usr", "share", "zoneinfo"]

    /// Whether links in a bind's source are followed. Time zone files are links on most hosts, and only root changes
    /// them. Docker's socket is replaced by a path of the daemon.
    public static func followsLinks(in source: String, isReadOnly: Bool, of spec: TaskSpec) -> Bool {
        guard spec.isConfined, !APISockets.isSocket(source) else { return true }
        let names = source.split(separator: "/")
        return isReadOnly && !names.contains("..") && (zoneFiles.contains(names) || names.starts(with: zoneFolder))
    }
}
