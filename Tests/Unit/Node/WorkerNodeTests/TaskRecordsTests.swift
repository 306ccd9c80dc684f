import AgentCore
import ClusterModel
import Foundation
import ImageStore
import Primitives
import Testing

@testable import WorkerNode

@Suite struct TaskRecordsTests {
    /// That task's image is kept from pruning. Assignments carry no creation time to go by.
    @Test func theLastTaskOfAServiceIsTheOneThatFinishedLast() throws {
        let folder = FileManager.default.temporaryDirectory.appendingPathComponent(UUID().uuidString)
        defer { try? FileManager.default.removeItem(at: folder) }
        let records = try TaskRecords(folder: folder.path)
        for number in 1...20 {
            let task = ClusterTask(
                id: TaskID(value: UInt128(number)), serviceID: ServiceID(value: 1), slot: 1, name: "web.1",
                serviceName: "web", serviceVersion: 1, spec: TaskSpec(container: ContainerSpec(image: "web")))
            let status = TaskStatus(state: .failed, timestamp: Timestamp(nanoseconds: Int64(number)))
            records.note(TaskRecord(task: task, phase: .ended, status: status))
            try records.save(image: ContentDigest(hashing: [UInt8(number)]), mounted: [], of: task.id)
            #expect(records.lastEnded.map(\.task.id) == [task.id])
        }
    }
}
