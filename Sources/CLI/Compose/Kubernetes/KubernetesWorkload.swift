import ClusterModel
import Primitives

/// Converts one service. Each step resets in ``rest`` exactly the settings that it has written.
struct KubernetesWorkload {
    enum Kind: String {
        case deployment = "Deployment"
        case statefulSet = "StatefulSet"
        case daemonSet = "DaemonSet"
        case job = "Job"
        case cronJob = "CronJob"
    }

    /// Kubernetes' default, which `minReadySeconds` must stay below.
    private static let progressDeadline = Duration.seconds(600)

    let spec: ServiceSpec
    let name: String
    let kind: Kind
    var rest: ServiceSpec
    var objects: KubernetesObjects
    var volumes: [ManifestValue] = []
    var claimTemplates: [ManifestValue] = []

    init(_ spec: ServiceSpec, objects: KubernetesObjects) {
        var objects = objects
        name = objects.services.name(for: objects.short(spec.name))
        (self.spec, self.objects) = (spec, objects)
        rest = spec
        let hasData = spec.task.container.mounts.contains { mount in
            if case .volume(let name, _, _) = mount.source { !name.isEmpty && !mount.readOnly } else { false }
        }
        switch spec.mode {
        case .global: kind = .daemonSet
        case .replicatedJob, .globalJob: kind = spec.schedule == nil ? .job : .cronJob
        // The other kinds would run a program again that is meant to run once.
        case .replicated where spec.task.restart.condition == .none: kind = .job
        case .replicated: kind = hasData || spec.isSticky ? .statefulSet : .deployment
        }
    }

    /// The remainder's container.
    var container: ContainerSpec {
        get { rest.task.container }
        set { rest.task.container = newValue }
    }

    var isJob: Bool { kind == .job || kind == .cronJob }
    var podLabels: ManifestValue { ManifestValue([("app.kubernetes.io/name", .text(name)), objects.stackLabel]) }
    var usesHostNetwork: Bool { spec.task.networks.contains { PredefinedNetwork($0.network) == .host } }

    mutating func note(_ text: String) { objects.note("service \(spec.name): \(text)") }

    mutating func write() {
        if name != objects.short(spec.name) { note("its name becomes \(name), also for its clients") }
        let derived = [
            StackLabels.namespace, StackLabels.image, StackLabels.folder, StackLabels.templates, SharingGroup.label,
            ExposedPorts.label,
            ServiceSpec.spellingLabel,
            ServiceSpec.createdBindsLabel, ServiceSpec.relativeBindsLabel, ServiceSpec.manualUpdatesLabel,
        ]
        for label in derived + [StableNames.label] { rest.labels[label] = nil }
        container.labels[StackLabels.namespace] = nil
        // The reader fills these in, and Kubernetes has defaults of its own.
        let filled: [String] = [OwnLabel.undoesCrashes.name, OwnLabel.statedRebalance.name, UpdateOrder.fallbackLabel]
        for label in filled + (spec.hasDefaultRebalance ? [Rebalance.label] : []) { rest.labels[label] = nil }
        container.labels[FirstAnswer.label] = nil
        if spec.rollback.order == spec.update.order { rest.rollback.order = UpdateConfig().order }
        let converted = KubernetesExport.converted
        (rest.name, rest.mode, rest.endpointMode) = (converted.name, converted.mode, converted.endpointMode)
        // These follow from the image, from labels, or from the service's history.
        rest.task.placement.platforms = []
        rest.task.httpPorts = []
        rest.task.forceUpdate = 0
        rest.task.namesSlotsAfterNodes = false

        let podAnnotations = Self.takeAnnotations(&container.labels)
        let metadata: ManifestValue = ["labels": podLabels, "annotations": podAnnotations]
        let pod = takePod()
        let template: ManifestValue = ["metadata": metadata, "spec": pod]
        var body = isJob ? takeJob(template) : takeController(template)
        if let schedule = spec.schedule { body = take(schedule, job: body) }
        let annotations = Self.takeAnnotations(&rest.labels)
        objects.add(
            kind.rawValue, isJob ? "batch/v1" : "apps/v1", name: name, annotations: annotations, [("spec", body)])
        takeNames()
        takePublishedPorts()
        for route in spec.httpRoutes { take(route) }
    }

    /// Labels that begin with `swarm.` are settings, which an annotation would not carry out.
    private static func takeAnnotations(_ labels: inout [String: String]) -> ManifestValue? {
        let keys = labels.keys.filter { !$0.hasPrefix(OwnLabel.prefix) && KubernetesNames.isKey($0) }.sorted()
        return .map(keys.map { key in (key, labels.removeValue(forKey: key).map { .text($0) }) })
    }

