package import ArgumentParser
import ClusterModel
import Compose
package import DockerSchema
package import Operations
import StackClient
package import SwarmClient

// The rule for names. A full name or an ID always wins. Where the daemon finds none, commands that only read, and
// `exec`, take a service's key in the compose file: `web` for `shop_web`. If several stacks have the key, or no stack is
// named, the working directory's stack is meant. Each guess is printed on standard error.
//
// Commands that change something only suggest the full name, except for `service scale`, `restart` and
// `rebalance`, which take a unique key.

/// The purpose for which a command looks up a key, which decides the stacks that count.
package enum KeyUse {
    case read
    /// Scripts test with `inspect` whether a name is taken, so only the folder's stack counts.
    case inspect
    /// `exec` may change data, so it never leaves the folder's stack if that is deployed.
    case execute
    /// The folder never chooses among several services.
    case change
}

/// The stack that a command reads.
package struct StackArgument: ParsableArguments {
    @Argument(help: "Name of the stack (default: as for `stack deploy` in this folder)", transform: Pasted.name)
    package var name: String?

    package init() {}

    package func resolved(_ engine: EngineClient) async throws -> String {
        if let name { return name }
        let own = try ComposeOptions.stackOfWorkingDirectory()
        let stacks = Set(try await engine.stackServices().compactMap(\.stack)).sorted()
        guard let own, stacks.contains(own.name) else {
            let last = try await RepeatedDeployment.last(of: nil, orOfAnyStack: true, ComposeOptions.parse([]), engine)
            if let name = last?.stack, stacks.contains(name) {
                Console.error("Using stack name \(name), from the last deployment of this folder")
                return name
            }
            let problem = own.map { "this folder's stack \($0.name) is not deployed" } ?? "this folder names no stack"
            let others = stacks.isEmpty ? "" : ": add one of the names " + stacks.joined(separator: ", ")
            throw CommandFailure(problem + others, status: .wrongUsage)
        }
        if let note = own.source.note(on: own.name) { Console.error(note) }
        return own.name
    }
}

