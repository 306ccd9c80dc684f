import Compose
import DockerSchema

/// Finds `shop_web` by `web`, its key in the compose file, after the daemon's lookup has failed.
///
/// Only `service scale`, `ps` and `logs` accept the key. Other commands just name the service in their error, because
/// scripts use them to test whether a service exists.
extension EngineClient {
    /// Looks up a service by name or ID, and otherwise by its key.
    ///
    /// - Returns: the service, and the name for messages.
    /// - Throws: ``CommandFailure`` for a key, such as `db`, with which the ID of another service begins.
    func service(orKey name: String) async throws -> (name: String, service: Docker.Service) {
        do {
            let service = try await get(["services", name], as: Docker.Service.self)
            let isPrefix = service.Spec.Name != name && service.ID != name
            if isPrefix, let other = try await services(withKey: name).first(where: { $0.ID != service.ID }) {
                throw CommandFailure(
                    "\(name) may mean service \(other.Spec.Name ?? other.ID), or \(service.Spec.Name ?? service.ID), "
                        + "whose ID begins with it: use the full name")
            }
            return (name, service)
        } catch let failure as CommandFailure where failure.httpStatus == 404 {
            guard let service = try await onlyService(withKey: name) else { throw failure }
            return (service.Spec.Name ?? service.ID, service)
        }
    }

    /// Returns the service with this key, and names it on standard error; nil if no stack has the key.
    ///
    /// - Throws: ``CommandFailure`` if several stacks have it.
    func onlyService(withKey key: String) async throws -> Docker.Service? {
        let found = try await services(withKey: key)
        let names = found.compactMap(\.Spec.Name).joined(separator: ", ")
        guard found.count <= 1 else {
            throw CommandFailure("service \(key) is in several stacks: use one of the names \(names)")
        }
        if !found.isEmpty { Console.error("Using service \(names) for \(key)") }
        return found.first
    }

    /// Finds the tasks of one replica by `shop_web.2` or `web.2`, or one task by `shop_web.2.ID` with a prefix of its ID.
    ///
    /// - Returns: oldest first; empty if the name means no task.
    func tasks(named name: String) async throws -> [Docker.Task] {
        guard let dot = name.firstIndex(of: ".") else { return [] }
        let head = String(name[..<dot])
        var found = try await get(["services"], as: [Docker.Service].self).first(where: { $0.Spec.Name == head })
        if found == nil { found = try await onlyService(withKey: head) }
        guard let service = found else { return [] }
        let full = "\(service.Spec.Name ?? head)\(name[dot...])"
        let all = try await get(["tasks"], try EngineClient.filters([("service", service.ID)]), as: [Docker.Task].self)
        let matches = all.filter { task in
            let place = TaskListing.place(task)
            return place == full || full.hasPrefix(place + ".") && "\(place).\(task.ID)".hasPrefix(full)
        }
        return matches.sorted { ($0.CreatedAt, $0.ID) < ($1.CreatedAt, $1.ID) }
    }

    /// Lines to append to a failure that reports missing services or containers, with the full names for each key.
    func fullNameHints(for failure: CommandFailure) async -> String {
        var hints = ""
        for name in failure.missingNames {
            let key = name.prefix { $0 != "." }
            // The hint is optional: a worker, for example, cannot list services.
            guard let found = try? await services(withKey: String(key)), !found.isEmpty else { continue }
            // Only container commands take the name of a task.
            let slot = failure.message.contains("No such container: ") ? String(name.dropFirst(key.count)) : ""
            let names = found.compactMap(\.Spec.Name).map { $0 + slot }
            hints += "\nDid you mean \(names.joined(separator: " or "))?"
        }
        return hints
    }

    /// Sorted by name.
    private func services(withKey key: String) async throws -> [Docker.Service] {
        let all = try await get(
            ["services"], try EngineClient.filters([("label", StackLabels.namespace)]), as: [Docker.Service].self)
        let found = all.filter { service in
            guard let stack = service.Spec.Labels?[StackLabels.namespace] else { return false }
            return service.Spec.Name == "\(stack)_\(key)"
        }
        return found.sorted { ($0.Spec.Name ?? "") < ($1.Spec.Name ?? "") }
    }
}

extension CommandFailure {
    /// The names that the message reports as unknown, where a service may have been meant.
    fileprivate var missingNames: [String] {
        message.split(separator: "\n").compactMap { line -> String? in
            let words = line.split(separator: " ").map { String($0) }
            guard words.count == 4 else { return nil }
            if words[0] == "service", line.hasSuffix(" not found") { return words[1] }
            let starts = ["No such container: ", "no such container: ", "no such service: ", "no such object: "]
            return starts.contains(where: { line.hasPrefix($0) }) ? words[3] : nil
        }
    }
}
