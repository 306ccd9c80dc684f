package import DockerSchema
import Glibc
package import Primitives
import StackClient
import SwarmClient

/// The table of `service ps` and `node ps`.
package enum TaskListing {
    /// Each slot's newest task comes first, with earlier ones indented below it. Tables put the tasks that are wanted
    /// before those, such as one that serves after a failed update.
    ///
    /// - Parameter isForTerminal: indents no task that is wanted, such as one next to a canary. Also marks tasks that should stop, because the terminal may
    ///   have no room for the desired state.
    package static func rows(
        of tasks: [Docker.Task], nodes: [String: String], now: Timestamp, _ style: RowStyle,
        isForTerminal: Bool = false
    ) -> [[String: String]] {
        let sorted = tasks.sorted(byKey: key) { a, b in
            if style.isTable, a.isWanted != b.isWanted { return a.isWanted }
            return (a.CreatedAt, a.ID) > (b.CreatedAt, b.ID)
        }
        let isTable = style.isTable
        var last = ""
        return sorted.map { task in
            let short = task.place
            let isEarlier = short == last && !(isForTerminal && task.isWanted)
            let stopMark = isForTerminal && !task.isWanted && !task.hasEnded ? " (to stop)" : ""
            last = short
            let image = task.Spec.ContainerSpec?.Image ?? ""
            let error = task.Status.Err ?? ""
            let note = isTable ? task.activity ?? dataNote(task, now: now) : nil
            let quoted = error.isEmpty ? nil : isTable ? "\"\(error)\"" : error
            let ports = task.Status.PortStatus?.Ports ?? []
            return [
                "ID": task.ID.shortID(style.hasWholeIDs),
                "Name": isEarlier && isTable ? " \\_ " + short : short,
                "Image": style.isWhole ? image : ImageText.withoutDigest(image),
                "Node": task.NodeID.map { nodes[$0] ?? $0 } ?? "",
                "DesiredState": task.DesiredState.capitalizedFirst,
                "CurrentState": task.Status.State.capitalizedFirst + " "
                    + Humanize.ago(task.Status.Timestamp, now: now).lowercasedFirst + task.canaryMark + stopMark,
                "Error": [quoted, note].compactMap { $0 }.joined(separator: "; "),
                "Ports": PortText.text(ports, style),
            ]
        }
    }

    /// `continues with the data of 14:03:20`, for a task that runs on a standby copy. Only tables show it among the
    /// errors, because programs take any text in that field for a failure.
    package static func dataNote(_ task: Docker.Task, now: Timestamp) -> String? {
        task.Status.dataTime.map { Docker.TaskStatus.dataTimePrefix + LocalTime.text($0, now: now) }
    }

    private static func key(_ task: Docker.Task) -> String {
        guard let slot = task.paddedSlot else { return task.place }
        return task.place.split(separator: ".").dropLast().joined(separator: ".") + "." + slot
    }
}

extension [Docker.Node] {
    /// By ID.
    package var hostnames: [String: String] {
        Dictionary(map { ($0.ID, $0.Description?.Hostname ?? $0.ID) }) { first, _ in first }
    }
}

/// `*:8080->80/tcp`, and `*:9000-9009->90-99/tcp` for ports that are consecutive on both sides.
package enum PortText {
    /// Only tables use ranges; other formats list single ports, because programs parse them.
    static func text(_ ports: [Docker.PortConfig], _ style: RowStyle) -> String {
        (style.isTable ? texts(ports) : ports.flatMap { texts([$0]) }).joined(separator: ",")
    }

    /// Each range appears at the position of its first port. Docker's client sends the ports of a range in any order.
    package static func texts(_ ports: [Docker.PortConfig]) -> [String] {
        var runs: [(position: Int, first: Docker.PortConfig, last: Docker.PortConfig)] = []
        // Range indexes, keyed by the port that would extend the range.
        var places: [Docker.PortConfig: Int] = [:]
        let sorted = ports.enumerated().sorted {
            ($0.element.PublishedPort ?? 0, $0.offset) < ($1.element.PublishedPort ?? 0, $1.offset)
        }
        for (position, port) in sorted {
            var port = port
            port.Name = nil
            let place = places.removeValue(forKey: port) ?? runs.count
            if place == runs.count { runs.append((position, port, port)) }
            runs[place].last = port
            runs[place].position = min(runs[place].position, position)
            guard let published = port.PublishedPort, let target = port.TargetPort, max(published, target) < .max else {
                continue
            }
            port.PublishedPort = published + 1
            port.TargetPort = target + 1
            places[port] = place
        }
        return runs.sorted { $0.position < $1.position }.map { text(from: $0.first, to: $0.last) }
    }

    private static func text(from first: Docker.PortConfig, to last: Docker.PortConfig) -> String {
        func numbers(_ from: UInt16, _ to: UInt16) -> String { from == to ? "\(from)" : "\(from)-\(to)" }
        let address = first.HostIP.map(PublishedPortText.host) ?? "*"
        let published = first.PublishedPort.map { numbers($0, last.PublishedPort ?? $0) } ?? "?"
        let target = numbers(first.TargetPort ?? 0, last.TargetPort ?? 0)
        return "\(address):\(published)->\(target)/\(first.portProtocol ?? "tcp")"
    }
}

extension String {
    var lowercasedFirst: String { prefix(1).lowercased() + dropFirst() }
}
