public import ClusterModel
import Primitives

/// Makes the ``DeploymentPlan`` that leads from a stack's present services to those of its files. `stack diff` and a dry
/// run print its steps, and the ``DeploymentMachine`` executes them.
public struct StackPlanner {
    /// Whether unchanged jobs run again.
    public var runsJobs = false
    /// Whether specs are sent with a registry account, which only the managers can compare.
    public var sendsAccounts = false
    public var rollsBack = false
    /// Whether a changed service stays changed even if its new tasks crash.
    public var keepsCrashes: Bool = false
    /// Whether new services are watched strictly (see ``StackWatch``) even if their file has no `monitor`.
    public var watchesAll = false
    /// The names of the services that are failing before the first change.
    public var failing: Set<String> = []
    /// The stack's services before the first change, by name.
    public var facts: [String: ServiceFacts] = [:]
    /// The cluster's ``FrontDoor/hostPorts``.
    public var doorPorts = FrontDoor.ports

    let stack: String
    private(set) var wanted: [WantedService]
    let present: [String: PresentService]
    let comparison: SpecComparison

    private static let shownDigestCharacters = 12

    /// - Parameters:
    ///   - wanted: ordered by name.
    ///   - present: at least the stack's services, and the namesakes of the wanted ones.
    public init(
        stack: String, wanted: [WantedService], present: [PresentService], comparison: SpecComparison = SpecComparison()
    ) {
        (self.stack, self.wanted, self.comparison) = (stack, wanted, comparison)
        self.present = Dictionary(present.map { ($0.spec.name, $0) }) { first, _ in first }
    }

    /// A deployment that may be rolled back first removes only the services that are in its way, and the others after its
    /// success. Otherwise a database would be down until the rollback, and a migration would run again.
    ///
    /// - Parameters:
    ///   - surplus: the names of the services to prune.
    ///   - formerWriters: those of them whose volume gets a new writer.
    public func plan(pruning surplus: [String] = [], formerWriters: Set<String> = []) -> DeploymentPlan {
        let removals = surplus.filter { !rollsBack || formerWriters.contains($0) || isInTheWay($0) }
        let steps = Dictionary(steps().map { ($0.name, $0) }) { first, _ in first }
        return DeploymentPlan(
            services: removals.map { PlannedService($0, .remove) } + wanted.compactMap { steps[$0.spec.name] })
    }

    /// The steps for the services of the files, each after its dependencies.
    public func steps() -> [PlannedService] {
        var changed: Set<String> = []
        return inOrderOfDependencies.map { service in
            let restarts = runsJobs && service.spec.mode.isJob || !changed.isDisjoint(with: service.restartsAfter)
            let step = step(for: service, restarts: restarts)
            if step.action.isChange { changed.insert(step.name) }
            return step
        }
    }

    /// Plans a service without its static addresses, as the machine goes on after their refusal.
    ///
    /// - Returns: false if it has none that it may do without.
    @discardableResult
    public mutating func dropAddresses(of name: String) -> Bool {
        guard let index = wanted.firstIndex(where: { $0.spec.name == name }), mayLackAddresses(wanted[index]) else {
            return false
        }
        wanted[index].spec = wanted[index].spec.withoutStaticAddresses
        return true
    }

    /// A service that already has a static address never loses it because of a refusal.
    private func mayLackAddresses(_ service: WantedService) -> Bool {
        !service.addressPlaces.isEmpty
            && present[service.spec.name]?.spec.task.networks.contains { $0.address != nil } != true
    }

    private var inOrderOfDependencies: [WantedService] {
        var (ordered, done, left) = ([WantedService](), Set<String>(), wanted)
        while case let ready = left.filter({ $0.dependencies.allSatisfy { done.contains($0.service) } }), !ready.isEmpty
        {
            ordered += ready
            done.formUnion(ready.map(\.spec.name))
            left.removeAll { done.contains($0.spec.name) }
        }
        // The rest is a cycle, which the machine refuses.
        return ordered + left
    }

