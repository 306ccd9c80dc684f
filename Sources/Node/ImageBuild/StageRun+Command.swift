import ContainerFiles
import Dockerfile
import ImageStore
import LaunchProtocol
import LinuxSystem
import Primitives

extension StageRun {
    /// RUN: runs a container on the current layers, and stores its changes as a layer.
    func perform(
        _ run: RunStep, _ part: StageOutline.Part, _ keys: [ContentDigest], _ number: Int
    ) async throws -> Outcome {
        var command = BuildStepCommand(
            arguments: run.arguments, environment: run.environment + run.proxies, user: run.user,
            workingDirectory: run.workingDirectory,
            layers: build.workspace.lowerFolders(try await build.folders(of: layers)), network: run.network,
            hostname: run.hostname)
        if let script = run.script {
            command.files.append(MemoryFile(target: RunStep.scriptPath, contents: Array(script.utf8), mode: 0o755))
        }
        for mount in run.mounts { try await add(mount, to: &command) }
        // Resolve the initial content of all caches before acquiring any: the stage that builds it may need the same
        // caches.
        let caches: [CacheMount] = run.mounts.compactMap { if case .cache(let cache) = $0.kind { cache } else { nil } }
        var origins: [String: SourceFiles] = [:]
        for cache in caches {
            if let from = cache.from { origins[cache.id] = try await build.files(of: build.source(from)) }
        }
        var held: [String: CacheMounts.Held] = [:]
        do {
            // Acquire each cache once and in sorted order, to avoid deadlocks.
            for cache in caches.sorted(by: { $0.id < $1.id }) where held[cache.id] == nil {
                let folder = try await builder.mounts.take(cache)
                held[cache.id] = folder
                if folder.isNew, let origin = origins[cache.id] { try await fill(folder, cache, origin) }
            }
            for mount in run.mounts {
                guard case .cache(let cache) = mount.kind, let folder = held[cache.id] else { continue }
                command.mounts.append(
                    LaunchMount(
                        .bind(source: folder.path, propagation: .private, isRecursive: false), target: mount.target,
                        isReadOnly: cache.isReadOnly))
            }
            let outcome = try await perform(command, run, part.step, keys, number)
            for folder in held.values { await builder.mounts.release(folder) }
            return outcome
        } catch {
            for folder in held.values { await builder.mounts.release(folder) }
            throw error
        }
    }

    private func perform(
        _ command: BuildStepCommand, _ run: RunStep, _ step: Step, _ keys: [ContentDigest], _ number: Int
    ) async throws -> Outcome {
        try await builder.turns.begin()
        let ended: EndedCommand
        do {
            ended = try await build.runner.run(command) { [progress = build.progress] in progress.say($0, number) }
        } catch {
            await builder.turns.end()
            throw error
        }
        await builder.turns.end()
        // Remove the container in the background; the next step need not wait.
        defer { build.leftovers.add(ended.discard) }
        guard ended.exitCode == 0 else { throw failure(ended, run, step, number) }
        let places = command.mounts.map(\.target) + command.files.map(\.target)
        try await builder.files.removeMountPoints(places, of: ended.tree)
        let layer = try await builder.images.addLayer(try await builder.files.layer(of: ended.tree))
        return try await keep(layer, for: keys, step)
    }

    private func failure(_ ended: EndedCommand, _ run: RunStep, _ step: Step, _ number: Int) -> CommandFailed {
        let file = build.plan.file
        // Keep the command on one line, because some clients show only the first. The excerpt has the rest.
        let lines = run.arguments.joined(separator: " ").split(separator: "\n", maxSplits: 1)
        let command = (lines.first ?? "") + (lines.count > 1 ? " ..." : "")
        var text = "\(file.name):\(step.instruction.place.line): The command '\(command)' "
        text += "returned a non-zero code: \(ended.exitCode)"
        if !ended.reason.isEmpty { text += " (\(ended.reason))" }
        text += "\n" + file.excerpt(step.instruction)
        let output = build.progress.lastLines(of: number)
        if !output.isEmpty { text += "\nIts last output:\n" + output.map { "  " + $0 }.joined(separator: "\n") }
        return CommandFailed(exitCode: ended.exitCode, description: text)
    }

    // MARK: Mounts

    /// Skips cache mounts, which are acquired just before the command runs.
    private func add(_ mount: RunMount, to command: inout BuildStepCommand) async throws {
        switch mount.kind {
        case .files(let from, let path, let isReadOnly):
            let origin = try await build.files(of: build.source(from))
            command.mounts.append(
                LaunchMount(
                    .image(layers: build.workspace.lowerFolders(origin.folders), path: String(path.dropFirst())),
                    target: mount.target, isReadOnly: isReadOnly))
        case .cache: break
        case .memory(let bytes):
            var settings = LaunchMount.TmpfsSettings()
            settings.allowsExecution = true
            command.mounts.append(
                LaunchMount(.tmpfs(sizeBytes: UInt64(clamping: bytes), mode: 0o1777, settings), target: mount.target))
        case .secret(let secret): try await add(secret, at: mount.target, to: &command)
        case .agent(let id, let isRequired, let user):
            guard let socket = try await build.request.credentials.agent(id) else {
                guard isRequired else { return }
                throw Failure(.invalidArgument, "the ssh agent \"\(id)\" was not given: use --ssh \(id)")
            }
            guard user == 0 else {
                throw Failure(.invalidArgument, "an ssh agent answers root alone: leave uid=\(user) out")
            }
            command.mounts.append(
                LaunchMount(.bind(source: socket, propagation: .private, isRecursive: false), target: mount.target))
            // With several agents, the first one sets the variable.
            if !command.environment.contains(where: { $0.hasPrefix("SSH_AUTH_SOCK=") }) {
                command.environment.append("SSH_AUTH_SOCK=\(mount.target)")
            }
        }
    }

    private func add(_ secret: SecretMount, at target: String, to command: inout BuildStepCommand) async throws {
        guard let content = try await build.request.credentials.secret(secret.id) else {
            guard secret.isRequired else { return }
            throw Failure(
                .invalidArgument, "the secret \"\(secret.id)\" was not given: use --secret id=\(secret.id),src=FILE")
        }
        if let variable = secret.variable {
            command.environment.append("\(variable)=\(String(decoding: content, as: UTF8.self))")
        }
        guard !target.isEmpty else { return }
        command.files.append(
            MemoryFile(
                target: target, contents: content, mode: secret.mode, user: secret.user, group: secret.group))
    }

    /// Copies the initial content into a new cache.
    private func fill(_ folder: CacheMounts.Held, _ cache: CacheMount, _ origin: SourceFiles) async throws {
        var tree = build.workspace.newTree("cache \(cache.id)", onto: [])
        tree.upper = folder.path
        tree.work = folder.work
        do {
            let files = try await builder.files.select(
                [FileChoice(literal: cache.source)], in: try await build.open(origin))
            try await builder.files.copy(files, to: CopyDestination(path: "/", isFolder: true), in: tree)
        } catch {
            await builder.mounts.forget(folder)
            throw error
        }
    }
}
