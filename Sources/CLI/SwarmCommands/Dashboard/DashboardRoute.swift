import DockerSchema
import Primitives

/// The dashboard's routes. They expose only the parts of the API that the page needs.
enum DashboardRoute: Hashable {
    case file(DashboardFile)
    case cluster, events
    /// By service ID.
    case service(String), logs(String)
    /// By task ID.
    case shell(String)
    case change(DashboardChange)
    case logIn(password: String), logOut

    private struct Login: Codable {
        var password: String
    }

    /// Returns nil for an unknown route or an invalid body.
    ///
    /// - Parameter path: without a query.
    init?(_ method: String, _ path: String, _ body: [UInt8]) {
        let words = path.split(separator: "/", omittingEmptySubsequences: false).dropFirst().map(String.init)
        // The IDs that the page receives are alphanumeric.
        guard !words.isEmpty, words.dropFirst().allSatisfy({ !$0.isEmpty && $0.utf8.allSatisfy(\.isLetterOrDigit) })
        else {
            return nil
        }
        switch (method, words.count, words[0]) {
        case ("GET", 1, "cluster"): self = .cluster
        case ("GET", 1, "events"): self = .events
        case ("GET", 1, let name):
            guard let file = DashboardFile(rawValue: name) else { return nil }
            self = .file(file)
        case ("GET", 2, "services"): self = .service(words[1])
        case ("GET", 3, "services") where words[2] == "logs": self = .logs(words[1])
        case ("GET", 3, "tasks") where words[2] == "shell": self = .shell(words[1])
        case ("POST", 1, "login"):
            guard let login = try? DockerJSON.decode(Login.self, from: body) else { return nil }
            self = .logIn(password: login.password)
        case ("POST", 1, "logout"): self = .logOut
        case ("POST", 3, _):
            guard let change = DashboardChange(words, body) else { return nil }
            self = .change(change)
        default: return nil
        }
    }

    var wish: DashboardCaller.Wish {
        switch self {
        case .file: .file
        case .logIn: .login
        case .shell: .shell
        default: .cluster
        }
    }
}

/// The changes that users can make in the dashboard.
enum DashboardChange: Hashable {
    case scale(String, to: UInt64)
    case image(String, String)
    case rollBack(String)
    /// Sets a node to `active`, `pause` or `drain`.
    case availability(String, String)

    private struct Wish: Codable {
        var replicas: UInt64?
        var image: String?
        var availability: String?
    }

    fileprivate init?(_ words: [String], _ body: [UInt8]) {
        guard let wish = try? DockerJSON.decode(Wish.self, from: body) else { return nil }
        switch (words[0], words[2]) {
        case ("services", "scale"):
            guard let count = wish.replicas else { return nil }
            self = .scale(words[1], to: count)
        case ("services", "image"):
            guard let image = wish.image, !image.isEmpty else { return nil }
            self = .image(words[1], image)
        case ("services", "rollback"): self = .rollBack(words[1])
        case ("nodes", "availability"):
            guard let wanted = wish.availability, ["active", "pause", "drain"].contains(wanted) else { return nil }
            self = .availability(words[1], wanted)
        default: return nil
        }
    }
}
