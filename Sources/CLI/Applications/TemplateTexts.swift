import ClusterModel
import Compose
import Primitives
import StackClient
import SwarmClient

/// A template's compose file, files and variables after their translation, and the plan that they give.
struct TemplateTexts {
    var compose: String
    /// By their paths from the compose file's folder, without `.env`.
    private(set) var files: [String: String]
    /// The generated and given values, which are stored.
    var variables: [String: String] = [:]
    /// The other values, which `.env` has.
    var values: [String: String] = [:]
    let settings: TemplateSettings
    /// The variables that the template's compose file uses.
    let named: [ComposeOutline.Variable]
    /// The variables that the compose file demands, and that have no value; sorted.
    private(set) var required: [String] = []
    private let id, stack: String

    /// - Parameters:
    ///   - heading: the first line of the compose file.
    ///   - login: the password file that guards all routes.
    init(
        _ id: String, in catalogue: Catalogue, stack: String, host: String, given: [String: String], heading: String,
        login: String?
    ) throws {
        self.id = id
        self.stack = stack
        let text: String = try catalogue.text("template.toml", of: id)
        let original: String = try catalogue.text("docker-compose.yml", of: id)
        // This reader also words the faults of YAML.
        named = try ComposeOutline(ComposeFile(name: "docker-compose.yml", bytes: Array(original.utf8)), dotEnv: [])
            .variables
        let needed: [String] =
            named.filter { $0.fallback == nil }.map(\.name) + (original.contains(/- ["']?~\//) ? ["HOME"] : [])
        let settings = try TemplateSettings(text, stack: stack, host: host, given: given, needed: needed)
        self.settings = settings
        let addresses: [String: String] = Self.addresses(settings, hasLogin: login != nil)
        func adapted(_ text: String) -> String {
            text.replacing(/http:\/\/([\w.:${}-]++)/) { addresses[String($0.1)] ?? String($0.0) }
        }
        let written: String = adapted(original).replacing("../files", with: "./files")
        compose = heading + "\n" + (try Translation.text(of: written, settings, login: login))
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
        var demanded: Set<String> = []
        for match in original.matches(of: /\$\{(\w++)(:?)\?/) where needed.contains(String(match.1)) {
            let value: String? = variables[String(match.1)] ?? values[String(match.1)]
            if value == nil || value == "" && match.2 == ":" { demanded.insert(String(match.1)) }
        }
        required = demanded.sorted()
        for name in required { values[name] = nil }
        for path in try plan().missingFiles { files[path] = "" }
    }

    /// The replacements for `http://NAME`. Dokploy serves plain HTTP by default, but the reverse proxy redirects a public
    /// name and a login to HTTPS.
    private static func addresses(_ settings: TemplateSettings, hasLogin: Bool) -> [String: String] {
        var secure = Set(settings.routes.map(\.host).filter { hasLogin || !$0.isPrivate }.map(\.description))
        secure.formUnion(settings.environment.filter { secure.contains($1) }.keys.flatMap { ["${\($0)}", "$" + $0] })
        var addresses = Dictionary(uniqueKeysWithValues: secure.map { ($0, "https://" + $0) })
        // Clients reach a route's port only through the reverse proxy.
        for route in settings.routes where route.path.isEmpty {
            let name = route.host.description
            addresses["\(name):\(route.port)"] = addresses[name] ?? "http://" + name
        }
        return addresses
    }

    /// The files with `.env`, which only names the stored and the required variables.
    var allFiles: [String: String] {
        let names: [String] = Set(variables.keys).union(required).sorted()
        return files.merging([".env": names.map { $0 + "\n" }.joined() + Application.envFile(values)]) { $1 }
    }

    /// A required variable has its name as its value here, so that the plan can be shown before the user sets it.
    var stored: [String: String] { variables.merging(required.map { ($0, $0.lowercased()) }) { own, _ in own } }

    func plan() throws -> StackPlan {
        var project: KeptProject = Application.project(compose, allFiles)
        project.notes.template = id
        return try project.load(stack: stack, stored: StoredVariables(stored)).plan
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
}
