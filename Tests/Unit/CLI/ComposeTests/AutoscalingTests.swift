import ClusterModel
import Compose
import Testing

/// `x-autoscale`.
@Suite struct AutoscalingTests {
    private static let limit = "deploy: {resources: {limits: {cpus: \"0.5\"}}}"

    @Test func autoscalingBecomesLabelsAndStartsAtTheMinimum() throws {
        let spec = try web(Self.limit + "\nx-autoscale: {min: 2, max: 9, cpu: 70%, memory: 256M, down-after: 10m}").spec
        #expect(
            spec.labels.filter { $0.key.hasPrefix(AutoscaleRule.labelPrefix) } == [
                "swarm.autoscale.min": "2", "swarm.autoscale.max": "9", "swarm.autoscale.cpu": "70%",
                "swarm.autoscale.memory": "256M", "swarm.autoscale.down-after": "10m",
            ])
        #expect(spec.mode == .replicated(2))
        let rule = try #require(spec.autoscaling)
        #expect(rule.nanoCPUs == 350_000_000 && rule.memoryBytes == 256 << 20 && rule.downAfter == .seconds(600))
        #expect(try web("scale: 3\nx-autoscale: {max: 9, cpu: 1.5}").spec.mode == .replicated(3))
        // Labels work too, for Docker's client, which drops keys that begin with x-.
        let labels = "deploy: {labels: {swarm.autoscale.min: 2, swarm.autoscale.max: 3, swarm.autoscale.cpu: 1}}"
        #expect(try web(labels).spec.mode == .replicated(2))
        #expect(try web("x-autoscale:").spec.autoscaling == nil)
    }

    @Test func invalidRulesAreRejectedWithTheirPosition() {
        func message(_ text: String) -> String { fault(webFile(text)) }
        #expect(
            message("x-autoscale: {max: 3, cpu: 70%}")
                == "compose.yml:4:32: services.web.x-autoscale.cpu: \"70%\" is a share of what a task may use, and the service has "
                + "neither a limit nor a reservation of processors: give one, or here an amount for each task, such as 0.5"
        )
        #expect(message("x-autoscale: {maximum: 3}").contains("x-autoscale.maximum must be one of min, max, cpu"))
        #expect(message("x-autoscale: {cpu: 1}").contains("services.web.x-autoscale: max is missing"))
        #expect(message("x-autoscale: {max: 0, cpu: 1}").hasPrefix("compose.yml:4:24: "))
        #expect(
            message("x-autoscale: {max: 3, cpu: 1}\ndeploy: {mode: global}").contains("mode global are not autoscaled"))
        #expect(
            message("x-autoscale: {max: 3, cpu: 1}\ndeploy: {replicas: 4}")
                == "compose.yml:5:24: services.web.deploy.replicas: autoscaling gives the service 1 to 3 replicas, not 4"
        )
    }
}
