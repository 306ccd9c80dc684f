import ContainerRuntime
import NodeNetwork
import WorkerNode

/// The programs that are swarmd's executable under other names.
public enum HelperPrograms {
    /// If this process was started as one of them, runs it and never returns.
    @MainActor public static func runIfAsked() async {
        NetworkProgram.runIfAsked { try SeccompProfile.networkFilter(isKeeper: $0) }
        if LeaseHelper.isAsked { await LeaseHelper.main() }
        await TrialContainer.runIfAsked()
    }
}
