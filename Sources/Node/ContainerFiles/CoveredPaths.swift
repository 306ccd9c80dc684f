import Primitives

/// The paths at which a container has a mount that its ``TreeView`` lacks. The container would never see a file that is
/// written there.
struct CoveredPaths: Sendable {
    enum Cover: Sendable {
        case kernel
        /// A tmpfs of a container that does not run.
        case memory
    }

    /// In mount order, without symlinks. A mount that the view has too has no cover.
    var mounts: [(path: String, cover: Cover?)] = []

    /// - Parameter path: absolute, without symlinks.
    func check(_ path: String) throws(Failure) {
        let inner = path + "/"
        guard let mount = mounts.last(where: { inner.utf8.starts(with: ($0.path + "/").utf8) }), let cover = mount.cover
        else { return }
        let reason =
            switch cover {
            case .kernel: "`cp` does not reach the container's \(mount.path). Write the file with `exec -i`"
            case .memory: "\(mount.path) is a tmpfs, which is empty at each start. Start the container first"
            }
        throw Failure(.invalidArgument, "cannot copy to \(path): \(reason)")
    }
}

extension TreeView {
    func coveredPaths(of tree: ContainerTree) -> CoveredPaths {
        var covered = CoveredPaths()
        if tree.process != nil {
            for path in detached { covered.mounts.append((path, .kernel)) }
            return covered
        }
        func add(_ paths: [String], _ cover: CoveredPaths.Cover?) {
            // Nothing can be copied through a loop of symlinks either.
            for path in paths { covered.mounts.append(((try? resolve(ContainerPath(path))) ?? path, cover)) }
        }
        add(RuntimeMountPoints.kernelFolders, .kernel)
        add(tree.memoryMounts, .memory)
        add(tree.mounts.map(\.target), nil)
        covered.mounts.sort { $0.path.utf8.count < $1.path.utf8.count }
        return covered
    }
}
