package import AccessSchema
package import ClusterModel
package import DockerSchema
package import SwarmClient

extension EngineClient {
    /// - Returns: the stack's current revision number; 0 if it has no services.
    package func rememberStack(_ name: String) async throws -> UInt64 {
        try await post(["stacks", name, "revisions"], as: Docker.RevisionNumber.self).Number
    }

    /// - Parameter number: nil for the latest revision that differs from the current state.
    /// - Returns: the number of the restored revision.
    package func rollBackStack(_ name: String, to number: UInt64?) async throws -> UInt64 {
        let query = number.map { [("to", String($0))] } ?? []
        return try await post(["stacks", name, "rollback"], query, as: Docker.RevisionNumber.self).Number
    }

    /// - Parameter revision: nil for the current files, or the last ones of a removed stack.
    package func keptFiles(ofStack name: String, revision: UInt64? = nil) async throws -> KeptFilesView {
        try await post(["stacks", name, "files", "read"], revision.map { [("revision", String($0))] } ?? [])
    }

    /// Deletes the files that a removed stack has left. A stack with services keeps its files.
    ///
    /// - Returns: whether there were any.
    package func removeLastFiles(ofStack name: String) async throws -> Bool {
        do {
            try await send("DELETE", ["stacks", name, "files"])
            return true
        } catch let failure as CommandFailure where failure.isMissing {
            return false
        }
    }

    /// Has the managers forget the files of the stack's newest revision.
    func removeCurrentFiles(ofStack name: String) async throws {
        do {
            try await send("DELETE", ["stacks", name, "files"], [("current", "1")])
        } catch let failure as CommandFailure where failure.isMissing {
            // For 0.9.0: its daemon ignores `current`, and finds no files of a removed stack.
        }
    }

    /// The hooks and conditions of the stack's services; empty if it has no revisions.
    package func procedures(ofStack name: String) async throws -> [ServiceProcedure] {
        do {
            let revisions: [AccessJSON.Revision] = try await get(["stacks", name, "revisions"])
            return try (revisions.first?.Procedures ?? []).map { try $0.procedure() }
        } catch let failure as CommandFailure where failure.isMissing {
            return []
        }
    }

    /// The service specs of all revisions of the stack.
    package func rememberedSpecs(ofStack name: String) async throws -> [Docker.ServiceSpec] {
        do {
            return try await revisions(ofStack: name).flatMap(\.Services)
        } catch let failure as CommandFailure where failure.isMissing {
            return []
        }
    }

    /// Newest first.
    package func revisions(ofStack name: String) async throws -> [Docker.Revision] {
        try await get(["stacks", name, "revisions"])
    }

    /// Newest first.
    package func revisions(ofService name: String) async throws -> [Docker.Revision] {
        try await get(["services", name, "revisions"])
    }
}