    private func step(for service: WantedService, restarts: Bool) -> PlannedService {
        let rerun = restarts ? nil : self.rerun(of: service)
        var step = rerun ?? action(for: service, restarts: restarts)
        (step.procedure, step.dependencies) = (service.procedure, service.dependencies)
        step.isMonitored = watchesAll || rollsBack || service.setsMonitor
        step.wasFailing = failing.contains(step.name)
        let result = step.spec ?? present[step.name]?.spec
        step.notes = domainNotes(for: service, planned: result)
        if service.spec.task.container.userNamespace == .auto, result?.task.container.userNamespace == .host {
            step.notes.append(
                "Its tasks have no user namespace yet. userns_mode: auto applies with their next change, or now with: "
                    + Remedy.useUserNamespace.line(step.name))
        }
        if !service.spec.task.container.startSteps.isEmpty, result?.task.container.startSteps.isEmpty == true {
            step.notes.append(
                "Its pre_start is not in effect yet, not even for updates of its image. It runs once a deployment "
                    + "changes its containers: to run it now, add a variable to its environment, and deploy again")
        }
        guard let spec = step.spec else { return step }
        // The hook has run for the version that only starts again.
        if step.action.isChange, rerun?.action != .restart, let hook = service.procedure.hook {
            let job = hook.job(for: spec, hasTasks: step.action != .create)
            var planned = PlannedService.Hook(job: service.hookImage.map(job.running) ?? job)
            (planned.title, planned.timeout) = (service.hookTitle, hook.timeout)
            step.hook = planned
        }
        let (givers, notes) = portGivers(for: spec)
        step.portGivers = givers
        step.notes += notes
        step.volumeGivers = volumeGivers(for: spec)
        if mayLackAddresses(service) { step.addressPlaces = service.addressPlaces }
        return step
    }

    /// Names a `domainname` that ``SpecComparison`` has put off.
    private func domainNotes(for service: WantedService, planned: ServiceSpec?) -> [String] {
        let label = OwnHostLines.domainLabel
        guard let domain = service.spec.task.container.labels[label], OwnHostLines.isDomain(domain),
            planned?.task.container.labels[label] == nil
        else { return [] }
        return [
            "Its domainname applies with the next change of its containers, or now with: "
                + Remedy.labelContainers.line("\(label)=\(domain)", service.spec.name)
        ]
    }

    private func action(for service: WantedService, restarts: Bool) -> PlannedService {
        let name = service.spec.name
        guard let existing = present[name] else { return PlannedService(name, .create, spec: service.spec) }
        let (spec, isChange) = comparison.compare(service, with: existing, restarts: restarts)
        guard isChange else {
            if sendsAccounts { return PlannedService(name, .resend, spec: spec) }
            return PlannedService(name, existing.isExhausted ? .revive : .keep)
        }
        var step = PlannedService(name, restarts ? .restart : .update, spec: spec)
        if keepsCrashes { step.spec?.labels[OwnLabel.undoesCrashes.name] = nil }
        step.details = Self.details(from: existing.spec, to: spec)
        let (old, new) = (existing.spec.task.container, spec.task.container)
        step.mustListen = rollsBack && (old.command != new.command || old.arguments != new.arguments)
        return step
    }

    /// `web:latest is sha256:0123456789ab now, replicas 1 → 2`
    private static func details(from former: ServiceSpec, to spec: ServiceSpec) -> String {
        var details: [String] = []
        let (before, after) = (TaggedImage(former.task.container.image), TaggedImage(spec.task.container.image))
        if before.name == after.name, before.digest != after.digest,
            let digits = after.digest?.split(separator: ":").last
        {
            details.append("\(after.name) is sha256:\(digits.prefix(shownDigestCharacters)) now")
        }
        if case .replicated(let old) = former.mode, case .replicated(let new) = spec.mode, new != old {
            details.append("replicas \(old) → \(new)")
        }
        return details.joined(separator: ", ")
    }
}
