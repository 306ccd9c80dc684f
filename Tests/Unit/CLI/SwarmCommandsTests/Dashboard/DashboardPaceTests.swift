import DockerSchema
import Testing

@testable import Dashboard

/// What the dashboard says of the cost of a service's update.
@Suite struct DashboardPaceTests {
    /// Three replicas, of which one runs.
    private func service(spec: String = "", _ state: String = "") throws -> Docker.Service {
        let json = """
            {"ID":"s","Version":{"Index":1},"CreatedAt":"","UpdatedAt":"","Endpoint":{},\(state)
            "ServiceStatus":{"RunningTasks":1,"DesiredTasks":3,"CompletedTasks":0},
            "Spec":{\(spec)"Name":"web","Mode":{"Replicated":{"Replicas":3}}}}
            """
        return try DockerJSON.decode(Docker.Service.self, from: json.utf8)
    }

    private static let canary = #""Labels":{"swarm.canary":"10%","swarm.canary.promote-after":"manual"},"#
    private static let testing = #""UpdateStatus":{"State":"updating","Canary":true},"#

    @Test func `The cost of an update names a canary, the limits of start-first, and a job's run`() throws {
        let usual = "It stops 1 at a time, while the others serve."
        #expect(try service(spec: Self.canary).paceOfUpdates == "A canary is tried first. " + usual)
        #expect(try service(spec: Self.canary, Self.testing).paceOfUpdates == usual)
        #expect(
            try service(spec: #""UpdateConfig":{"Order":"start-first"},"#).paceOfUpdates.contains("unless a volume"))
        let job = #""JobStatus":{"JobIteration":{"Index":1}},"#
        #expect(try service(job).paceOfUpdates == "The job runs again.")
        #expect(try service(spec: #""Labels":{"swarm.job.schedule":"0 3 * * *"},"#, job).paceOfUpdates.isEmpty)
    }
}
