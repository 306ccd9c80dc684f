import AccessSchema
import DashboardPage
import DockerSchema
import Operations
import Primitives
import StackClient

/// The dashboard's routes. They expose only the parts of the API that the page needs.
enum DashboardRoute: Hashable {
    case file(DashboardFile)
    case cluster, tasks
    case events(since: String?)
    case curves(DashboardSubject, DashboardSpan)
    case logs(DashboardSubject, DashboardLogQuery)
    /// By the ID of a service, a node and a config.
    case service(String), costOfDraining(String), config(String)
    case dataOffers(service: String), tasksOfNode(String)
    case shell(task: String, ShellSize?)
    case objects(DashboardKind)
    case stack(name: String), preview(StackDraft), deploy(StackDraft)
    case sources, history(stack: String), stackAction(String, DashboardStackAction)
    case data(stack: String), backups(stack: String), backUp(DashboardBackup)
    case restore(DashboardRestore)
    /// A nil value removes the variable.
    case variables(stack: String), setVariable(stack: String, name: String, value: String?)
    case outdated(stack: String, asks: Bool)
    case change(DashboardChange), remedy(DashboardRemedy)
    case upkeep(DashboardUpkeep), roles(DashboardRoles)
    case people(DashboardPeople), setup(DashboardSetup), editor(DashboardEditor), apps(DashboardApps)
    case files(DashboardFiles), transfer(DashboardFiles.Transfer)
    case logInAs(name: String, password: String, code: String?, stays: Bool), logOut
    case changeLogin(AccessJSON.LoginChange)
    /// The user of a one-time link, and the choice of a password with it.
    case greet(link: String), welcome(link: String, password: String)
    /// A step of a login through the OpenID Connect provider, and the settings of that.
    case signOn(AccessJSON.ProviderStep), provider(DashboardSignOn)

    private struct Login: Codable {
        var password: String?
        var stays: Bool?
        var name: String?
        var code: String?
        var link: String?

        var route: DashboardRoute? {
            if let link { return password.map { .welcome(link: link, password: $0) } ?? .greet(link: link) }
            guard let name, let password else { return nil }
            return .logInAs(name: name, password: password, code: code, stays: stays == true)
        }
    }

    private struct StackWish: Codable {
        var name: String
        var revision: UInt64?
        var allowsLoss: Bool?
        var commit: String?
        var deployment: String?
        var page: String?
        var allow: [String]?
        var variable: String?
        var value: String?
        var services: [String]?
    }

    /// Returns nil for an unknown route, or an invalid query or body.
    ///
    /// - Parameter path: without the query.
    init?(_ method: String, _ path: String, _ query: DashboardQuery, _ body: [UInt8], upload: DashboardUpload? = nil) {
        let words = path.split(separator: "/", omittingEmptySubsequences: false).dropFirst().map(String.init)
        guard !words.isEmpty, words.dropFirst().allSatisfy(DashboardRoute.isID) else { return nil }
        let rest = Array(words.dropFirst())
        let route: DashboardRoute? =
            switch (method, words[0]) {
            case ("POST", "people") where rest == ["account"]:
                (try? DockerJSON.decode(AccessJSON.LoginChange.self, from: body)).map { .changeLogin($0) }
            case (_, "people"): DashboardPeople(method, rest, query, body).map { .people($0) }
            case (_, "upkeep"): DashboardUpkeep(method, rest, query, body).map { .upkeep($0) }
            case (_, "roles"): DashboardRoles(method, rest, query, body).map { .roles($0) }
            case (_, "provider"): DashboardSignOn(method, rest, body).map { .provider($0) }
            case (_, "setup"): DashboardSetup(method, rest, query, body).map { .setup($0) }
            case (_, "editor"): DashboardEditor(method, rest, query, body).map { .editor($0) }
            case (_, "files"): DashboardFiles(method, rest, query).map { .files($0) }
            case (_, "transfer"): DashboardFiles.Transfer(method, rest, query, upload).map { .transfer($0) }
            case (_, "remedy"): DashboardRemedy(method, rest, query, body).map { .remedy($0) }
            case (_, "apps"): DashboardApps(method, rest, query, body).map { .apps($0) }
            case ("GET", _): DashboardRoute.reading(words, query)
            case ("POST", _): DashboardRoute.posting(words, body)
            default: nil
            }
        guard let route else { return nil }
        self = route
    }

    /// The IDs that the page receives are alphanumeric.
    static func isID(_ word: String) -> Bool { !word.isEmpty && word.utf8.allSatisfy(\.isLetterOrDigit) }

    private static func reading(_ words: [String], _ query: DashboardQuery) -> DashboardRoute? {
        switch (words.count, words[0], words[words.count - 1]) {
        case (1, "cluster", _): return .cluster
        case (1, "tasks", _): return .tasks
        case (1, "events", _): return .events(since: query["since"])
        case (1, "curves", _):
            guard let span = DashboardSpan(rawValue: query["span"] ?? "") else { return nil }
            return DashboardSubject(query).map { .curves($0, span) }
        case (1, "logs", _):
            let wanted = DashboardLogQuery(
                since: query["since"], grep: query["grep"], tail: query["tail"].flatMap { Int($0) },
                follows: query["follow"] != "0")
            return DashboardSubject(query).map { .logs($0, wanted) }
        case (1, "stack", _): return query["name"].map { .stack(name: $0) }
        case (1, "sources", _): return .sources
        case (1, "history", _): return query["name"].flatMap { $0.isEmpty ? nil : .history(stack: $0) }
        case (1, "data", _): return query["name"].map { .data(stack: $0) }
        case (1, "backups", _): return query["name"].map { .backups(stack: $0) }
        case (1, "variables", _): return query["name"].map { .variables(stack: $0) }
        case (1, "outdated", _): return query["name"].map { .outdated(stack: $0, asks: false) }
        case (1, let name, _): return DashboardFile(name).map { .file($0) }
        case (2, "services", let id): return .service(id)
        case (2, "objects", let kind): return DashboardKind(rawValue: kind).map { .objects($0) }
        case (3, "objects", let id) where words[1] == "configs": return .config(id)
        case (3, "services", "data"): return .dataOffers(service: words[1])
        case (3, "nodes", "tasks"): return .tasksOfNode(words[1])
        case (3, "nodes", "drain"): return .costOfDraining(words[1])
        case (3, "tasks", "shell"):
            return .shell(task: words[1], ShellSize(columns: query["columns"], rows: query["rows"]))
        default: return nil
        }
    }

