package import SourceSchema
package import SwarmClient

extension EngineClient {
    /// - Parameter asks: whether the manager asks the registries now. Otherwise it answers with the stored findings.
    package func imageCheck(ofStack stack: String?, asks: Bool) async throws -> ImageCheck {
        let (path, query) = (["swarm", "outdated"], stack.map { [("stack", $0)] } ?? [])
        return asks ? try await post(path, query, as: ImageCheck.self) : try await get(path, query, as: ImageCheck.self)
    }

    /// - Parameter interval: `hourly`, `daily`, `weekly` or `off`.
    package func scheduleImageCheck(_ interval: String) async throws {
        try await send("PUT", ["swarm", "outdated"], [("check", interval)])
    }

    /// - Returns: the full names of the services.
    package func beginUpdate(ofStack name: String, services: [String]) async throws -> [String] {
        try await post(["stacks", name, "update"], services.map { ("service", $0) })
    }
}

extension ImageCheck {
    /// The hint about the data that an update does not protect; nil if there is none.
    package var hintOnUnsavedData: String? {
        guard let names = Unsaved, !names.isEmpty else { return nil }
        return "an image update makes no backup of \(names.joined(separator: ", ")), and no rollback undoes what a new "
            + "image does to data. Use x-backup or `swarmctl kit create`, or write `x-backup: false` if none is needed"
    }
}
