import ClusterModel
import ClusterState
import Primitives

extension Confinement {
    /// In a confined task, nodes replace these by the socket that can only view.
    private static let apiSockets = ["/var/run/docker.sock", "/run/docker.sock"]
    private static let viewingSocket = "/run/swarm/view/swarm.sock"
    private static let timeZoneFiles = ["/etc/localtime", "/etc/timezone", "/usr/share/zoneinfo"]
    private static let plainTmpfsOptions: Set<Substring> = [
        "size", "uid", "gid", "mode", "nr_inodes", "noexec", "nosuid", "nodev", "noatime", "rw", "ro",
    ]

    /// The sorted names of the services that have the whole API, and will lose it when they are confined.
    public var servicesLosingSocket: [String] {
        guard tables.stack(named: stack)?.policy != nil, !policy.allows(.unconfined) else { return [] }
        return tables.services(ofStack: stack).map(\.spec).filter { spec in
            !spec.task.isConfined
                && spec.task.container.mounts.contains { mount in
                    if case .bind(let path, _, _) = mount.source { Self.apiSockets.contains(path) } else { false }
                }
        }.map(\.name)
    }

    public func mayBind(_ path: String) -> Bool {
        var findings = Findings("", policy)
        let spec = ServiceSpec(name: stack, task: TaskSpec(container: ContainerSpec(image: "")))
        checkBind(path, isReadOnly: true, of: spec, &findings)
        return policy.allows(.unconfined) || findings.refusals.isEmpty
    }

    func checkMounts(of spec: ServiceSpec, _ findings: inout Findings) {
        if spec.task.container.mounts.isEmpty { return }
        for mount in spec.taskWithLabels.value.container.mounts {
            findings.check(mount)
            switch mount.source {
            case .tmpfs, .image: break
            case .bind(let path, let propagation, _):
                checkBind(path, isReadOnly: mount.readOnly && mount.recursion != .writable, of: spec, &findings)
                findings.need(
                    .propagation, if: [.shared, .rshared].contains(propagation),
                    "its mounts below \(path) would appear on the node")
            case .volume(let name, _, let definition):
                findings.check(definition)
                if !name.isEmpty { checkVolume(TaskText(name, of: spec), &findings) }
                if !definition.isFolder { checkDriver(of: definition, in: spec, &findings) }
            }
        }
    }

    private func checkBind(_ text: String, isReadOnly: Bool, of spec: ServiceSpec, _ findings: inout Findings) {
        let isTimeZone = Self.timeZoneFiles.contains(text)
        if Self.apiSockets.contains(text) || text == Self.viewingSocket || isTimeZone && isReadOnly { return }
        let expanded = TaskText(text, of: spec)
        guard var path = HostPath(expanded.samples.0), let other = HostPath(expanded.samples.1) else {
            return findings.refuse("the bind of \(text) needs an absolute path without ..")
        }
        path.names = zip(path.names, other.names).prefix { $0 == $1 }.map(\.0)
        let isAllowed = policy.values(.bind).contains { value in
            let onlyReads = value.hasSuffix(Allowance.readOnlySuffix)
            let folder = HostPath(String(value.dropLast(onlyReads ? Allowance.readOnlySuffix.count : 0)))
            return folder?.contains(path) == true && (isReadOnly || !onlyReads)
        }
        if isAllowed { return }
        findings.refuse(
            "it binds \(path) of the node" + (isTimeZone ? " for writing; with :ro it needs no exception" : ""),
            lift: Allowance(.bind, path.description + (isReadOnly ? Allowance.readOnlySuffix : "")))
    }

    private func checkVolume(_ name: TaskText, _ findings: inout Findings) {
        guard !name.isCovered(by: policy.values(.volume)), let fault = fault(ofVolume: name) else { return }
        findings.refuse("the volume \(name.pattern) \(fault)", lift: Allowance(.volume, name.pattern))
    }

    /// The exception names a plugin, or what the `local` driver mounts: `nfs:192.0.2.1:/export`, `bind:/srv/shop`.
    private func checkDriver(of definition: VolumeDefinition, in spec: ServiceSpec, _ findings: inout Findings) {
        guard definition.driverName == VolumeDefinition.localDriver else {
            return findings.need(.volumeDriver, definition.driver, "it uses the volume driver \(definition.driver)")
        }
        if definition.options.isEmpty { return }
        func option(_ name: String) -> TaskText { TaskText(definition.options[name] ?? "", of: spec) }
        func name(of flag: Substring) -> Substring { flag.prefix { $0 != "=" }.stripped }
        func addresses(in flags: String) -> String {
            flags.split(separator: ",").filter { ["addr", "ip"].contains(name(of: $0)) }
                .map { $0.dropFirst(name(of: $0).count + 1) }.joined(separator: ",")
        }
        let flags = option("o").samples
        let names = flags.0.split(separator: ",").map(name(of:))
        let type = names.contains { $0 == "bind" || $0 == "rbind" } ? "bind" : option("type").pattern
        if type == "tmpfs", names.allSatisfy(Self.plainTmpfsOptions.contains) { return }
        let device = option("device")
        // The pattern leaves out whatever is between two placeholders.
        guard
            !device.samples.0.utf8.split(separator: UInt8(ascii: "/")).contains(where: { $0.elementsEqual("..".utf8) })
        else { return findings.refuse("the device \(device.pattern) of a volume has .. in its path") }
        let server = addresses(in: flags.0) == addresses(in: flags.1) ? addresses(in: flags.0) : "*"
        let mounted = "\(type):\(server)\(device.pattern)"
        findings.need(.volumeDriver, mounted, "the options of a volume make the node mount \(mounted)")
    }

