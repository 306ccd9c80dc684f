import ClusterModel
import ClusterState
import DockerSchema
import EngineCore
import EnginePorts
import Orchestration
import Primitives
import Problems
import Telemetry

extension Exposition {
    /// Adds the cluster's metrics. The per-service and per-node metrics do not exist in Docker.
    mutating func add(_ reading: ClusterReading, _ omitted: inout Omissions) {
        let tables = reading.tables
        add(ClusterMetric.leader, reading.isLeader)
        add(ClusterMetric.services, UInt64(tables.services.count))
        add(ClusterMetric.networks, UInt64(tables.networks.count))
        add(ClusterMetric.secrets, UInt64(tables.secrets.count))
        add(ClusterMetric.configs, UInt64(tables.configs.count))
        add(ClusterMetric.tasks) { samples in
            for state in TaskState.allCases {
                samples.add(UInt64(tables.taskCount(inState: state)), ["state": state.name])
            }
        }
        let nodes = tables.nodes.sorted
        add(ClusterMetric.nodes) { samples in
            for state in NodeState.allCases {
                samples.add(UInt64(nodes.count { $0.status.state == state }), ["state": state.dockerName])
            }
        }
        add(nodes: omitted.first(TelemetryLimits.nodes, "node", of: nodes) { $0.id < $1.id })
        let lasting = tables.services.sorted.filter { !$0.isCommand }
        let services = omitted.first(TelemetryLimits.services, "service", of: lasting) { $0.id < $1.id }
        add(services: services, reading)
    }

    /// Adds the metrics of volumes with backups or a standby copy.
    mutating func add(volumesOf tables: ClusterTables, now: Timestamp, _ omitted: inout Omissions) {
        let watched = VolumeEntry.all(in: tables, now: now, isForProblems: true).filter {
            $0.volume.backup != nil || $0.wantsStandby
        }
        if watched.isEmpty { return }
        let entries = omitted.first(TelemetryLimits.volumes, "volume", of: watched) {
            ($0.node.id, $0.volume.name) < ($1.node.id, $1.volume.name)
        }
        func labels(_ entry: VolumeEntry) -> MetricLabels {
            ["volume": entry.volume.name, "node_id": entry.node.id.description, "hostname": entry.node.hostname]
        }
        add(ClusterMetric.backupTime) { samples in
            for entry in entries {
                guard let time = entry.backup?.savedAt else { continue }
                samples.add(nanoseconds: UInt64(clamping: time.nanoseconds), labels(entry))
            }
        }
        add(ClusterMetric.backupOverdue) { samples in
            for entry in entries where entry.volume.backup != nil {
                samples.add(entry.isBackupOverdue ? 1 : 0, labels(entry))
            }
        }
        add(ClusterMetric.standbyAge) { samples in
            for entry in entries {
                guard let age = entry.standbyAge else { continue }
                samples.add(nanoseconds: UInt64(clamping: age.wholeNanoseconds), labels(entry))
            }
        }
        add(ClusterMetric.standbyStale) { samples in
            for entry in entries where entry.wantsStandby {
                samples.add(entry.isStandbyStale ? 1 : 0, labels(entry))
            }
        }
        add(ClusterMetric.volumeProblem) { samples in
            for entry in entries {
                let node = entry.node
                for kind in Set(entry.problems.map(\.kind.rawValue)).sorted() {
                    samples.add(
                        1,
                        [
                            "volume": entry.volume.name, "node_id": node.id.description, "hostname": node.hostname,
                            "kind": kind,
                        ])
                }
            }
        }
    }

