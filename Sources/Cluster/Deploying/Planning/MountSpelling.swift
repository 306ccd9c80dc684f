import ClusterModel

extension [Mount] {
    /// Returns the same mounts with the path spelling and order of the stored service. Docker's client keeps both as
    /// written in its file, and neither affects the tasks.
    func spelled(as stored: [Mount]) -> [Element] {
        let places = Dictionary(stored.enumerated().map { ($1.target.cleanNames, $0) }) { first, _ in first }
        let known = enumerated().map { index, mount -> (place: Int, index: Int, mount: Element) in
            guard let place = places[mount.target.cleanNames] else { return (stored.count, index, mount) }
            var mount = mount
            mount.target = stored[place].target
            if case .bind(let path, let propagation, let creates) = mount.source,
                case .bind(let source, _, _) = stored[place].source,
                source.cleanNames == path.cleanNames
            {
                mount.source = .bind(path: source, propagation: propagation, createsSource: creates)
            }
            return (place, index, mount)
        }
        return known.sorted { ($0.place, $0.index) < ($1.place, $1.index) }.map(\.mount)
    }
}

extension String {
    /// The components of an absolute path, ignoring `.` and repeated or trailing slashes.
    fileprivate var cleanNames: [Substring] { split(separator: "/").filter { $0 != "." } }
}
