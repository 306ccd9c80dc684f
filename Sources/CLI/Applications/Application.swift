import AccessSchema
import ClusterModel
package import Compose
import DockerSchema
import Operations
import Primitives
import StackClient
package import SwarmClient

/// A template as a stack that can be deployed. It is read like kept files: no file or variable of this machine has a
/// part in it. Its texts are those of the dashboard's editor.
package struct Application {
    package struct Choices: Codable, Hashable, Sendable {
        var stack, host: String?
        var values: [String: String]?
        /// Whether the front door asks for a password.
        var protects: Bool?

        package init(stack: String? = nil, host: String? = nil, values: [String: String]? = nil, protects: Bool? = nil)
        {
            self.stack = stack
            self.host = host
            self.values = values
            self.protects = protects
        }
    }

    package let name, compose: String
    /// By their paths from the compose file's folder. `.env` only names the ``variables``, and has the other values.
    package let files: [String: String]
    /// The generated and given values, which are stored.
    package let variables: [String: String]
    /// The variables without a value that the compose file demands.
    package let required: [String]
    /// Whether a route or a value has the host name.
    package let needsHost: Bool
    package let id: String
    package let hosts: Set<String>
    package let plan: StackPlan
    package let values: [String: String]
    /// The project's pages by their kind.
    package let links: [String: String]
    /// The lines that the template's author has written for its users.
    package let instructions: [String]
    let choices: Choices
    private let doorPassword = TemplateValues.random(24)
    private let title: [String]
    private let domains: [String: String]
    /// The names of the passwords that the template spells out, and that cannot be replaced.
    private let knownPasswords: [String]

    package init(_ id: String, in catalogue: Catalogue, _ choices: Choices) throws {
        guard catalogue.has(id) else {
            let near = Misspelling.near(id, among: try catalogue.entries().compactMap(\.id)).first
            let advice = near.map { "did you mean \($0)?" } ?? "`swarmctl app search` lists all"
            throw CommandFailure("there is no application \(id): \(advice)")
        }
        let name: String = choices.stack ?? id.replacing(".", with: "-")
        (self.id, self.choices, self.name) = (id, choices, name)
        let (host, entry) = (try HostName(option: choices.host ?? "your-host.example").description, catalogue.entry(id))
        let origin = TerminalText.line(Self.heading(of: id) + "\(catalogue.origin). \(catalogue.licence)")
        let label = String("\(entry.name ?? id) \(entry.version ?? "")".stripped)
        title = [label + (entry.description.map { ": " + $0 } ?? ""), String(origin.dropFirst(2))]
        links = (entry.links ?? [:]).compactMapValues { $0 }
        instructions = catalogue.instructions(of: id)
        let login =
            choices.protects == true ? "admin:" + DoorPassword.hash(doorPassword, salt: TemplateValues.random(16)) : nil
        let given: [String: String] = choices.values ?? [:]
        let (texts, replaced): (TemplateTexts, Set<String>)
        do {
            (texts, replaced) = try Self.withOwnPasswords(given) { values in
                try TemplateTexts(
                    id, in: catalogue, stack: name, host: host, given: values, heading: origin, login: login)
            }
            plan = try texts.plan()
            if let service = plan.services.first(where: { $0.build != nil }) {
                throw CommandFailure("the service \(service.key) has to be built")
            }
        } catch { throw CommandFailure("the template \(id) cannot be used: \(CommandFailure.text(of: error))") }
        compose = texts.compose
        files = texts.allFiles
        variables = texts.variables
        values = texts.values
        required = texts.required
        hosts = Set(texts.settings.routes.map(\.host.description))
        domains = texts.settings.domains
        knownPasswords = Set(KnownPassword.all(in: plan, besides: texts.stored).flatMap(\.names)).sorted()
        needsHost = ([compose] + files.values + variables.values).contains { $0.contains(host) }
        let known: Set<String> = texts.settings.names.union(texts.named.map(\.name)).union(replaced)
        guard let unknown = given.keys.filter({ !known.contains($0) }).min() else { return }
        if knownPasswords.contains(unknown) {
            throw CommandFailure(
                "\(id) also uses the value of \(unknown) in a command or a file: write the project with --to FOLDER, and "
                    + "change it in all places")
        }
        throw CommandFailure("\(id) has no variable \(unknown): `swarmctl app show \(id)` lists them")
    }

    /// Translates the template, and replaces the passwords that it spells out.
    ///
    /// - Returns: also the names of those passwords.
    private static func withOwnPasswords(
        _ given: [String: String], _ translate: ([String: String]) throws -> TemplateTexts
    ) throws -> (TemplateTexts, Set<String>) {
        func replacing(in original: TemplateTexts) throws -> (TemplateTexts, Set<String>) {
            var texts: TemplateTexts = original
            var names: Set<String> = []
            for password in KnownPassword.all(in: try original.plan(), besides: original.stored) {
                guard let next = password.replaced(in: texts, given: given) else { continue }
                texts = next
                names.formUnion(password.names)
            }
            return (texts, names)
        }
        // A given password would hide the known one, and so the other places that have it.
        let (texts, names) = try replacing(in: try translate(given.filter { !KnownPassword.isName($0.key) }))
        let others: [String: String] = given.filter { !names.contains($0.key) }
        return others.keys.contains(where: KnownPassword.isName)
            ? try replacing(in: try translate(others)) : (texts, names)
    }

    private static func heading(of id: String) -> String { "# The template \(id) of " }

    /// The files that an installation keeps.
    package var project: KeptProject {
        var project: KeptProject = Self.project(compose, files)
        project.notes.template = id
        return project
    }

    /// Whether a stack's files began as this template. Those that 0.9.0 has stored, or that were deployed from a folder,
    /// have no ID, and are known by their first comment.
    func isOrigin(of project: KeptProject) -> Bool {
        if let stored = project.notes.template { return stored == id }
        return project.composeFiles.first?.bytes.starts(with: Self.heading(of: id).utf8) == true
    }

    package static func envFile(_ values: [String: String]) -> String {
        var project = KeptProject(folder: "")
        project.values = values
        return project.environmentFile
    }

    package static func project(_ compose: String, _ files: [String: String]) -> KeptProject {
        var project = KeptProject(text: compose, hidden: [:])
        for (path, text) in files { project.files[project.path(of: path)] = Array(text.utf8) }
        return project
    }

    /// Refuses a missing host name, and a password that would protect nothing.
    package func checkChoices() throws {
        if needsHost, choices.host == nil { throw CommandFailure("\(id) needs a host name: add --host NAME") }
        if hosts.isEmpty, choices.protects == true { throw CommandFailure("\(id) has no address to protect") }
    }

    package func checkRequiredVariables() throws {
        if required.isEmpty { return }
        throw CommandFailure("\(id) needs a value: add " + required.map { "--set \($0)=VALUE" }.joined(separator: " "))
    }

    package var hostAccess: [String] { HostAccess.of(plan, hosts: hosts) }

    /// The settings that a deployer would be refused, and that the plan shows or asks for.
    package var shownSettings: [String] {
        let (access, harmless) = HostAccess.judge(plan, hosts: hosts)
        return access + harmless
    }

    package var isProtected: Bool { choices.protects == true }

    package var doorLogin: [String] {
        let text =
            "The reverse proxy asks for the user admin and the password \(doorPassword). Note it: only its hash is kept"
        return choices.protects == true ? [text] : []
    }

    /// The plan for people, without the access to the machine.
    package var lines: [String] {
        let settings = variables.keys.map { "\($0) (stored)" } + values.merging(domains) { $1 }.map { "\($0)=\($1)" }
        return title + plan.lines + Self.section("Variables", settings.sorted())
            + Self.section("Variables that need your value", required)
            + Self.section("Passwords that the template spells out, so that everybody knows them", knownPasswords)
    }

    /// The project's pages, and the instructions of the template's author.
    package var guidance: [String] {
        Self.section("Links", links.map { "\($0): \($1)" }.sorted())
            + Self.section("Instructions of the template, written for Dokploy", instructions)
    }

    /// A deployment prints these itself.
    package var warnings: [String] { Self.section("Warnings", WarningSummary.lines(plan.warnings)) }

    package static func section(_ title: String, _ lines: [String]) -> [String] {
        lines.isEmpty ? [] : [title + ":"] + lines.map { "  " + $0 }
    }

    /// Whether a removed installation has left data, to which only its own passwords fit.
    ///
    /// - Throws: ``CommandFailure`` if the name, or anything that it has left, belongs to another stack.
    package func hasLeftData(_ engine: EngineClient) async throws -> Bool {
        let stack = try await KeptStack(name, engine)
        guard !stack.hasServices else {
            throw CommandFailure(
                "stack \(name) exists: change it with `swarmctl stack edit \(name)`, or choose another --name")
        }
        let isSame: Bool = isOrigin(of: stack.project)
        let mounts = (plan.services + (isSame ? try await stack.plan(engine).plan.services : [])).flatMap(
            \.spec.task.container.mounts)
        let own = mounts.compactMap(\.folderName).filter { $0.hasPrefix(name + "_") }
        let volumes = try await engine.clusterVolumes(.stored).Volumes
            .filter { own.contains($0.Name) || $0.Name.hasPrefix(name + VolumeName.folderInfix) }.map(\.reference)
        if isSame { return !volumes.isEmpty || !hostAccess.isEmpty }
        // An installation that is killed before its first service leaves its variables, on which no data depends.
        let hasForeignValues = !stack.storedValues.isEmpty && Set(stack.storedValues.keys) != Set(variables.keys)
        if volumes.isEmpty, stack.exportNotes != nil, !stack.view.Withheld, !hasForeignValues { return false }
        let remedy =
            volumes.isEmpty ? "stack env rm --all \(name)" : "volume rm " + Set(volumes).sorted().joined(separator: " ")
        throw CommandFailure(
            "an earlier stack \(name) has left \(volumes.isEmpty ? "files or variables" : "data") that new passwords "
                + "would not fit: choose another --name, or delete that with `swarmctl \(remedy)`")
    }
}

extension StackPlan {
    package var addresses: [String] {
        services.flatMap(\.spec.httpRoutes).flatMap { route in
            route.hosts.map { "\($0.isPrivate && !route.hasLogin ? "http" : "https")://\($0)\(route.path)" }
        }
    }

    package var lines: [String] {
        let ports = services.filter { !$0.spec.ports.isEmpty }.map { service in
            "\(service.key): " + service.spec.ports.map { "\($0.publishedPort)/\($0.protocol)" }.joined(separator: " ")
        }
        return Application.section("Images", services.map { "\($0.key): \($0.spec.task.container.image)" })
            + Application.section("Addresses", addresses) + Application.section("Published ports", ports)
    }
}
