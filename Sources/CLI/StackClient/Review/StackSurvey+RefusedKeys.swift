import Compose
import SwarmClient

extension StackSurvey {
    /// - Throws: ``CommandFailure`` for each ``RefusedKey`` that the stack's last deployment did not have.
    func checkRefusedKeys(since last: LastDeployment, _ engine: EngineClient) async throws {
        var keys: [RefusedKey] = plan.refusedKeys.filter { last.inputs?.ignored($0) != true }
        if let first = keys.first, last.inputs?.ignored(first) == nil, !deployed.isEmpty {
            // Without a list, the kept files tell. Without those, any service that runs may have had the key.
            let known: Set<String>? = try await engine.lastPlan(ofStack: plan.name).map {
                Set($0.refusedKeys.map(\.path))
            }
            keys.removeAll { key in
                if let known { return known.contains(key.path) }
                guard let service = WrittenSetting.inService(key.path)?.key else { return true }
                return objects.service(named: "\(plan.name)_\(service)") != nil
            }
        }
        if keys.isEmpty { return }
        // A YAML alias visits the same position again.
        var places: Set<Place> = []
        let lines: [String] = keys.map(\.error).filter { places.insert($0.place).inserted }.map(\.description)
        throw CommandFailure((["nothing was deployed: correct or remove these keys"] + lines).joined(separator: "\n"))
    }
}
