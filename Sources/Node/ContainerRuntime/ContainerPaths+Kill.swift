import Glibc
import LaunchProtocol
import LinuxSystem

/// Kills a container through its state record, if its supervisor is gone or unresponsive. Blocks.
extension ContainerPaths {
    /// Kills all processes in the container, and resumes a stopped supervisor so that it records the exit.
    func killContainer() {
        if let state = SupervisorRecords.readState(stateFolder) {
            // Errors are ESRCH: the process has already exited.
            try? ProcessIdentity(state.process).send(Signal.kill)
            try? ProcessIdentity(state.supervisor).send(Signal.proceed)
        }
        cgroup.killAll()
    }

    /// Writes an empty exit record if the supervisor left none, because log followers wait for it.
    func noteLoss() {
        // If the directory is missing, so is the log.
        _ = try? File.open(stateFolder + "/" + ExitRecord.fileName, O_WRONLY | O_CREAT, mode: 0o600)
    }

    func killSupervisor() {
        guard let state = SupervisorRecords.readState(stateFolder) else { return }
        try? ProcessIdentity(state.supervisor).send(Signal.kill)
    }
}

extension ProcessIdentity {
    init(_ recorded: RecordedProcess) {
        self.init(pid: recorded.pid, startTime: recorded.startTime)
    }
}
