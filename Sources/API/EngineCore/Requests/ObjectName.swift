import ClusterModel
package import Primitives

/// Validates the names of networks, secrets and configs.
package enum ObjectName {
    /// - Parameter ends: the other characters with which the name may begin and end.
    package static func check(_ name: String, kind: String, ends: String = "") throws(Failure) {
        func isEnd(_ byte: UInt8?) -> Bool { byte.map { $0.isLetterOrDigit || ends.utf8.contains($0) } ?? false }
        let isValid =
            name.utf8.allSatisfy { $0.isLetterOrDigit || "-_.".utf8.contains($0) }
            && isEnd(name.utf8.first) && isEnd(name.utf8.last)
        guard isValid, name.utf8.count <= ModelLimits.objectNameCharacters else {
            throw Failure(
                .invalidArgument,
                "Name: invalid \(kind) name \"\(name)\": 1 to \(ModelLimits.objectNameCharacters) letters, digits "
                    + "and -_. inside")
        }
    }
}