    private static func posting(_ words: [String], _ body: [UInt8]) -> DashboardRoute? {
        switch words {
        case ["login"]: (try? DockerJSON.decode(Login.self, from: body))?.route
        case ["oidc"]: (try? DockerJSON.decode(AccessJSON.ProviderStep.self, from: body)).map { .signOn($0) }
        case ["logout"]: .logOut
        case ["backups"]: (try? DockerJSON.decode(DashboardBackup.self, from: body)).map { .backUp($0) }
        case ["restore"]: (try? DockerJSON.decode(DashboardRestore.self, from: body)).map { .restore($0) }
        case ["stack", "preview"]: (try? DockerJSON.decode(StackDraft.self, from: body)).map { .preview($0) }
        case ["stack", "deploy"]: (try? DockerJSON.decode(StackDraft.self, from: body)).map { .deploy($0) }
        case _ where words.count == 2 && words[0] == "stack": action(words[1], body)
        default: DashboardChange(words, body).map { .change($0) }
        }
    }

    private static func action(_ verb: String, _ body: [UInt8]) -> DashboardRoute? {
        guard let wish = try? DockerJSON.decode(StackWish.self, from: body), !wish.name.isEmpty else { return nil }
        switch (verb, wish.revision) {
        // Revision 0 would remove the stack.
        case ("rollback", let number?) where number > 0:
            return .stackAction(wish.name, .rollBack(to: number, allowsLoss: wish.allowsLoss == true))
        case ("pause", nil): return .stackAction(wish.name, .pause)
        case ("resume", nil): return .stackAction(wish.name, .resume)
        case ("retry", nil):
            return .stackAction(wish.name, wish.deployment.map { .repeatPlan(deployment: $0) } ?? .retry)
        case ("approve", nil): return wish.commit.map { .stackAction(wish.name, .approve(commit: $0)) }
        case ("cancel", nil): return wish.deployment.map { .stackAction(wish.name, .cancel(deployment: $0)) }
        case ("maintain", nil): return .stackAction(wish.name, .beginMaintenance(page: wish.page, allow: wish.allow))
        case ("outdated", nil): return .outdated(stack: wish.name, asks: true)
        case ("update", nil): return wish.services.map { .stackAction(wish.name, .update(services: $0)) }
        case ("reopen", nil): return .stackAction(wish.name, .endMaintenance)
        case ("set", nil) where wish.value != nil, ("unset", nil) where wish.value == nil:
            return wish.variable.map { .setVariable(stack: wish.name, name: $0, value: wish.value) }
        default: return nil
        }
    }

    var wish: DashboardCaller.Wish {
        switch self {
        case .file: .file
        case .logOut, .logInAs, .greet, .welcome, .signOn: .login
        case .shell: .shell
        default: .cluster
        }
    }
}

/// The changes that users can make in the dashboard, besides deployments.
enum DashboardChange: Hashable {
    case scale(String, to: UInt64)
    case image(String, String)
    case restart(String), rollBack(String), promote(String)
    /// Sets a node to `active`, `pause` or `drain`.
    case availability(String, String)
    case create(DashboardKind, name: String, content: String, stack: String? = nil)
    case remove(DashboardKind, id: String)
    case dismiss(advice: String)

    private struct Wish: Codable {
        var replicas: UInt64?
        var image: String?
        var availability: String?
        var name: String?
        var content: String?
        var stack: String?
    }

    fileprivate init?(_ words: [String], _ body: [UInt8]) {
        guard let wish = try? DockerJSON.decode(Wish.self, from: body) else { return nil }
        switch (words.count, words[0], words[words.count - 1]) {
        case (3, "services", "scale"):
            guard let count = wish.replicas else { return nil }
            self = .scale(words[1], to: count)
        case (3, "services", "image"):
            guard let image = wish.image, !image.isEmpty else { return nil }
            self = .image(words[1], image)
        case (3, "services", "restart"): self = .restart(words[1])
        case (3, "services", "rollback"): self = .rollBack(words[1])
        case (3, "services", "promote"): self = .promote(words[1])
        case (3, "nodes", "availability"):
            guard let wanted = wish.availability, ["active", "pause", "drain"].contains(wanted) else { return nil }
            self = .availability(words[1], wanted)
        case (2, "objects", let kind):
            guard let kind = DashboardKind(rawValue: kind), let name = wish.name, let content = wish.content else {
                return nil
            }
            self = .create(kind, name: name, content: content, stack: wish.stack == "" ? nil : wish.stack)
        case (2, "advice", "dismiss"):
            guard let id = wish.name else { return nil }
            self = .dismiss(advice: id)
        case (4, "objects", "remove"):
            guard let kind = DashboardKind(rawValue: words[1]) else { return nil }
            self = .remove(kind, id: words[2])
        default: return nil
        }
    }
}
