import ClusterModel
package import Compose
package import DockerSchema

/// The way by which files reach a deployment, with the facts that only this way has.
package enum DeploymentWay: Sendable {
    case folder
    /// The plan is that of the files before the edit; nil if they cannot be read any more.
    case editor(original: StackPlan?)
    case commit(LastDeployment)
}

/// The facts about the deployment that has given a stack its running values. Pure.
package struct LastDeployment: Sendable {
    package enum Kind: Sendable {
        case files, commit
        /// The first commit follows, so the running values come from somebody's own environment.
        case beforeFirstCommit
    }

    var kind: Kind
    /// Nil if they are not known.
    var inputs: KnownInputs?
    /// The services as it has left them; nil if they are not known.
    var services: [Docker.ServiceSpec]?
    /// Whether the new files come with its `.env` or `--env-file`, or with a copy whose lines have the same values.
    var hasDotEnv: Bool
    /// The variables of `git follow`.
    var variables: [String: String]
    /// The inputs with which the lines of `.env` are compared; nil if the new one may be another file.
    var lines: KnownInputs?

    package init(
        _ kind: Kind, inputs: KnownInputs?, services: [Docker.ServiceSpec]? = nil, hasDotEnv: Bool = true,
        variables: [String: String] = [:]
    ) {
        self.kind = kind
        self.inputs = inputs
        self.services = services
        self.hasDotEnv = hasDotEnv
        self.variables = variables
        lines = inputs
    }

    init(before plan: StackPlan, by way: DeploymentWay, _ origin: StackOrigin) {
        let stored: KnownInputs? = origin.inputs.map(KnownInputs.init(entries:))
        switch way {
        case .commit(let known): self = known
        case .editor(let original):
            let before: KnownInputs? = original.map { KnownInputs(of: $0) }
            // The kept values of a folder stand for its `.env`.
            let isThere: Bool = plan.hasEnvFile || plan.kept?.notes.isFromBrowser != true
            self.init(.files, inputs: stored ?? before, hasDotEnv: isThere)
            lines = before
        case .folder:
            let last: FolderDeployment? = origin.folders.first
            let isSame: Bool = last?.folder == plan.command?.folder && last?.envFiles == plan.command?.envFiles
            // A pipeline may check the same file out at another path each time.
            let isCopy: Bool = stored?.hadOtherLines(than: plan) != true
            self.init(.files, inputs: stored, hasDotEnv: plan.hasEnvFile && (isSame || isCopy))
            if !isSame || last?.client != plan.command?.client { lines = nil }
        }
    }

    /// The lines of `.env` that have changed since, but have no effect because a stored variable overrides them.
    package func hiddenLines(in plan: StackPlan) -> [DeploymentLoss] {
        plan.usedStoredVariables.sorted { $0.key < $1.key }.compactMap { name, stored in
            guard let value = plan.envLines[name], value != stored, lines?.lackedLine(name, with: value) == true
            else { return nil }
            return DeploymentLoss(
                summary: "the line of \(name) in .env has changed, but the stored variable \(name) overrides it",
                remedy: "Store the new value with `swarmctl stack env set \(plan.name) \(name)=VALUE`, let the line "
                    + "apply with `swarmctl stack env rm \(plan.name) \(name)`")
        }
    }
}

extension StackOrigin {
    /// The number of folders whose last deployment a stack remembers.
    private static let rememberedFolders: Int = 8

    /// The facts that the deployment of this plan stores.
    func after(_ plan: StackPlan, by way: DeploymentWay) -> StackOrigin {
        var next: StackOrigin = self
        if case .editor(let original) = way {
            next.edits = EditedSettings(edits).adding(from: original?.settings, to: plan.settings)
            if plan.kept?.notes.isFromBrowser == true {
                next.folders = []
                next.inputs = KnownInputs(of: plan).entries
            }
            return next
        }
        next.inputs = KnownInputs(of: plan).entries
        next.edits = [:]
        if let own = plan.command {
            next.folders = Array(([own] + folders.filter { $0.folder != own.folder }).prefix(Self.rememberedFolders))
        }
        return next
    }

    /// The files that the last deployment from this folder had besides its first one, and that this one leaves out.
    ///
    /// - Parameter exists: whether a file is still there.
    func leftOutFiles(by plan: StackPlan, exists: (String) -> Bool) -> [DeploymentLoss] {
        guard let command = plan.command, let last = folders.first(where: { $0.folder == command.folder }) else {
            return []
        }
        // A symbolic link gives one folder two paths.
        func names(_ paths: [String], in deployment: FolderDeployment) -> [Substring] {
            let first: String = deployment.files.first ?? ""
            return paths.map { $0.trimmingPrefix(first[...(first.lastIndex(of: "/") ?? first.startIndex)]) }
        }
        let present: [Substring] = names(command.files, in: command)
        // Other env files replace the former ones on purpose. `LostValues` finds the lines that `.env` lacks.
        let fallsBack: Bool = command.envFiles.isEmpty && KnownInputs(entries: inputs ?? []).hadOtherLines(than: plan)
        let candidates: [String] = last.files.dropFirst() + (fallsBack ? last.envFiles : [])
        return zip(candidates, names(candidates, in: last)).compactMap { path, name in
            guard name != ".env", !present.contains(name), exists(path) else { return nil }
            return DeploymentLoss(
                summary: "the settings of \(name) would be lost, because the last deployment from this folder had "
                    + "that file, and this one leaves it out",
                remedy: "Repeat that deployment with `swarmctl stack deploy` without -c, name the file again")
        }
    }
}
