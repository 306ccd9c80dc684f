import AgentCore
import ClusterModel
import ContainerRuntime
import Glibc
import ImageStore
import LaunchProtocol
import LinuxSystem
import Logging
import Primitives
import Synchronization
import VolumeStore

/// A pre_start step that is ready to run, except for its network. The task has the step's command and rights.
typealias StartStep = (task: ClusterTask, configuration: ContainerConfiguration)

/// Compose's `pre_start`. The steps run when the task's container is created and connected, and the task that it replaces
/// has exited. They borrow that container's mounts and network, so they need no claim, address or record of their own.
/// A restarted swarmd removes a step's container as unknown, and prepares the task anew.
extension ContainerTasks {
    func stepImages(of task: ClusterTask, own: ImageSummary, _ steps: Preparation) async throws -> [ImageSummary] {
        var found: [ImageSummary] = []
        for step in task.spec.container.startSteps {
            let isOwn = TaggedImage(task.spec.container.image).isMeant(by: TaggedImage(step.image))
            found.append(step.image.isEmpty || isOwn ? own : try await image(step.image, for: task, steps))
        }
        return found
    }

    /// As under Compose, a step has the user, directory and entrypoint of its image, the usual capabilities and a writable
    /// root. It keeps the task's limits and sandbox.
    func planSteps(of task: ClusterTask, images found: [ImageSummary], like main: ContainerConfiguration) async throws {
        var planned: [StartStep] = []
        for (step, image) in zip(task.spec.container.startSteps, found) {
            var (spec, config, own) = (task.spec.container, image.config, task)
            (spec.command, spec.arguments) = ([], step.command)
            (spec.user, spec.workingDirectory) = (step.user, step.workingDirectory)
            spec.environment += step.environment
            (spec.mounts, spec.secrets, spec.configs, config.volumes) = ([], [], [], [])
            (spec.capabilitiesDropped, spec.sysctls, spec.readOnly) = ([], [:], false)
            (spec.terminal, spec.openStdin) = (false, false)
            if step.isPrivileged { spec.host.isPrivileged = true }
            (own.spec.container, own.spec.logDriver) = (spec, nil)
            let plan = ContainerPlan(
                task: own, image: config, containerID: ContentDigest(hashing: Array("\(task.id) step".utf8)).hex,
                layers: try await images.layersForMount(imageID: image.id), sockets: sockets, node: identity)
            try TaskFailure.checkingSpec(plan.checkCommand)
            let configuration = try await host.configuration(plan) {
                ($0.mounts, $0.files, $0.isTransient) = (main.mounts, main.files, true)
                $0.namespaces.network = main.namespaces.network
            }
            planned.append((own, configuration))
        }
        if !planned.isEmpty { pendingSteps.withLock { [planned] in $0[task.id] = planned } }
    }

    /// Starts the task's program. Its steps run first, unless they have completed for a task that it only repeats, or a
    /// task of the service uses its data.
    func start(_ container: Container, of task: ClusterTask, isEnding: @Sendable () async -> Bool) async throws {
        guard let steps = pendingSteps.withLock({ $0.removeValue(forKey: task.id) }) else {
            return try await startProgram(of: task, in: container)
        }
        try await stepTurns.take(task.serviceID.description) { [self] in
            let own = asOnThisNode(task)
            let others = records.all.map(\.task).filter { $0.serviceID == task.serviceID }
            let names = own.spec.container.mounts.compactMap { volumes.name(of: $0, task: task.id) }
            let data = names.map { "\($0) \((try? volumes.folders.find($0))?.created?.nanoseconds ?? 0)" }
            let mark = (["\(task.serviceVersion)"] + data).joined(separator: "\n")
            if !others.contains(where: { (try? File.readText(records.stepsFile($0.id))) == mark }) {
                for other in others where other.desiredState > .running && usesData(other, of: own) {
                    // One grace period for requests under way, and one after the signal.
                    let limit = other.spec.container.stopGracePeriod * 2 + .seconds(AgentLimits.drainSeconds)
                    _ = try? await self.container(of: other.id)?.wait(upTo: limit)
                }
                if let user = others.first(where: { usesData($0, of: own) }) {
                    append(Array("swarmd: pre_start is skipped: \(user.name) uses the data\n".utf8), toLogOf: container)
                    return try await startProgram(of: task, in: container)
                }
                for step in steps { try await run(step, before: container, isEnding: isEnding) }
            }
            // Without the file, the steps only run once more.
            try? File.replace(records.stepsFile(task.id), with: Array(mark.utf8), isDurable: false)
            try await startProgram(of: task, in: container)
        }
    }

