import ClusterModel
import Primitives

extension ServiceReader {
    mutating func readDeploy(_ deploy: Field) throws(ComposeError) {
        try readMode(deploy)
        for field in try deploy.members() where !field.element.isNull {
            switch field.key {
            case "mode", "replicas", "endpoint_mode": break
            case "labels":
                spec.labels = try field.labels()
                if spec.labels[OwnLabel.keepVisitors.name] != nil {
                    stack.diagnostics.warn(
                        "\(field.path): \(OwnLabel.keepVisitors.name) has no effect: remove it. To check a new version "
                            + "with a request, set x-readiness, such as {http: 8000/}", at: field.keyPlace)
                }
            case "placement": try readPlacement(field)
            case "resources": try readResources(field)
            case "restart_policy": spec.task.restart = try restartPolicy(of: field)
            case "update_config": spec.update = try updateConfig(field)
            case "rollback_config":
                spec.rollback = try updateConfig(field)
                // As in Docker, where a rollback that fails is not rolled back.
                if spec.rollback.failureAction == .rollback { spec.rollback.failureAction = .pause }
            default: stack.diagnostics.unsupported(field)
            }
        }
    }

    private mutating func readMode(_ deploy: Field) throws(ComposeError) {
        var replicas: UInt64?
        if let field = deploy["replicas"], !field.element.isNull {
            replicas = try field.integer(in: 0...UInt64(Int64.max))
        }
        guard let field = deploy["mode"], !field.isNullOrEmpty else {
            spec.mode = .replicated(replicas ?? 1)
            return
        }
        let kind = try field.choice([
            "replicated": ServiceMode.Kind.replicated, "global": .global, "replicated-job": .replicatedJob,
            "global-job": .globalJob,
        ])
        switch kind {
        case .replicated: spec.mode = .replicated(replicas ?? 1)
        case .replicatedJob: spec.mode = .replicatedJob(completions: replicas ?? 1, concurrent: replicas ?? 1)
        case .global, .globalJob:
            if let count = deploy.written("replicas") {
                ignore(count, because: "a global service has a task on each node")
            }
            spec.mode = kind == .global ? .global : .globalJob
        }
    }

    /// Rejects or ignores the settings that do not apply to jobs. Needs the mode to be read first.
    mutating func settleJob() throws(ComposeError) {
        guard spec.mode.isJob else { return }
        let deploy = service["deploy"]
        if let config = deploy?["update_config"], !config.element.isNull {
            throw ComposeError(
                "\(config.path): not supported for jobs, which start again when they change", at: config.keyPlace)
        }
        if let config = deploy?["rollback_config"], !config.element.isNull {
            stack.diagnostics.warn("\(config.path) is ignored: jobs start again when they change", at: config.keyPlace)
        }
        spec.adaptToJob()
    }

    /// Reads `endpoint_mode`. Needs the labels and the mode to be read first.
    ///
    /// - Returns: whether the file sets the endpoint mode explicitly, with this key or with a label.
    mutating func readEndpointMode() throws(ComposeError) -> Bool {
        guard let field = service["deploy"]?.written("endpoint_mode"), !field.isNullOrEmpty else {
            if spec.labels[StableNames.label] != nil { return true }
            // Stable names are the default, except for jobs, which rarely receive connections.
            if !spec.mode.isJob { spec.hasStableNames = true }
            return false
        }
        let mode: EndpointMode? = try field.choice([StableNames.mode: nil, "vip": .vip, "dnsrr": .dnsrr])
        if let mode { spec.endpointMode = mode } else { spec.hasStableNames = true }
        return true
    }

    private mutating func readPlacement(_ placement: Field) throws(ComposeError) {
        for field in try placement.members() where !field.element.isNull {
            switch field.key {
            case "constraints": spec.task.placement.constraints = try constraints(field)
            case "preferences":
                for item in try field.items() {
                    for member in try item.members() {
                        guard member.key == "spread" else {
                            stack.diagnostics.unsupported(member)
                            continue
                        }
                        spec.task.placement.spread.append(try member.nonEmptyText())
                    }
                }
            case "max_replicas_per_node":
                spec.task.placement.maxReplicasPerNode = try field.integer(in: 0...UInt64(Int64.max))
            default: stack.diagnostics.unsupported(field)
            }
        }
    }

    private func constraints(_ field: Field) throws(ComposeError) -> [Constraint] {
        var constraints: [Constraint] = []
        for item in try field.items() {
            let text = try item.text()
            do {
                constraints.append(try Constraint(parsing: text))
            } catch {
                throw ComposeError("\(item.path): \(error.message)\(item.unsetNote)", at: item.place)
            }
        }
        return constraints
    }

    private mutating func readResources(_ resources: Field) throws(ComposeError) {
        for part in try resources.members() where !part.element.isNull {
            guard ["limits", "reservations"].contains(part.key) else {
                stack.diagnostics.unsupported(part)
                continue
            }
            let isLimit = part.key == "limits"
            for field in try part.members() where !field.element.isNull {
                switch (field.key, isLimit) {
                case ("cpus", true): spec.task.limits.nanoCPUs = try field.nanoCPUs()
                case ("cpus", false): spec.task.reservations.nanoCPUs = try field.nanoCPUs()
                case ("memory", true): spec.task.limits.memoryBytes = try field.bytes()
                case ("memory", false): spec.task.reservations.memoryBytes = try field.bytes()
                case ("devices", false): try readDeviceRequests(field)
                case ("generic_resources", false): spec.task.reservations.generic = try genericResources(field)
                // Both -1 and 0 mean unlimited.
                case ("pids", true): spec.task.limits.pids = max(0, try field.integer(in: -1...Int64.max))
                default: stack.diagnostics.unsupported(field)
                }
            }
        }
    }

    private mutating func restartPolicy(of policy: Field) throws(ComposeError) -> RestartPolicy {
        var result = RestartPolicy()
        for field in try policy.members() where !field.isNullOrEmpty {
            switch field.key {
            case "condition":
                result.condition = try field.choice([
                    "none": RestartCondition.none, "on-failure": .onFailure, "any": .any,
                ])
            case "delay": result.delay = try field.duration()
            case "max_attempts": result.maxAttempts = try field.integer(in: 0...UInt64(Int64.max))
            case "window": result.window = try field.duration()
            default: stack.diagnostics.unsupported(field)
            }
        }
        return result
    }

    private mutating func updateConfig(_ config: Field) throws(ComposeError) -> UpdateConfig {
        var result = UpdateConfig()
        for field in try config.members() where !field.isNullOrEmpty {
            switch field.key {
            case "parallelism": result.parallelism = try field.integer(in: 0...UInt64(Int64.max))
            case "delay": result.delay = try field.duration()
            case "failure_action":
                result.failureAction = try field.choice([
                    "pause": UpdateFailureAction.pause, "continue": .continue, "rollback": .rollback,
                ])
            case "monitor":
                let monitor = try field.duration()
                // As in Docker, 0 selects the default.
                if monitor != .zero { result.monitor = monitor }
            case "max_failure_ratio": result.maxFailureRatio = try field.number(in: 0...1)
            case "order":
                result.order = try field.choice(["stop-first": UpdateOrder.stopFirst, "start-first": .startFirst])
            default: stack.diagnostics.unsupported(field)
            }
        }
        return result
    }
}
