import ClusterModel
import Primitives
import SettingParsers

/// `x-readiness`: when a task receives traffic. Docker's client drops extension keys, so it is translated into labels,
/// which work with both clients.
extension ServiceReader {
    mutating func readReadiness() throws(ComposeError) {
        guard let readiness = service.written("x-readiness") else { return }
        for field in try readiness.members() where !field.element.isNull {
            switch field.key {
            case "http": try readHTTPProbe(field)
            case "tcp": note(.tcp, try field.nonEmptyText())
            case "exec": note(.command, try command(field))
            case "interval": note(.interval, try field.nonEmptyText())
            case "timeout": note(.timeout, try field.nonEmptyText())
            case "retries": note(.retries, try field.nonEmptyText())
            case "start_period": note(.startPeriod, try field.nonEmptyText())
            default:
                throw ComposeError(
                    "\(field.path) is not one of http, tcp, exec, interval, timeout, retries, start_period",
                    at: field.keyPlace)
            }
        }
        do throws(Failure) {
            _ = try Readiness(labels: spec.labels)
        } catch { throw ComposeError("\(readiness.path): \(error.message)", at: readiness.place) }
    }

    private mutating func note(_ label: Readiness.Label, _ text: String) { spec.labels[label.rawValue] = text }

    /// `8080/ready`, or `{port: 8080, path: /ready, headers: {Host: shop.example}, status: [200, 401]}`
    private mutating func readHTTPProbe(_ http: Field) throws(ComposeError) {
        guard case .map = http.element.content else { return note(.http, try http.nonEmptyText()) }
        var (port, path) = ("", "")
        for field in try http.members() where !field.element.isNull {
            switch field.key {
            case "port": port = try field.nonEmptyText()
            case "path":
                path = try field.text()
                guard path.isEmpty || path.hasPrefix("/") else {
                    throw field.error("must begin with a slash, not \"\(path)\"")
                }
            case "headers": note(.headers, TextList.text(of: try field.pairs().map { "\($0.key): \($0.value ?? "")" }))
            case "status": note(.statuses, try field.texts().joined(separator: ","))
            default:
                throw ComposeError("\(field.path) is not one of port, path, headers, status", at: field.keyPlace)
            }
        }
        note(.http, port + path)
    }

    /// Same syntax as a health check's test: a shell command line, or an argument list with an optional `CMD` or
    /// `CMD-SHELL` prefix.
    private func command(_ field: Field) throws(ComposeError) -> String {
        guard case .list = field.element.content else { return try field.nonEmptyText() }
        let words = try field.texts()
        switch words.first {
        case "CMD-SHELL": return words.dropFirst().joined(separator: " ")
        case "CMD": return TextList.text(of: Array(words.dropFirst()))
        default: return TextList.text(of: words)
        }
    }
}
