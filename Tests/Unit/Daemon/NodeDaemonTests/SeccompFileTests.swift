import ClusterModel
import ContainerRuntime
import Primitives
import Testing
import WorkerNode

@Suite struct SeccompFileTests {
    /// A conditionally allowed system call stays denied unless the whole condition holds.
    @Test(arguments: [
        (#""includes":{"caps":["CAP_A","CAP_B"]}"#, false), (#""includes":{"caps":["CAP_A"]}"#, true),
        (#""excludes":{"caps":["CAP_A","CAP_B"]}"#, false), (#""excludes":{"caps":["CAP_B"]}"#, true),
        (#""includes":{"minKernel":"3.0"}"#, true), (#""excludes":{"minKernel":"3.0"}"#, false),
        (#""excludes":{"minKernel":"999.0"}"#, true),
    ])
    func aRuleAppliesWhereAllOfItsConditionsHold(condition: String, applies: Bool) throws {
        func profile(_ rules: String) throws -> SeccompProfile {
            let text = #"{"defaultAction":"SCMP_ACT_ERRNO","syscalls":[\#(rules)]}"#
            return try SeccompProfile(json: text, capabilities: ["CAP_A"])
        }
        let rule = #"{"names":["reboot"],"action":"SCMP_ACT_ALLOW""#
        let expected = try profile(applies ? rule + "}" : "")
        #expect(try profile("\(rule),\(condition)}") == expected)
    }

    @Test(arguments: [
        (#""SCMP_ACT_ERRNO""#, false), (#""SCMP_ACT_ALLOW""#, true),
        (#""SCMP_ACT_ERRNO","syscalls":[{"names":["reboot"],"action":"SCMP_ACT_LOG"}]"#, true),
        (#""SCMP_ACT_ERRNO","syscalls":[{"action":"SCMP_ACT_LOG","includes":{"arches":["s390"]}}]"#, false),
    ])
    func aServiceIsRefusedANewProfileThatNoNodeSupports(text: String, isRefused: Bool) throws {
        var spec = ServiceSpec(name: "web", task: TaskSpec(container: ContainerSpec(image: "v1")))
        spec.task.container.host.systemCalls = .profile(#"{"defaultAction":\#(text)}"#)
        #expect(((try? spec.checkSeccompProfile(replacing: nil)) == nil) == isRefused)
        try spec.checkSeccompProfile(replacing: spec)
    }
}
