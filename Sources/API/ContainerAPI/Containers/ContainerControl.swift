import DockerSchema
package import EngineCore
import EnginePorts
import HTTPTypes
import HummingbirdCore
package import Primitives

/// Operations on existing containers.
extension ContainerAPI {
    func perform(
        _ command: ContainerRoute.Command, on name: String, _ exchange: Exchange
    ) async throws -> Response {
        let query = exchange.query
        var isDone = true
        switch command {
        case .start: isDone = try await containers.start(name)
        case .stop:
            isDone = try await containers.stop(name, signal: query["signal"], timeoutSeconds: try query.number("t"))
        case .restart:
            try await containers.restart(name, signal: query["signal"], timeoutSeconds: try query.number("t"))
        case .kill: try await containers.kill(name, signal: query["signal"])
        case .pause: try await containers.pause(name)
        case .unpause: try await containers.unpause(name)
        case .rename:
            guard let newName = query["name"] else {
                throw Failure(.invalidArgument, "Neither old nor new names may be empty")
            }
            try await containers.rename(name, to: try Self.checkedName(newName))
        case .resize:
            let size = try query.terminalSize()
            try await containers.resize(name, columns: size.columns, rows: size.rows)
            return Reply.empty()
        case .update:
            let body = try await exchange.body(HostConfig.self)
            var changes = body.value
            // Clients before API 1.40 send 0 for "unchanged"; since then it means "unlimited".
            if exchange.target.isOlder(thanMinor: 40) { changes.PidsLimit = nil }
            // Before API 1.55 an update leaves the limits of devices alone, and clients may send empty lists.
            if exchange.target.isOlder(thanMinor: 55) {
                changes.BlkioWeightDevice = nil
                (changes.BlkioDeviceReadBps, changes.BlkioDeviceWriteBps) = (nil, nil)
                (changes.BlkioDeviceReadIOps, changes.BlkioDeviceWriteIOps) = (nil, nil)
            }
            guard (changes.BlkioWeightDevice ?? []).allSatisfy({ (10...1000).contains($0.Weight ?? 0) }) else {
                throw Failure(.invalidArgument, "BlkioWeightDevice: the range of a weight is from 10 to 1000")
            }
            let warnings = try body.warnings() + (try await containers.update(name, changes))
            return try Reply.json(Docker.ContainerUpdated(Warnings: warnings))
        case .wait: return try await containerWait(name, exchange)
        case .exec: return try await execCreate(in: name, exchange)
        }
        // Clients read 304 as "already started" or "already stopped".
        return Reply.empty(isDone ? .noContent : .notModified)
    }

    func containerRemove(_ name: String, _ exchange: Exchange) async throws -> Response {
        let query = exchange.query
        guard !query.flag("link") else {
            throw Failure(.unimplemented, "link: removing links is not supported")
        }
        try await containers.remove(name, force: query.flag("force"), withVolumes: query.flag("v"))
        return Reply.empty(.noContent)
    }

    func containerTop(_ name: String, _ exchange: Exchange) async throws -> Response {
        // The node's own ps gets the arguments, and runs as root.
        if ![nil, "-ef", "aux"].contains(exchange.query["ps_args"]) { try requireAdministrator("`top` with options") }
        let rows = try await containers.processes(of: name, arguments: exchange.query["ps_args"] ?? "-ef")
        return try Reply.json(Docker.ContainerTop(Titles: rows.first ?? [], Processes: Array(rows.dropFirst())))
    }

    /// Removes containers that are not running, except those of tasks that are about to start.
    func containerPrune(_ exchange: Exchange) async throws -> Response {
        let filters = try Filters(exchange.query, allowed: ["until", "label", "label!"])
        let until = try filters["until"].map { try Query.timeOrAge($0, "filters.until", now: cluster.now()) }.min()
        var report = Docker.ContainersPruned(ContainersDeleted: [], SpaceReclaimed: 0)
        for container in try await containers.containers() where !container.state.isActive {
            if container.isTask, container.state.phase != .exited { continue }
            let labels = container.definition.config.Labels ?? [:]
            guard filters.allowsLabels("label", labels), filters.lacksLabels("label!", labels),
                until.map({ container.created < $0 }) ?? true
            else { continue }
            do {
                // Ignore errors, so that a damaged container is removed too.
                let size = try? await files.sizes(of: container)
                try await containers.remove(container.id, force: false, withVolumes: false)
                report.ContainersDeleted.append(container.id)
                report.SpaceReclaimed += size?.writtenBytes ?? 0
            } catch let failure as Failure where [.notFound, .conflict].contains(failure.code) {
                // It was removed or started meanwhile.
                continue
            }
        }
        return try Reply.json(report)
    }
}

extension Query {
    /// - Throws: ``Failure`` with code `invalidArgument` if the value is not an integer.
    package func number(_ name: String) throws(Failure) -> Int? {
        guard let text = self[name] else { return nil }
        guard let number = Int(text) else {
            throw Failure(.invalidArgument, "\(name): \"\(text)\" is not a whole number")
        }
        return number
    }

    /// Reads the parameters `h` and `w`.
    func terminalSize() throws(Failure) -> APITerminalSize {
        guard let rows = UInt16(self["h"] ?? ""), let columns = UInt16(self["w"] ?? "") else {
            throw Failure(.invalidArgument, "h and w are required: the terminal's height and width in characters")
        }
        return APITerminalSize(columns: columns, rows: rows)
    }
}
