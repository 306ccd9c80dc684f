import AgentCore
package import ClusterModel
import LinuxSystem
import Logging
import Primitives
import Synchronization

/// Lets tasks start only on the data that their slots are bound to, and carries out users' choices of other data.
extension NodeVolumes {
    private func admission(_ binding: VolumeBinding) -> VolumeAdmission {
        // Only a choice concerns other volumes.
        let volumes = binding.choice == nil ? [catalog[binding.volume]].compactMap { $0 } : catalog.all
        return VolumeAdmission(binding, among: volumes.compactMap { described($0) })
    }

    private func refusal(_ binding: VolumeBinding, _ reason: String) -> TaskFailure {
        let failure = Failure(.failedPrecondition, "\(reason): \(Remedy.useVolume) chooses the data to continue with")
        return TaskFailure(failure, .volumeMissing, subject: binding.volume)
    }

    /// - Parameter isStarting: false also accepts a copy that is about to become the volume.
    func check(_ binding: VolumeBinding, isStarting: Bool) throws {
        let name = binding.volume
        switch admission(binding) {
        case .start, .create: break
        case .awaitPromotion where !isStarting: break
        case .awaitPromotion, .carryOut: throw refusal(binding, "the data of the volume \(name) is not in place yet")
        case .refuse(let reason):
            do throws(Failure) { try checkData(of: name) } catch { throw refusal(binding, error.message) }
            throw refusal(binding, reason.message(volume: name))
        }
    }

    /// Checks a prepared container against its task's present bindings. Call before the start.
    package func checkBindings(_ bindings: [VolumeBinding], of container: String) throws {
        for claim in claims[container]?.claims ?? [] where catalog[claim.volume]?.isMounted != true {
            let byTarget = claim.isAnonymous ? bindings.at(claim.target) : nil
            guard let binding = bindings.first(where: { $0.volume == claim.volume }) ?? byTarget else { continue }
            guard binding.volume == claim.volume else {
                throw refusal(binding, "the task was prepared on another volume than \(binding.volume)")
            }
            try check(binding, isStarting: true)
        }
    }

    /// Gives an anonymous volume to the slot that is bound to it, which may be of a renamed service. The caller must
    /// hold the name's lock in `turns`.
    func rehome(_ volume: Volume, to slot: VolumeSlot) throws {
        guard volume.slot != slot, catalog.copy(of: volume.name) == nil else { return }
        catalog.add(try folders.relabel(volume, slot.labels))
    }

    // MARK: Choices

    package func hasOpenChoice(among bindings: [VolumeBinding]) -> Bool {
        bindings.contains { if case .carryOut = admission($0) { true } else { false } }
    }

    /// Carries out the binding's choice, if it is open, as soon as no container uses the volumes.
    ///
    /// - Parameter labels: those that a new volume of the mount would get.
    func carryOutChoice(
        of binding: VolumeBinding, labels: [String: String], timeout: Duration = VolumeLimits.choiceTimeout
    ) async throws {
        let end = Clock.now + timeout
        while case .carryOut(let choice) = admission(binding) {
            try VolumeName.check(binding.volume)
            do {
                try await turns.take(all: [binding.volume, choice.source].filter { !$0.isEmpty }) { [self] in
                    guard admission(binding) == .carryOut(choice) else {
                        throw Failure(.conflict, "the chosen data has changed")
                    }
                    try await OwnThread.run("volumes") { [self] in try carryOut(choice, of: binding, labels: labels) }
                }
                return onChange()
            } catch let failure as Failure where failure.code == .conflict {
                guard Clock.now < end else {
                    let message = "cannot give the volume \(binding.volume) the chosen data: \(failure.message)"
                    throw TaskFailure(Failure(.conflict, message), .volumeMissing, subject: binding.volume)
                }
                try await Clock.sleep(for: VolumeLimits.idleInterval)
            }
        }
    }

    /// Throws `conflict` while a container or a transfer may still write to the volume, or remove it.
    private func checkAtRest(_ name: String) throws(Failure) {
        try checkUnused(name)
        let isGivenUp = transfers.withLock { all in
            all.contains { $0.isSource && $0.transfer.phase.isHandedOver && $0.transfer.volumes.contains(name) }
        }
        let isChanging = catalog.copy(of: name).map { CopyJournal(of: $0.transfer, in: self).isApplying } ?? false
        if isGivenUp || isChanging || catalog.isLocked(name) {
            throw Failure(.conflict, "a transfer of the volume \(name) has not ended")
        }
    }

    /// After a crash at any step, the choice is still open and all data is there. The caller must hold both names'
    /// locks in `turns`.
    private func carryOut(_ choice: VolumeBinding.Choice, of binding: VolumeBinding, labels: [String: String]) throws {
        let name = binding.volume
        try checkAtRest(name)
        let source = try folders.find(choice.source)
        if !choice.source.isEmpty {
            guard source != nil else { throw Failure(.conflict, "the volume \(choice.source) is gone") }
            try checkAtRest(choice.source)
        }
        let user = catalog[name]?.usedBy ?? catalog[choice.source]?.usedBy ?? ""
        if choice.source != name, let former = try folders.find(name) { try keepAside(former) }
        var labels = labels
        // A named volume stays one, so that it is not removed with the slot.
        if let source, source.name == name, source.definition.labels[VolumeName.anonymousLabel] == nil { labels = [:] }
        let definition = VolumeDefinition(labels: (source?.userLabels ?? [:]).merging(labels) { $1 })
        // An unwritten anonymous volume would be neither reported nor kept.
        let isWritten = VolumeSlot(labels: labels) != nil || identities.wasWritten(choice.source)
        let folder = try source.map { "\(folders.path)/\($0.name)" } ?? folders.makeStaging()
        if let source {
            // The new creation time tells the nodes with copies that this is other data.
            try folders.write(definition, created: Clock.wallTime, of: source.name)
            try folders.reclaim(source.name)
            try identities.assign(binding.identity, .task, isWritten: isWritten, to: source.name)
            try folders.mark(source.name, as: nil)
        } else {
            try File.createFolders("\(folder)/_data")
            try VolumeIdentities.write(binding.identity, .task, isWritten: isWritten, in: folder)
            try folders.complete(folder, definition, now: Clock.wallTime)
        }
        try identities.renaming { () throws(Failure) in try folders.install(folder, as: name) }
        if let source { report("destroy", source) }
        catalog.remove(name)
        catalog.note(user: user, of: name)
        register(name)
        if let volume = try folders.find(name) { report("create", volume) }
        log.notice("the volume \(name) continues \(source.map { "with the data of \($0.name)" } ?? "empty"), as chosen")
    }
}

extension [VolumeBinding] {
    /// Targets are compared as paths.
    package func at(_ target: String) -> VolumeBinding? { first { $0.target.pathNames == target.pathNames } }
}
