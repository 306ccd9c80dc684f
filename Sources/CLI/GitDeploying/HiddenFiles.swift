import ClusterModel
import Compose
import NodeExchange
import Primitives
import SourceSchema
import StackClient

/// A commit's files in a bound folder that has become a volume. No container gets them.
struct HiddenFiles {
    private static let mark = "hidden "

    private var service: String
    private var bind: RelativeBind
    /// Not empty, with paths relative to the folder.
    private var files: [CommitTree.Entry]

    /// - Parameters:
    ///   - written: the plan as the files state it.
    ///   - placed: the same plan with its volumes.
    static func all(written: StackPlan, placed: StackPlan, _ tree: CommitTree, _ checkout: Checkout) -> [HiddenFiles] {
        let sources = Set(written.services.flatMap(\.relativeBinds).map(\.path.pathNames))
        var found: [String: HiddenFiles] = [:]
        for (service, rest) in zip(written.services, placed.services) {
            for bind in service.relativeBinds where !rest.relativeBinds.contains(bind) {
                // The remedy needs a mount point, which only a writable mount can get.
                let writes = service.spec.task.container.mounts.contains { $0.target == bind.target && !$0.readOnly }
                guard found[bind.path] == nil || writes, let real = try? checkout.resolve(bind.path) else { continue }
                let base = bind.path.pathNames
                let inner = sources.filter { $0.count > base.count && $0.starts(with: base) }
                let files = tree.entries(below: real == checkout.root ? "" : checkout.shown(real)).filter { entry in
                    let names = base + entry.path.pathNames
                    return !entry.isFolder && !PathState.placeholders.contains(String(names.last ?? ""))
                        && !inner.contains { names.starts(with: $0) }
                }
                if !files.isEmpty {
                    found[bind.path] = HiddenFiles(service: service.spec.name, bind: bind, files: files)
                }
            }
        }
        return found.sorted { $0.key < $1.key }.map(\.value)
    }

    /// The entries among ``CommitReport/UnsetVariables``. The first one tells that the others are complete.
    static func entries(of all: [HiddenFiles]) -> [String] { [mark] + all.map(\.entry) }

    private var entry: String {
        let texts = [bind.writtenPath] + files.flatMap { [$0.path, $0.object] }
        return Self.mark + CommitBuilds.digest(of: Array(texts.joined(separator: "\0").utf8))
    }

    /// - Returns: nil if the deployed commit has the same files, or may have: versions before 0.8.0 have not stored that.
    func loss(since baseline: CommitBaseline?) -> DeploymentLoss? {
        let known = baseline?.UnsetVariables ?? []
        guard !known.contains(entry), baseline?.Revision == nil || known.contains(Self.mark) else { return nil }
        let (path, more) = (
            "\(bind.writtenPath)/\(files[0].path)", files.count > 1 ? " and \(files.count - 1) more" : ""
        )
        return DeploymentLoss(
            summary: "the repository's files would not reach the volume at \(bind.target) of service \(service)",
            remedy: "\(bind.place.lineDescription): the volume hides \(path)\(more). Remove such files from the "
                + "repository, or add a bind for each, as in `\(path):\(bind.target.plainPath)/\(files[0].path):ro`")
    }
}
