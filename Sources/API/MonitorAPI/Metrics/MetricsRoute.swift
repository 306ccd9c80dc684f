import Access
import ClusterModel
package import EngineCore
import EnginePorts
package import HTTPTypes
package import HummingbirdCore
import LinuxSystem
import NIOCore
import Problems
import Telemetry

/// `GET /metrics`, for Prometheus.
package struct MetricsRoute: SubjectRoute {
    package init?(_ method: HTTPRequest.Method, _ path: [String]) {
        guard method == .get || method == .head, path == ["metrics"] else { return nil }
    }

    package func answer(_ exchange: Exchange, by api: MonitorAPI) async throws -> Response {
        await api.metricsAnswer(to: exchange.request)
    }
}

extension MonitorAPI {
    package func metricsAnswer(to request: Request) async -> Response {
        let format = Exposition.Format(accept: request.headers[.accept])
        let text = await scrapes.text(format, of: self)
        return Response(
            status: .ok, headers: [.contentType: format.contentType], body: ResponseBody(byteBuffer: text))
    }
}

/// Collects all metrics for a scrape. Concurrent scrapes share one result.
actor Scrapes {
    private struct Scrape: Hashable {
        var format: Exposition.Format
        var rights: Rights
    }

    private var underWay: [Scrape: Task<ByteBuffer, Never>] = [:]
    /// Keeps the containers' stats files open until there has been no scrape for a while.
    private var meter: (any UsageMeter)?
    private var measured: Set<String> = []
    private var rest: Task<Void, Never>?
    private var lastBytes = 64 << 10
    /// Cached, because the facts do not change while the daemon runs.
    private var facts: NodeFacts?

    func text(_ format: Exposition.Format, of api: MonitorAPI) async -> ByteBuffer {
        let scrape = Scrape(format: format, rights: api.caller.rights)
        if let task = underWay[scrape] { return await task.value }
        // The task is never cancelled: everything it awaits is local and has a timeout.
        let task = Task { await look(format, api) }
        underWay[scrape] = task
        defer { underWay[scrape] = nil }
        return await task.value
    }

    private func look(_ format: Exposition.Format, _ api: MonitorAPI) async -> ByteBuffer {
        // Reserve the buffer up front: growing it repeatedly would dominate the scrape.
        var exposition = Exposition(format, reserving: lastBytes + lastBytes / 8)
        if facts == nil { facts = await api.node.facts() }
        if let facts { exposition.add(facts) }
        api.writeRequests(&exposition)
        var omitted = Omissions()
        if let reading = api.metrics?.cluster() {
            exposition.add(reading, &omitted)
            exposition.add(frontDoorOf: reading.tables, now: api.cluster.now(), &omitted)
            exposition.add(volumesOf: reading.tables, now: api.cluster.now(), &omitted)
            // A follower would have to ask the leader, and a scrape waits for no other node.
            let managers = reading.isLeader ? await api.cluster.managerHealth() : [:]
            let problems = ProblemSurvey.problems(in: reading.tables, managers: managers, now: api.cluster.now())
            exposition.add(problems: problems, &omitted)
        }
        await api.metrics?.write(to: &exposition)
        await addContainers(to: &exposition, api, &omitted)
        exposition.add(EngineMetric.omitted) { omitted.write(to: &$0) }
        let text = exposition.finish()
        lastBytes = text.count
        let rights = api.caller.rights
        return ByteBuffer(bytes: rights.viewsAll ? text : Scrapes.lines(of: text, for: rights))
    }

    /// Keeps the comments, the samples of containers, which are chosen already, and those of the caller's stacks.
    private static func lines(of text: [UInt8], for rights: Rights) -> [UInt8] {
        let lines = String(decoding: text, as: UTF8.self).split(separator: "\n").filter { line in
            if line.hasPrefix("#") || line.hasPrefix("container_") { return true }
            // Quotes in values are escaped, so this is the label itself.
            guard let label = line.firstRange(of: ",stack=\"") ?? line.firstRange(of: "{stack=\"") else { return false }
            return rights.mayView(String(line[label.upperBound...].prefix { $0 != "\"" }))
        }
        return Array((lines.joined(separator: "\n") + "\n").utf8)
    }

    private static func shown(_ entries: [ContainerCensus.Entry], by api: MonitorAPI) -> [ContainerCensus.Entry] {
        let rights = api.caller.rights
        if rights == .administrator { return entries }
        let lists = InheritedLists(api.localTables)
        return entries.compactMap { entry in
            var entry = entry
            let isTask = entry.labels["com.docker.swarm.task.id"] != nil
            guard rights.mayView(isTask ? entry.labels[ClusterTask.stackLabel] : nil) else { return nil }
            entry.labels = entry.labels.outline(DecryptedSettings(lists.completed(entry.labels)))
            return entry
        }
    }

    private func addContainers(
        to exposition: inout Exposition, _ api: MonitorAPI, _ omitted: inout Omissions
    ) async {
        let machine = await api.metrics?.machine()
        var found: [ContainerFigures.Observed] = []
        let census = await api.containers.census()
        exposition.add(census)
        let running = Scrapes.shown(census.running, by: api)
        let entries = omitted.first(TelemetryLimits.containers, "container", of: running) { $0.id < $1.id }
        for (entry, reading) in zip(entries, await read(entries.map(\.id), api.containers)) {
            if case .running(let usage) = reading { found.append(.init(entry, usage)) }
        }
        ContainerFigures(machine: machine, containers: found, now: api.cluster.now()).write(to: &exposition)
    }

    private func read(_ ids: [String], _ port: any ContainerPort) async -> [UsageReading] {
        let meter = meter ?? port.usageMeter()
        self.meter = meter
        for gone in measured.subtracting(ids) { meter.forget(gone) }
        measured = Set(ids)
        rest?.cancel()
        rest = Task {
            try? await Clock.sleep(for: EngineLimits.meterIdleTimeout)
            if !Task.isCancelled { (self.meter, measured) = (nil, []) }
        }
        return await meter.read(ids)
    }
}

/// Counts the objects whose metrics are omitted because there are too many.
struct Omissions {
    private var counts: [(kind: String, count: Int)] = []

    /// Returns at most `limit` elements, chosen by sort order so that every scrape reports the same ones.
    mutating func first<Element>(
        _ limit: Int, _ kind: String, of all: [Element], by areInOrder: (Element, Element) -> Bool
    ) -> [Element] {
        counts.append((kind, max(0, all.count - limit)))
        return all.count > limit ? Array(all.sorted(by: areInOrder).prefix(limit)) : all
    }

    func write(to samples: inout Samples) {
        for (kind, count) in counts { samples.add(UInt64(count), ["kind": kind]) }
    }
}

extension Exposition {
    fileprivate mutating func add(_ facts: NodeFacts) {
        add(
            EngineMetric.info, 1,
            [
                "version": facts.engineVersion, "architecture": facts.architecture, "kernel": facts.kernelVersion,
                "os": facts.operatingSystem, "os_type": "linux", "graphdriver": "overlay2",
            ])
        add(EngineMetric.processors, UInt64(max(0, facts.cpus)))
        add(EngineMetric.memory, UInt64(max(0, facts.memoryBytes)))
    }

    fileprivate mutating func add(_ census: ContainerCensus) {
        add(EngineMetric.containerStates) { samples in
            samples.add(UInt64(max(0, census.running.count - census.paused)), ["state": "running"])
            samples.add(UInt64(census.paused), ["state": "paused"])
            samples.add(UInt64(census.stopped), ["state": "stopped"])
        }
    }
}
