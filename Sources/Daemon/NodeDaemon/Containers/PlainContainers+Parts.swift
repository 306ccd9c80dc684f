import AgentCore
import ClusterModel
import ContainerRuntime
import DockerSchema
import EngineAPI
import ImageStore
import LaunchProtocol
import LinuxSystem
import Primitives
import WorkerNode

/// Events, log forwarding and image usage of plain containers.
extension PlainContainers {
    // MARK: Events

    func publish(_ notice: Engine.Notice, of id: ContainerID) {
        switch notice {
        case .started: publish("start", of: id, at: engine[id]?.record.startedAt)
        case .ended(let end):
            if end.wasOutOfMemory { publish("oom", of: id) }
            let start = end.startedAt ?? engine[id]?.record.startedAt
            publish("die", of: id, NodeEvent.end(end.code, start, end.finishedAt))
        case .stopped: publish("stop", of: id)
        case .health(let state): publish("health_status: \(state.dockerName)", of: id)
        case .removed: publish("destroy", of: id)
        case .startFailed, .staysEnded, .removalFailed: break
        }
    }

    /// - Parameters:
    ///   - id: a plain container or a task container.
    ///   - time: nil means now.
    func publish(_ action: String, of id: ContainerID, _ attributes: [String: String] = [:], at time: Timestamp? = nil)
    {
        guard let container = kept[id] else {
            guard let other = tasks.container(id.description) else { return }
            return events.publish(NodeEvent(action, of: other.record.task, attributes))
        }
        let config = container.definition.config
        events.publish(
            NodeEvent(
                kind: "container", action: action, id: container.id,
                attributes: (config.Labels ?? [:]).merging(
                    ["image": config.Image ?? "", "name": container.name]) { $1 }.merging(attributes) { $1 },
                time: time ?? Clock.wallTime))
    }

    // MARK: Logs

    func forwardLog(of id: ContainerID) {
        guard let container = kept[id] else { return }
        let config = container.definition.config
        var source = LogSource(
            containerID: container.id, containerName: container.name, imageID: container.image,
            imageName: config.Image ?? "")
        source.command = ((config.Entrypoint?.list ?? []) + (config.Cmd?.list ?? [])).joined(separator: " ")
        source.created = Timestamp(nanoseconds: container.created).rfc3339
        source.labels = config.Labels ?? [:]
        source.environment = config.Env ?? []
        maker.host.forwardLog(LogDriver(container.definition), from: source)
    }

    // MARK: Images

    /// The images of all containers, including exited ones, which may be started again.
    var imagesInUse: [ContentDigest: ImageUser] {
        let users = kept.flatMap { id, container in
            let phase = engine[id]?.phase ?? .resting
            // A container that waits for a restart counts as running, as in Docker.
            let user: ImageUser =
                phase == .resting || phase == .removing
                ? .container(name: container.name, id: container.id)
                : .runningContainer(name: container.name, id: container.id)
            let images = [container.image] + (container.mountedImages ?? [:]).values
            return images.compactMap { ContentDigest($0) }.map { ($0, user) }
        }
        return Dictionary(users) { min($0, $1) }
    }
}

extension Engine.Directive {
    /// The container that the directive applies to.
    var container: ContainerID {
        switch self {
        case .save(let record): record.id
        case .start(let id), .stop(let id, _), .remove(let id, _), .probe(let id, _), .tell(let id, _): id
        }
    }
}

extension ContainerExit {
    /// The exit of a container that failed to start. As in Docker, 126 and 127 mean that its program is at fault.
    init(_ error: any Error) {
        let code = (error as? LaunchFailure)?.exitCode ?? 128
        self.init(code: code, error: "\(error)", finishedAt: Clock.wallTime)
    }
}

extension Signal {
    /// - Parameter text: empty means TERM.
    static func named(_ text: String) throws(Failure) -> Int32 {
        if text.isEmpty { return Signal.terminate }
        guard let number = number(text) else { throw Failure(.invalidArgument, "Invalid signal: \(text)") }
        return number
    }
}
