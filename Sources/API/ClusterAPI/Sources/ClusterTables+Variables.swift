import ClusterModel
import ClusterState
import SourceSchema

/// Reads and amends the ``ServiceVariables`` in a stack's newest revision.
extension ClusterTables {
    /// The variables that the stack's files took at its last deployment; nil if no client has told them.
    func variableNames(inFilesOf stack: String) -> Set<String>? {
        let procedures: [ServiceProcedure] = revisions(of: .stack(stack)).last?.procedures ?? []
        let lists: [Set<String>] = procedures.compactMap { ServiceVariables(text: $0.variableNames).named }
        return lists.isEmpty ? nil : Set(lists.joined())
    }

    /// The variables that services get as lines of `.env`. Where those are not listed, any of a service's may be one.
    func dotEnvLines(ofStack stack: String) -> Set<String> {
        let procedures: [ServiceProcedure] = revisions(of: .stack(stack)).last?.procedures ?? []
        var names: Set<String> = []
        for service in services(ofStack: stack) {
            let text: String? = procedures.first { $0.service == service.spec.name }?.variableNames
            names.formUnion(ServiceVariables(text: text).lines ?? service.spec.environmentNames)
        }
        return names
    }

    /// Notes that a user has set these variables, so that the next deployment applies them without a question.
    ///
    /// - Parameter others: changes of the same transaction, which may update the same revision.
    func changes(notingSetVariables names: Set<String>, ofStack stack: String, among others: [Change]) -> [Change] {
        guard let stored = revisions(of: .stack(stack)).last else { return others }
        var revision = stored
        var changes: [Change] = []
        for change in others {
            if case .update(.revision(let amended), _) = change, amended.id == stored.id {
                revision = amended
            } else {
                changes.append(change)
            }
        }
        for spec in stored.services {
            let index: Int? = revision.procedures.firstIndex { $0.service == spec.name }
            var procedure: ServiceProcedure = index.map { revision.procedures[$0] } ?? .init(service: spec.name)
            var variables = ServiceVariables(text: procedure.variableNames)
            // Only running values need the note, which also limits its size.
            let noted: Set<String> = names.intersection(spec.environmentNames).subtracting(variables.lines ?? [])
            if noted.isEmpty { continue }
            variables.setSinceDeployment.formUnion(noted)
            procedure.variableNames = variables.text
            if let index { revision.procedures[index] = procedure } else { revision.procedures.append(procedure) }
        }
        revision.procedures.sort { $0.service < $1.service }
        return revision == stored ? changes : changes + [.update(.revision(revision), bySpec: false)]
    }
}

extension ServiceSpec {
    fileprivate var environmentNames: Set<String> {
        Set(task.container.environment.map { line in String(line.prefix { $0 != "=" }) })
    }
}
