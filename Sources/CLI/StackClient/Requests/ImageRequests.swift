package import AsyncHTTPClient
package import ClusterModel
import DockerSchema
import NIOCore
import Primitives
package import SwarmClient

extension EngineClient {
    /// Pushes an image, and prints the progress to standard error.
    package func push(
        _ image: String, _ credentials: RegistryChoice, isQuiet: Bool
    ) async throws {
        let (repository, tag) = ImageText.split(image)
        let body = try await stream(
            "POST", ["images", repository, "push"], [("tag", tag == "<none>" ? "latest" : tag)],
            headers: try credentials.ownHeaders(for: image))
        try await ProgressLines.print(body, isQuiet: isQuiet, toError: true, to: output)
    }

    /// Pushes an image without a registry in its name to the cluster, even if the user is logged in to Docker Hub.
    package func pushToCluster(_ image: String) async throws {
        let (repository, tag) = ImageText.split(image)
        let query = [("tag", tag == "<none>" ? "latest" : tag), ("registry", "cluster")]
        let body = try await stream("POST", ["images", repository, "push"], query)
        do { try await ProgressLines.print(body, isQuiet: true, toError: true, to: output) } catch let failure
            as CommandFailure
            where failure.cause == .imageOnOneManager
        {
            // Tasks can still pull it from this node.
            output.warning(failure.message)
        }
    }

    /// Returns the name of a pushed image with its digest.
    package func pin(_ image: String) async throws -> (image: String, platform: Platform) {
        let built = try await get(["images", image, "json"], as: Docker.Image.self)
        let repository = ImageText.split(image).repository
        let digest = built.RepoDigests.first { $0.hasPrefix(repository + "@") }?.split(separator: "@").last
        guard let digest else { throw CommandFailure("the image \(image) was built, but has no digest: deploy again") }
        return ("\(image)@\(digest)", Platform(architecture: built.Architecture, os: built.Os))
    }
}

/// Prints a progress stream of JSON lines.
package enum ProgressLines {
    /// - Throws: ``CommandFailure`` with the error that a line carries.
    package static func print(
        _ body: HTTPClientResponse.Body, isQuiet: Bool, toError: Bool = false, to output: CommandOutput = .standard
    ) async throws {
        var rest: [UInt8] = []
        for try await piece in body {
            rest.append(contentsOf: piece.readableBytesView)
            while let end = rest.firstIndex(of: UInt8(ascii: "\n")) {
                try show(rest[..<end], isQuiet, toError, output)
                rest.removeSubrange(...end)
            }
        }
        try show(rest[...], isQuiet, toError, output)
    }

    private static func show(_ line: ArraySlice<UInt8>, _ isQuiet: Bool, _ toError: Bool, _ output: CommandOutput)
        throws
    {
        guard line.contains(where: { $0 > UInt8(ascii: " ") }) else { return }
        let progress = try DockerJSON.decode(Docker.Progress.self, answer: line)
        if let error = progress.error {
            var failure = CommandFailure(error)
            failure.statedCause = progress.Cause?.model
            throw failure
        }
        guard !isQuiet else { return }
        let print = toError ? output.error : output.line
        let isTerminal = toError ? output.isErrorTerminal : output.isTerminal
        if let text = progress.stream { print(text.withoutOuterNewlines) }
        guard let status = progress.status else { return }
        // Byte-level progress is shown only on terminals.
        if let detail = progress.progressDetail, let current = detail.current {
            guard isTerminal else { return }
            let total = detail.total.map { "/" + Humanize.size($0) } ?? ""
            output.status("\(progress.id ?? ""): \(status) \(Humanize.size(current))\(total)", toError: toError)
        } else {
            if isTerminal { output.status("", toError: toError) }
            print(progress.id.map { "\($0): \(status)" } ?? status)
        }
    }
}
