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
    package private(set) var files: [String: String]
    /// The generated and given values, which are stored.
    package private(set) var variables: [String: String] = [:]
    /// Whether a route or a value has the host name.
    package let needsHost: Bool
    package let id: String
    package let hosts: Set<String>
    package let plan: StackPlan
    package private(set) var values: [String: String] = [:]
    private let choices: Choices
    private let doorPassword = TemplateValues.random(24)
    private let title: [String]
    private let domains: [String: String]

    package init(_ id: String, in catalogue: Catalogue, _ choices: Choices) throws {
        guard catalogue.has(id) else {
            let near = Misspelling.near(id, among: try catalogue.entries().compactMap(\.id)).first
            let advice = near.map { "did you mean \($0)?" } ?? "`swarmctl app search` lists all"
            throw CommandFailure("there is no application \(id): \(advice)")
        }
        (self.id, self.choices, name) = (id, choices, choices.stack ?? id.replacing(".", with: "-"))
        let (host, entry) = (try HostName(option: choices.host ?? "your-host.example").description, catalogue.entry(id))
        let origin = TerminalText.line(Self.heading(of: id) + "\(catalogue.origin). \(catalogue.licence)")
        let label = String("\(entry.name ?? id) \(entry.version ?? "")".stripped)
        title = [label + (entry.description.map { ": " + $0 } ?? ""), String(origin.dropFirst(2))]
        let login =
            choices.protects == true ? "admin:" + DoorPassword.hash(doorPassword, salt: TemplateValues.random(16)) : nil
        let (settings, named): (TemplateSettings, [ComposeOutline.Variable])
        do {
            let text = try catalogue.text("template.toml", of: id)
            let original = try catalogue.text("docker-compose.yml", of: id)
            // This reader also words the faults of YAML.
            named = try ComposeOutline(ComposeFile(name: "docker-compose.yml", bytes: Array(original.utf8)), dotEnv: [])
                .variables
            let needed =
                named.filter { $0.fallback == nil }.map(\.name) + (original.contains(/- ["']?~\//) ? ["HOME"] : [])
            settings = try TemplateSettings(text, stack: name, host: host, given: choices.values ?? [:], needed: needed)
            (hosts, domains) = (Set(settings.routes.map(\.host.description)), settings.domains)
            // Dokploy serves plain HTTP by default, but the front door redirects a public name and a login to HTTPS.
            let hasLogin = choices.protects == true
            var secure = Set(settings.routes.map(\.host).filter { hasLogin || !$0.isPrivate }.map(\.description))
            secure.formUnion(
                settings.environment.filter { secure.contains($1) }.keys.flatMap { ["${\($0)}", "$" + $0] })
            var addresses = Dictionary(uniqueKeysWithValues: secure.map { ($0, "https://" + $0) })
            // Visitors reach a route's port only through the front door.
            for route in settings.routes where route.path.isEmpty {
                let name = route.host.description
                addresses["\(name):\(route.port)"] = addresses[name] ?? "http://" + name
            }
            func adapted(_ text: String) -> String {
                text.replacing(/http:\/\/([\w.:${}-]++)/) { addresses[String($0.1)] ?? String($0.0) }
            }
            let written = adapted(original).replacing(
                "../files", with: "./files")
            compose = origin + "\n" + (try Translation.text(of: written, settings, login: login))
            files = try settings.files.mapValues { try settings.values.resolved(adapted($0)) }
            // Most variables of that prefix would choose the files or the stack.
            for (key, text) in settings.environment where !key.hasPrefix("COMPOSE_") || key == "COMPOSE_PROFILES" {
                let value = try settings.values.resolved(adapted(text).replacing(/^\.\.\/files/, with: "./files"))
                if settings.values.tokens(in: text).isEmpty { values[key] = value } else { variables[key] = value }
            }
            for token in settings.files.values.flatMap(settings.values.tokens(in:)).map({ settings.values.tokens[$0] })
            where !variables.values.contains(where: { $0.contains(token.text) }) {
                var key = token.name.uppercased()
                while variables[key] ?? values[key] != nil { key += "_" }
                if token.jwtKey == nil { variables[key] = token.text }
            }
            files[".env"] = variables.keys.sorted().map { $0 + "\n" }.joined() + Self.envFile(values)
            let first = try Self.project(compose, files).load(stack: name, stored: StoredVariables(variables)).plan
            for path in first.missingFiles { files[path] = "" }
            plan = try Self.project(compose, files).load(stack: name, stored: StoredVariables(variables)).plan
            if let service = plan.services.first(where: { $0.build != nil }) {
                throw CommandFailure("the service \(service.key) has to be built")
            }
        } catch { throw CommandFailure("the template \(id) cannot be used: \(CommandFailure.text(of: error))") }
        needsHost = ([compose] + files.values + variables.values).contains { $0.contains(host) }
        if let unknown = choices.values?.keys.filter({ !settings.names.contains($0) && !named.map(\.name).contains($0) }
        ).min() {
            throw CommandFailure("\(id) has no variable \(unknown): `swarmctl app show \(id)` lists them")
        }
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

    package var hostAccess: [String] { HostAccess.of(plan, hosts: hosts) }

    package var doorLogin: [String] {
        let text =
            "The reverse proxy asks for the user admin and the password \(doorPassword). Note it: only its hash is kept"
        return choices.protects == true ? [text] : []
    }

    /// The plan for people, without the access to the machine.
    package var lines: [String] {
        let settings = variables.keys.map { "\($0) (stored)" } + values.merging(domains) { $1 }.map { "\($0)=\($1)" }
        let spelledOut = plan.services.flatMap(\.spec.task.container.environment).compactMap { line in
            line.wholeMatch(of: /(?i)(\w*(?:PASSWORD|PASS|PASSWD|PWD|SECRET))=(?!(?:true|false|yes|no|0|1)$).+/)
                .flatMap { variables.values.contains { line.contains($0) } ? nil : String($0.1) }
        }
        return title + plan.lines + Self.section("Variables", settings.sorted())
            + Self.section(
                "Passwords that the template spells out, so that everybody knows them", Set(spelledOut).sorted())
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
        let volumes = try await engine.clusterVolumes(.stored).Volumes.map(\.Name)
            .filter { own.contains($0) || $0.hasPrefix(name + VolumeName.folderInfix) }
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
    /// Docker creates any missing source. Here only a folder that a service writes to becomes a volume.
    fileprivate var missingFiles: [String] {
        let binds = services.flatMap { service in
            service.relativeBinds.flatMap { bind in
                service.spec.task.container.mounts.filter { $0.target == bind.target }.map { (bind.writtenPath, $0) }
            }
        }
        let volumes = binds.filter { !$1.readOnly && !$1.namesFile }.map { $0.0 + "/" }
        return binds.filter { path, _ in path.hasPrefix("./") && !volumes.contains { (path + "/").hasPrefix($0) } }
            .map { String($0.dropFirst(2)) + ($1.namesFile ? "" : "/.keep") }
    }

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
