import ClusterModel
import DockerSchema
import Testing

@Suite struct TaskHistoryTests {
    @Test(arguments: [(-1, 2_147_483_647), (-7, 2_147_483_647), (0, 0), (3, 3)] as [(Int, UInt64)])
    func aNegativeLimitKeepsAllTasks(given: Int, stored: UInt64) throws {
        let json = #"{"Orchestration":{"TaskHistoryRetentionLimit":\#(given)}}"#
        var spec = ClusterSpec()
        try spec.merge(try DockerJSON.decode(Docker.SwarmSpec.self, from: Array(json.utf8)))
        #expect(spec.taskHistoryLimit == stored)
    }
}
