import ArgumentParser
package import Compose
import Glibc
import Primitives
package import SwarmClient

/// The files of a Compose project, read as `stack deploy` reads them in the project's folder.
package struct ProjectSource: Codable, Hashable, Sendable {
    package var name: String
    package var folder: String
    /// Absolute paths.
    package var files: [String]
    /// Absolute paths. If empty, the `.env` next to the first file applies.
    package var envFiles: [String]
    package private(set) var profiles: [String] = []

    package init(name: String, folder: String, files: [String], envFiles: [String]) {
        (self.name, self.folder, self.files, self.envFiles) = (name, folder, files, envFiles)
    }

    /// The command that deploys the files again with the same images, as a shell takes it.
    package var deployCommand: String { "cd \(folder.shellWord) && swarmctl stack deploy \(name)" }

    /// Activates profiles until the files have all of these services. Compose's labels do not name them.
    package mutating func findProfiles(of services: Set<String>, _ engine: EngineClient) async throws {
        profiles = Self.profiles(for: services, among: try await options().profiles(stack: name, engine))
    }

    /// Prefers the profile that adds the fewest services which have no container.
    static func profiles(for services: Set<String>, among stated: [String: [String]]) -> [String] {
        func surplus(_ profile: String) -> Int {
            stated.count { !services.contains($0.key) && $0.value.contains(profile) }
        }
        var chosen: Set<String> = []
        for service in services.sorted() {
            guard let own = stated[service], chosen.isDisjoint(with: own),
                let best = own.min(by: { surplus($0) < surplus($1) })
            else { continue }
            chosen.insert(best)
        }
        return chosen.sorted()
    }

    package func plan(_ engine: EngineClient) async throws -> StackPlan {
        var plan: StackPlan = try await options().plan(stack: name, shipsFiles: false, engine) { _ in }
        plan.command?.workingFolder = folder
        return plan
    }

    private func options() throws -> ComposeOptions {
        // Many files bind `${PWD}/data`.
        setenv("PWD", folder, 1)
        return try ComposeOptions.parse(
            files.flatMap { ["-c", $0] } + envFiles.flatMap { ["--env-file", $0] }
                + profiles.flatMap { ["--profile", $0] })
    }
}
