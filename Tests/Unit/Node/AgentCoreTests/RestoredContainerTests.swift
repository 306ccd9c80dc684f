import AgentCore
import Primitives
import Testing

@Suite struct RestoredContainerTests {
    private let clock = Timestamp(nanoseconds: 42)

    @Test(arguments: [TaskRecord.Phase.accepted, .preparing, .prepared, .starting])
    func aContainerKilledBeforeItsStartIsUnstarted(phase: TaskRecord.Phase) {
        let killed = RestoredContainer.exited(ContainerExit(code: 137, finishedAt: clock))
        #expect(killed.ignoringExitBeforeStart(in: phase) == .unstarted)
        let ran = RestoredContainer.exited(ContainerExit(code: 137, startedAt: clock, finishedAt: clock))
        #expect(ran.ignoringExitBeforeStart(in: phase) == ran)
    }

    @Test func aFailedStartKeepsItsExit() {
        let failed = RestoredContainer.exited(ContainerExit(code: 127, error: "no such file", finishedAt: clock))
        #expect(failed.ignoringExitBeforeStart(in: .starting) == failed)
    }

    @Test(arguments: [TaskRecord.Phase.running, .stopping, .ended, .removing])
    func aTaskPastItsStartKeepsItsExit(phase: TaskRecord.Phase) {
        let killed = RestoredContainer.exited(ContainerExit(code: 137, finishedAt: clock))
        #expect(killed.ignoringExitBeforeStart(in: phase) == killed)
    }
}
