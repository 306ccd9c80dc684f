import ClusterModel
import Compose
import Operations
import Primitives
import StackClient
package import SwarmClient

/// The last files and variables of a removed installation, at the host name that the user has chosen now.
package struct Reinstallation {
    package let formerHost: String
    package let compose: String
    package let files: [String: String]
    /// The stored variables that have the host name.
    package let variables: [String: String]

    /// Nil if the host name is the same as before, or if either installation has none.
    package init?(of app: Application, _ engine: EngineClient) async throws {
        let stack: KeptStack = try await KeptStack(app.name, engine)
        let routes = try await stack.plan(engine).plan.services.flatMap(\.spec.httpRoutes)
        let hosts: [String] = routes.flatMap(\.hosts).map(\.description)
        // The template's other names end with the main one.
        guard let wanted = app.choices.host, let former = hosts.min(by: { $0.count < $1.count }) else { return nil }
        let host: HostName = try HostName(option: wanted)
        if hosts.contains(host.description) { return nil }
        // A name without a dot may also be that of an image or a service.
        guard stack.project.notes.isFromBrowser, !stack.project.isUntrusted, former.contains(".") else {
            throw CommandFailure(
                "the removed stack \(app.name) has left data and files for \(former): type that host name and change it in "
                    + "the editor, or choose another name for the stack")
        }
        let isSecure: Bool = !host.isPrivate || routes.contains(where: \.hasLogin)
        var names: [String: String] = [:]
        for name in hosts where name.hasSuffix(former) { names[name] = name.dropLast(former.count) + host.description }
        func moved(_ text: String) -> String { Self.moving(text, names, isSecure: isSecure) }
        var texts: [String: String] = [:]
        for path in stack.project.editablePaths {
            texts[stack.project.name(of: path)] = moved(FileText.decoded(stack.project.files[path] ?? []) ?? "")
        }
        formerHost = former
        compose = texts.removeValue(forKey: stack.project.composeFiles.first?.name ?? "") ?? ""
        files = texts
        variables = stack.storedValues.mapValues(moved).filter { stack.storedValues[$0.key] != $0.value }
    }

    /// Replaces whole host names, and gives their URLs the new scheme. A mail address stays, because it may be a login.
    ///
    /// - Parameter names: the new names by the former ones.
    static func moving(_ text: String, _ names: [String: String], isSecure: Bool) -> String {
        text.replacing(/(https?:\/\/|@)?([A-Za-z0-9][A-Za-z0-9.-]*[A-Za-z0-9])/) { match in
            guard match.1 != "@", let name = names[String(match.2)] else { return String(match.0) }
            return (match.1 == nil ? "" : isSecure ? "https://" : "http://") + name
        }
    }
}
