import ClusterModel
package import EnginePorts
package import Primitives

extension ImageTransfer {
    /// Returns `NAME:TAG`, or `NAME@DIGEST` if `tag` is a digest. `tag` overrides a tag in `name`.
    package static func reference(_ name: String, tag: String?) -> String {
        // Docker clients may leave a trailing colon when there is no tag.
        let name = name.hasSuffix(":") ? String(name.dropLast()) : name
        guard let tag else { return name }
        let digest = name.firstIndex(of: "@").map { name[$0...] } ?? ""
        var repository = name.dropLast(digest.count)
        if let colon = repository.lastIndex(of: ":"), !repository[colon...].contains("/") {
            repository = repository[..<colon]
        }
        return tag.contains(":") ? "\(repository)@\(tag)" : "\(repository):\(tag)\(digest)"
    }
}

extension APIImagePlatform {
    /// Parses `ARCHITECTURE` or `linux/ARCHITECTURE[/VARIANT]`. The variant is ignored.
    package init(_ text: String) throws(Failure) {
        let parts = text.lowercased().split(separator: "/", omittingEmptySubsequences: false).map(String.init)
        let names = ["x86_64": "amd64", "x86-64": "amd64", "aarch64": "arm64"]
        let architecture = parts.count > 1 ? parts[1] : parts[0]
        let os = parts.count > 1 ? parts[0] : "linux"
        guard (1...3).contains(parts.count), parts.allSatisfy({ !$0.isEmpty }), os == "linux", parts != ["linux"] else {
            throw Failure(
                .invalidArgument, "platform: invalid platform \"\(text)\": use one such as linux/amd64")
        }
        self.init(architecture: names[architecture] ?? architecture, os: os)
    }
}

extension ImagePort {
    /// nil if there is no such image.
    package func localImage(_ name: String) async throws -> ImageRecord? {
        do {
            return try await inspect(name)
        } catch let failure as Failure where [.notFound, .invalidArgument].contains(failure.code) { return nil }
    }
}