    /// Checks backups and standby copies, and the labels by which nodes keep track of volumes.
    func checkVolumeLabels(of spec: ServiceSpec, _ findings: inout Findings) {
        for case .volume(_, _, let definition) in spec.task.container.mounts.map(\.source) {
            let labels = definition.labels
            if let named = labels[ClusterTask.stackLabel], named != stack {
                findings.refuse("a volume has the label of the stack \(named)")
            }
            for label in labels.keys.sorted()
            where label.hasPrefix(OwnLabel.prefix) || label == VolumeName.anonymousLabel {
                let isUnknownKey = BackupPolicy.isLabel(label) && BackupPolicy.Label(rawValue: label) == nil
                guard isUnknownKey || !OwnLabel.isForDeployers(label, on: .volume) else { continue }
                findings.need(.label, label, "the label \(label) of a volume is the cluster's, or has no known meaning")
            }
            if isPreview, !definition.policyLabels.isEmpty {
                findings.refuse("a preview has no backups or standby copies")
            }
            if let location = labels[BackupPolicy.Label.repository.rawValue] {
                let name = BackupRepository.name(of: location)
                findings.need(.backup, name, "its backups go to the repository \(name)")
            }
            if let service = labels[BackupPolicy.Label.service.rawValue] {
                checkReference(toService: service, "backup's command", &findings)
                if let runner = tables.service(named: service)?.spec, service != spec.name, runner.stack == stack,
                    !withoutDemands.mayReach(runner)
                {
                    findings.refuse(
                        "its backup's command would run in \(service), which has more than the stack may use")
                }
            }
            checkNewCommand(in: labels, of: spec, &findings)
        }
    }

    /// A backup's command is like an exec, also in tasks of earlier specs, which a stalled update leaves running.
    private func checkNewCommand(in labels: [String: String], of spec: ServiceSpec, _ findings: inout Findings) {
        let (command, service) = (BackupPolicy.Label.before.rawValue, BackupPolicy.Label.service.rawValue)
        guard labels[command]?.isEmpty == false else { return }
        let stored = tables.service(named: spec.name).map { [$0.spec.backupLabels, $0.spec.kitDumps] } ?? []
        let known = stored.flatMap(\.values).map { [$0[command], $0[service]] }
        if known.contains([labels[command], labels[service]]) { return }
        let name = labels[service].flatMap { $0.isEmpty ? nil : $0 } ?? spec.name
        guard let runner = tables.service(named: name), runner.spec.stack == stack else { return }
        let staysUnconfined = name != spec.name && !runner.spec.task.isConfined && !policy.allows(.unconfined)
        let tasks = tables.tasks(of: runner.id).filter { !$0.status.state.isTerminal }
        guard staysUnconfined || tasks.contains(where: { !Self.mayEnter($0, in: tables) }) else { return }
        findings.refuse(
            "its backup's new command would run in \(name), whose tasks deployers may not enter: update that service "
                + "first, and change the command once its tasks are replaced")
    }

    /// Checks the data that a request gives to a service's slots: `volume use`, or the volumes of a renamed service.
    func refusals(ofBindings service: Service, before: [VolumeBinding]) -> [PolicyRefusal] {
        var findings = Findings("service \(service.spec.name)", policy)
        let known = Set(before.map(\.volume))
        for binding in service.volumeBindings where !before.contains(binding) {
            for name in [binding.volume, binding.choice?.source ?? ""] where !name.isEmpty && !known.contains(name) {
                let reported = tables.nodes[binding.node]?.description?.volumes?.named(name)
                if let owner = reported?.service.flatMap({ tables.services[$0] }) {
                    if owner.spec.stack == stack { continue }
                } else if let reported, reported.service != nil, reported.stack.isEmpty || reported.stack == stack {
                    // The anonymous volume of a removed service.
                    if fault(ofName: reported.usedBy) == nil { continue }
                }
                checkVolume(TaskText(exactly: name), &findings)
            }
        }
        return findings.refusals
    }
}