    private func usesData(_ other: ClusterTask, of task: ClusterTask) -> Bool {
        container(of: other.id).map { $0.startedAt != nil && $0.process.isAlive } == true
            && !task.spec.stores(sharedWith: asOnThisNode(other).spec).isEmpty
    }

    private func run(_ step: StartStep, before main: Container, isEnding: @Sendable () async -> Bool) async throws {
        var configuration = step.configuration
        let ownerID = step.task.ownerTask ?? step.task.id
        let name = configuration.arguments.joined(separator: " ")
        let (result, errors): (ExecResult, [UInt8])
        do {
            if configuration.namespaces.network != .host { configuration.namespaces.network = .ofProcess(main.pid) }
            let owner = records[ownerID]?.task ?? step.task
            try takeNames(of: container(of: ownerID) ?? main, owner, into: &configuration, for: step.task)
            let container = try await host.make(configuration, for: step.task).container
            (result, errors) = try await complete(container, of: step.task, before: main, isEnding: isEnding)
        } catch {
            try await runtime.remove(configuration.id)
            throw error as? TaskFailure ?? TaskFailure(ofStartHook: "\(name): \(error)", prefix: "pre_start: ")
        }
        try await runtime.remove(configuration.id)
        append(result.output, toLogOf: main)
        if let fault = result.fault(of: name, within: WorkerLimits.startStepTime, errors: errors) {
            throw TaskFailure(ofStartHook: fault, prefix: "pre_start: ")
        }
    }

    /// Runs a step until it exits or times out, or until its task has to stop.
    private func complete(
        _ step: Container, of task: ClusterTask, before main: Container, isEnding: @Sendable () async -> Bool
    ) async throws -> (result: ExecResult, errors: [UInt8]) {
        try await step.start()
        let deadline = Clock.now + WorkerLimits.startStepTime
        var exit: ExitRecord?
        while exit == nil, Clock.now < deadline {
            let isWanted = records[task.id].map { $0.task.desiredState <= .running && !$0.isForgotten } == true
            let isShutDown = await isEnding()
            if !isWanted || isShutDown || !main.process.isAlive {
                // A fence has killed the task's container, and its data may have another writer soon.
                try await step.stop(grace: main.process.isAlive ? task.spec.container.stopGracePeriod : .zero)
                let failure = Failure(.failedPrecondition, "stopped during pre_start")
                throw TaskFailure(failure, isShutDown ? .machineShutdown : isWanted ? .other : .stopped)
            }
            exit = try await step.wait(upTo: WorkerLimits.startStepPollInterval)
        }
        var (output, errors): ([UInt8], [UInt8]) = ([], [])
        for try await line in step.log.entries(tail: WorkerLimits.startStepLines) {
            output += line.text
            if line.stream == .stderr { errors += line.text }
        }
        let result = ExecResult(
            exitCode: exit?.exitCode ?? -1, timedOut: exit == nil, output: output.suffix(WorkerLimits.startStepBytes),
            outputWasCut: output.count > WorkerLimits.startStepBytes)
        return (result, errors.suffix(WorkerLimits.startStepBytes))
    }

    /// Writes to the standard output of a container that has not started, from where its supervisor logs it.
    private func append(_ output: [UInt8], toLogOf container: Container) {
        if output.isEmpty { return }
        let lines = output.last == UInt8(ascii: "\n") ? output : output + [UInt8(ascii: "\n")]
        let descriptor = open("/proc/\(container.pid)/fd/1", O_WRONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC)
        defer { if descriptor >= 0 { close(descriptor) } }
        if descriptor < 0 || !container.process.isAlive || write(descriptor, lines, lines.count) < lines.count {
            log.warning("the log of container \(container.id) lacks output of its pre_start steps")
        }
    }
}
