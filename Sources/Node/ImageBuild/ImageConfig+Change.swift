import Dockerfile
import ImageStore
import LinuxSystem

extension ImageConfig {
    /// Applies the configuration change of a Dockerfile instruction.
    mutating func apply(_ change: ImageChange, at place: SourcePlace) throws(DockerfileError) {
        switch change {
        case .environment(let name, let value):
            let variable = "\(name)=\(value)"
            // An existing variable keeps its position.
            if let index = environment.firstIndex(where: { $0.hasPrefix(name + "=") }) {
                environment[index] = variable
            } else {
                environment.append(variable)
            }
        case .label(let name, let value): labels[name] = value
        case .user(let name): user = name
        case .workingDirectory(let path): workingDirectory = path
        case .command(let words): command = words ?? []
        case .entrypoint(let words): entrypoint = words
        case .shell(let words): shell = words
        case .expose(let ports): exposedPorts = Set(exposedPorts + ports).sorted()
        case .volumes(let paths): volumes = Set(volumes + paths).sorted()
        case .stopSignal(let signal):
            guard Signal.number(signal) != nil else {
                throw DockerfileError("STOPSIGNAL \(signal) is not a signal, such as SIGTERM or 15", at: place)
            }
            stopSignal = signal
        case .healthcheck(let check): healthcheck = check
        case .onBuild(let text): triggers.append(text)
        case .author(let name): author = name
        }
    }
}