    /// Adds the metrics of the front door, while it is on.
    mutating func add(frontDoorOf tables: ClusterTables, now: Timestamp, _ omitted: inout Omissions) {
        guard tables.isDoorOpen else { return }
        let status = Docker.HTTPStatus(tables, now: now, readsTasks: false)
        var seen: Set<String> = []
        let secured = status.Routes.filter {
            [.acme, .secret].contains($0.Certificate.Kind) && seen.insert($0.Host).inserted
        }
        let hosts = omitted.first(TelemetryLimits.hosts, "host", of: secured) { $0.Host < $1.Host }
        add(ClusterMetric.certificateExpiry) { samples in
            for host in hosts {
                let end = host.Certificate.NotAfter.flatMap(Timestamp.init(rfc3339:)) ?? .zero
                samples.add(nanoseconds: UInt64(clamping: end.nanoseconds), ["host": host.Host])
            }
        }
        // The omitted nodes are counted with the other figures of nodes.
        add(ClusterMetric.doorServing) { samples in
            for node in status.Nodes.sorted(by: { $0.ID < $1.ID }).prefix(TelemetryLimits.nodes) {
                samples.add(
                    node.Serving ? 1 : 0,
                    ["node_id": node.ID, "hostname": node.Hostname, "role": node.Entry ? "entry" : "relay"])
            }
        }
    }

    /// Adds the list of problems. Consequences have series too, so that a stack's users find theirs.
    mutating func add(problems: [Problem], _ omitted: inout Omissions) {
        add(ClusterMetric.problems) { samples in
            for severity in Problem.Severity.allCases {
                samples.add(UInt64(problems.count { $0.severity == severity }), ["severity": severity.rawValue])
            }
        }
        var all = problems.map { (problem: Docker.ClusterProblem($0, isWhole: false), cause: "") }
        for root in problems {
            let kind = Docker.ClusterProblem(root, isWhole: false).Kind
            all += root.consequences.map {
                (problem: Docker.ClusterProblem($0, isWhole: false), cause: kind)
            }
        }
        let listed = omitted.first(TelemetryLimits.problems, "problem", of: all) {
            ($0.cause, $0.problem.ID) < ($1.cause, $1.problem.ID)
        }
        add(ClusterMetric.problem) { samples in
            for (problem, cause) in listed {
                let labels: MetricLabels = [
                    "stack": problem.Stack ?? "", "kind": problem.Kind, "name": problem.Name,
                    "severity": problem.Severity, "cause": cause, "id": problem.ID,
                ]
                samples.add(1, labels)
            }
        }
    }

    private mutating func add(nodes: [Node]) {
        add(ClusterMetric.nodeUp) { samples in
            for node in nodes {
                samples.add(
                    node.status.state == .ready ? 1 : 0,
                    [
                        "node_id": node.id.description, "hostname": node.hostname, "role": node.spec.role.dockerName,
                        "availability": node.spec.availability.dockerName,
                    ])
            }
        }
    }

    private mutating func add(services: [Service], _ reading: ClusterReading) {
        let statuses = ServiceStatuses(reading.tables)
        let labelled = services.map { service in
            let labels: MetricLabels = [
                "service": service.spec.name, "stack": service.spec.labels["com.docker.stack.namespace"] ?? "",
                "mode": service.spec.mode.kind.rawValue,
            ]
            // A task that has completed its work must not be reported as missing forever.
            return (service, labels, statuses.status(of: service, expectsFinished: false))
        }
        add(ClusterMetric.wantedTasks) { samples in
            for (_, labels, status) in labelled { samples.add(status.DesiredTasks, labels) }
        }
        add(ClusterMetric.runningTasks) { samples in
            for (_, labels, status) in labelled { samples.add(status.RunningTasks, labels) }
        }
        add(ClusterMetric.endedTasks) { samples in
            for (service, labels, _) in labelled {
                let counts = reading.endedTasks[service.id] ?? [:]
                for state in TaskState.allCases {
                    // Export 0 for the usual states, so that the first increase is visible.
                    let usual: UInt64? = [.complete, .failed, .rejected].contains(state) ? 0 : nil
                    if let count = counts[state] ?? usual { samples.add(count, labels.with("state", state.name)) }
                }
            }
        }
        add(ClusterMetric.updates) { samples in
            for (service, labels, _) in labelled {
                // A job that has failed permanently is `paused` here, as it is for Docker clients.
                let state = Jobs.update(of: service, reading.tables)?.State ?? service.update?.state.dockerName
                if let state { samples.add(1, labels.with("state", state)) }
            }
        }
    }
}