    /// Rounds up to whole seconds, and resets the duration only if that has not changed it.
    static func takeSeconds(_ duration: inout Duration, leaving usual: Duration = .zero) -> Int64 {
        let (seconds, fraction) = duration.components
        if fraction == 0 { duration = usual }
        return seconds + (fraction == 0 ? 0 : 1)
    }

    // MARK: Services that keep running

    private mutating func takeController(_ template: ManifestValue) -> ManifestValue {
        var members: ManifestValue.Members = []
        if case .replicated(let count) = spec.mode { members.append(("replicas", .count(count))) }
        members.append(("selector", ["matchLabels": podLabels]))
        if spec.update.delay > .zero, spec.update.delay <= Self.progressDeadline - .seconds(1) {
            members.append(("minReadySeconds", .count(Self.takeSeconds(&rest.update.delay))))
        }
        if kind == .statefulSet {
            rest.labels[SlotHomes.label] = nil
            members += [("serviceName", .text(name)), ("podManagementPolicy", "Parallel")]
        } else {
            let batch: ManifestValue = spec.update.parallelism == 0 ? "100%" : .count(spec.update.parallelism)
            let (surges, zero) = (spec.update.order == .startFirst, ManifestValue.number(0))
            let rolling: ManifestValue = ["maxSurge": surges ? batch : zero, "maxUnavailable": surges ? zero : batch]
            members.append((kind == .daemonSet ? "updateStrategy" : "strategy", ["rollingUpdate": rolling]))
            rest.update.parallelism = UpdateConfig().parallelism
            rest.update.order = UpdateConfig().order
        }
        return ManifestValue(members + [("template", template), ("volumeClaimTemplates", .list(claimTemplates))])
    }

    // MARK: Jobs

    private mutating func takeJob(_ template: ManifestValue) -> ManifestValue {
        var (completions, concurrent): (UInt64, UInt64) = (1, 1)
        switch spec.mode {
        case .replicatedJob(let total, let atOnce): (completions, concurrent) = (total, atOnce)
        case .replicated(let count):
            (completions, concurrent) = (count, count)
            note("it becomes a Job, because its tasks are never restarted")
        case .global, .globalJob: note("no equivalent for deploy.mode global-job: the Job runs on one node")
        }
        let policy = spec.task.restart
        let retries = policy.condition == .none ? 0 : policy.maxAttempts == 0 ? UInt64.max : policy.maxAttempts
        rest.task.restart.condition = RestartPolicy().condition
        // Kubernetes counts the failures of all pods together.
        if completions <= 1 { rest.task.restart.maxAttempts = RestartPolicy().maxAttempts }
        let deadline = spec.schedule?.timeout.map { ManifestValue.count(UInt64($0.components.seconds)) }
        return [
            "completions": .count(completions), "parallelism": .count(concurrent), "backoffLimit": .count(retries),
            "activeDeadlineSeconds": deadline, "template": template,
        ]
    }

    private mutating func take(_ schedule: JobSchedule, job: ManifestValue) -> ManifestValue {
        for label in JobSchedule.Label.allCases { rest.labels[label.rawValue] = nil }
        let policy: ManifestValue =
            switch schedule.concurrency {
            case .allow: "Allow"
            case .forbid: "Forbid"
            case .replace: "Replace"
            }
        let history = schedule.history.map { ManifestValue.count($0) }
        return [
            "schedule": .text(Self.cron(schedule.times.text)), "timeZone": .text(schedule.timeZone),
            "concurrencyPolicy": policy, "successfulJobsHistoryLimit": history, "failedJobsHistoryLimit": history,
            "jobTemplate": ["spec": job],
        ]
    }

    /// Kubernetes does not accept 7 for Sunday, so the days of the week are listed if they may include it. It knows
    /// names only by their first three letters.
    private static func cron(_ text: String) -> String {
        let parts = text.lowercased().split(whereSeparator: \.isWhitespace)
        guard parts.count == 5 else { return parts.joined(separator: " ") }
        let fields = parts.map { part in
            var letters = 0
            return part.filter { character in
                letters = character.isLetter ? letters + 1 : 0
                return letters <= 3
            }
        }.map { (part: Substring) in String(part) }
        let names = ["sun", "mon", "tue", "wed", "thu", "fri", "sat"]
        let days = fields[4].split(separator: ",").flatMap { item -> [String] in
            let parts = item.split(separator: "/")
            let ends = (parts.first ?? "").split(separator: "-").compactMap {
                Int($0) ?? names.firstIndex(of: String($0))
            }
            guard let first = ends.first, var last = ends.last else { return [String(item)] }
            if (ends.count == 1 && parts.count == 2) || last < first { last = 7 }
            guard last == 7 else { return [String(item)] }
            let step = parts.dropFirst().first.flatMap { Int($0) } ?? 1
            return stride(from: first, through: last, by: max(step, 1)).map { String($0 % 7) }
        }
        return (fields.dropLast() + [days.joined(separator: ",")]).joined(separator: " ")
    }
}
