package import EngineCore
package import HTTPTypes
package import HummingbirdCore

/// Container routes, except for files (``ContainerFileRoute``) and streams (``StreamRoute``).
package enum ContainerRoute: SubjectRoute {
    /// `GET /containers/{id}/…`
    package enum Question: String {
        case inspect = "json"
        case logs, stats, top
    }

    /// `POST /containers/{id}/…`
    package enum Command: String {
        case start, stop, restart, kill, pause, unpause, wait, rename, update, resize, exec
    }

    case list, create, prune
    case question(Question, String)
    case command(Command, String)
    case remove(String)

    package init?(_ method: HTTPRequest.Method, _ path: [String]) {
        switch (method, path.count, path.last ?? "") {
        case (.get, 2, "json"): self = .list
        case (.post, 2, "create"): self = .create
        case (.post, 2, "prune"): self = .prune
        case (.delete, 2, let name): self = .remove(name)
        case (.get, 3, let name):
            guard let question = Question(rawValue: name) else { return nil }
            self = .question(question, path[1])
        case (.post, 3, let name):
            guard let command = Command(rawValue: name) else { return nil }
            self = .command(command, path[1])
        default: return nil
        }
    }

    package func answer(_ exchange: Exchange, by api: ContainerAPI) async throws -> Response {
        switch self {
        case .list: try await api.containerList(exchange)
        case .create: try await api.containerCreate(exchange)
        case .prune: try await api.containerPrune(exchange)
        case .question(.inspect, let name): try await api.containerInspect(name, exchange)
        case .question(.logs, let name): try await api.containerLogs(name, exchange)
        case .question(.stats, let name): try await api.containerStats(name, exchange)
        case .question(.top, let name): try await api.containerTop(name, exchange)
        case .command(let command, let name): try await api.perform(command, on: name, exchange)
        case .remove(let name): try await api.containerRemove(name, exchange)
        }
    }
}
