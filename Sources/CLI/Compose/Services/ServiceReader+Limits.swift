import ClusterModel

/// Compose's single-host settings outside `deploy`, such as `scale`, `cpus` and `mem_limit`. The limits apply to each
/// task. If `deploy` has a different value, it takes precedence.
extension ServiceReader {
    mutating func readServiceLimits() throws(ComposeError) {
        let resources = service["deploy"]?["resources"]
        let (limits, reservations) = (resources?["limits"], resources?["reservations"])
        if let count = try processors(unless: limits?.written("cpus") ?? said("cpus")) {
            spec.task.limits.nanoCPUs = count
        }
        if let field = try written("cpus", unless: limits?["cpus"]) {
            spec.task.limits.nanoCPUs = try field.nanoCPUs()
        }
        if let field = try written("mem_limit", unless: limits?["memory"]) {
            spec.task.limits.memoryBytes = field.element.text == "-1" ? 0 : try field.bytes()
        }
        if let field = try written("mem_reservation", unless: reservations?["memory"]) {
            spec.task.reservations.memoryBytes = try field.bytes()
        }
        if let field = try written("pids_limit", unless: limits?["pids"]) {
            // Both -1 and 0 mean unlimited.
            spec.task.limits.pids = max(0, try field.integer(in: -1...Int64.max))
        }
        if let field = try written("scale", unless: service["deploy"]?["replicas"]) {
            let replicas = try field.integer(in: 0...UInt64(Int64.max))
            switch spec.mode {
            case .replicated: spec.mode = .replicated(replicas)
            case .replicatedJob: spec.mode = .replicatedJob(completions: replicas, concurrent: replicas)
            case .global, .globalJob:
                ignore(field, because: "\(service.path).deploy.mode says how many tasks there are")
            }
        }
        if let field = reservations?["cpus"], spec.task.limits.nanoCPUs > 0,
            spec.task.reservations.nanoCPUs > spec.task.limits.nanoCPUs
        {
            stack.diagnostics.warn("\(field.path) is lowered to the CPU limit", at: field.keyPlace)
            spec.task.reservations.nanoCPUs = spec.task.limits.nanoCPUs
        }
        try readProcessorTime()
    }

    /// Out-of-range values are only a warning, so that existing files with such values still deploy.
    private mutating func readProcessorTime() throws(ComposeError) {
        let settings: [(key: String, setting: WritableKeyPath<HostSettings, Int64>, range: ClosedRange<Int64>)] = [
            ("cpu_period", \.cpuPeriod, 1_000...1_000_000),
            ("cpu_quota", \.cpuQuota, 1_000...ComposeLimits.processorMicroseconds),
            ("cpu_rt_period", \.realtimePeriod, 1...ComposeLimits.processorMicroseconds),
            ("cpu_rt_runtime", \.realtimeRuntime, 1...ComposeLimits.processorMicroseconds),
        ]
        for (key, setting, range) in settings {
            guard let field = said(key) else { continue }
            if ["cpu_period", "cpu_quota"].contains(key), spec.task.limits.nanoCPUs > 0 {
                ignore(field, because: "the service has a CPU limit")
                continue
            }
            let text = try field.text()
            // Microseconds, or a duration as `95ms`.
            let value =
                Scalars.integer(text) ?? Scalars.duration(text).flatMap { Int64(exactly: $0 / .microseconds(1)) }
            guard let value, value == 0 || range.contains(value) || value == -1 && key == "cpu_quota" else {
                ignore(
                    field, because: "\"\(text)\" is not from \(range.lowerBound) to \(range.upperBound) microseconds")
                continue
            }
            spec.task.container.host[keyPath: setting] = value
        }
        let host = spec.task.container.host
        guard host.realtimePeriod > 0, host.realtimeRuntime > host.realtimePeriod, let field = said("cpu_rt_runtime")
        else { return }
        ignore(field, because: "it is above cpu_rt_period")
        spec.task.container.host.realtimeRuntime = 0
    }

    /// Returns nil if the setting is absent or empty, as with an unset variable.
    private func said(_ key: String) -> Field? { service[key].flatMap { $0.isNullOrEmpty ? nil : $0 } }

    /// Returns a setting of the service, or nil if `deploy` overrides it.
    private mutating func written(_ key: String, unless deployed: Field?) throws(ComposeError) -> Field? {
        guard let field = said(key) else { return nil }
        guard let deployed, !deployed.element.isNull else { return field }
        if try field.text() != deployed.text() { ignore(field, because: "\(deployed.path) is \(try deployed.text())") }
        return nil
    }

    /// Returns `cpu_percent` of `cpu_count` in nano-CPUs. The percentage needs `cpu_count`, because nodes differ in
    /// their number of CPUs.
    private mutating func processors(unless other: Field?) throws(ComposeError) -> Int64? {
        let percent = said("cpu_percent")
        guard let count = try written("cpu_count", unless: other) else {
            if let percent { ignore(percent, because: "it is a percentage of cpu_count, which is missing") }
            return nil
        }
        let billionths = try count.integer(in: 0...Int64(UInt16.max)) * 1_000_000_000
        let share = try percent?.integer(in: 0...Int64(100)) ?? 0
        return billionths / 100 * (share == 0 ? 100 : share)
    }
}
