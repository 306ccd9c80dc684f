import Foundation
import Testing

/// Autoscaling from resource usage to replica count, through kernel, agents and leader. Slow because of the sampling
/// intervals.
@Suite(.serialized, .lab("scaling", number: 27, managers: 1, workers: 1)) struct AutoscalingTests {
    @Test func highCPUUsageScalesAServiceUp() throws {
        let lab = try #require(Lab.current)
        try lab.on(
            "n1", "service", "create", "--no-resolve-image", "--name", "busy", "--init", "--limit-cpu", "0.2",
            "--autoscale-max", "2", "--autoscale-cpu", "50%", "box:1", "sh", "-c", "while :; do :; done")
        #expect(try lab.on("n1", "service", "ls").contains("1/1 (autoscaled 1-2)"))
        try lab.waitUntil("there are two", seconds: 120) {
            try lab.tasks(of: "busy").filter(\.isRunning).count == 2
        }
        let message = try lab.on("n1", "service", "inspect", "busy", "--format", "{{.AutoscaleStatus.Message}}")
        #expect(message.hasPrefix("from 1 to 2 replicas: its tasks use 0."), "\(message)")
        let ps = try lab.exec("n1", ["swarmctl", "service", "ps", "busy"])
        #expect(ps.errors.contains("busy: autoscaled from 1 to 2 replicas"), "\(ps)")
        let scaled = try lab.exec("n1", ["swarmctl", "service", "scale", "busy=3"])
        #expect(scaled.status == 1 && scaled.errors.contains("it has 1 to 2 replicas"), "\(scaled)")
    }
}
