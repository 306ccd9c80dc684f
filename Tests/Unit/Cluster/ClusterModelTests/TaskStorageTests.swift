import ClusterModel
import Primitives
import TestSupport
import Testing

@Suite struct TaskStorageTests {
    private let plain = ClusterTask(
        id: TaskID(value: 1), serviceID: ServiceID(value: 2), slot: 1, name: "t", serviceName: "s", serviceVersion: 1,
        spec: TaskSpec(container: ContainerSpec(image: "v1")))

    @Test func aRareFieldChangesOneCopyOnly() {
        var first = plain
        first.dataTime = Timestamp(nanoseconds: 7)
        var second = first
        second.rivals = [ServiceID(value: 3)]
        second.status.statedCause = Cause(name: "other")
        #expect(plain.dataTime == nil)
        #expect(first.rivals.isEmpty && first.status.statedCause == nil)
        #expect(second.dataTime == first.dataTime && second.rivals == [ServiceID(value: 3)])
        #expect(first != plain && second != first)
    }

    @Test func aTaskWithClearedRareFieldsEqualsOneThatNeverHadThem() {
        var task = plain
        task.preferredNode = NodeID(value: 4)
        task.preferredNode = nil
        #expect(task == plain && task.hashValue == plain.hashValue)
    }

    @Test func sharingMemoryChangesNoValue() {
        var made = RandomObjects(seed: 1)
        for _ in 0..<100 {
            let (task, other) = (made.task(), made.task())
            var shared = task
            shared.change { $0.shareMemory(with: other) }
            #expect(shared == task)
        }
    }

    /// A manager holds a million tasks. A field that few of them use belongs into `RareFields`.
    @Test func tasksAndChangesStaySmall() {
        #expect(MemoryLayout<ClusterTask.Fields>.size <= 304)
        #expect(MemoryLayout<Change>.stride <= 40)
    }
}
