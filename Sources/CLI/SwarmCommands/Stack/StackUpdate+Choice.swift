import CommandSupport
import SourceSchema
import StackClient
import SwarmClient

extension StackUpdate {
    /// Begins the update of the named services, or else of all that may take a newer image, and says what it leaves out.
    ///
    /// - Returns: their full names; empty if all are skipped.
    func begin(_ engine: EngineClient) async throws -> [String] {
        guard services.isEmpty else {
            // The findings are only for a hint, so the request may fail.
            let hint = try? await engine.imageCheck(ofStack: stack, asks: false).hintOnUnsavedData
            let names = try await engine.beginUpdate(ofStack: stack, services: services)
            if let hint { Console.warning(hint) }
            return names
        }
        // Whether an image has failed before depends on the tag's present digest.
        let check = try await withNotice("Waiting for the registries") {
            try await engine.imageCheck(ofStack: stack, asks: true)
        }
        // Without `Saved`, the findings do not say which services must be left out.
        guard check.Saved != nil else { throw engine.lacks("which services to update") }
        for row in check.Services {
            guard let reason = row.LeftOutBecause else { continue }
            Console.row("Skipping \(row.Name): \(reason)" + (row.CanUpdate ? ". To take its newer image, name it" : ""))
        }
        let chosen = check.Services.filter { $0.LeftOutBecause == nil }
        if chosen.isEmpty { return [] }
        if chosen.contains(where: \.CanUpdate), let hint = check.hintOnUnsavedData { Console.warning(hint) }
        return try await engine.beginUpdate(ofStack: stack, services: chosen.map(\.Name))
    }
}
