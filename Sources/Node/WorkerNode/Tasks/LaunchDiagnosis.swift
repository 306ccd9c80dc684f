import AgentCore
import ClusterModel
import ContainerRuntime
import Glibc
import ImageStore
import LaunchProtocol
import Primitives
import VolumeStore

extension Result where Failure == TaskFailure {
    var cause: TaskCause { if case .failure(let error) = self { error.cause } else { .other } }
    var subject: String { if case .failure(let error) = self { error.subject } else { "" } }
    var quote: String { if case .failure(let error) = self { error.quote } else { "" } }
}

/// Tells launch failures that the image causes from those that a retry may mend. Pure.
struct LaunchDiagnosis {
    var spec: ContainerSpec
    var imageEnvironment: [String] = []
    var imageDirectory = ""
    /// Whether the image is for this node's architecture. If not, another node may run it.
    var isNative = true

    func cause(of failure: LaunchFailure) -> TaskCause {
        let files: [String]
        switch (failure.stage, failure.errno) {
        case ("mount", ENOENT) where isBound(failure.subject): return .bindMissing
        case ("exec", E2BIG): return .invalidSpec
        case ("exec", ENOEXEC) where !isNative: return .other
        case ("exec", ENOENT), ("exec", ENOTDIR), ("exec", EACCES), ("exec", ELOOP), ("exec", ENOEXEC):
            files = failure.subject.contains("/") ? [failure.subject] : searchPath.map { "\($0)/\(failure.subject)" }
        case ("chdir", ENOTDIR), ("chdir", EACCES): files = [failure.subject]
        case ("unable to find user", _): files = ["/etc/passwd"]
        case ("unable to find group", _): files = ["/etc/group"]
        default: return .other
        }
        return files.contains(where: mayChange) ? .other : .cannotExecute
    }

    private func isBound(_ source: String) -> Bool {
        spec.mounts.contains { if case .bind(source, _, _) = $0.source { true } else { false } }
    }

    private var searchPath: [Substring] {
        let variable = (imageEnvironment + spec.environment).last { $0.hasPrefix("PATH=") }
        return (variable?.dropFirst("PATH=".count) ?? ProcessConfiguration.defaultPath[...]).split(separator: ":")
    }

    /// Whether the file is in a bind or a named volume, which another task may fill, and which differs between nodes.
    private func mayChange(_ file: String) -> Bool {
        let directory = spec.workingDirectory.isEmpty ? imageDirectory : spec.workingDirectory
        let path = Self.components(file.hasPrefix("/") ? file : "\(directory)/\(file)")
        return spec.mounts.contains { mount in
            switch mount.source {
            case .tmpfs, .image, .volume("", _, _): false
            case .bind, .volume: path.starts(with: Self.components(mount.target))
            }
        }
    }

    private static func components(_ path: String) -> [Substring] {
        path.split(separator: "/").reduce(into: []) { names, name in
            if name == ".." { _ = names.popLast() } else if name != "." { names.append(name) }
        }
    }
}

extension ContainerTasks {
    /// Finds the cause of an error in preparing or starting a task.
    func diagnose(_ error: any Error, of id: TaskID) async -> TaskFailure {
        guard let launch = error as? LaunchFailure, let task = records[id]?.task,
            let image = try? await images.inspect(imageID(of: id))
        else { return TaskFailure(error) }
        let diagnosis = LaunchDiagnosis(
            spec: asOnThisNode(task).spec.container, imageEnvironment: image.config.environment,
            imageDirectory: image.config.workingDirectory,
            isNative: image.config.platform.architecture == ImagePlatform.host.architecture)
        let cause = diagnosis.cause(of: launch)
        guard cause == .bindMissing else { return TaskFailure(error, cause) }
        let mount = diagnosis.spec.mounts.first { $0.boundPath == launch.subject }
        let remedy = TaskFailure.bindRemedy(expectsFile: mount?.expectsFile == true)
        return TaskFailure(Failure(.failedPrecondition, "\(launch): \(remedy)"), cause)
    }

    /// Creates the task's container.
    ///
    /// - Throws: ``TaskFailure`` if no node accepts the configuration.
    func make(_ configuration: ContainerConfiguration, for task: ClusterTask) async throws -> ContainerHost.Made {
        do { return try await host.make(configuration, for: task) } catch {
            // The maximum of open files differs between nodes.
            var portable = configuration
            portable.resourceLimits.removeAll { $0.name == "nofile" && $0.soft <= $0.hard }
            if (try? runtime.check(portable)) == nil { throw TaskFailure(error, .invalidSpec) }
            throw error
        }
    }
}
