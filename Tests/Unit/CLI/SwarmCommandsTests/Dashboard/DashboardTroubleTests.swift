import DockerSchema
import Testing

@testable import Dashboard
@testable import SwarmCommands

/// What the dashboard says of a service's trouble, and of the cost of its update.
@Suite struct DashboardTroubleTests {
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

    @Test func `A canary that awaits its promotion does not hide failing replicas`() throws {
        let tasks = try [
            #""ID":"c","Slot":1,"Canary":true,"Status":{"State":"running"}"#,
            #""ID":"b","Slot":2,"Status":{"State":"pending","Err":"no suitable node"}"#,
        ].map { fields in
            let json = """
                {\(fields),"Version":{"Index":1},"CreatedAt":"","UpdatedAt":"","Spec":{},"DesiredState":"running"}
                """
            return try DockerJSON.decode(Docker.Task.self, from: json.utf8)
        }
        let trouble = ClusterTrouble(
            try service(spec: Self.canary, Self.testing), TasksOfService(tasks: tasks, current: ["c"]))
        #expect(trouble?.reasons == ["web.2: no suitable node"])
    }

    @Test func `Without its tasks, a short service is a failure unless it is being updated`() throws {
        #expect(ClusterTrouble(try service(), nil)?.isFailure == true)
        #expect(ClusterTrouble(try service(#""UpdateStatus":{"State":"updating"},"#), nil)?.isFailure == false)
    }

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