extension EngineClient {
    /// Looks up a service by name or ID, and otherwise by its key.
    ///
    /// - Returns: the service, and the name for messages.
    /// - Throws: ``CommandFailure`` for a key, such as `db`, with which the ID of another service begins.
    package func service(orKey name: String, for use: KeyUse = .read) async throws -> (
        name: String, service: Docker.Service
    ) {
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
            guard let service = try await onlyService(withKey: name, for: use) else { throw failure }
            return (service.Spec.Name ?? service.ID, service)
        }
    }

    /// Runs a request for a service, and repeats it with the full name if the given one is a key.
    package func reading<Value>(
        service name: String, for use: KeyUse = .read, _ request: (String) async throws -> Value
    )
        async throws -> Value
    {
        if let full = try await fullName(ofIDPrefix: name, use) { return try await request(full) }
        do {
            return try await request(name)
        } catch let failure as CommandFailure where failure.httpStatus == 404 {
            guard let full = try await fullName(of: name, for: use) else { throw failure }
            return try await request(full)
        }
    }

    /// Runs a request for a container. If there is none, repeats it for the task that the name means: `web.2`, or the
    /// only running one of `web`.
    package func reading<Value>(
        container name: ContainerName, for use: KeyUse = .read, _ request: (ContainerName) async throws -> Value
    ) async throws
        -> Value
    {
        let name = ContainerName(try await fullName(ofIDPrefix: name.text, use) ?? name.text)
        do {
            return try await request(name)
        } catch let failure as CommandFailure where failure.httpStatus == 404 {
            var meant = try await fullName(of: name.text, for: use) ?? name.text
            // A service of that name is no such container.
            if use == .inspect, meant == name.text { throw failure }
            if let tasks = await runningTasks(ofService: meant), tasks.count == 1 { meant = tasks[0].name }
            guard meant != name.text else { throw failure }
            return try await request(ContainerName(meant))
        }
    }

    /// The container that a name means, for commands with several requests.
    package func resolved(_ name: ContainerName, for use: KeyUse = .read) async throws -> ContainerName {
        try await reading(container: name, for: use) { meant in
            try await send("GET", meant.path("json"))
            return meant
        }
    }

    /// `shop_web` for `web`, and `shop_web.2` for `web.2`.
    ///
    /// - Returns: nil if a service is called `web`, no stack has that key, or this node is no manager.
    package func fullName(of name: String, for use: KeyUse) async throws -> String? {
        let key = String(name.prefix { $0 != "." })
        if key.isEmpty { return nil }
        do {
            guard try await service(called: key)?.Spec.Name != key,
                let full = try await onlyService(withKey: key, for: use)?.Spec.Name
            else { return nil }
            return full + name.dropFirst(key.count)
        } catch let failure as CommandFailure where failure.httpStatus != nil {
            return nil
        }
    }

    /// The full name for a key such as `db`, which the daemon might take for the beginning of another container's ID.
    private func fullName(ofIDPrefix name: String, _ use: KeyUse) async throws -> String? {
        guard name.count < CommandLimits.shortIDCharacters, name.allSatisfy(\.isHexDigit),
            let found = try? await container(ContainerName(name)), found.Name != "/" + name
        else { return nil }
        return try await fullName(of: name, for: use)
    }

    /// Returns the service with this key, and names it on standard error; nil if no stack has the key.
    ///
    /// - Throws: ``CommandFailure`` if several stacks have it, and none of them is the folder's.
    func onlyService(withKey key: String, for use: KeyUse = .read) async throws -> Docker.Service? {
        let all = try await stackServices()
        var found = Self.services(withKey: key, among: all)
        if use != .change, found.count > (use == .read ? 1 : 0) {
            let stack = try? ComposeOptions.stackOfWorkingDirectory()?.name
            let own = found.filter { $0.stack == stack }
            if !own.isEmpty || use == .inspect {
                found = own
            } else if use == .execute, all.contains(where: { $0.stack == stack }) {
                return nil
            }
        }
        let names = found.compactMap(\.Spec.Name).joined(separator: ", ")
        guard found.count <= 1 else {
            throw CommandFailure("service \(key) is in several stacks: use one of the names \(names)")
        }
        guard let service = found.first else { return nil }
        Console.error("Using service \(names) for \(key)")
        if service.containerName != key {
            for other in all where other.containerName == key {
                let name = other.Spec.Name ?? other.ID
                Console.warning("\(key) is also the container_name of another service: write \(name) for that one")
            }
        }
        return service
    }

    /// Finds the tasks of one replica by `shop_web.2` or `web.2`, or one task by `shop_web.2.ID` with a prefix of its ID.
    ///
    /// - Returns: oldest first; empty if the name means no task.
    package func tasks(named name: String) async throws -> [Docker.Task] {
        guard let dot = name.firstIndex(of: ".") else { return [] }
        let head = String(name[..<dot])
        var found = try await get(["services"], as: [Docker.Service].self).first(where: { $0.Spec.Name == head })
        if found == nil { found = try await onlyService(withKey: head) }
        guard let service = found else { return [] }
        let full = "\(service.Spec.Name ?? head)\(name[dot...])"
        let all = try await get(["tasks"], try EngineClient.filters([("service", service.ID)]), as: [Docker.Task].self)
        let matches = all.filter { task in
            let place = task.place
            return place == full || full.hasPrefix(place + ".") && "\(place).\(task.ID)".hasPrefix(full)
        }
        return matches.sorted { ($0.CreatedAt, $0.ID) < ($1.CreatedAt, $1.ID) }
    }

    /// Lines to append to a failure that reports missing services or containers, with the full names for each key.
    func fullNameHints(for failure: CommandFailure) async -> String {
        var hints = ""
        for name in failure.missingContainer.map({ [$0] }) ?? failure.missingServices {
            let key = name.prefix { $0 != "." }
            // The hint is optional: a worker, for example, cannot list services.
            guard let found = try? await services(withKey: String(key)), !found.isEmpty else { continue }
            // Only container commands take the name of a task.
            let slot = failure.missingContainer != nil ? String(name.dropFirst(key.count)) : ""
            let names = found.compactMap(\.Spec.Name).map { $0 + slot }
            hints += "\nDid you mean \(names.joined(separator: " or "))?"
        }
        return hints
    }

    /// Sorted by name.
    private func services(withKey key: String) async throws -> [Docker.Service] {
        Self.services(withKey: key, among: try await stackServices())
    }

    private static func services(withKey key: String, among all: [Docker.Service]) -> [Docker.Service] {
        let found = all.filter { service in
            guard let stack = service.stack else { return false }
            return service.Spec.Name == "\(stack)_\(key)"
        }
        return found.sorted { ($0.Spec.Name ?? "") < ($1.Spec.Name ?? "") }
    }

    fileprivate func stackServices() async throws -> [Docker.Service] {
        try await get(["services"], try EngineClient.filters([("label", StackLabels.namespace)]))
    }
}

extension Docker.Service {
    fileprivate var stack: String? { Spec.Labels?[StackLabels.namespace] }
    fileprivate var containerName: String? { Spec.Labels?[ServiceSpec.containerNameLabel] }
}

extension CommandFailure {
    /// The requested name, if the daemon knows no such container.
    var missingContainer: String? {
        guard cause == .noSuchContainer, let name = causeSubject?.prefix(while: { !$0.isWhitespace }) else {
            return nil
        }
        return name.isEmpty ? nil : String(name)
    }
}
